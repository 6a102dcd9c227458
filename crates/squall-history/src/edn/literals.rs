//! EDN literals, parsed as in Clojure: numbers, characters and tagged forms.
//!
//! A literal with no [`Value`] variant of its own becomes a symbol in a canonical EDN spelling:
//! `\a`, `3/4`, `#inst "1985-04-12T23:20:50.520-00:00"`. It thus equals every other spelling of the
//! same datum, and never equals a string.

use crate::value::Value;

/// Maximum number of digits in a non-decimal integer, and in each part of a ratio.
const DIGITS_MAX: usize = 1_000;

const INVALID_NUMBER: &str = "invalid number";

/// Parses a token that starts with a digit, after an optional sign.
pub(super) fn parse_number(token: &str) -> Result<Value, &'static str> {
    let (sign, digits) = match token.as_bytes().first() {
        Some(b'-') => ("-", &token[1..]),
        Some(b'+') => ("", &token[1..]),
        _ => ("", token),
    };
    // Nearly all numbers are small integers.
    if let Ok(int) = token.parse()
        && (digits.len() == 1 || !digits.starts_with('0'))
    {
        return Ok(Value::Int(int));
    }
    if let Some((numerator, denominator)) = digits.split_once('/') {
        return reduce_ratio(sign, numerator, denominator);
    }
    let integer = match parse_radix_integer(digits)? {
        Some(integer) => integer,
        None if is_digits(digits.strip_suffix('N').unwrap_or(digits)) => {
            digits.strip_suffix('N').unwrap_or(digits).to_owned()
        }
        None => return parse_decimal(sign, digits),
    };
    Value::number(&format!("{sign}{integer}")).ok_or(INVALID_NUMBER)
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit())
}

/// Converts an integer such as `0x1F`, `017` or `2r101` to decimal. Returns `None` if the token has
/// no base prefix.
fn parse_radix_integer(token: &str) -> Result<Option<String>, &'static str> {
    let integer = token.strip_suffix('N').unwrap_or(token);
    let (digits, base) = if let Some(digits) = integer.strip_prefix("0x") {
        (digits, 16)
    } else if let Some(digits) = integer.strip_prefix("0X") {
        (digits, 16)
    } else if let Some((base, digits)) = token.split_once(['r', 'R']) {
        // In radix notation, a trailing `N` is a digit rather than a suffix.
        let base = base.parse().ok().filter(|base| (2..=36).contains(base));
        (digits, base.ok_or("the base of a number must be between 2 and 36")?)
    } else if integer.len() > 1 && integer.starts_with('0') && is_digits(integer) {
        (integer, 8)
    } else {
        return Ok(None);
    };
    if digits.len() > DIGITS_MAX {
        return Err("a non-decimal number may have at most 1,000 digits");
    }
    let decimal = radix_to_decimal(digits, base).filter(|_| !digits.is_empty());
    decimal.map(Some).ok_or(match base {
        8 => "a number that starts with 0 is octal, and cannot contain 8 or 9",
        _ => "invalid digit for the number's base",
    })
}

/// Converts digits in `base` to decimal.
fn radix_to_decimal(digits: &str, base: u32) -> Option<String> {
    /// Each part holds nine decimal digits. The least significant part comes first.
    const LIMB_BASE: u64 = 1_000_000_000;
    let mut parts = vec![0];
    for digit in digits.chars() {
        let mut carry = u64::from(digit.to_digit(base)?);
        for part in &mut parts {
            let sum = *part * u64::from(base) + carry;
            (*part, carry) = (sum % LIMB_BASE, sum / LIMB_BASE);
        }
        if carry > 0 {
            parts.push(carry);
        }
    }
    let (highest, others) = parts.split_last()?;
    let others = others.iter().rev().map(|part| format!("{part:09}"));
    Some(std::iter::once(highest.to_string()).chain(others).collect())
}

/// Reduces a ratio to lowest terms, or to an integer if possible.
fn reduce_ratio(sign: &str, numerator: &str, denominator: &str) -> Result<Value, &'static str> {
    if !is_digits(numerator) || !is_digits(denominator) {
        return Err(INVALID_NUMBER);
    }
    let parse = |digits: &str| digits.parse::<u128>();
    let (Ok(numerator), Ok(denominator)) = (parse(numerator), parse(denominator)) else {
        return Err("each part of a ratio may have at most 38 digits");
    };
    let (mut divisor, mut rest) = (numerator, denominator);
    while rest > 0 {
        (divisor, rest) = (rest, divisor % rest);
    }
    match denominator.checked_div(divisor) {
        None | Some(0) => Err("the denominator of a ratio cannot be 0"),
        Some(1) => Value::number(&format!("{sign}{}", numerator / divisor)).ok_or(INVALID_NUMBER),
        Some(denominator) => {
            Ok(Value::Symbol(format!("{sign}{}/{denominator}", numerator / divisor).into()))
        }
    }
}

/// Parses `1.5`, `1.`, `2e9`, and exact decimals such as `1.5M` and `2M`.
fn parse_decimal(sign: &str, token: &str) -> Result<Value, &'static str> {
    let (number, is_exact) = match token.strip_suffix('M') {
        Some(number) => (number, true),
        None => (token, false),
    };
    let exponent = number.find(['e', 'E']).unwrap_or(number.len());
    let (mantissa, exponent) = number.split_at(exponent);
    let point = match mantissa {
        _ if mantissa.ends_with('.') => "0",
        _ if is_exact && exponent.is_empty() && !mantissa.contains('.') => ".0",
        _ => "",
    };
    Value::number(&format!("{sign}{mantissa}{point}{exponent}")).ok_or(INVALID_NUMBER)
}

/// Parses a character name, given without its backslash.
pub(super) fn parse_character(name: &str) -> Result<Value, &'static str> {
    const UNKNOWN_NAME: &str = "unknown character name";
    let code = |digits: &str, base, count| {
        let is_code = digits.len() <= count && digits.chars().all(|c| c.is_digit(base));
        u32::from_str_radix(digits, base).ok().filter(|_| is_code).and_then(char::from_u32)
    };
    let mut chars = name.chars();
    let c = match (chars.next(), chars.next()) {
        (Some(c), None) => c,
        _ => match NAMED_CHARS.iter().find(|(_, known)| *known == name) {
            Some((c, _)) => *c,
            None => match (name.strip_prefix('u'), name.strip_prefix('o')) {
                (Some(digits), _) if digits.len() == 4 => {
                    code(digits, 16, 4).ok_or(UNKNOWN_NAME)?
                }
                (_, Some(digits)) => {
                    code(digits, 8, 3).filter(|c| *c <= '\u{ff}').ok_or(UNKNOWN_NAME)?
                }
                _ => return Err(UNKNOWN_NAME),
            },
        },
    };
    let text = match NAMED_CHARS.iter().find(|(named, _)| *named == c) {
        Some((_, name)) => format!("\\{name}"),
        None if c.is_control() || c.is_whitespace() => format!("\\u{:04x}", u32::from(c)),
        None => format!("\\{c}"),
    };
    Ok(Value::Symbol(text.into()))
}

const NAMED_CHARS: [(char, &str); 6] = [
    ('\n', "newline"),
    (' ', "space"),
    ('\t', "tab"),
    ('\r', "return"),
    ('\u{8}', "backspace"),
    ('\u{c}', "formfeed"),
];

/// Converts a tagged form to a value.
///
/// A map keeps its tag as its first key, since a record differs from a plain map. Tags on lists and
/// sets only describe their representation and are dropped, as is the tag of Jepsen's events.
pub(super) fn parse_tagged(tag: &str, form: Value) -> Result<Value, &'static str> {
    let symbol = |text: String| Ok(Value::Symbol(text.into()));
    match (tag, &form) {
        ("inst", Value::Str(text)) => symbol(canonical_instant(text).ok_or(INVALID_INSTANT)?),
        ("inst", _) => Err(INVALID_INSTANT),
        ("uuid", Value::Str(text)) => symbol(canonical_uuid(text).ok_or(INVALID_UUID)?),
        ("uuid", _) => Err(INVALID_UUID),
        // A Java object has a class, an address and a string form. The address is dropped, since it
        // differs between equal objects.
        ("object", Value::List(parts)) => match &**parts {
            [class, .., text] => symbol(format!("#object[{} {}]", class.to_edn(), text.to_edn())),
            _ => Err("#object needs a class and a string"),
        },
        ("jepsen.history.Op", _) | (_, Value::List(_) | Value::Set(_)) => Ok(form),
        (_, Value::Map(pairs)) => {
            let tag = (Value::Symbol(format!("#{tag}").into()), Value::Nil);
            Ok(Value::Map(std::iter::once(tag).chain(pairs.iter().cloned()).collect()))
        }
        _ => symbol(format!("#{tag} {}", form.to_edn())),
    }
}

/// Returns whether a map entry represents the map's tag.
pub(crate) fn is_tag_entry((key, value): &(Value, Value)) -> bool {
    let Value::Symbol(name) = key else { return false };
    let name = name.strip_prefix('#').unwrap_or_default();
    value.is_nil()
        && name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.bytes().all(super::read::is_symbol_byte)
}

const INVALID_INSTANT: &str = "#inst needs a date and time such as \"2020-01-31T23:59:59.000Z\"";

/// Returns a timestamp in its canonical spelling.
fn canonical_instant(text: &str) -> Option<String> {
    let (seconds, nanoseconds) = parse_timestamp(text)?;
    format_timestamp(seconds, nanoseconds)
}

/// Parses a timestamp as nanoseconds since 1970.
pub(crate) fn parse_unix_nanos(text: &str) -> Option<u64> {
    let (seconds, nanoseconds) =
        parse_timestamp(text).or_else(|| parse_timestamp(&normalize_iso8601(text)?))?;
    let seconds = u64::try_from(seconds - days_before_month(1970, 1) * 86_400).ok()?;
    seconds.checked_mul(1_000_000_000)?.checked_add(nanoseconds.into())
}

/// Converts other ISO 8601 spellings to EDN's: offsets such as `+0100` or `+01`, and a decimal
/// comma.
fn normalize_iso8601(text: &str) -> Option<String> {
    let (date, time) = text.split_once('T')?;
    let (time, offset) = time.split_at(time.find(['+', '-']).unwrap_or(time.len()));
    let colon = match offset.len() {
        3 => format!("{offset}:00"),
        5 => format!("{}:{}", offset.get(..3)?, offset.get(3..)?),
        _ => offset.to_owned(),
    };
    Some(format!("{date}T{}{colon}", time.trim_end().replacen(',', ".", 1)))
}

/// Parses a timestamp as seconds and nanoseconds since the start of year 0 (UTC). Accepts any
/// precision from `2020` to `2020-01-31T23:59:59.5+01:00`.
fn parse_timestamp(text: &str) -> Option<(i64, u32)> {
    let (time, offset) = match text.strip_suffix('Z') {
        Some(time) => (time, 0),
        None => split_offset(text)?,
    };
    let (time, fraction) = match time.split_once('.') {
        Some((time, digits)) if is_digits(digits) && time.len() == 19 => (time, digits),
        Some(_) => return None,
        None => (time, ""),
    };
    let nanoseconds: u32 = format!("{fraction:0<9}").get(..9)?.parse().ok()?;
    // Each part starts with its separator, and trailing parts may be omitted.
    let mut rest = time;
    let mut part = |separator: &str, size: usize, usual: i64| {
        if rest.is_empty() {
            return Some(usual);
        }
        let digits = rest.strip_prefix(separator)?.get(..size).filter(|text| is_digits(text))?;
        rest = &rest[separator.len() + size..];
        digits.parse().ok()
    };
    let year = part("", 4, 0).filter(|_| !time.is_empty())?;
    let month = part("-", 2, 1).filter(|month| (1..=12).contains(month))?;
    let day = part("-", 2, 1).filter(|day| (1..=days_in_month(year, month)).contains(day))?;
    let hour = part("T", 2, 0).filter(|hour| *hour < 24)?;
    let minute = part(":", 2, 0).filter(|minute| *minute < 60)?;
    let second_max = if minute == 59 { 60 } else { 59 };
    let second = part(":", 2, 0).filter(|second| *second <= second_max)?;
    if !rest.is_empty() {
        return None;
    }
    let seconds =
        ((days_before_month(year, month) + day - 1) * 24 + hour) * 3600 + minute * 60 + second;
    Some((seconds - offset, nanoseconds))
}

/// Splits an offset such as `+01:00` from a time, and returns the offset in seconds.
fn split_offset(text: &str) -> Option<(&str, i64)> {
    let at = text.len().saturating_sub(6);
    // Require the colon, since a bare date also ends in something like an offset.
    let Some(offset) = text.get(at..).filter(|offset| offset.as_bytes().get(3) == Some(&b':'))
    else {
        return Some((text, 0));
    };
    let sign = match offset.as_bytes()[0] {
        b'+' => 1,
        b'-' => -1,
        _ => return Some((text, 0)),
    };
    let part = |from: usize, bound: i64| {
        let digits = offset.get(from..from + 2).filter(|digits| is_digits(digits))?;
        digits.parse().ok().filter(|number| *number < bound)
    };
    let (hours, minutes): (i64, i64) = (part(1, 24)?, part(4, 60)?);
    Some((&text[..at], sign * (hours * 3600 + minutes * 60)))
}

fn is_leap_year(year: i64) -> bool {
    year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
}

fn days_in_month(year: i64, month: i64) -> i64 {
    match month {
        2 => 28 + i64::from(is_leap_year(year)),
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

/// Returns the number of days from the start of year 0 to the start of a month.
fn days_before_month(year: i64, month: i64) -> i64 {
    let leap_days =
        if year > 0 { (year - 1) / 4 - (year - 1) / 100 + (year - 1) / 400 + 1 } else { 0 };
    year * 365 + leap_days + (1..month).map(|month| days_in_month(year, month)).sum::<i64>()
}

/// Formats seconds since the start of year 0 as Clojure does.
fn format_timestamp(seconds: i64, nanoseconds: u32) -> Option<String> {
    let (mut days, second) = (seconds.div_euclid(86_400), seconds.rem_euclid(86_400));
    let mut year = days.div_euclid(366);
    while days_before_month(year + 1, 1) <= days {
        year += 1;
    }
    if !(0..=9999).contains(&year) {
        return None;
    }
    days -= days_before_month(year, 1);
    let mut month = 1;
    while days >= days_in_month(year, month) {
        days -= days_in_month(year, month);
        month += 1;
    }
    let fraction = match nanoseconds % 1_000_000 {
        0 => format!("{:03}", nanoseconds / 1_000_000),
        _ => format!("{nanoseconds:09}"),
    };
    let (hour, minute, second) = (second / 3600, second / 60 % 60, second % 60);
    let day = days + 1;
    Some(format!(
        "#inst \"{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{fraction}-00:00\""
    ))
}

const INVALID_UUID: &str = "#uuid needs a string such as \"f81d4fae-7dec-11d0-a765-00a0c91e6bf6\"";

/// Returns a UUID in its canonical spelling: zero-padded and in lower case.
fn canonical_uuid(text: &str) -> Option<String> {
    const GROUP_LENGTHS: [usize; 5] = [8, 4, 4, 4, 12];
    let parts: Vec<&str> = text.split('-').collect();
    let is_part = |(part, size): (&&str, usize)| {
        (1..=size).contains(&part.len()) && part.bytes().all(|b| b.is_ascii_hexdigit())
    };
    if parts.len() != GROUP_LENGTHS.len() || !parts.iter().zip(GROUP_LENGTHS).all(is_part) {
        return None;
    }
    let parts = parts.iter().zip(GROUP_LENGTHS).map(|(part, size)| format!("{part:0>size$}"));
    Some(format!("#uuid \"{}\"", parts.collect::<Vec<_>>().join("-").to_ascii_lowercase()))
}
