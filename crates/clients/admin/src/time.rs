//! Parses and formats human-readable times.

use std::ops::Range;

use config::parse_duration;
use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;

/// The accepted forms of a time, for error messages.
pub(crate) const TIME_FORMS: &str =
    "10m (ago), 2026-05-01, 2026-05-01T12:30, 2026-05-01T12:30:00Z, or @1777638600000 (ms since 1970)";

/// The numbers that are seconds since 1970 for the years from 2001. As ms, they would be before 1973.
const SECONDS: Range<i64> = 1_000_000_000..100_000_000_000;

/// The numbers that are microseconds or nanoseconds since 1970. As ms, they would be after the year 30,000.
const FINER_THAN_MS: Range<i64> = 1_000_000_000_000_000..4_000_000_000_000_000_000;

/// Parses a point in time to ms since the epoch. The text is a duration before now, a date, a time with or without a
/// zone, or ms since the epoch. A number that looks like another unit or like a date needs the prefix `@`.
///
/// The result is never negative, because negative timestamps have special meanings in Kafka's protocol.
pub fn parse_moment(text: &str, now_ms: i64, zone: &TimeZone) -> Result<i64, String> {
    let invalid = |reason: &str| format!("'{text}' {reason}: use a form such as {TIME_FORMS}");
    if let Some(ms) = text.strip_prefix('@').and_then(parse_digits) {
        return Ok(ms);
    }
    if let Some(ms) = parse_digits(text) {
        if SECONDS.contains(&ms) || FINER_THAN_MS.contains(&ms) || is_compact_date(ms) {
            return Err(invalid("is ambiguous, because it does not look like ms since 1970"));
        }
        return Ok(ms);
    }
    // 12:30:00 is a valid duration, but probably means a time of day.
    if let Some(back) = parse_duration(text).ok().filter(|_| !text.contains(':')) {
        return Ok(now_ms.saturating_sub(i64::try_from(back.as_millis()).unwrap_or(i64::MAX)).max(0));
    }
    // The console shows a space before the zone.
    if let Ok(moment) = text.replace(" UTC", "Z").replace(" +", "+").replace(" -", "-").parse::<Timestamp>() {
        return Ok(moment.as_millisecond().max(0));
    }
    let local = text.parse::<DateTime>().map_err(|_| invalid("is not a time"))?;
    let zoned = zone.to_ambiguous_timestamp(local);
    // In some zones the clocks change at midnight. A date still means the start of that day.
    if zoned.is_ambiguous() && text.contains(':') {
        return Err(invalid("is ambiguous without a UTC offset, because the clocks change then"));
    }
    Ok(zoned.compatible().map_err(|_| invalid("is not a time"))?.as_millisecond().max(0))
}

/// Parses a number without a sign.
pub(crate) fn parse_digits(text: &str) -> Option<i64> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Returns true if a number could be a recent time in any unit since 1970, or a date.
pub(crate) fn looks_like_time(number: i64) -> bool {
    number >= SECONDS.start || is_compact_date(number)
}

/// Returns true for a number such as 20260501, 202605011230 or 20260501123000.
fn is_compact_date(number: i64) -> bool {
    let text = number.to_string();
    matches!(text.len(), 8 | 12 | 14) && text.starts_with("20") && text[..8].parse::<Date>().is_ok()
}

/// Prints a record's timestamp in UTC. A number beyond the calendar's range is printed unchanged.
pub fn print_moment(ms: i64) -> String {
    match Timestamp::from_millisecond(ms) {
        Ok(moment) => format!("{moment:.3}"),
        Err(_) => ms.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const NOW_MS: i64 = 1_800_000_000_000;

    #[test]
    fn durations_are_read_as_people_write_them() {
        for (text, seconds) in [("30s", 30), ("10m", 600), ("1h30m", 5400), ("2 days", 172_800), ("1d", 86_400)] {
            assert_eq!(parse_duration(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        assert_eq!(parse_duration("250ms"), Ok(Duration::from_millis(250)));
        for text in ["", "x", "10", "-5s", "1mo"] {
            assert!(parse_duration(text).unwrap_err().contains("10m"), "{text}");
        }
    }

    #[test]
    fn a_moment_is_a_time_or_so_long_ago() {
        let utc = |text| parse_moment(text, NOW_MS, &TimeZone::UTC);
        assert_eq!(utc("1h"), Ok(NOW_MS - 3_600_000));
        assert_eq!(utc("1700000000123"), Ok(1_700_000_000_123));
        assert_eq!(utc("2023-11-14T22:13:20Z"), Ok(1_700_000_000_000));
        assert_eq!(utc("2023-11-14T23:13:20+01:00"), Ok(1_700_000_000_000));
        assert_eq!(utc("2023-11-14 22:13:20"), Ok(1_700_000_000_000));
        assert_eq!(utc("2023-11-14"), Ok(1_700_000_000_000 - (22 * 3600 + 13 * 60 + 20) * 1000));
        assert!(utc("yesterday-ish").unwrap_err().contains("2026-05-01"));
    }

    #[test]
    fn an_ambiguous_time_is_rejected_with_the_accepted_forms() {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        let parse = |text| parse_moment(text, NOW_MS, &zone);
        let other_units =
            ["1700000000", "1700000000123456", "1700000000123456789", "20260501", "202605011230", "20260501123000"];
        for text in other_units.into_iter().chain(["-1", "+5", "12:30", "12:30:00", "2026-10-25T02:30", "@-1"]) {
            assert!(parse(text).unwrap_err().contains(TIME_FORMS), "{text}");
        }
        assert_eq!(parse("@1700000000"), Ok(1_700_000_000));
        assert_eq!(parse("1969-12-31T23:59:59.999Z"), Ok(0));
    }

    #[test]
    fn a_time_without_a_zone_is_this_machines() {
        let zone = TimeZone::fixed(jiff::tz::offset(2));
        assert_eq!(parse_moment("2023-11-15T00:13:20", NOW_MS, &zone), Ok(1_700_000_000_000));
        for shown in ["2023-11-14 22:13:20.007 UTC", "2023-11-14 17:13:20.007 -05:00", "2023-11-15 03:43:20.007 +05:30"]
        {
            assert_eq!(parse_moment(shown, NOW_MS, &zone), Ok(1_700_000_000_007), "{shown}");
        }
    }

    #[test]
    fn timestamps_are_printed_to_the_millisecond() {
        assert_eq!(print_moment(1_700_000_000_120), "2023-11-14T22:13:20.120Z");
        assert_eq!(print_moment(i64::MAX), i64::MAX.to_string());
    }
}
