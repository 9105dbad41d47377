//! Parses and formats human-readable sizes.

/// Prints a size in the unit that fits.
pub fn print_size(bytes: i64) -> String {
    const UNITS: [&str; 6] = ["B", "kB", "MB", "GB", "TB", "PB"];
    let (mut value, mut unit) = (bytes as f64, 0);
    while value >= 999.5 && unit + 1 < UNITS.len() {
        (value, unit) = (value / 1000.0, unit + 1);
    }
    let digits = usize::from(unit > 0 && value < 9.95);
    format!("{value:.digits$} {}", UNITS[unit])
}

/// Parses a size such as `1GB` or `64 MiB` to bytes. Returns `None` if there is no unit.
pub(crate) fn parse_size(text: &str) -> Option<i64> {
    let (number, unit) = text.split_at(text.find(|c: char| c.is_ascii_alphabetic())?);
    let (thousand, prefix) = match unit.strip_suffix("iB") {
        Some(prefix) => (1_024_i64, prefix),
        None => (1_000, unit.strip_suffix('B')?),
    };
    let power = ["", "k", "m", "g", "t"].iter().position(|known| prefix.eq_ignore_ascii_case(known))?;
    number.trim_end().parse::<i64>().ok()?.checked_mul(thousand.pow(u32::try_from(power).ok()?))
}

#[cfg(test)]
mod tests {
    use super::parse_size;

    #[test]
    fn a_size_has_a_decimal_or_a_binary_unit() {
        let sizes = [("1GB", 1_000_000_000), ("64 MiB", 64 << 20), ("10kB", 10_000), ("5B", 5), ("2KiB", 2_048)];
        assert!(sizes.iter().all(|(text, bytes)| parse_size(text) == Some(*bytes)));
        assert!(["", "5", "-1", "1.5GB", "GB", "1G", "99999999TB"].iter().all(|text| parse_size(text).is_none()));
    }
}
