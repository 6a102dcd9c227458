//! Commands that set or read a key's expiry.
//!
//! The group has its own clock, but clients may specify a Unix timestamp. The member that receives
//! the command therefore uses the members' wall clocks to convert the timestamp into a duration.

use squall_node::Refusal;

use super::deadlines::Deadline;
use super::{Database, not_a_request_error};
use crate::commands::{
    CommandSpec, ParseResult, Request, SYNTAX_ERROR, earliest_unix_ms, parse_integer, unix_ms,
};
use crate::message::Command;
use crate::operations::{Change, ExpireCondition, Expiry, Query};

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::typed_write("expire", -3, parse_expire),
    CommandSpec::typed_write("expireat", -3, parse_expire),
    CommandSpec::typed_read("expiretime", 2, |it| {
        Ok(Command::Ask(Query::ExpireTime(it.bytes_arg(0))))
    }),
    CommandSpec::typed_write("getex", -2, |it| parse_getex(it.args[0], &it.args[1..])),
    CommandSpec::typed_write("persist", 2, |it| {
        let (expiry, when) = (Expiry::Never, ExpireCondition::Always);
        Ok(Command::Change(Change::Expire { key: it.bytes_arg(0), expiry, when }))
    }),
    CommandSpec::typed_write("pexpire", -3, parse_expire),
    CommandSpec::typed_write("pexpireat", -3, parse_expire),
    CommandSpec::typed_read("pexpiretime", 2, |it| {
        Ok(Command::Ask(Query::PExpireTime(it.bytes_arg(0))))
    }),
    CommandSpec::typed_write("psetex", 4, |it| parse_setex(it, TimeUnit::MILLISECONDS)),
    CommandSpec::typed_read("pttl", 2, |it| {
        Ok(Command::Change(Change::Ttl { key: it.bytes_arg(0), in_ms: true }))
    }),
    CommandSpec::typed_write("set", -3, |it| parse_set(it.args[0], it.args[1], &it.args[2..])),
    CommandSpec::typed_write("setex", 4, |it| parse_setex(it, TimeUnit::SECONDS)),
    CommandSpec::typed_read("ttl", 2, |it| {
        Ok(Command::Change(Change::Ttl { key: it.bytes_arg(0), in_ms: false }))
    }),
];

/// The unit and origin of a time argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct TimeUnit {
    in_seconds: bool,
    is_absolute: bool,
}

impl TimeUnit {
    const SECONDS: Self = Self { in_seconds: true, is_absolute: false };
    const MILLISECONDS: Self = Self { in_seconds: false, is_absolute: false };

    /// Returns the unit for an expiry option of `SET`.
    fn from_option(option: &[u8]) -> Option<Self> {
        Some(match option {
            b"ex" => Self::SECONDS,
            b"px" => Self::MILLISECONDS,
            b"exat" => Self { is_absolute: true, ..Self::SECONDS },
            b"pxat" => Self { is_absolute: true, ..Self::MILLISECONDS },
            _ => return None,
        })
    }

    /// Converts a time argument of the command `name` to an expiry.
    fn to_expiry(self, name: &str, time: i64) -> Result<Expiry, String> {
        let overflow = || expire_time_error(name);
        let time_ms =
            if self.in_seconds { time.checked_mul(1_000).ok_or_else(overflow)? } else { time };
        let (ms, unix_ms) = if self.is_absolute {
            (time_ms.saturating_sub(earliest_unix_ms()?), time_ms)
        } else {
            (time_ms, time_ms.checked_add(unix_ms()).ok_or_else(overflow)?)
        };

        let not_negative = |ms: i64| u64::try_from(ms).unwrap_or(0);
        Ok(Expiry::After { ms: not_negative(ms), unix_ms: not_negative(unix_ms) })
    }
}

fn expire_time_error(name: &str) -> String {
    format!("ERR invalid expire time in '{name}' command")
}

/// Parses a time argument that must be positive.
fn parse_positive_expiry(name: &str, unit: TimeUnit, time: &[u8]) -> Result<Expiry, String> {
    let time = Some(parse_integer(time)?).filter(|&time| time > 0);
    unit.to_expiry(name, time.ok_or_else(|| expire_time_error(name))?)
}

/// Parses `SET key value [NX|XX] [GET] [KEEPTTL|EX seconds|PX …|EXAT …|PXAT …]`.
fn parse_set(key: &[u8], value: &[u8], mut options: &[&[u8]]) -> ParseResult {
    let (mut only_if, mut gives_old, mut keeps, mut time) = (None, false, false, None);
    while let [option, rest @ ..] = options {
        options = rest;
        let option = option.to_ascii_lowercase();
        match (option.as_slice(), TimeUnit::from_option(&option), rest) {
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
            _ => return Err(SYNTAX_ERROR.to_owned()),
        }
    }
    let (key, value) = (key.to_vec(), value.to_vec());
    let expiry = match time {
        Some((unit, time)) => parse_positive_expiry("set", unit, time)?,
        None if keeps => Expiry::Unchanged,
        // Use the plain form, which every version supports.
        None if !gives_old => return Ok(Command::Set { key, value, only_if }),
        None => Expiry::Never,
    };
    Ok(Command::Change(Change::Set { key, value, only_if, expiry, gives_old }))
}

/// Parses `GETEX key [PERSIST|EX seconds|PX …|EXAT …|PXAT …]`.
fn parse_getex(key: &[u8], options: &[&[u8]]) -> ParseResult {
    let name = options.first().map(|option| option.to_ascii_lowercase()).unwrap_or_default();
    let expiry = match (options, TimeUnit::from_option(&name)) {
        ([], _) => return Ok(Command::Get(key.to_vec())),
        ([_], None) if name == b"persist" => Expiry::Never,
        ([_, time], Some(unit)) => parse_positive_expiry("getex", unit, time)?,
        _ => return Err(SYNTAX_ERROR.to_owned()),
    };
    Ok(Command::Change(Change::GetEx { key: key.to_vec(), expiry }))
}

fn parse_expire(request: &Request<'_>) -> ParseResult {
    let (name, key, time, options) =
        (request.command.name, request.args[0], request.args[1], &request.args[2..]);
    let has = |wanted: &str| options.iter().any(|it| it.eq_ignore_ascii_case(wanted.as_bytes()));
    let is_known = |option: &&&[u8]| {
        ["nx", "xx", "gt", "lt"].iter().any(|known| option.eq_ignore_ascii_case(known.as_bytes()))
    };
    if let Some(other) = options.iter().find(|option| !is_known(option)) {
        let other = String::from_utf8_lossy(&other[..other.len().min(40)]);
        return Err(format!("ERR Unsupported option {other}"));
    }
    let when = match [has("nx"), has("xx"), has("gt"), has("lt")] {
        [true, false, false, false] => ExpireCondition::IsPersistent,
        [true, ..] => {
            let text = "ERR NX and XX, GT or LT options at the same time are not compatible";
            return Err(text.to_owned());
        }
        [_, _, true, true] => {
            return Err("ERR GT and LT options at the same time are not compatible".to_owned());
        }
        [_, _, true, _] => ExpireCondition::IsLater,
        [_, true, _, true] => ExpireCondition::IsVolatileAndSooner,
        [_, _, _, true] => ExpireCondition::IsSooner,
        [_, true, ..] => ExpireCondition::IsVolatile,
        _ => ExpireCondition::Always,
    };
    let unit = TimeUnit { in_seconds: !name.starts_with('p'), is_absolute: name.ends_with("at") };
    let expiry = unit.to_expiry(name, parse_integer(time)?)?;
    Ok(Command::Change(Change::Expire { key: key.to_vec(), expiry, when }))
}

fn parse_setex(request: &Request<'_>, unit: TimeUnit) -> ParseResult {
    let expiry = parse_positive_expiry(request.command.name, unit, request.args[1])?;
    let (key, value) = (request.bytes_arg(0), request.bytes_arg(2));
    Ok(Command::Change(Change::Set { key, value, only_if: None, expiry, gives_old: false }))
}

impl Database {
    pub(super) fn set_expiry(
        &mut self,
        key: &[u8],
        expiry: Expiry,
        when: ExpireCondition,
    ) -> Command {
        let before = self.deadlines.get(key);
        let is_meant = self.value(key).is_some()
            && meets_expire_condition(when, before, self.deadlines.resolve_expiry(key, expiry))
            && (before.is_some() || expiry != Expiry::Never);
        if is_meant {
            self.notify_key_changed(key);
            self.deadlines.apply_expiry(key, expiry);
        }
        Command::Changed(u64::from(is_meant))
    }

    /// Executes [`Change::Extend`], which occurs in the logs of earlier releases.
    pub(super) fn extend_expiry(&mut self, change: &Change) -> Result<Command, Refusal> {
        let Change::Extend { key, expected, ms, unix_ms, adds, only_volatile } = change else {
            return Err(not_a_request_error());
        };
        let deadline = self.deadlines.get(key);
        let is_meant = self.string_value(key)?.is_some_and(|it| it.equals(expected))
            && (deadline.is_some() || !*only_volatile);
        if is_meant {
            let left = deadline.map_or(0, |it| it.due_ms.saturating_sub(self.deadlines.now_ms));
            let more = if *adds { left } else { 0 };
            let [ms, unix_ms] = [ms, unix_ms].map(|time| time.saturating_add(more));
            self.notify_key_changed(key);
            self.deadlines.apply_expiry(key, Expiry::After { ms, unix_ms });
        }
        Ok(Command::Changed(u64::from(is_meant)))
    }

    /// Returns a key's remaining time to live.
    pub(super) fn time_to_live(&self, key: &[u8], in_ms: bool) -> i64 {
        let Some(deadline) = self.deadlines.get(key) else { return self.no_deadline_code(key) };
        let left_ms = deadline.due_ms - self.deadlines.now_ms;
        let left = if in_ms { left_ms } else { left_ms.saturating_add(500) / 1_000 };
        i64::try_from(left).unwrap_or(i64::MAX)
    }
}

/// Returns whether changing a deadline from `before` to `after` satisfies `when`. Deadlines are
/// compared on the group's clock, but equal Unix timestamps count as equal regardless of command
/// latency.
fn meets_expire_condition(
    when: ExpireCondition,
    before: Option<Deadline>,
    after: Option<Deadline>,
) -> bool {
    let is_same = |a: Deadline, b: Deadline| a.unix_ms == b.unix_ms;
    let is_sooner = |a: Option<Deadline>, b: Option<Deadline>| match (a, b) {
        (Some(a), Some(b)) => a.due_ms < b.due_ms && !is_same(a, b),
        (a, b) => a.is_some() && b.is_none(),
    };
    match when {
        ExpireCondition::Always => true,
        ExpireCondition::IsPersistent => before.is_none(),
        ExpireCondition::IsVolatile => before.is_some(),
        ExpireCondition::IsLater => is_sooner(before, after),
        ExpireCondition::IsSooner => is_sooner(after, before),
        ExpireCondition::IsVolatileAndSooner => before.is_some() && is_sooner(after, before),
    }
}
