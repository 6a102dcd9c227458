//! The table of key commands, as listed by `COMMAND`. Cluster clients use it to find a request's
//! keys and route the request.

use squall_wire::resp::{Reply, write_reply};

use crate::words::added::SCRIPT;

/// The key positions in a request: first, last and step. The command name is at position 0, and
/// negative positions count from the end.
type Keys = (i64, i64, i64);

const NONE: Keys = (0, 0, 0);
const ONE: Keys = (1, 1, 1);
const TWO: Keys = (1, 2, 1);
const ALL: Keys = (1, -1, 1);
const BUT_LAST: Keys = (1, -2, 1);
const PAIRS: Keys = (1, -1, 2);
const FROM_SECOND: Keys = (2, -1, 1);

type Command = (&'static str, i64, bool, Keys);

/// Each command's name, arity (negative for a minimum), write flag and key positions. These match
/// Redis 7, except for `cas` and `delifeq`, which Redis 7 lacks.
const COMMANDS: &[Command] = &[
    ("append", 3, true, ONE),
    ("blmove", 6, true, TWO),
    ("blpop", -3, true, BUT_LAST),
    ("brpop", -3, true, BUT_LAST),
    ("brpoplpush", 4, true, TWO),
    ("bzpopmax", -3, true, BUT_LAST),
    ("bzpopmin", -3, true, BUT_LAST),
    ("cas", 4, true, ONE),
    ("dbsize", 1, false, NONE),
    ("decr", 2, true, ONE),
    ("decrby", 3, true, ONE),
    ("del", -2, true, ALL),
    ("delifeq", 3, true, ONE),
    ("eval", -3, false, NONE),
    ("evalsha", -3, false, NONE),
    ("exists", -2, false, ALL),
    ("expire", -3, true, ONE),
    ("expireat", -3, true, ONE),
    ("expiretime", 2, false, ONE),
    ("flushall", -1, true, NONE),
    ("flushdb", -1, true, NONE),
    ("get", 2, false, ONE),
    ("getdel", 2, true, ONE),
    ("getex", -2, true, ONE),
    ("getrange", 4, false, ONE),
    ("getset", 3, true, ONE),
    ("hdel", -3, true, ONE),
    ("hexists", 3, false, ONE),
    ("hget", 3, false, ONE),
    ("hgetall", 2, false, ONE),
    ("hincrby", 4, true, ONE),
    ("hincrbyfloat", 4, true, ONE),
    ("hkeys", 2, false, ONE),
    ("hlen", 2, false, ONE),
    ("hmget", -3, false, ONE),
    ("hmset", -4, true, ONE),
    ("hscan", -3, false, ONE),
    ("hset", -4, true, ONE),
    ("hsetnx", 4, true, ONE),
    ("hstrlen", 3, false, ONE),
    ("hvals", 2, false, ONE),
    ("incr", 2, true, ONE),
    ("incrby", 3, true, ONE),
    ("incrbyfloat", 3, true, ONE),
    ("keys", 2, false, NONE),
    ("lindex", 3, false, ONE),
    ("linsert", 5, true, ONE),
    ("llen", 2, false, ONE),
    ("lmove", 5, true, TWO),
    ("lpop", -2, true, ONE),
    ("lpos", -3, false, ONE),
    ("lpush", -3, true, ONE),
    ("lpushx", -3, true, ONE),
    ("lrange", 4, false, ONE),
    ("lrem", 4, true, ONE),
    ("lset", 4, true, ONE),
    ("ltrim", 4, true, ONE),
    ("mget", -2, false, ALL),
    ("mset", -3, true, PAIRS),
    ("msetnx", -3, true, PAIRS),
    ("persist", 2, true, ONE),
    ("pexpire", -3, true, ONE),
    ("pexpireat", -3, true, ONE),
    ("pexpiretime", 2, false, ONE),
    ("psetex", 4, true, ONE),
    ("pttl", 2, false, ONE),
    ("rename", 3, true, TWO),
    ("renamenx", 3, true, TWO),
    ("rpop", -2, true, ONE),
    ("rpoplpush", 3, true, TWO),
    ("rpush", -3, true, ONE),
    ("rpushx", -3, true, ONE),
    ("sadd", -3, true, ONE),
    ("scan", -2, false, NONE),
    ("scard", 2, false, ONE),
    ("sdiff", -2, false, ALL),
    ("sdiffstore", -3, true, ALL),
    ("set", -3, true, ONE),
    ("setex", 4, true, ONE),
    ("setnx", 3, true, ONE),
    ("setrange", 4, true, ONE),
    ("sinter", -2, false, ALL),
    ("sinterstore", -3, true, ALL),
    ("sismember", 3, false, ONE),
    ("smembers", 2, false, ONE),
    ("smismember", -3, false, ONE),
    ("smove", 4, true, TWO),
    ("spop", -2, true, ONE),
    ("srandmember", -2, false, ONE),
    ("srem", -3, true, ONE),
    ("sscan", -3, false, ONE),
    ("strlen", 2, false, ONE),
    ("substr", 4, false, ONE),
    ("sunion", -2, false, ALL),
    ("sunionstore", -3, true, ALL),
    ("touch", -2, false, ALL),
    ("ttl", 2, false, ONE),
    ("type", 2, false, ONE),
    ("unlink", -2, true, ALL),
    ("watch", -2, false, ALL),
    ("zadd", -4, true, ONE),
    ("zcard", 2, false, ONE),
    ("zcount", 4, false, ONE),
    ("zincrby", 4, true, ONE),
    ("zlexcount", 4, false, ONE),
    ("zmscore", -3, false, ONE),
    ("zpopmax", -2, true, ONE),
    ("zpopmin", -2, true, ONE),
    ("zrange", -4, false, ONE),
    ("zrangebylex", -4, false, ONE),
    ("zrangebyscore", -4, false, ONE),
    ("zrank", 3, false, ONE),
    ("zrem", -3, true, ONE),
    ("zremrangebylex", 4, true, ONE),
    ("zremrangebyrank", 4, true, ONE),
    ("zremrangebyscore", 4, true, ONE),
    ("zrevrange", -4, false, ONE),
    ("zrevrangebylex", -4, false, ONE),
    ("zrevrangebyscore", -4, false, ONE),
    ("zrevrank", 3, false, ONE),
    ("zscan", -3, false, ONE),
    ("zscore", 3, false, ONE),
];

/// The commands of feature level 1.
const ADDED: &[Command] = &[
    ("bitcount", -2, false, ONE),
    ("bitfield", -2, true, ONE),
    ("bitfield_ro", -2, false, ONE),
    ("bitop", -4, true, FROM_SECOND),
    ("bitpos", -3, false, ONE),
    ("blmpop", -5, true, NONE),
    ("bzmpop", -5, true, NONE),
    ("copy", -3, true, TWO),
    ("eval_ro", -3, false, NONE),
    ("evalsha_ro", -3, false, NONE),
    ("getbit", 3, false, ONE),
    ("hrandfield", -2, false, ONE),
    ("lcs", -3, false, TWO),
    ("lmpop", -4, true, NONE),
    ("publish", 3, true, NONE),
    ("setbit", 4, true, ONE),
    ("sintercard", -3, false, NONE),
    ("zdiff", -3, false, NONE),
    ("zdiffstore", -4, true, ONE),
    ("zinter", -3, false, NONE),
    ("zintercard", -3, false, NONE),
    ("zinterstore", -4, true, ONE),
    ("zmpop", -4, true, NONE),
    ("zrandmember", -2, false, ONE),
    ("zrangestore", -5, true, TWO),
    ("zunion", -3, false, NONE),
    ("zunionstore", -4, true, ONE),
];

fn find(name: &[u8]) -> Option<&'static Command> {
    COMMANDS.iter().chain(ADDED).find(|(known, ..)| name.eq_ignore_ascii_case(known.as_bytes()))
}

/// Returns whether the table has a command with this name.
pub(crate) fn knows(name: &str) -> bool {
    find(name.as_bytes()).is_some()
}

/// Returns whether a command, given in lowercase, belongs to feature level 1.
pub(crate) fn is_added(name: &[u8]) -> bool {
    ADDED.iter().any(|(known, ..)| name == known.as_bytes())
}

/// Returns whether a command of feature level 1 is a write, or `None` if it is unknown or cannot
/// have this many words.
pub(crate) fn added_writes(name: &str, words: usize) -> Option<bool> {
    let (_, arity, writes, _) = ADDED.iter().find(|(known, ..)| name == *known)?;
    let words = i64::try_from(words).unwrap_or(i64::MAX);
    (words == *arity || *arity < 0 && words >= -arity).then_some(*writes)
}

/// Returns the position of the argument that counts the keys after it, if a command has one.
fn count_position(name: &[u8]) -> Option<usize> {
    match &*name.to_ascii_lowercase() {
        b"lmpop" | b"sintercard" | b"zdiff" | b"zinter" | b"zintercard" | b"zmpop" | b"zunion" => {
            Some(1)
        }
        b"blmpop" | b"bzmpop" | b"zdiffstore" | b"zinterstore" | b"zunionstore" => Some(2),
        b"eval" | b"eval_ro" | b"evalsha" | b"evalsha_ro" => Some(2),
        name => (name == SCRIPT.as_bytes()).then_some(3),
    }
}

/// Returns the keys of a request whose first word is the command name.
pub fn keys_of(words: &[Vec<u8>]) -> Vec<&[u8]> {
    let name = words.first().map_or(&[][..], Vec::as_slice);
    let counted = count_position(name);
    let unknown = if counted.is_some() { NONE } else { ONE };
    let (first, last, step) = find(name).map_or(unknown, |(.., keys)| *keys);
    let length = i64::try_from(words.len()).unwrap_or(i64::MAX);
    let place = |at: i64| usize::try_from(if at < 0 { length + at } else { at }).unwrap_or(0);
    let mut keys = Vec::new();
    if first > 0 {
        keys.extend(words.iter().take(place(last) + 1).skip(place(first)).step_by(place(step)));
    }
    if let Some((count, rest)) = counted.and_then(|at| words.get(at..)?.split_first()) {
        keys.extend(rest.iter().take(String::from_utf8_lossy(count).parse().unwrap_or(0)));
    }
    keys.into_iter().map(Vec::as_slice).collect()
}

/// Returns the command tips, which specify how cluster clients route a command and combine its
/// replies.
fn advice(name: &str) -> &'static [&'static str] {
    match name {
        "dbsize" => &["request_policy:all_shards", "response_policy:agg_sum"],
        "flushall" | "flushdb" => &["request_policy:all_shards", "response_policy:all_succeeded"],
        "keys" => &["request_policy:all_shards"],
        "del" | "exists" | "touch" | "unlink" => {
            &["request_policy:multi_shard", "response_policy:agg_sum"]
        }
        "mget" => &["request_policy:multi_shard"],
        "mset" => &["request_policy:multi_shard", "response_policy:all_succeeded"],
        "msetnx" => &["request_policy:multi_shard", "response_policy:agg_min"],
        "scan" => &["request_policy:special"],
        _ => &[],
    }
}

/// Handles `COMMAND` and those of its subcommands that clients need.
pub(crate) fn list(args: &[&[u8]], is_third: bool) -> Vec<u8> {
    let mut out = Vec::new();
    let mut say = |reply: Reply<'_>| write_reply(&mut out, reply, is_third);
    let what = args.first().map(|what| what.to_ascii_lowercase());
    let asked: Vec<_> = match what.as_deref() {
        None => COMMANDS.iter().chain(ADDED).map(Some).collect(),
        Some(b"info") => args[1..].iter().map(|name| find(name)).collect(),
        Some(b"count") => {
            say(Reply::Integer(i64::try_from(COMMANDS.len() + ADDED.len()).unwrap_or(i64::MAX)));
            return out;
        }
        Some(b"getkeys") => {
            let words: Vec<_> = args[1..].iter().map(|word| word.to_vec()).collect();
            say(Reply::Array(keys_of(&words).len()));
            keys_of(&words).into_iter().for_each(|key| say(Reply::Bulk(key)));
            return out;
        }
        // Other subcommands, such as `DOCS`, only serve interactive help.
        Some(_) => Vec::new(),
    };
    say(Reply::Array(asked.len()));
    for command in asked {
        let Some((name, words, changes, (first, last, step))) = command else {
            say(Reply::Null);
            continue;
        };
        say(Reply::Array(10));
        say(Reply::Bulk(name.as_bytes()));
        say(Reply::Integer(*words));
        let is_movable = count_position(name.as_bytes()).is_some();
        say(Reply::Array(1 + usize::from(is_movable)));
        say(Reply::Simple(if *changes { "write" } else { "readonly" }));
        if is_movable {
            say(Reply::Simple("movablekeys"));
        }
        [first, last, step].into_iter().for_each(|place| say(Reply::Integer(*place)));
        // ACL categories, tips, key specifications and subcommands.
        say(Reply::Array(0));
        let advice = advice(name);
        say(Reply::Array(advice.len()));
        advice.iter().for_each(|advice| say(Reply::Bulk(advice.as_bytes())));
        say(Reply::Array(0));
        say(Reply::Array(0));
    }
    out
}
