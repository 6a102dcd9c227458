//! Parsers for numeric flag values, with bounds checks and error messages.

use std::ops::Range;

use squall_terminal::exit::Failure;

/// Parses a non-negative decimal number into millionths.
pub(crate) fn parse_millionths(flag: &str, text: &str) -> Result<u64, Failure> {
    let wrong =
        || Failure::usage(format!("{flag} {text}: expected a decimal number, such as 100 or 0.5"));
    let (whole, part) = text.split_once('.').unwrap_or((text, ""));
    if !part.bytes().all(|b| b.is_ascii_digit()) || whole.is_empty() {
        return Err(wrong());
    }
    let part: String = part.chars().chain("000000".chars()).take(6).collect();
    let whole: u64 = whole.parse().map_err(|_| wrong())?;
    let part: u64 = part.parse().map_err(|_| wrong())?;
    whole.checked_mul(1_000_000).and_then(|whole| whole.checked_add(part)).ok_or_else(wrong)
}

/// Duration units, in milliseconds. `ms` must come before `s`, which is its suffix.
const UNITS: &[(&str, u64)] =
    &[("ms", 1), ("s", 1_000), ("min", 60_000), ("m", 60_000), ("h", 3_600_000)];

/// Parses a duration with a unit into milliseconds. Returns `None` if there is no unit.
fn parse_duration_with_unit(flag: &str, text: &str) -> Result<Option<u64>, Failure> {
    let found = UNITS.iter().find_map(|(unit, ms)| Some((text.strip_suffix(unit)?, ms)));
    let Some((number, ms)) = found else { return Ok(None) };
    let wrong =
        || Failure::usage(format!("{flag} {text}: expected a duration, such as 500ms or 2m"));
    let number = parse_millionths(flag, number.trim_end()).map_err(|_| wrong())?;
    number.checked_mul(*ms).map(|ms| Some(ms / 1_000_000)).ok_or_else(wrong)
}

/// Parses a duration into milliseconds. The default unit is seconds.
pub fn parse_seconds_as_ms(flag: &str, text: &str, at_least_ms: u64) -> Result<u64, Failure> {
    let wrong = || {
        let expected = "expected seconds, or a number with a unit, such as 0.5, 10s, 500ms or 2m";
        Failure::usage(format!("{flag} {text}: {expected}"))
    };
    let ms = match parse_duration_with_unit(flag, text)? {
        Some(ms) => ms,
        None => parse_millionths(flag, text).map_err(|_| wrong())? / 1_000,
    };
    if ms < at_least_ms {
        return Err(Failure::usage(format!("{flag} {text}: expected more than 0 seconds")));
    }
    Ok(ms)
}

/// Parses a duration into milliseconds. The default unit is milliseconds.
pub(super) fn parse_milliseconds(
    flag: &str,
    text: &str,
    bounds: Range<u64>,
) -> Result<u64, Failure> {
    match parse_duration_with_unit(flag, text)? {
        Some(ms) => parse_integer(flag, &ms.to_string(), bounds),
        None => parse_integer(flag, text, bounds),
    }
}

/// Parses an integer within `bounds`.
pub(crate) fn parse_integer(flag: &str, text: &str, bounds: Range<u64>) -> Result<u64, Failure> {
    let number = text.parse::<u64>().ok().filter(|number| bounds.contains(number));
    number.ok_or_else(|| {
        let (min, max) = (bounds.start, bounds.end - 1);
        Failure::usage(format!("{flag} {text}: expected a whole number from {min} to {max}"))
    })
}

/// Parses a decimal or hexadecimal seed.
pub fn parse_seed_flag(flag: &str, text: &str) -> Result<u64, Failure> {
    squall_world::parse_seed(text).ok_or_else(|| {
        Failure::usage(format!("{flag} {text}: expected a seed in decimal or hexadecimal (0x…)"))
    })
}

/// Parses a half-open range of seeds, `A..B`.
pub(super) fn parse_seed_range(text: &str) -> Result<Range<u64>, Failure> {
    let wrong = || Failure::usage(format!("--seeds {text}: expected A..B, for example 0..200"));
    let (from, to) = text.split_once("..").ok_or_else(wrong)?;
    let whole = |part: &str| squall_world::parse_seed(part).ok_or_else(wrong);
    let (from, to) = (whole(from)?, whole(to)?);
    if from >= to {
        return Err(Failure::usage(format!(
            "--seeds {text}: the range is empty because B is exclusive"
        )));
    }
    Ok(from..to)
}

/// Exclusive upper bound for counts, such as the number of test repetitions.
pub(super) const COUNT_LIMIT: u64 = 1_000_000_001;
