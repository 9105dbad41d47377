//! Parses the values of settings in their human-readable forms.

use crate::parse_duration;
use crate::size::parse_size;

/// Converts a setting's value to the plain number that brokers expect: `7d` becomes `604800000` if the setting is in
/// milliseconds, and `1GB` becomes `1000000000` if it is in bytes.
pub fn plain_value(setting: &str, value: &str) -> String {
    let number = match setting.rsplit('.').next() {
        Some("ms") => parse_duration(value).ok().map(|time| time.as_millis().to_string()),
        Some("bytes") => parse_size(value).map(|bytes| bytes.to_string()),
        _ => None,
    };
    number.unwrap_or_else(|| value.to_owned())
}

#[cfg(test)]
mod tests {
    use super::plain_value;

    #[test]
    fn a_setting_may_have_a_unit() {
        for (setting, value, plain) in [
            ("retention.ms", "7d", "604800000"),
            ("retention.ms", "-1", "-1"),
            ("retention.bytes", "1GB", "1000000000"),
            ("retention.bytes", "7d", "7d"),
            ("cleanup.policy", "1GB", "1GB"),
        ] {
            assert_eq!(plain_value(setting, value), plain, "{setting}");
        }
    }
}
