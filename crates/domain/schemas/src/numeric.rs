//! Exact conversions between JSON numbers and the numeric types of Avro and Protobuf.

use std::fmt::LowerExp;
use std::str::FromStr;

use crate::json::{Decimal, Json, Number};
use crate::mismatch::{Mismatch, describe};

/// The maximum number of significant digits in the exact value of an `f64`.
const MAX_FLOAT_DIGITS: usize = 767;

/// The maximum number of digits of a 64-bit integer.
const MAX_INTEGER_DIGITS: i64 = 20;

/// `f32` or `f64`.
pub trait Float: Copy + FromStr + LowerExp + Into<f64> {
    /// The name of the type in Avro and Protobuf.
    const NAME: &str;
}

impl Float for f32 {
    const NAME: &str = "float";
}

impl Float for f64 {
    const NAME: &str = "double";
}

/// Returns the value of a number if it is an integer within the range of `T`, a type of at most 64 bits. `1.0` and
/// `1e3` are integers.
pub(crate) fn integer<T: TryFrom<i128>>(number: &Number) -> Option<T> {
    let value = match number.as_i64() {
        Some(value) => i128::from(value),
        None => {
            let Decimal { is_negative, digits, exponent } = number.decimal();
            let zeros =
                u32::try_from(exponent).ok().filter(|_| digits.len() as i64 + exponent <= MAX_INTEGER_DIGITS)?;
            let magnitude = format!("0{digits}").parse::<i128>().ok()? * 10_i128.pow(zeros);
            if is_negative { -magnitude } else { magnitude }
        }
    };
    T::try_from(value).ok()
}

/// Converts a number to a float if no digit is lost: printing the float must give the same number, either in its
/// shortest form or with as many digits as the number has.
pub(crate) fn float<F: Float>(number: &Number) -> Result<F, Mismatch> {
    let nearest = number.as_str().parse::<F>().ok().and_then(|value| Some((value, shortest(value)?)));
    let shown = || describe(&Json::Number(number.clone()));
    let (value, nearest) = nearest.ok_or_else(|| format!("is {}, which is out of range for a {}", shown(), F::NAME))?;
    let is_printed_form = || {
        let precision = number.decimal().digits.len().clamp(1, MAX_FLOAT_DIGITS) - 1;
        // Many languages widen a float before they print it, and their shortest forms break ties differently.
        let widened: f64 = value.into();
        let forms = [format!("{value:.precision$e}"), format!("{value:e}"), format!("{widened:e}")];
        forms.iter().filter_map(|form| Number::parse(form)).chain(Number::from_f64(widened)).any(|it| it == *number)
    };
    if nearest == *number || is_printed_form() {
        return Ok(value);
    }
    Err(format!("is {}, which a {} can't hold exactly; the nearest is {nearest}", shown(), F::NAME).into())
}

/// Parses a float by the rules for the values of schemas.
///
/// # Errors
/// Returns a message if the text is no number, or would be rounded.
pub fn parse_float<F: Float>(text: &str) -> Result<F, String> {
    match Number::parse(text) {
        Some(number) => float(&number).map_err(|mismatch| mismatch.to_string()),
        None => non_finite(text).ok_or_else(|| "it is no number".to_owned()),
    }
}

/// Parses the strings that stand for NaN and infinity, such as `NaN`, `-Infinity` and `inf`.
pub(crate) fn non_finite<F: Float>(text: &str) -> Option<F> {
    text.parse().ok().filter(|_| !text.contains(|letter: char| letter.is_ascii_digit()))
}

/// Returns the shortest number that identifies a float. Returns `None` for NaN and infinity.
pub(crate) fn shortest<F: Float>(value: F) -> Option<Number> {
    // Widening an `f32` directly would add spurious digits.
    Number::from_f64(format!("{value:e}").parse().ok()?)
}
