//! Converts decimals between text and Avro's form: a scale, and an unscaled integer in big-endian two's complement.

use crate::json::{Decimal, Number};

/// The maximum number of digits, which is also PostgreSQL's maximum precision. Conversion takes quadratic time.
pub(super) const MAX_DIGITS: usize = 1000;

/// The maximum size of an unscaled integer. It is enough for `MAX_DIGITS`.
pub(super) const MAX_BYTES: usize = 512;

/// The number of digits to convert per pass. 10^16 × 256 fits in a `u64`.
const CHUNK_DIGITS: usize = 16;

/// Returns the unscaled integer of a number, in as few bytes as possible.
///
/// # Errors
/// Returns the rest of a sentence whose subject is the field.
pub(super) fn to_unscaled(number: &Number, precision: usize, scale: i64) -> Result<Vec<u8>, String> {
    let Decimal { is_negative, digits, exponent } = number.decimal();
    if digits.is_empty() {
        return Ok(vec![0]);
    }
    let zeros = usize::try_from(exponent + scale).map_err(|_| format!("has more than {scale} decimal places"))?;
    let precision = precision.min(MAX_DIGITS);
    if digits.len().saturating_add(zeros) > precision {
        return Err(format!("has more than {precision} digits when written with {scale} decimal places"));
    }
    let digits = digits + &"0".repeat(zeros);
    let mut bytes = vec![0; digits.len() / 2 + 1];
    for chunk in digits.as_bytes().chunks(CHUNK_DIGITS) {
        let factor = 10_u64.pow(chunk.len() as u32);
        let mut carry = chunk.iter().fold(0, |value, digit| value * 10 + u64::from(digit - b'0'));
        for byte in bytes.iter_mut().rev() {
            carry += u64::from(*byte) * factor;
            *byte = carry as u8;
            carry >>= 8;
        }
    }
    if is_negative {
        negate(&mut bytes);
    }
    let redundant = bytes.windows(2).take_while(|pair| pair[0] == sign_byte(&pair[1..])).count();
    Ok(bytes.split_off(redundant))
}

/// Formats an unscaled integer so that the text has the same scale. Returns `None` if the integer is empty or has more
/// than `precision` digits.
pub(super) fn to_text(unscaled: &[u8], precision: usize, scale: i64) -> Option<String> {
    let mut bytes = (1..=MAX_BYTES).contains(&unscaled.len()).then(|| unscaled.to_vec())?;
    let sign = if sign_byte(unscaled) == 0 { "" } else { "-" };
    if !sign.is_empty() {
        negate(&mut bytes);
    }
    let (mut digits, divisor) = (String::new(), 10_u64.pow(CHUNK_DIGITS as u32));
    while bytes.iter().any(|byte| *byte != 0) {
        let mut remainder = 0;
        for byte in &mut bytes {
            remainder = remainder << 8 | u64::from(*byte);
            *byte = (remainder / divisor) as u8;
            remainder %= divisor;
        }
        digits.insert_str(0, &format!("{remainder:0CHUNK_DIGITS$}"));
    }
    let digits = Some(digits.trim_start_matches('0')).filter(|digits| digits.len() <= precision.min(MAX_DIGITS))?;
    Some(match usize::try_from(scale) {
        Ok(0) => format!("{sign}{digits:0>1}"),
        Ok(places @ ..=MAX_DIGITS) => {
            let padded = format!("{digits:0>width$}", width = places + 1);
            let (whole, fraction) = padded.split_at(padded.len() - places);
            format!("{sign}{whole}.{fraction}")
        }
        _ => format!("{sign}{digits:0>1}e{}", i32::try_from(-scale).ok()?),
    })
}

/// Returns the byte that extends an integer to the left without changing its value.
pub(super) fn sign_byte(integer: &[u8]) -> u8 {
    if integer.first().is_some_and(|byte| *byte >= 0x80) { 0xff } else { 0 }
}

fn negate(integer: &mut [u8]) {
    let mut carry = true;
    for byte in integer.iter_mut().rev() {
        (*byte, carry) = (!*byte).overflowing_add(u8::from(carry));
    }
}
