//! `INCRBYFLOAT` as Redis computes it on common hardware: with a 64-bit mantissa, printed to 17
//! decimal places. Only integer arithmetic is used, so results are identical on every platform.

/// Number of decimal places.
const DECIMAL_PLACES: u32 = 17;
const ONE: u128 = 10_u128.pow(DECIMAL_PLACES);
/// Exclusive upper bound on magnitudes, which prevents overflow.
const MAGNITUDE_LIMIT: u128 = ONE << 70;

/// A signed number with magnitude `mantissa * 2^-scale`. The mantissa is normalized to 64 bits, or
/// is zero.
#[derive(Clone, Copy)]
struct Float {
    is_negative: bool,
    mantissa: u128,
    scale: i32,
}

/// The reason why an addition failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FloatError {
    /// An operand is not a number.
    NotANumber,
    /// An operand or the result has too many digits.
    TooManyDigits,
}

/// Redis's error for an infinite operand.
pub(super) const INFINITY_ERROR: &str = "increment would produce NaN or Infinity";

/// Returns whether the text spells an infinity in a form that `strtold` accepts.
pub(super) fn is_infinite(text: &[u8]) -> bool {
    let unsigned = text.strip_prefix(b"+").or_else(|| text.strip_prefix(b"-")).unwrap_or(text);
    unsigned.eq_ignore_ascii_case(b"inf") || unsigned.eq_ignore_ascii_case(b"infinity")
}

/// Adds two decimal strings and returns the sum as a string.
pub(super) fn add_decimals(a: &[u8], b: &[u8]) -> Result<String, FloatError> {
    let (a, b) = (Float::parse(a)?, Float::parse(b)?);
    a.plus(b).to_decimal().ok_or(FloatError::TooManyDigits)
}

/// Returns 10^`power`, or `None` if twice that would overflow.
fn checked_pow10(power: i32) -> Option<u128> {
    let ten = 10_u128.checked_pow(u32::try_from(power).ok()?);
    ten.filter(|ten| ten.leading_zeros() > 0)
}

/// Divides by `2^shift`, rounding to nearest with ties to even.
const fn shift_right_rounded(n: u128, shift: u32) -> u128 {
    if shift == 0 {
        return n;
    }
    if shift >= u128::BITS {
        return 0;
    }
    let (whole, rest, middle) = (n >> shift, n & ((1 << shift) - 1), 1 << (shift - 1));
    whole + (rest > middle || rest == middle && whole & 1 == 1) as u128
}

impl Float {
    /// Returns the representable number closest to `n * 2^-scale`.
    const fn from_scaled(is_negative: bool, n: u128, scale: i32) -> Self {
        let missing = n.leading_zeros().cast_signed() - 64;
        let scale = scale + missing;
        if missing >= 0 {
            return Self { is_negative, mantissa: n << missing, scale };
        }
        // Rounding may carry into an extra bit, in which case the lowest bit is zero.
        Self { is_negative, mantissa: shift_right_rounded(n, missing.unsigned_abs()), scale }
    }

    fn parse(text: &[u8]) -> Result<Self, FloatError> {
        let text = std::str::from_utf8(text).map_err(|_| FloatError::NotANumber)?;
        let is_negative = text.starts_with('-');
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (number, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let exponent: i32 = exponent.parse().map_err(|_| FloatError::NotANumber)?;
        let (whole, part) = number.split_once('.').unwrap_or((number, ""));
        let are_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        if whole.len() + part.len() == 0 || !are_digits(whole) || !are_digits(part) {
            return Err(FloatError::NotANumber);
        }
        let part = part.trim_end_matches('0');
        let digits: u128 =
            ["0", whole, part].concat().parse().map_err(|_| FloatError::TooManyDigits)?;
        let places = i32::try_from(part.len()).map_err(|_| FloatError::TooManyDigits)?;
        let number = match exponent.saturating_sub(places) {
            _ if digits == 0 => Some((0, 1)),
            power @ 0.. => checked_pow10(power).and_then(|ten| Some((digits.checked_mul(ten)?, 1))),
            power => checked_pow10(power.saturating_neg()).map(|ten| (digits, ten)),
        };
        let (above, below) = number.ok_or(FloatError::TooManyDigits)?;
        if above / below >= MAGNITUDE_LIMIT / ONE {
            return Err(FloatError::TooManyDigits);
        }
        Ok(Self::from_ratio(is_negative, above, below))
    }

    /// Returns the representable number closest to `above / below`.
    const fn from_ratio(is_negative: bool, above: u128, below: u128) -> Self {
        let (mut whole, mut rest, mut scale) = (above / below, above % below, 1);
        // Compute two guard bits for rounding, plus a sticky bit for the remainder.
        while rest > 0 && whole < 1 << 66 {
            rest *= 2;
            whole = whole * 2 + (rest >= below) as u128;
            rest %= below;
            scale += 1;
        }
        if whole == 0 {
            return Self { is_negative, mantissa: 0, scale: 0 };
        }
        Self::from_scaled(is_negative, whole * 2 + (rest > 0) as u128, scale)
    }

    fn plus(self, other: Self) -> Self {
        let (high, low) = if self.mantissa == 0 || other.mantissa != 0 && other.scale < self.scale {
            (other, self)
        } else {
            (self, other)
        };
        if low.mantissa == 0 {
            return high;
        }
        // Bits that are shifted out are collapsed into a sticky bit.
        const GUARD_BITS: u32 = 62;
        let (a, b) = (high.mantissa << GUARD_BITS, low.mantissa << GUARD_BITS);
        let behind = low.scale.abs_diff(high.scale);
        let b = if behind >= u128::BITS {
            1
        } else {
            b >> behind | u128::from(b & ((1 << behind) - 1) != 0)
        };
        let (is_negative, sum) = match high.is_negative == low.is_negative {
            true => (high.is_negative, a + b),
            false if a >= b => (high.is_negative, a - b),
            false => (low.is_negative, b - a),
        };
        if sum == 0 {
            return Self { is_negative: false, mantissa: 0, scale: 0 };
        }
        Self::from_scaled(is_negative, sum, high.scale + GUARD_BITS.cast_signed())
    }

    /// Formats the number in decimal, or returns `None` if it is too large.
    fn to_decimal(self) -> Option<String> {
        let units = self.mantissa.checked_mul(ONE)?;
        let units = match u32::try_from(self.scale) {
            Ok(scale) => shift_right_rounded(units, scale),
            Err(_) => units.checked_mul(1_u128.checked_shl(self.scale.unsigned_abs())?)?,
        };
        if units >= MAGNITUDE_LIMIT {
            return None;
        }
        let sign = if self.is_negative && units > 0 { "-" } else { "" };
        let text = format!("{sign}{}.{:017}", units / ONE, units % ONE);
        Some(text.trim_end_matches('0').trim_end_matches('.').to_owned())
    }
}
