//! The accesses of Redis commands.

use super::super::text::MASK;
use super::super::{Call, Outcome};
use super::{Access, KEYS_MAX, Summary, is_id, mask_ids, outcome, result};

/// A script's argument is taken for a lifetime only if it is a multiple of this.
const ROUND_MS: u64 = 100;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Read,
    /// A read whose result is 0 if it finds nothing.
    Test,
    Write,
    /// A write whose result depends on the old value.
    Update,
    /// An update that has done nothing if its result is 0, nil or an empty list.
    Attempt,
}

/// The commands that use keys.
const COMMANDS: [(Effect, &str); 5] = [
    (
        Effect::Read,
        "GET GETEX GETBIT GETRANGE MGET STRLEN TTL PTTL HGET HGETALL HMGET HKEYS HVALS HLEN HSCAN \
         LINDEX LLEN LPOS LRANGE SCARD SMEMBERS SMISMEMBER SRANDMEMBER SSCAN ZCARD ZCOUNT ZRANGE \
         ZRANGEBYSCORE ZRANK ZREVRANGE ZREVRANGEBYSCORE ZREVRANK ZSCAN ZSCORE XLEN XPENDING \
         XRANGE XREAD XREVRANGE",
    ),
    (Effect::Test, "EXISTS HEXISTS SISMEMBER"),
    (
        Effect::Write,
        "SET SETEX PSETEX MSET APPEND DEL UNLINK RENAME EXPIRE PEXPIRE EXPIREAT PEXPIREAT PERSIST \
         HSET HMSET HDEL LPUSH RPUSH LSET LTRIM ZADD ZREMRANGEBYRANK ZREMRANGEBYSCORE XADD XACK \
         XDEL XTRIM PUBLISH",
    ),
    (
        Effect::Update,
        "INCR INCRBY INCRBYFLOAT DECR DECRBY GETSET SETBIT HINCRBY HINCRBYFLOAT ZINCRBY",
    ),
    (
        Effect::Attempt,
        "SETNX HSETNX GETDEL RENAMENX SADD SREM SPOP SMOVE ZREM ZPOPMIN ZPOPMAX BZPOPMIN BZPOPMAX \
         LREM LPOP RPOP BLPOP BRPOP LMOVE BLMOVE RPOPLPUSH BRPOPLPUSH XREADGROUP XCLAIM \
         XAUTOCLAIM EVAL EVALSHA FCALL",
    ),
];

pub(super) fn summarize(call: &Call, command: &str, arguments: &[&str]) -> Option<Summary> {
    let command = command.to_ascii_uppercase();
    let effect = if command == "SET" && after(arguments, "NX").is_some() {
        Effect::Attempt
    } else {
        COMMANDS.iter().find(|(_, names)| names.split(' ').any(|name| name == command))?.0
    };

    let is_nothing = outcome(call) == Outcome::Null || result(call) == "[]";
    let is_empty = match effect {
        Effect::Read => is_nothing,
        // `XAUTOCLAIM` returns a cursor before its entries.
        Effect::Test | Effect::Attempt => {
            is_nothing || result(call) == "0" || result(call).starts_with("[0-0 []")
        }
        Effect::Write | Effect::Update => false,
    };

    let field = find_field(&command, arguments);
    let mut accesses = Vec::new();
    for key in find_keys(&command, arguments)?.into_iter().take(KEYS_MAX) {
        let mut keys = vec![("key".to_owned(), key.to_owned())];
        keys.extend(field.map(|field| ("field".to_owned(), field.to_owned())));
        accesses.push(Access {
            collection: pattern(key),
            keys,
            reads: effect != Effect::Write,
            writes: !matches!(effect, Effect::Read | Effect::Test) && !is_empty,
            expires_ms: find_expiry(&command, arguments),
        });
    }

    let name = format!("{command} {}", accesses.first()?.collection);
    let names_commit = accesses.iter().any(|access| access.writes);
    Some(Summary { name, is_empty, names_commit, accesses })
}

/// Returns the arguments that follow an option.
fn after<'a, 't>(arguments: &'a [&'t str], option: &str) -> Option<&'a [&'t str]> {
    let position = arguments.iter().rposition(|it| it.eq_ignore_ascii_case(option))?;
    Some(&arguments[position + 1..])
}

fn find_keys<'t>(command: &str, arguments: &[&'t str]) -> Option<Vec<&'t str>> {
    let keys = match command {
        "MSET" => return Some(arguments.iter().copied().step_by(2).collect()),
        "DEL" | "UNLINK" | "MGET" | "EXISTS" => arguments,
        "RENAME" | "RENAMENX" | "SMOVE" | "LMOVE" | "BLMOVE" | "RPOPLPUSH" | "BRPOPLPUSH" => {
            arguments.get(..2)?
        }
        "XREAD" | "XREADGROUP" => {
            let streams = after(arguments, "STREAMS")?;
            &streams[..streams.len() / 2]
        }
        "EVAL" | "EVALSHA" | "FCALL" => find_script_keys(arguments)?,
        _ => arguments.get(..1)?,
    };
    Some(keys.to_vec())
}

/// A script contains spaces. The number of its keys is the first that a name follows, after its
/// last use of an argument.
fn find_script_keys<'a, 't>(arguments: &'a [&'t str]) -> Option<&'a [&'t str]> {
    let is_code = |word: &&str| {
        ["KEYS[", "ARGV[", "redis."].iter().any(|it| word.contains(it))
            || ["end", "return"].contains(word)
    };
    let start = arguments.iter().rposition(is_code).unwrap_or(0) + 1;
    (start..arguments.len()).find_map(|index| {
        let keys = arguments[index + 1..].get(..arguments[index].parse().ok()?)?;
        keys.first()?.contains(char::is_alphabetic).then_some(keys)
    })
}

/// Returns the field or member, if the command uses only one.
fn find_field<'t>(command: &str, arguments: &[&'t str]) -> Option<&'t str> {
    match (command, arguments) {
        ("HGET" | "HEXISTS" | "HDEL" | "SISMEMBER" | "SADD" | "SREM", [_, field])
        | ("ZSCORE" | "ZREM", [_, field])
        | ("HSET" | "HSETNX" | "HINCRBY", [_, field, _])
        | ("ZADD" | "ZINCRBY", [_, _, field]) => Some(field),
        _ => None,
    }
}

fn find_expiry(command: &str, arguments: &[&str]) -> Option<u64> {
    let (count, unit_ms) = match command {
        "SETEX" | "EXPIRE" => (arguments.get(1)?, 1_000),
        "PSETEX" | "PEXPIRE" => (arguments.get(1)?, 1),
        "XCLAIM" | "XAUTOCLAIM" => (arguments.get(3)?, 1),
        // Redlock's libraries pass the length last.
        "EVAL" | "EVALSHA" if find_script_keys(arguments)?.first()?.contains("lock") => {
            return arguments
                .last()?
                .parse()
                .ok()
                .filter(|ms: &u64| *ms > 0 && ms.is_multiple_of(ROUND_MS));
        }
        "SET" => match after(arguments, "PX") {
            Some(rest) => (rest.first()?, 1),
            None => (after(arguments, "EX")?.first()?, 1_000),
        },
        _ => return None,
    };
    count.parse::<u64>().ok()?.checked_mul(unit_ms)
}

/// Replaces the parts of a key that vary. Without a number, that is usually the last one.
fn pattern(key: &str) -> String {
    // The number after a mask stands for the part that varies.
    let key = match key.split_once(MASK) {
        Some((name, number)) if !name.is_empty() && is_id(number) => name.trim_end(),
        _ => key,
    };
    match key.rsplit_once(':') {
        Some(_) if key.split(':').any(is_id) => mask_ids(key, ':'),
        Some((prefix, _)) => format!("{prefix}:*"),
        None if !is_id(key) => key.to_owned(),
        None => match key.split_once(['-', '_', '.', '/']) {
            Some((prefix, _)) if !is_id(prefix) => format!("{prefix}*"),
            _ => "*".to_owned(),
        },
    }
}
