//! JSON numbers of any size and precision.

use std::cmp::Ordering;
use std::fmt;

use serde::ser::{Error, Serialize, Serializer};
use serde_json::value::RawValue;

/// A JSON number, stored as it was written. Comparisons are exact and by value: `1`, `1.0` and `10e-1` are equal.
#[derive(Clone, Debug)]
pub struct Number(Box<str>);

/// The value of a number: `digits` × 10^`exponent`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Decimal {
    /// False for zero.
    pub(crate) is_negative: bool,
    /// ASCII digits without leading or trailing zeros. Empty for zero.
    pub(crate) digits: String,
    /// 0 for zero.
    pub(crate) exponent: i64,
}

impl Number {
    /// Parses a number in JSON's syntax. Returns `None` for other text, or if the exponent does not fit in an `i32`.
    pub fn parse(text: &str) -> Option<Number> {
        let (whole, fraction, exponent) = split(text);
        let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let is_valid = is_digits(whole)
            && (whole == "0" || !whole.starts_with('0'))
            && fraction.is_none_or(is_digits)
            && exponent.is_none_or(|exponent| exponent.parse::<i32>().is_ok());
        is_valid.then(|| Number(text.into()))
    }

    /// Returns the shortest number that identifies an `f64`. Returns `None` for NaN and infinity.
    pub fn from_f64(value: f64) -> Option<Number> {
        serde_json::Number::from_f64(value).map(|number| Number(number.to_string().into()))
    }

    /// Returns the nearest `f64`, or `None` if the number is out of its range.
    pub fn as_f64(&self) -> Option<f64> {
        self.0.parse().ok().filter(|value: &f64| value.is_finite())
    }

    /// Returns the value if it is written as an integer and fits in an `i64`.
    pub fn as_i64(&self) -> Option<i64> {
        self.0.parse().ok()
    }

    /// Returns the value if it is written as an integer and fits in a `u64`.
    pub fn as_u64(&self) -> Option<u64> {
        self.0.parse().ok()
    }

    /// Returns the number as it was written.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns true if the number is written without a fraction and an exponent.
    pub(crate) fn is_integer_literal(&self) -> bool {
        !self.0.contains(['.', 'e', 'E'])
    }

    pub(crate) fn decimal(&self) -> Decimal {
        let (whole, fraction, _) = split(&self.0);
        let all = [whole, fraction.unwrap_or_default()].concat();
        let digits = all.trim_matches('0').to_owned();
        if digits.is_empty() {
            return Decimal { is_negative: false, digits, exponent: 0 };
        }
        let trailing_zeros = all.len() - all.trim_end_matches('0').len();
        Decimal { is_negative: self.0.starts_with('-'), digits, exponent: trailing_zeros as i64 - self.scale() }
    }

    /// Returns the number of decimal places as written: 2 for `1.50`, and -3 for `1e3`.
    pub(crate) fn scale(&self) -> i64 {
        let (_, fraction, exponent) = split(&self.0);
        fraction.unwrap_or_default().len() as i64 - exponent.and_then(|it| it.parse::<i64>().ok()).unwrap_or(0)
    }

    /// Returns the spelling that stored schemas use, which is the same for `0.10`, `0.1` and `1E-1`. Integer literals
    /// stay as they are, so `1` differs from `1.0`. Schema ids depend on this spelling.
    pub(crate) fn canonical(&self) -> Number {
        if self.is_integer_literal() && self.as_str() != "-0" {
            return self.clone();
        }
        if let Some(shortest) = self.as_f64().and_then(Number::from_f64).filter(|shortest| shortest == self) {
            return shortest;
        }
        let Decimal { is_negative, digits, exponent } = self.decimal();
        let sign = if is_negative { "-" } else { "" };
        let text = match digits.len() as i64 + exponent {
            point @ 1.. if exponent < 0 => {
                let (whole, fraction) = digits.split_at(point as usize);
                format!("{sign}{whole}.{fraction}")
            }
            point @ -5..=0 => format!("{sign}0.{}{digits}", "0".repeat(-point as usize)),
            _ => format!("{sign}{digits}e{exponent}"),
        };
        Number::parse(&text).unwrap_or_else(|| self.clone())
    }
}

/// Splits a number into its whole part without the sign, its fraction and its exponent.
fn split(text: &str) -> (&str, Option<&str>, Option<&str>) {
    let text = text.strip_prefix('-').unwrap_or(text);
    let (mantissa, exponent) = text.split_once(['e', 'E']).map_or((text, None), |(start, end)| (start, Some(end)));
    let (whole, fraction) = mantissa.split_once('.').map_or((mantissa, None), |(start, end)| (start, Some(end)));
    (whole, fraction, exponent)
}

impl Ord for Number {
    fn cmp(&self, other: &Self) -> Ordering {
        if let (Some(one), Some(other)) = (self.as_i64(), other.as_i64()) {
            return one.cmp(&other);
        }
        let (one, other) = (self.decimal(), other.decimal());
        let magnitude = |it: Decimal| (!it.digits.is_empty(), it.digits.len() as i64 + it.exponent, it.digits);
        match (one.is_negative, other.is_negative) {
            (false, false) => magnitude(one).cmp(&magnitude(other)),
            (true, true) => magnitude(other).cmp(&magnitude(one)),
            (one, other) => other.cmp(&one),
        }
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Number {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0 || self.cmp(other).is_eq()
    }
}

impl Eq for Number {}

impl From<i64> for Number {
    fn from(value: i64) -> Self {
        Number(value.to_string().into())
    }
}

impl From<u64> for Number {
    fn from(value: u64) -> Self {
        Number(value.to_string().into())
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Serialize for Number {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serde_json::from_str::<&RawValue>(&self.0).map_err(S::Error::custom)?.serialize(serializer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(text: &str) -> Number {
        Number::parse(text).unwrap()
    }

    #[test]
    fn numbers_are_compared_exactly() {
        let ascending =
            ["-1e999999999", "-2", "-1.5", "-1e-400", "0", "1e-400", "0.1", "0.100000000000000000001", "9", "1e1"];
        for (index, one) in ascending.iter().enumerate() {
            for (other_index, other) in ascending.iter().enumerate() {
                assert_eq!(number(one).cmp(&number(other)), index.cmp(&other_index), "{one} and {other}");
            }
        }
        assert_eq!(number("100"), number("1.00E+2"));
        assert_eq!(number("0"), number("-0.0e7"));
    }

    #[test]
    fn equal_values_have_one_canonical_spelling() {
        for (text, expected) in [
            ("0.10", "0.1"),
            ("1.0E-5", "0.00001"),
            ("1e3", "1000.0"),
            ("1", "1"),
            ("-0", "-0.0"),
            ("123456789012345678901", "123456789012345678901"),
            ("1.234567890123456789e16", "12345678901234567.89"),
            ("-1.000000000000000000010E-2", "-0.0100000000000000000001"),
            ("10e999999999", "1e1000000000"),
        ] {
            assert_eq!(number(text).canonical().as_str(), expected);
            assert_eq!(number(expected).canonical().as_str(), expected);
        }
    }

    #[test]
    fn only_json_syntax_is_a_number() {
        for text in ["", "-", "+1", "01", "1.", ".5", "1e", "1e1.5", "1,5", " 1", "NaN", "--1", "1.2.3"] {
            assert!(Number::parse(text).is_none(), "{text}");
        }
    }
}
