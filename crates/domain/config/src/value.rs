//! Checks the value of a setting, and writes it as Kafka does.

use std::collections::BTreeSet;

use crate::error::ConfigError;
use crate::listeners::find_setting;
use crate::rule::Rule;
use crate::setting::{Kind, Setting, Support};

/// The text that is shown in place of a password.
pub(crate) const MASK: &str = "********";

/// Returns the value of a setting as users may see it: stars in place of a password.
pub fn shown_value(name: &str, value: &str) -> String {
    find_setting(name).map_or_else(|| value.to_owned(), |setting| setting.masked(value))
}

impl Setting {
    /// Checks `text` against the type and the rule. Returns the value as Kafka would print it: trimmed, with plain
    /// digits, and lists with commas only.
    ///
    /// # Errors
    /// [`ConfigError::Invalid`], [`ConfigError::EmptyList`] or [`ConfigError::EmptyElement`], in Kafka's words.
    pub fn normalize(&self, text: &str) -> Result<String, ConfigError> {
        let trimmed = text.trim();
        let invalid = |value: &str, reason: String| ConfigError::Invalid {
            name: self.name.to_owned(),
            value: self.masked(value),
            reason,
        };
        let not_a_number = || invalid(text, format!("Not a number of type {}", self.kind.name()));
        let breaks_rule = |shown: &str| invalid(shown, self.rule.message(self.name, shown));
        match self.kind {
            Kind::Boolean => match trimmed {
                _ if trimmed.eq_ignore_ascii_case("true") => Ok("true".to_owned()),
                _ if trimmed.eq_ignore_ascii_case("false") => Ok("false".to_owned()),
                _ => Err(invalid(text, "Expected value to be either true or false".to_owned())),
            },
            Kind::Int | Kind::Short | Kind::Long => {
                let number: i64 = trimmed.parse().map_err(|_| not_a_number())?;
                let is_in_range = match self.kind {
                    Kind::Int => i32::try_from(number).is_ok(),
                    Kind::Short => i16::try_from(number).is_ok(),
                    _ => true,
                };
                if !is_in_range {
                    return Err(not_a_number());
                }
                if self.rule.allows_number(number) {
                    Ok(number.to_string())
                } else {
                    Err(breaks_rule(&number.to_string()))
                }
            }
            Kind::Double => {
                let number = parse_double(trimmed).ok_or_else(not_a_number)?;
                let shown = java_double(number);
                if self.rule.allows_fraction(number) { Ok(shown) } else { Err(breaks_rule(&shown)) }
            }
            Kind::List => self.normalize_list(trimmed),
            Kind::String | Kind::Class | Kind::Password => {
                if self.rule.rejects_text(trimmed) {
                    Err(breaks_rule(&self.masked(trimmed)))
                } else {
                    Ok(trimmed.to_owned())
                }
            }
        }
    }

    /// Checks a value as [`Setting::normalize`] does, and rejects values that Tidelog does not support.
    pub(crate) fn normalize_supported(&self, value: &str) -> Result<String, ConfigError> {
        let value = self.normalize(value)?;
        match self.support {
            Support::Rejected(reason) if Some(value.as_str()) != self.default => {
                Err(ConfigError::Unsupported { name: self.name.to_owned(), value: self.masked(&value), reason })
            }
            _ => Ok(value),
        }
    }

    /// Returns a value as users may see it: stars in place of a password.
    pub(crate) fn masked(&self, value: &str) -> String {
        if self.kind == Kind::Password { MASK.to_owned() } else { value.to_owned() }
    }

    fn normalize_list(&self, text: &str) -> Result<String, ConfigError> {
        let name = self.name.to_owned();
        let mut elements: Vec<&str> =
            if text.is_empty() { Vec::new() } else { text.split(',').map(str::trim).collect() };
        if elements.is_empty() && self.rule == Rule::NotEmpty {
            return Err(ConfigError::EmptyList(name));
        }
        if elements.iter().any(|element| element.is_empty()) {
            return Err(ConfigError::EmptyElement(name));
        }
        let mut seen = BTreeSet::new();
        elements.retain(|element| seen.insert(*element));
        if !self.rule.allows_elements(&elements) {
            let value = format!("[{}]", elements.join(", "));
            let reason = self.rule.message(self.name, &value);
            return Err(ConfigError::Invalid { name, value, reason });
        }
        if let Rule::OneOf(words) = self.rule
            && let Some(unknown) = elements.iter().find(|element| !words.contains(element))
        {
            let reason = self.rule.message(self.name, unknown);
            return Err(ConfigError::Invalid { name, value: (*unknown).to_owned(), reason });
        }
        Ok(elements.join(","))
    }
}

/// Parses a decimal number. Kafka also accepts `NaN` and infinities, but they make no sense for any setting, so they
/// are rejected.
fn parse_double(text: &str) -> Option<f64> {
    let plain = text.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b'-' | b'+' | b'e' | b'E'));
    text.parse().ok().filter(|number: &f64| plain && number.is_finite())
}

/// Formats a number as Java's `Double.toString` does, because Kafka's tools show that form.
fn java_double(number: f64) -> String {
    let magnitude = number.abs();
    if magnitude == 0.0 || (1e-3..1e7).contains(&magnitude) {
        return format!("{number:?}");
    }
    let text = format!("{number:e}");
    let (mantissa, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let point = if mantissa.contains('.') { "" } else { ".0" };
    format!("{mantissa}{point}E{exponent}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_not_shown_even_those_of_one_listener() {
        assert_eq!(shown_value("listener.name.sasl_ssl.ssl.keystore.password", "secret"), MASK);
        assert_eq!(shown_value("ssl.keystore.password", "secret"), MASK);
        assert_eq!(shown_value("log.retention.ms", "1000"), "1000");
    }
}
