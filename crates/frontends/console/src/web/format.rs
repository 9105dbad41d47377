//! Formatting helpers for pages: numbers, times and sizes.

use admin::print_moment;
pub(crate) use admin::print_size as size;
use maud::{Html, html};
use model::{Clock, SystemClock};

/// The maximum number of rows of a list on one page.
pub(crate) const ROWS: usize = 50;

/// Formats a number with commas as thousands separators.
pub(crate) fn number(value: impl Into<i64>) -> String {
    let value = value.into();
    let digits = value.unsigned_abs().to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3 + 1);
    if value < 0 {
        text.push('-');
    }
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Returns a count with its noun: `1 topic`, `1,200 topics`.
pub(crate) fn count(value: impl TryInto<i64>, noun: &str) -> String {
    let value = value.try_into().unwrap_or(i64::MAX);
    format!("{} {noun}{}", number(value), if value == 1 { "" } else { "s" })
}

/// Formats a rate, with decimals if it is small.
pub(crate) fn rate(per_second: f64) -> String {
    match per_second {
        0.0 | 10.0.. => number(per_second.round() as i64),
        0.1.. => format!("{per_second:.1}"),
        _ => format!("{per_second:.2}"),
    }
}

/// Lists the first of some ids, and counts the rest.
pub(crate) fn id_list(ids: &[i32]) -> String {
    const MAX_IDS: usize = 20;
    let first = ids.iter().take(MAX_IDS).map(i32::to_string).collect::<Vec<_>>().join(", ");
    if ids.len() > MAX_IDS { format!("{first} and {} more", ids.len() - MAX_IDS) } else { first }
}

/// Returns the value of a setting with a unit, if it is a duration or a size.
pub(crate) fn readable_setting(name: &str, value: &str) -> Option<String> {
    let value: i64 = value.parse().ok()?;
    let exact = |units: &[(i64, &'static str)]| {
        let (length, unit) = units.iter().find(|(length, _)| value % length == 0 && value / length < 10_000)?;
        Some((value / length, *unit))
    };
    Some(match (name.rsplit('.').find(|part| matches!(*part, "ms" | "bytes"))?, value) {
        (_, i64::MAX) => "unlimited".to_owned(),
        (_, -1) if name.contains("retention") => "unlimited".to_owned(),
        (_, ..1000) => return None,
        ("ms", _) => match exact(&[(86_400_000, "day"), (3_600_000, "hour"), (60_000, "minute"), (1000, "second")]) {
            Some((amount, unit)) => count(amount, unit),
            None => format!("about {}", span(value)),
        },
        _ => match exact(&[(1 << 40, "TiB"), (1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")]) {
            Some((amount, unit)) => format!("{amount} {unit}"),
            None => format!("about {}", size(value)),
        },
    })
}

/// Returns a span of time in its largest unit.
pub(crate) fn span(ms: i64) -> String {
    match ms.max(0) / 1000 {
        0 => format!("{} ms", ms.max(0)),
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7_200 => format!("{} min", seconds / 60),
        seconds @ ..172_800 => format!("{} h", seconds / 3_600),
        seconds => format!("{} days", number(seconds / 86_400)),
    }
}

pub(crate) fn now_ms() -> i64 {
    SystemClock.now_ms()
}

/// Renders a timestamp in UTC. The page's script converts it to the browser's time zone.
pub(crate) fn date_time(ms: i64) -> Html {
    if ms < 0 {
        return dash();
    }
    let exact = print_moment(ms);
    let shown = exact.replace('T', " ").replace('Z', " UTC");
    html! { time datetime=(exact) title=(exact) { (shown) } }
}

/// Returns the dash that marks an unknown value.
pub(crate) fn dash() -> Html {
    html! { span.none title="unknown" { "–" } }
}

/// Renders a value, or a dash for `None`.
pub(crate) fn or_dash<T>(value: Option<T>, view: impl FnOnce(T) -> String) -> Html {
    match value {
        Some(value) => html! { (view(value)) },
        None => dash(),
    }
}

/// Returns the part of a page that the script loads again every few seconds, without moving the rest.
pub(crate) fn live(id: &str, seconds: u32, content: &Html) -> Html {
    html! { div id=(id) data-live=(seconds) { (content) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_easy_to_read() {
        assert_eq!([0, 999, 1_000, 1_234_567, -1_000].map(number), ["0", "999", "1,000", "1,234,567", "-1,000"]);
        assert_eq!(
            [0, 999, 1_500, 12_000, 999_600, 10_i64.pow(13)].map(size),
            ["0 B", "999 B", "1.5 kB", "12 kB", "1.0 MB", "10 TB"]
        );
        assert_eq!(
            [5, 119_000, 120_000, 7_200_000, 172_800_000].map(span),
            ["5 ms", "119 s", "2 min", "2 h", "2 days"]
        );
        assert_eq!([count(1, "topic"), count(2, "topic")], ["1 topic", "2 topics"]);
    }

    #[test]
    fn a_setting_is_rounded_only_if_it_says_so() {
        for (name, value, expected) in [
            ("retention.ms", "604800000", Some("7 days")),
            ("retention.ms", "90000000", Some("25 hours")),
            ("retention.ms", "604800001", Some("about 7 days")),
            ("retention.ms", "-1", Some("unlimited")),
            ("flush.ms", "9223372036854775807", Some("unlimited")),
            ("segment.bytes", "1073741824", Some("1 GiB")),
            ("local.retention.ms", "-2", None),
            ("num.partitions", "5000", None),
        ] {
            assert_eq!(readable_setting(name, value).as_deref(), expected, "{name}={value}");
        }
    }
}
