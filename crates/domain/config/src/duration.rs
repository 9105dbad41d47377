//! Durations: short ones in headers of records, and those of ISO 8601, as Java's `Duration.parse` reads them. The setting
//! `share.auto.offset.reset` can have one.

/// Parses a duration such as `10m` to milliseconds. Without a unit, the number is one of milliseconds.
pub fn parse_short_ms(text: &str) -> Option<i64> {
    let text = text.trim();
    let (number, unit) = text.split_at(text.find(|c: char| c.is_ascii_alphabetic()).unwrap_or(text.len()));
    let unit_ms = match unit {
        "" | "ms" => 1,
        "s" => 1_000,
        "m" | "min" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return None,
    };
    number.trim_end().parse::<i64>().ok()?.checked_mul(unit_ms)
}

/// Parses a duration such as `P1DT2H30M0.5S` to milliseconds. Returns `None` if it is malformed, negative, or too long
/// for an `i64`.
pub fn parse_iso_8601_ms(text: &str) -> Option<i64> {
    let text = text.to_ascii_uppercase();
    let rest = text.strip_prefix('P')?;
    let (days, time) = match rest.split_once('T') {
        Some((days, time)) if !time.is_empty() => (days, time),
        Some(_) => return None,
        None if rest.is_empty() => return None,
        None => (rest, ""),
    };
    let mut total = 0_i64;
    if !days.is_empty() {
        total = days.strip_suffix('D').and_then(whole)?.checked_mul(86_400_000)?;
    }
    let mut rest = time;
    for (unit, unit_ms) in [('H', 3_600_000), ('M', 60_000)] {
        if let Some((number, after)) = rest.split_once(unit) {
            total = total.checked_add(whole(number)?.checked_mul(unit_ms)?)?;
            rest = after;
        }
    }
    if !rest.is_empty() {
        total = total.checked_add(seconds_ms(rest.strip_suffix('S')?)?)?;
    }
    Some(total)
}

fn whole(number: &str) -> Option<i64> {
    let digits = number.strip_prefix('+').unwrap_or(number);
    (!digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit())).then(|| digits.parse().ok())?
}

fn seconds_ms(number: &str) -> Option<i64> {
    let (seconds, fraction) = number.split_once('.').unwrap_or((number, ""));
    if fraction.len() > 9 || !fraction.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let thousandths: String = fraction.chars().chain("000".chars()).take(3).collect();
    whole(seconds)?.checked_mul(1000)?.checked_add(thousandths.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use super::{parse_iso_8601_ms, parse_short_ms};

    #[test]
    fn a_short_duration_has_one_unit() {
        let texts =
            ["250", " 250 ms", "90s", "10m", "10 min", "2h", "1d", "1.5h", "m", "", "1w", "-5", "200000000000d"];
        let hour = 3_600_000;
        let read =
            [Some(250), Some(250), Some(90_000), Some(hour / 6), Some(hour / 6), Some(2 * hour), Some(24 * hour)];
        let rest = [None, None, None, None, Some(-5), None];
        assert_eq!(texts.map(parse_short_ms)[..], [&read[..], &rest].concat());
    }

    #[test]
    fn durations_read_as_in_java() {
        for (text, ms) in [
            ("PT0S", Some(0)),
            ("PT1H", Some(3_600_000)),
            ("P2D", Some(172_800_000)),
            ("P1DT2H30M0.5S", Some(86_400_000 + 9_000_000 + 500)),
            ("pt15m", Some(900_000)),
            ("PT0.0005S", Some(0)),
            ("-PT1H", None),
            ("PT-1H", None),
            ("P", None),
            ("PT", None),
            ("P1DT", None),
            ("PT1M1H", None),
            ("PT1.5H", None),
            ("1h", None),
            ("", None),
            ("P99999999999999999D", None),
        ] {
            assert_eq!(parse_iso_8601_ms(text), ms, "{text}");
        }
    }
}
