//! Commands that set or read a key's expiry.
//!
//! The group has its own clock, but clients may specify a Unix timestamp. The member that receives
//! the command therefore uses its local clock to convert the timestamp into a duration.

use std::time::SystemTime;

use super::commands::{Asked, SYNTAX, number};
use crate::message::Word;
use crate::words::{Change, Expiry, Question, When};

pub(super) fn asked(name: &str, args: &[&[u8]]) -> Option<Asked> {
    Some(match (name, args) {
        ("set", [key, value, options @ ..]) => set(key, value, options),
        ("setex" | "psetex", [key, time, value]) => {
            let unit = if name == "setex" { Unit::SECONDS } else { Unit::MILLISECONDS };
            positive(name, unit, time).map(|expiry| {
                let (key, value) = (key.to_vec(), value.to_vec());
                let change = Change::Set { key, value, only_if: None, expiry, gives_old: false };
                Word::Change(change)
            })
        }
        ("getex", [key]) => Ok(Word::Get(key.to_vec())),
        ("getex", [key, options @ ..]) => getex(key, options),
        ("expire" | "pexpire" | "expireat" | "pexpireat", [key, time, options @ ..]) => {
            expire(name, key, time, options)
        }
        ("persist", [key]) => {
            let (key, expiry, when) = (key.to_vec(), Expiry::Never, When::Always);
            Ok(Word::Change(Change::Expire { key, expiry, when }))
        }
        ("ttl" | "pttl", [key]) => {
            Ok(Word::Change(Change::Ttl { key: key.to_vec(), in_ms: name == "pttl" }))
        }
        ("expiretime", [key]) => Ok(Word::Ask(Question::ExpireTime(key.to_vec()))),
        ("pexpiretime", [key]) => Ok(Word::Ask(Question::PExpireTime(key.to_vec()))),
        _ => return None,
    })
}

/// The unit and origin of a time argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Unit {
    in_seconds: bool,
    since_1970: bool,
}

impl Unit {
    const SECONDS: Self = Self { in_seconds: true, since_1970: false };
    const MILLISECONDS: Self = Self { in_seconds: false, since_1970: false };

    /// Returns the unit for an expiry option of `SET`.
    fn find(option: &[u8]) -> Option<Self> {
        Some(match option {
            b"ex" => Self::SECONDS,
            b"px" => Self::MILLISECONDS,
            b"exat" => Self { since_1970: true, ..Self::SECONDS },
            b"pxat" => Self { since_1970: true, ..Self::MILLISECONDS },
            _ => return None,
        })
    }

    /// Converts a time argument to an expiry, or returns `None` on overflow.
    fn expiry(self, time: i64) -> Option<Expiry> {
        let ms = if self.in_seconds { time.checked_mul(1_000)? } else { time };
        let now_ms = now_ms();
        let unix_ms = if self.since_1970 { ms } else { ms.checked_add(now_ms)? };
        let since_now = |ms: i64| u64::try_from(ms).unwrap_or(0);
        let ms = since_now(if self.since_1970 { ms.saturating_sub(now_ms) } else { ms });
        Some(Expiry::After { ms, unix_ms: since_now(unix_ms) })
    }
}

/// Returns the time in milliseconds since the Unix epoch.
fn now_ms() -> i64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    now.map_or(0, |now| i64::try_from(now.as_millis()).unwrap_or(i64::MAX))
}

/// Parses an expiry given in milliseconds from now.
pub(crate) fn after(time: &[u8]) -> Result<Expiry, String> {
    positive("pexpire", Unit::MILLISECONDS, time)
}

fn invalid(name: &str) -> String {
    format!("ERR invalid expire time in '{name}' command")
}

/// Parses a time argument that must be positive.
fn positive(name: &str, unit: Unit, time: &[u8]) -> Result<Expiry, String> {
    let time = Some(number(time)?).filter(|&time| time > 0);
    time.and_then(|time| unit.expiry(time)).ok_or_else(|| invalid(name))
}

/// Parses `SET key value [NX|XX] [GET] [KEEPTTL|EX seconds|PX …|EXAT …|PXAT …]`.
fn set(key: &[u8], value: &[u8], mut options: &[&[u8]]) -> Asked {
    let (mut only_if, mut gives_old, mut keeps, mut time) = (None, false, false, None);
    while let [option, rest @ ..] = options {
        options = rest;
        let option = option.to_ascii_lowercase();
        match (option.as_slice(), Unit::find(&option), rest) {
            (b"nx", ..) if only_if != Some(true) => only_if = Some(false),
            (b"xx", ..) if only_if != Some(false) => only_if = Some(true),
            (b"get", ..) => gives_old = true,
            (b"keepttl", ..) if time.is_none() => keeps = true,
            (_, Some(unit), [value, rest @ ..])
                if !keeps && time.is_none_or(|(before, _)| before == unit) =>
            {
                time = Some((unit, *value));
                options = rest;
            }
            _ => return Err(SYNTAX.to_owned()),
        }
    }
    let (key, value) = (key.to_vec(), value.to_vec());
    let expiry = match time {
        Some((unit, time)) => positive("set", unit, time)?,
        None if keeps => Expiry::Unchanged,
        // Use the plain form, which every version supports.
        None if !gives_old => return Ok(Word::Set { key, value, only_if }),
        None => Expiry::Never,
    };
    Ok(Word::Change(Change::Set { key, value, only_if, expiry, gives_old }))
}

/// Parses `GETEX key [PERSIST|EX seconds|PX …|EXAT …|PXAT …]`.
fn getex(key: &[u8], options: &[&[u8]]) -> Asked {
    let name = options.first().map(|option| option.to_ascii_lowercase()).unwrap_or_default();
    let expiry = match (options, Unit::find(&name)) {
        ([_], None) if name == b"persist" => Expiry::Never,
        ([_, time], Some(unit)) => positive("getex", unit, time)?,
        _ => return Err(SYNTAX.to_owned()),
    };
    Ok(Word::Change(Change::GetEx { key: key.to_vec(), expiry }))
}

fn expire(name: &str, key: &[u8], time: &[u8], options: &[&[u8]]) -> Asked {
    let has = |wanted: &str| options.iter().any(|it| it.eq_ignore_ascii_case(wanted.as_bytes()));
    let is_known = |option: &&&[u8]| {
        ["nx", "xx", "gt", "lt"].iter().any(|known| option.eq_ignore_ascii_case(known.as_bytes()))
    };
    if let Some(other) = options.iter().find(|option| !is_known(option)) {
        let other = String::from_utf8_lossy(&other[..other.len().min(40)]);
        return Err(format!("ERR Unsupported option {other}"));
    }
    let when = match [has("nx"), has("xx"), has("gt"), has("lt")] {
        [true, false, false, false] => When::IsPersistent,
        [true, ..] => {
            let text = "ERR NX and XX, GT or LT options at the same time are not compatible";
            return Err(text.to_owned());
        }
        [_, _, true, true] => {
            return Err("ERR GT and LT options at the same time are not compatible".to_owned());
        }
        [_, _, true, _] => When::IsLater,
        [_, true, _, true] => When::IsVolatileAndSooner,
        [_, _, _, true] => When::IsSooner,
        [_, true, ..] => When::IsVolatile,
        _ => When::Always,
    };
    let unit = Unit { in_seconds: !name.starts_with('p'), since_1970: name.ends_with("at") };
    let expiry = unit.expiry(number(time)?).ok_or_else(|| invalid(name))?;
    Ok(Word::Change(Change::Expire { key: key.to_vec(), expiry, when }))
}
