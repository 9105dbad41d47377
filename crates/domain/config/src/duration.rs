//! Parses durations. Tidelog's flags and record headers have one grammar. `share.auto.offset.reset` has that of Java's
//! `Duration.parse`, which has no weeks, and allows far larger values.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

/// Parses a duration: `30s`, `1h30m`, `2 days` or `PT1H`.
///
/// # Errors
/// Fails if it is malformed or negative, or has months or years.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let exact = text.parse().and_then(|span: Span| span.to_duration(SpanRelativeTo::days_are_24_hours()));
    let duration = exact.and_then(Duration::try_from);
    duration.map_err(|_| format!("'{text}' is not a duration: use a form such as 30s, 10m, 1h30m or 2d"))
}

/// Parses a duration to milliseconds. A number without a unit is one of milliseconds.
pub fn parse_ms(text: &str) -> Option<i64> {
    let text = Some(text.trim()).filter(|text| !text.contains(','))?; // `1,000s` would be one second
    one_unit_ms(text).or_else(|| parse_duration(text).ok()?.as_millis().try_into().ok())
}

/// Reads a whole number of one unit. Unlike a `Span`, it may be negative or above 20,000 years.
fn one_unit_ms(text: &str) -> Option<i64> {
    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit_ms = match &text[number.len()..] {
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
    use super::{parse_iso_8601_ms, parse_ms};

    #[test]
    fn a_number_without_a_unit_is_one_of_milliseconds() {
        let hour = 3_600_000;
        for (text, ms) in [("250", 250), (" 250 ms", 250), ("-5", -5), ("90s", 90_000), ("10m", hour / 6)] {
            assert_eq!(parse_ms(text), Some(ms), "{text}");
        }
        for (text, hours) in
            [("60 min", 1), ("2h", 2), ("1d", 24), ("1h60m", 2), ("1w", 168), ("9999999d", 239_999_976), ("-1h", -1)]
        {
            assert_eq!(parse_ms(text), Some(hours * hour), "{text}");
        }
        assert_eq!(["m", "", "1mo", "1,000s", "200000000000d"].map(parse_ms), [None; 5]);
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
            ("P1W", None),
            ("1h", None),
            ("", None),
            ("P99999999999999999D", None),
        ] {
            assert_eq!(parse_iso_8601_ms(text), ms, "{text}");
        }
    }
}
