//! The table of collection commands.

struct Command {
    name: &'static str,
    /// Minimum number of words, including the name. A negative value means an exact count.
    words: i32,
    changes: bool,
}

const fn command(name: &'static str, words: i32, changes: bool) -> Command {
    Command { name, words, changes }
}

const COMMANDS: [Command; 75] = [
    command("blmove", -6, true),
    command("blpop", 3, true),
    command("brpop", 3, true),
    command("brpoplpush", -4, true),
    command("bzpopmax", 3, true),
    command("bzpopmin", 3, true),
    command("hdel", 3, true),
    command("hexists", -3, false),
    command("hget", -3, false),
    command("hgetall", -2, false),
    command("hincrby", -4, true),
    command("hincrbyfloat", -4, true),
    command("hkeys", -2, false),
    command("hlen", -2, false),
    command("hmget", 3, false),
    command("hmset", 4, true),
    command("hscan", 3, false),
    command("hset", 4, true),
    command("hsetnx", -4, true),
    command("hstrlen", -3, false),
    command("hvals", -2, false),
    command("lindex", -3, false),
    command("linsert", -5, true),
    command("llen", -2, false),
    command("lmove", -5, true),
    command("lpop", 2, true),
    command("lpos", 3, false),
    command("lpush", 3, true),
    command("lpushx", 3, true),
    command("lrange", -4, false),
    command("lrem", -4, true),
    command("lset", -4, true),
    command("ltrim", -4, true),
    command("rpop", 2, true),
    command("rpoplpush", -3, true),
    command("rpush", 3, true),
    command("rpushx", 3, true),
    command("sadd", 3, true),
    command("scard", -2, false),
    command("sdiff", 2, false),
    command("sdiffstore", 3, true),
    command("sinter", 2, false),
    command("sinterstore", 3, true),
    command("sismember", -3, false),
    command("smembers", -2, false),
    command("smismember", 3, false),
    command("smove", -4, true),
    command("spop", 2, true),
    command("srem", 3, true),
    command("sscan", 3, false),
    command("sunion", 2, false),
    command("sunionstore", 3, true),
    command("zadd", 4, true),
    command("zcard", -2, false),
    command("zcount", -4, false),
    command("zincrby", -4, true),
    command("zlexcount", -4, false),
    command("zmscore", 3, false),
    command("zpopmax", 2, true),
    command("zpopmin", 2, true),
    command("zrange", 4, false),
    command("zrangebylex", 4, false),
    command("zrangebyscore", 4, false),
    command("zrank", -3, false),
    command("zrem", 3, true),
    command("zremrangebylex", -4, true),
    command("zremrangebyrank", -4, true),
    command("zremrangebyscore", -4, true),
    command("zrevrange", 4, false),
    command("zrevrangebylex", 4, false),
    command("zrevrangebyscore", 4, false),
    command("zrevrank", -3, false),
    command("zscan", 3, false),
    command("zscore", -3, false),
    command("srandmember", 2, false),
];

/// Returns whether a command is a write, `Err` if it has the wrong number of words, or `None` if it
/// is unknown.
#[cfg(feature = "doors")]
pub(crate) fn changes(name: &str, words: usize) -> Option<Result<bool, ()>> {
    let command = COMMANDS.iter().find(|command| command.name == name)?;
    let words = i32::try_from(words).unwrap_or(i32::MAX);
    let fits = if command.words < 0 { words == -command.words } else { words >= command.words };
    Some(if fits { Ok(command.changes) } else { Err(()) })
}

pub(super) fn is_known(name: &str) -> bool {
    COMMANDS.iter().any(|command| command.name == name)
}
