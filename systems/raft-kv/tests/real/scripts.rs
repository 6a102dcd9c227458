//! Request templates for Lua scripts.

use crate::connection::Request;

/// Returns a script that makes a request and returns its response.
pub(crate) fn wrap_in_script(request: Request) -> Request {
    let script = ["EVAL", "return redis.call(unpack(ARGV))", "0"];
    script.iter().map(|word| word.as_bytes().to_vec()).chain(request).collect()
}

/// Sources, and templates for their keys and arguments.
pub(crate) const SCRIPTS: &[(&str, &str)] = &[
    ("return {KEYS[1], ARGV[1], #KEYS, #ARGV}", "1 K V V"),
    ("return {1, 2.9, -3.9, 'a', true, false, {4, {5}}, nil, 6}", "0"),
    ("return {ok = 'fine'}", "0"),
    ("return {err = 'MINE went wrong'}", "0"),
    ("return redis.status_reply('PONG')", "0"),
    ("return redis.error_reply('MINE went wrong')", "0"),
    ("return tonumber(ARGV[1]) or 'none'", "0 R"),
    ("return redis.sha1hex(ARGV[1])", "0 V"),
    ("return type(redis.call('get', KEYS[1]))", "1 K"),
    ("return redis.call('set', KEYS[1], ARGV[1]).ok", "1 K V"),
    ("return redis.pcall('incr', KEYS[1])", "1 K"),
    ("return {pcall(redis.call, 'incr', KEYS[1])}", "1 K"),
    ("redis.call('set', KEYS[1], 1.5) return redis.call('get', KEYS[1])", "1 K"),
    // The first write stays if the second one fails.
    ("redis.call('append', KEYS[1], 'x') redis.call('lpush', KEYS[2], 'y')", "2 K K"),
    ("redis.call('set', KEYS[1], 'before') error('stop')", "1 K"),
    (
        "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end \
         return 0",
        "1 K V",
    ),
    (
        "local n = redis.call('incrby', KEYS[1], 2) \
         if n == 2 then redis.call('expire', KEYS[1], ARGV[1]) end return n % 1000",
        "1 K T",
    ),
    (
        "local moved = 0 for _, it in ipairs(redis.call('lrange', KEYS[1], 0, -1)) do \
         moved = moved + redis.call('zadd', KEYS[2], #it, it) end return moved",
        "2 I Z",
    ),
    ("return cjson.encode(redis.call('zrange', KEYS[1], 0, -1, 'withscores'))", "1 same"),
    ("return cjson.encode({a = {1, 2.5, 'x/\"y', true, cjson.null}})", "0"),
    ("return cjson.decode('{\"a\": [1, \"\\\\u00e9\", {\"b\": 2}]}').a", "0"),
    ("return {bit.band(ARGV[1] % 256, 6), bit.lshift(1, 31), bit.bxor(5, 3, 1)}", "0 T"),
    ("return cmsgpack.pack(ARGV[1], tonumber(ARGV[2]), {1, {a = true}}, {}, nil, 0.1)", "0 V R"),
    ("return cmsgpack.pack(-33, 128, 65536, 2^32, -2^63, 2^63, 0.5, {[2] = 1})", "0"),
    ("local cycle = {} cycle[1] = cycle return cmsgpack.pack(cycle)", "0"),
    ("return cmsgpack.unpack(cmsgpack.pack({ARGV, {jobId = ARGV[1]}}))[2].jobId", "0 V V"),
    ("return {cmsgpack.unpack(ARGV[1])}", "0 V"),
    ("return {cmsgpack.unpack_one(cmsgpack.pack(1, ARGV[1], 3), 1)}", "0 V"),
    ("return {cmsgpack.unpack_limit(cmsgpack.pack(1, ARGV[1], 3), 2)}", "0 V"),
    // An array that claims 2^32 - 1 elements.
    ("return cmsgpack.unpack('\\221\\255\\255\\255\\255\\1')", "0"),
    ("return cmsgpack.pack()", "0"),
    ("return struct.pack('>bH<i3!4dsc0', -1, 258, -2, 1.5, ARGV[1], ARGV[1])", "0 V"),
    ("return {struct.unpack('>I4c0h', struct.pack('>I4c0h', #ARGV[1], ARGV[1], -2))}", "0 V"),
    ("return {struct.unpack('<hB', ARGV[1])}", "0 V"),
    ("return {struct.size('!bdxi2c5'), pcall(struct.size, 's')}", "0"),
    ("return struct.pack('i33', 1)", "0"),
    ("return string.format('%05d %s', 42, ARGV[1]:upper():rep(2))", "0 R"),
    ("return redis.call('nothing')", "0"),
    ("return redis.call('get')", "0"),
    ("return redis.call('multi')", "0"),
    ("return redis.call('get', {})", "0"),
    ("leak = 1", "0"),
    ("return os", "0"),
    ("return (", "0"),
    ("return 1", "N"),
];
