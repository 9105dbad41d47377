//! Exact arithmetic on decimals. JSON Schema compares numbers by their mathematical value, which floating point can't
//! represent: 0.07 is a multiple of 0.01, and 9007199254740993 is greater than 9007199254740992.

use std::cmp::Ordering;
use std::fmt;

use crate::json::{Decimal, Number};

/// The maximum number of significant digits of a divisor. Ten times the divisor must fit in a `u128`.
const MAX_DIVISOR_DIGITS: usize = 37;

impl Decimal {
    /// Returns -1, 0 or 1.
    pub(super) fn sign(&self) -> i8 {
        if self.is_negative { -1 } else { i8::from(!self.digits.is_empty()) }
    }

    /// Returns the position of the decimal point, counted from the first significant digit.
    fn point(&self) -> i64 {
        self.exponent + self.digits.len() as i64
    }

    pub(super) fn is_integer(&self) -> bool {
        self.exponent >= 0
    }

    /// Returns true if dividing by `divisor` gives an integer, or `None` if the divisor is zero or has too many digits.
    pub(super) fn is_multiple_of(&self, divisor: &Decimal) -> Option<bool> {
        if self.digits.is_empty() || self == divisor {
            return Some(true);
        }
        let Ok(zeros) = u128::try_from(self.exponent - divisor.exponent) else { return Some(false) };
        let modulus: u128 = divisor.digits.parse().ok().filter(|_| divisor.digits.len() <= MAX_DIVISOR_DIGITS)?;
        // A `u128` has fewer than 128 factors of 2 or 5, so further zeros don't change the result.
        let digits = self.digits.bytes().map(|digit| digit - b'0').chain((0..zeros.min(128)).map(|_| 0));
        Some(digits.fold(0, |rest, digit| (rest * 10 + u128::from(digit)) % modulus) == 0)
    }
}

impl From<usize> for Decimal {
    fn from(count: usize) -> Self {
        Number::from(count as u64).decimal()
    }
}

impl Ord for Decimal {
    fn cmp(&self, other: &Self) -> Ordering {
        let magnitude = (self.point(), &self.digits).cmp(&(other.point(), &other.digits));
        self.sign().cmp(&other.sign()).then(if self.is_negative { magnitude.reverse() } else { magnitude })
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sign, digits) = (if self.is_negative { "-" } else { "" }, &self.digits);
        let width = self.point().unsigned_abs() as usize;
        match self.point() {
            _ if digits.is_empty() => f.write_str("0"),
            1..=40 if self.is_integer() => write!(f, "{sign}{digits:0<width$}"),
            1..=40 => write!(f, "{sign}{}.{}", &digits[..width], &digits[width..]),
            -20..=0 => write!(f, "{sign}0.{}{digits}", "0".repeat(width)),
            _ => write!(f, "{sign}{digits}e{}", self.exponent),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decimal(text: &str) -> Decimal {
        Number::parse(text).unwrap().decimal()
    }

    #[test]
    fn numbers_are_ordered_and_printed_by_their_value() {
        let ascending = ["-1e400", "-10", "-9.5", "0", "1e-30", "0.007", "9007199254740992", "9007199254740993"];
        assert!(ascending.map(decimal).is_sorted_by(|one, other| one < other));
        assert_eq!(ascending.map(|text| decimal(text).to_string()), ascending);
        for (one, other) in [("-0.0", "0"), ("1.50E+2", "150"), ("0.010", "1e-2")] {
            assert_eq!(decimal(one), decimal(other));
        }
    }

    #[test]
    fn multiples_are_exact() {
        let is_multiple = |value: &str, divisor: &str| decimal(value).is_multiple_of(&decimal(divisor));
        assert_eq!(is_multiple("0.07", "0.01"), Some(true));
        assert_eq!(is_multiple("1.0000000001", "1"), Some(false));
        assert_eq!(is_multiple("1e999999999", "1024"), Some(true));
        assert_eq!(is_multiple("1e999999999", "3"), Some(false));
        assert_eq!(is_multiple("7", &"9".repeat(38)), None);
    }
}
