//! Rules for values, with Kafka's messages for a value that breaks a rule.
//!
//! The messages are those of `org.apache.kafka.common.config.ConfigDef`, because tools print them unchanged.

use std::fmt;

/// Describes the values that [`Rule::Origins`] allows.
pub(crate) const ORIGINS: &str =
    "origins such as https://shop.example.com, without a path, a wildcard or a default port";

/// A rule for a setting's values, in addition to the type.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rule {
    /// Any value of the type.
    Any,
    /// Numbers from this minimum.
    AtLeast(i64),
    /// Numbers from the first to the second, both included.
    Between(i64, i64),
    /// Fractions from the first to the second, both included.
    Fraction(f64, f64),
    /// Levels of gzip: 1 to 9, or -1 for the codec's own choice.
    GzipLevel,
    /// One of these words, or a list of them where the setting is a list.
    OneOf(&'static [&'static str]),
    /// One of these words, in upper or lower case.
    OneOfAnyCase(&'static [&'static str]),
    /// At least one character, or one element.
    NotEmpty,
    /// `*`, or `partition:broker` pairs.
    ThrottledReplicas,
    /// The origins of web pages.
    Origins,
    /// The start position of a share group (KIP-932).
    ShareAutoOffsetReset,
}

impl Rule {
    pub(crate) fn allows_number(self, number: i64) -> bool {
        match self {
            Rule::AtLeast(least) => number >= least,
            Rule::Between(least, most) => (least..=most).contains(&number),
            Rule::GzipLevel => number == -1 || (1..=9).contains(&number),
            _ => true,
        }
    }

    pub(crate) fn allows_fraction(self, number: f64) -> bool {
        match self {
            Rule::Fraction(least, most) => (least..=most).contains(&number),
            _ => true,
        }
    }

    pub(crate) fn allows_elements(self, elements: &[&str]) -> bool {
        match self {
            Rule::ThrottledReplicas => throttled_replicas(elements),
            Rule::Origins => elements.iter().all(|element| is_origin(element)),
            _ => true,
        }
    }

    pub(crate) fn rejects_text(self, text: &str) -> bool {
        match self {
            Rule::OneOf(words) => !words.contains(&text),
            Rule::OneOfAnyCase(words) => !words.iter().any(|word| word.eq_ignore_ascii_case(text)),
            Rule::NotEmpty => text.is_empty(),
            Rule::ShareAutoOffsetReset => !share_auto_offset_reset(text),
            _ => false,
        }
    }

    /// Returns Kafka's message for a `value` that breaks this rule.
    pub(crate) fn message(self, name: &str, value: &str) -> String {
        match self {
            Rule::Any => String::new(),
            Rule::AtLeast(least) => format!("Value must be at least {least}"),
            Rule::Between(least, _) if value.parse().is_ok_and(|value: i64| value < least) => {
                format!("Value must be at least {least}")
            }
            Rule::Between(_, most) => format!("Value must be no more than {most}"),
            Rule::Fraction(least, _) if value.parse().is_ok_and(|value: f64| value < least) => {
                format!("Value must be at least {least}")
            }
            Rule::Fraction(_, most) => format!("Value must be no more than {most}"),
            Rule::GzipLevel => "Value must be between 1 and 9 or equal to -1".to_owned(),
            Rule::OneOf(words) => format!("String must be one of: {}", words.join(", ")),
            Rule::OneOfAnyCase(words) => format!("String must be one of (case insensitive): {}", words.join(", ")),
            Rule::NotEmpty => "String must be non-empty".to_owned(),
            Rule::Origins => format!("The list must have {ORIGINS}"),
            Rule::ThrottledReplicas => format!(
                "{name} must be the literal '*' or a list of replicas in the following format: \
                 [partitionId]:[brokerId],[partitionId]:[brokerId],..."
            ),
            Rule::ShareAutoOffsetReset => format!(
                "Invalid value `{value}` for configuration {name}. The value must be either 'earliest', 'latest' or of \
                 the format 'by_duration:<PnDTnHnMn.nS>'."
            ),
        }
    }
}

/// Writes the range for users, for example `1..9 or -1`. Writes nothing if any value of the type is allowed.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Rule::Any => Ok(()),
            Rule::AtLeast(least) => write!(f, ">= {least}"),
            Rule::Between(least, most) => write!(f, "{least}..{most}"),
            Rule::Fraction(least, most) => write!(f, "{least}..{most}"),
            Rule::GzipLevel => f.write_str("1..9 or -1"),
            Rule::OneOf(words) => f.write_str(&words.join(", ")),
            Rule::OneOfAnyCase(words) => f.write_str(&words.join(", ").to_lowercase()),
            Rule::NotEmpty => f.write_str("not empty"),
            Rule::Origins => f.write_str("`scheme://host[:port],...`"),
            Rule::ThrottledReplicas => f.write_str("`*` or `partition:broker,...`"),
            Rule::ShareAutoOffsetReset => f.write_str("latest, earliest, `by_duration:PnDTnHnMn.nS`"),
        }
    }
}

/// Returns true for an origin as browsers send it.
fn is_origin(text: &str) -> bool {
    let has_default_port = [("http:", ":80"), ("https:", ":443")]
        .iter()
        .any(|(scheme, port)| text.starts_with(scheme) && text.ends_with(port));
    !has_default_port
        && text.split_once("://").is_some_and(|(_, host)| !host.is_empty() && !host.contains(['/', '*', ' ']))
}

fn throttled_replicas(elements: &[&str]) -> bool {
    let number = |text: &str| !text.is_empty() && text.bytes().all(|digit| digit.is_ascii_digit());
    let pair =
        |text: &&str| text.split_once(':').is_some_and(|(partition, broker)| number(partition) && number(broker));
    elements == ["*"] || elements.iter().all(pair)
}

fn share_auto_offset_reset(text: &str) -> bool {
    match text.strip_prefix("by_duration:") {
        Some(duration) => crate::duration::parse_iso_8601_ms(duration).is_some(),
        None => matches!(text, "latest" | "earliest"),
    }
}
