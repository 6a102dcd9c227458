"""The requests that complexity.py measures, with the complexity that Redis documents for them.

The data at size n consists of these keys. The n elements are e000000, e000001 and so on.

    key:ELEMENT   n small strings           list          the elements, in order
    ttl:ELEMENT   n more, with an expiry    hash          each element has the value 1
    text          n bytes of "x"            set, set2     the elements
    long          20 n bytes of "x"         zset, zset2   an element's score is its index
    zeros         n zero bytes              lex           every score is 0
    stream        entries with the IDs INDEX-1, all pending for consumer `c` of group `g`
    few, zfew     three middle elements, as a set and as a sorted set

A case may create `tmp`, and `tmp:*` if it deletes those keys. Templates separate commands
with semicolons. In repetition i of a batch, their placeholders are:

    {i}                      i
    {low} {mid} {high}       element i from the start, the middle or the end
    {Low} {Mid} {High}       the index of that element, which is also its score
    {Mid9}                   {Mid} + 9
    {center} {Center}        the middle element and its index, in every repetition
    {Back}                   the middle, as a negative index
    {text}                   n bytes of "x"
    {sha}                    the digest of SCRIPT
    {cursor}                 the cursor from the first page of the same scan
    {pairs}                  the names and values of n keys
    {popped} {scored}        in `undo`: the reply's elements, last first; also with their scores
"""

from dataclasses import dataclass


@dataclass(frozen=True)
class Case:
    request: str
    is_linear: bool
    # Unmeasured: runs before each batch.
    before: str = ""
    # Unmeasured: runs after each batch, once per request and in reverse order.
    undo: str = ""
    # Whether each request needs its own `before`.
    is_single: bool = False
    # Whether a nil, zero or empty reply is correct. Otherwise, it indicates a useless case.
    may_be_empty: bool = False
    # The command with which other connections subscribe to all elements.
    subscribed: str = ""
    # Whether the case deletes the data, and must therefore run after the others.
    is_destructive: bool = False

    @property
    def name(self):
        context = f"{self.subscribed} to all" if self.subscribed else self.before
        return f"{self.request}  (after {context})" if context else self.request


def constant(request, **options):
    """O(1), O(log n), or proportional to arguments and results whose size is fixed."""
    return Case(request, is_linear=False, **options)


def linear(request, **options):
    """O(n) or O(n log n)."""
    return Case(request, is_linear=True, **options)


SCRIPT = "return redis.call('ZSCORE', KEYS[1], ARGV[1])"

# Commands that take no collection, key or string whose size could vary.
WITHOUT_COLLECTION = {
    *("AUTH", "CLIENT", "HELLO", "QUIT", "READONLY", "READWRITE", "RESET", "SELECT"),
    *("COMMAND", "CONFIG", "ECHO", "PING", "SCRIPT", "TIME", "WAIT"),
}

# A time in the year 2100, in seconds.
FUTURE = 4_102_444_800
# Copying 100,000 bytes costs about as much as any request, so only `long` reliably reveals a copy.
LARGE_STRINGS = ("text", "long")
LARGE_KEYS = (*LARGE_STRINGS, "list", "hash", "set", "zset")
RESTORE_KEY = "SET key:{mid} 1"
RESTORE_TTL = f"EXPIREAT ttl:{{mid}} {FUTURE}"

KEYS = [
    constant("DBSIZE"),
    constant("INFO"),
    *(constant(f"{name} key:{{mid}}") for name in ("EXISTS", "TOUCH", "TYPE")),
    *(constant(f"{name} {key}") for name in ("EXISTS", "TYPE") for key in ("long", "zset")),
    linear("KEYS key:*"),
    linear("KEYS *{center}"),
    constant("SCAN 0 COUNT 10"),
    constant("SCAN {cursor} COUNT 10"),
    constant("SCAN 0 MATCH absent* COUNT 10"),
    constant("SCAN 0 TYPE list COUNT 10"),
    *(constant(f"{name} key:{{mid}}", undo=RESTORE_KEY) for name in ("DEL", "UNLINK")),
    linear("DEL tmp", before="COPY set tmp", is_single=True),
    # The reply comes at once, but the CPU time includes the freeing that follows it.
    linear("UNLINK tmp", before="COPY set tmp", is_single=True),
    constant("COPY key:{mid} tmp REPLACE"),
    *(linear(f"COPY {key} tmp REPLACE") for key in LARGE_KEYS),
    constant("RENAME key:{mid} tmp:{i}", undo="RENAME tmp:{i} key:{mid}"),
    *(constant(f"RENAME {key} tmp; RENAME tmp {key}") for key in LARGE_KEYS),
    constant("RENAMENX set tmp; RENAMENX tmp set"),
    constant("EXPIRE ttl:{mid} 9000", undo=RESTORE_TTL),
    constant("EXPIRE ttl:{mid} 9000 LT", undo=RESTORE_TTL),
    constant("PEXPIRE ttl:{mid} 9000000", undo=RESTORE_TTL),
    constant(f"EXPIREAT ttl:{{mid}} {FUTURE + 1}", undo=RESTORE_TTL),
    constant(f"PEXPIREAT ttl:{{mid}} {FUTURE}001", undo=RESTORE_TTL),
    constant("PERSIST ttl:{mid}", undo=RESTORE_TTL),
    *(constant(f"EXPIRE {key} 9000; PERSIST {key}") for key in ("long", "zset")),
    *(constant(f"{name} ttl:{{mid}}") for name in ("TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME")),
    *(
        linear(name, before="MSET {pairs}", is_single=True, is_destructive=True)
        for name in ("FLUSHALL", "FLUSHDB")
    ),
]

STRINGS = [
    constant("GET key:{mid}"),
    constant("MGET key:{low} key:{mid} key:{high}"),
    constant("SET key:{mid} 1"),
    constant("SET key:{mid} 1 XX GET KEEPTTL"),
    constant("SET tmp:{i} 1 NX EX 9000", undo="DEL tmp:{i}"),
    constant("SETNX tmp:{i} 1", undo="DEL tmp:{i}"),
    constant("SETNX long 1", may_be_empty=True),
    constant("SETEX ttl:{mid} 9000 1", undo=RESTORE_TTL),
    constant("PSETEX ttl:{mid} 9000000 1", undo=RESTORE_TTL),
    constant("GETSET key:{mid} 1"),
    constant("GETEX ttl:{mid} EX 9000", undo=RESTORE_TTL),
    constant("GETDEL key:{mid}", undo=RESTORE_KEY),
    constant("MSET key:{low} 1 key:{high} 1"),
    constant("MSETNX tmp:{i} 1 tmp:{mid} 1", undo="DEL tmp:{i} tmp:{mid}"),
    constant("INCR key:{mid}", undo=RESTORE_KEY),
    constant("DECR key:{mid}", undo=RESTORE_KEY, may_be_empty=True),
    *(
        constant(f"{name} key:{{mid}} 5", undo=RESTORE_KEY)
        for name in ("INCRBY", "DECRBY", "INCRBYFLOAT")
    ),
    # Redis lacks these two commands.
    constant("CAS key:{mid} 1 1"),
    constant("DELIFEQ key:{mid} 1", undo=RESTORE_KEY),
    # Redis documents O(1), which ignores the transfer of the value.
    linear("GET text"),
    linear("SET tmp {text}"),
    *(constant(f"STRLEN {key}") for key in LARGE_STRINGS),
    constant("GETRANGE text {Mid} {Mid9}"),
    constant("GETRANGE text -10 -1"),
    constant("SUBSTR text {Mid} {Mid9}"),
    linear("GETRANGE text 0 -1"),
    constant("GETRANGE long {Mid} {Mid9}"),
    *(constant(f"GETBIT {key} {{Mid}}", may_be_empty=True) for key in LARGE_STRINGS),
    # APPEND is amortized O(1), so the first one, which may reallocate, is not measured.
    *(
        constant(request, before=f"COPY {key} tmp REPLACE; APPEND tmp x", may_be_empty=True)
        for request in (
            "APPEND tmp x",
            "SETRANGE tmp {Mid} y",
            "SETBIT tmp {Mid} 1",
            "BITFIELD tmp INCRBY u8 {Mid} 1",
        )
        for key in LARGE_STRINGS
    ),
    *(constant(f"BITFIELD {key} GET u8 {{Mid}}") for key in LARGE_STRINGS),
    constant("BITFIELD_RO text GET u8 {Mid}"),
    linear("BITCOUNT text"),
    constant("BITCOUNT text {Mid} {Mid9}"),
    constant("BITCOUNT text -80 -1 BIT"),
    linear("BITPOS zeros 1"),
    constant("BITPOS zeros 1 {Mid} {Mid9}"),
    linear("BITOP XOR tmp text zeros"),
    linear("BITOP NOT tmp text"),
    linear("LCS text tmp LEN", before="SET tmp xyx"),
    linear("LCS tmp text IDX", before="SET tmp xyx"),
]

HASHES = [
    constant("HLEN hash"),
    *(constant(f"{name} hash {{mid}}") for name in ("HGET", "HEXISTS", "HSTRLEN")),
    constant("HMGET hash {low} {mid} {high}"),
    constant("HSET hash {mid} 1", may_be_empty=True),
    constant("HMSET hash {low} 1 {high} 1"),
    *(
        constant(f"{name} hash {{mid}}x 1", undo="HDEL hash {mid}x")
        for name in ("HSET", "HSETNX", "HINCRBY", "HINCRBYFLOAT")
    ),
    constant("HDEL hash {mid}", undo="HSET hash {mid} 1"),
    *(constant(f"HRANDFIELD hash{count}") for count in ("", " 5", " -5", " 5 WITHVALUES")),
    linear("HRANDFIELD hash {Center}"),
    *(linear(f"{name} hash") for name in ("HGETALL", "HKEYS", "HVALS")),
]

PUSH_LEFT, PUSH_RIGHT = "LPUSH list {popped}", "RPUSH list {popped}"
ROTATE_LEFT = "LMOVE list list LEFT RIGHT"

LISTS = [
    constant("LLEN list"),
    *(constant(f"{name} list x", undo="LPOP list") for name in ("LPUSH", "LPUSHX")),
    *(constant(f"{name} list x", undo="RPOP list") for name in ("RPUSH", "RPUSHX")),
    *(
        constant(request, undo=PUSH_LEFT)
        for request in ("LPOP list", "LPOP list 3", "BLPOP list 1", "LMPOP 1 list LEFT COUNT 3")
    ),
    *(
        constant(request, undo=PUSH_RIGHT)
        for request in ("RPOP list", "RPOP list 3", "BRPOP list 1", "BLMPOP 1 1 list RIGHT")
    ),
    constant("LMOVE list tmp LEFT RIGHT", undo=PUSH_LEFT),
    constant("LMOVE list list RIGHT LEFT", undo=ROTATE_LEFT),
    constant("BLMOVE list list RIGHT LEFT 1", undo=ROTATE_LEFT),
    constant("RPOPLPUSH list list", undo=ROTATE_LEFT),
    constant("BRPOPLPUSH list list 1", undo=ROTATE_LEFT),
    # These commands take time in proportion to the distance from the end at which they start.
    constant("LINDEX list 0"),
    constant("LINDEX list -1"),
    linear("LINDEX list {Mid}"),
    constant("LSET list 0 e000000"),
    constant("LSET list -1 x", undo="LSET list -1 {high}"),
    linear("LSET list {Mid} {mid}"),
    constant("LRANGE list 0 9"),
    constant("LRANGE list -10 -1"),
    linear("LRANGE list {Mid} {Mid9}"),
    linear("LRANGE list 0 -1"),
    constant("LPOS list e000005"),
    constant("LPOS list {high} RANK -1"),
    constant("LPOS list absent MAXLEN 10", may_be_empty=True),
    linear("LPOS list {mid} COUNT 0"),
    constant("LINSERT list BEFORE e000000 x", undo="LPOP list"),
    linear("LINSERT list AFTER {mid} x", undo="LREM list 1 x"),
    linear("LREM list 1 {low}", undo="LPUSH list {low}"),
    linear("LREM list -1 {high}", undo="RPUSH list {high}"),
    linear("LREM list 0 x", before="LINSERT list AFTER {center} x", is_single=True),
    constant("LTRIM list 1 -1", undo="LPUSH list {low}"),
    constant("LTRIM list 0 -2", undo="RPUSH list {high}"),
    linear("LTRIM tmp 0 9", before="COPY list tmp REPLACE", is_single=True),
]

SETS = [
    constant("SCARD set"),
    constant("SISMEMBER set {mid}"),
    constant("SMISMEMBER set {low} {mid} {high}"),
    constant("SADD set {mid}x", undo="SREM set {mid}x"),
    constant("SREM set {mid}", undo="SADD set {mid}"),
    constant("SMOVE set tmp {mid}", undo="SMOVE tmp set {mid}"),
    *(constant(f"SPOP set{count}", undo="SADD set {popped}") for count in ("", " 3")),
    linear("SPOP tmp {Center}", before="COPY set tmp REPLACE", is_single=True),
    *(constant(f"SRANDMEMBER set{count}") for count in ("", " 5", " -5")),
    linear("SRANDMEMBER set {Center}"),
    linear("SMEMBERS set"),
    # An intersection takes time in proportion to its smallest operand.
    *(
        constant(f"{name} {operands}")
        for name in ("SINTER", "SINTERSTORE tmp", "SINTERCARD 2")
        for operands in ("few set", "set few")
    ),
    constant("SINTER set absent", may_be_empty=True),
    constant("SINTERCARD 2 set set2 LIMIT 5"),
    *(linear(f"{name} set set2") for name in ("SINTER", "SINTERSTORE tmp", "SINTERCARD 2")),
    *(linear(f"{name} set few") for name in ("SUNION", "SUNIONSTORE tmp")),
    *(linear(f"{name} set few") for name in ("SDIFF", "SDIFFSTORE tmp")),
    linear("SDIFF few set", may_be_empty=True),
    linear("SDIFF set set2", may_be_empty=True),
]

RESTORE_POPPED, RESTORE_MID = "ZADD zset {scored}", "ZADD zset {Mid} {mid}"

SORTED_SETS = [
    constant("ZCARD zset"),
    constant("ZSCORE zset {mid}"),
    constant("ZMSCORE zset {low} {mid} {high}"),
    constant("ZADD zset {Mid} {mid}x", undo="ZREM zset {mid}x"),
    constant("ZADD zset GT CH {High} {mid}", undo=RESTORE_MID),
    constant("ZADD lex 0 {mid}x", undo="ZREM lex {mid}x"),
    constant("ZINCRBY zset 0.5 {mid}", undo=RESTORE_MID),
    constant("ZREM zset {mid}", undo=RESTORE_MID),
    *(
        constant(f"{name} {key} {{mid}}")
        for name in ("ZRANK", "ZREVRANK")
        for key in ("zset", "lex")
    ),
    constant("ZCOUNT zset -inf +inf"),
    constant("ZCOUNT zset ({Mid} {High}"),
    constant("ZLEXCOUNT lex - +"),
    constant("ZLEXCOUNT lex ({mid} [{high}"),
    *(
        constant(request, undo=RESTORE_POPPED)
        for end in ("MIN", "MAX")
        for request in (
            f"ZPOP{end} zset",
            f"ZPOP{end} zset 3",
            f"BZPOP{end} zset 1",
            f"ZMPOP 1 zset {end} COUNT 3",
            f"BZMPOP 1 1 zset {end}",
        )
    ),
    *(constant(f"ZRANDMEMBER zset{count}") for count in ("", " 5", " -5", " 5 WITHSCORES")),
    linear("ZRANDMEMBER zset {Center}"),
    *(
        constant(f"{name} zset {ranks}")
        for name in ("ZRANGE", "ZREVRANGE")
        for ranks in ("0 9", "{Mid} {Mid9} WITHSCORES", "-10 -1", "{Back} {Back}")
    ),
    constant("ZRANGE zset 0 9 REV"),
    constant("ZRANGE zset {Mid} {Mid9} BYSCORE"),
    constant("ZRANGE zset {Mid} +inf BYSCORE LIMIT 5 10"),
    constant("ZRANGE zset {Mid} -inf BYSCORE REV LIMIT 5 10"),
    constant("ZRANGE lex [{mid} + BYLEX LIMIT 5 10"),
    constant("ZRANGE lex [{mid} - BYLEX REV LIMIT 5 10"),
    constant("ZRANGEBYSCORE zset {Mid} {Mid9}"),
    constant("ZRANGEBYSCORE zset -inf +inf LIMIT 0 10"),
    constant("ZRANGEBYSCORE lex (0 +inf", may_be_empty=True),
    constant("ZREVRANGEBYSCORE zset {Mid9} {Mid}"),
    constant("ZREVRANGEBYSCORE zset +inf -inf LIMIT 0 10"),
    constant("ZRANGEBYLEX lex [{mid} [{mid}"),
    constant("ZRANGEBYLEX lex - + LIMIT 0 10"),
    constant("ZREVRANGEBYLEX lex [{mid} [{mid}"),
    constant("ZREVRANGEBYLEX lex + - LIMIT 0 10"),
    # Redis documents that it traverses the elements before an offset.
    linear("ZRANGEBYSCORE zset -inf +inf LIMIT {Mid} 10"),
    linear("ZRANGE zset 0 -1"),
    linear("ZREVRANGE zset 0 -1"),
    linear("ZRANGEBYLEX lex - +"),
    constant("ZRANGESTORE tmp zset {Mid} {Mid9}"),
    constant("ZRANGESTORE tmp zset +inf -inf BYSCORE REV LIMIT 0 10"),
    constant("ZRANGESTORE tmp lex [{mid} + BYLEX LIMIT 0 10"),
    linear("ZRANGESTORE tmp zset 0 -1"),
    constant("ZREMRANGEBYRANK zset 0 0", undo="ZADD zset {Low} {low}"),
    constant("ZREMRANGEBYRANK zset {Center} {Center}", undo=RESTORE_MID),
    constant("ZREMRANGEBYRANK zset -1 -1", undo="ZADD zset {High} {high}"),
    constant("ZREMRANGEBYSCORE zset {Mid} {Mid}", undo=RESTORE_MID),
    constant("ZREMRANGEBYLEX lex [{mid} [{mid}", undo="ZADD lex 0 {mid}"),
    linear("ZREMRANGEBYSCORE tmp 10 +inf", before="COPY zset tmp REPLACE", is_single=True),
    *(
        constant(f"{name} 2 {operands}")
        for name in ("ZINTER", "ZINTERSTORE tmp", "ZINTERCARD")
        for operands in ("zfew zset", "zset zfew")
    ),
    constant("ZINTER 2 set zfew WEIGHTS 2 3 AGGREGATE MAX"),
    constant("ZINTERCARD 2 zset zset2 LIMIT 5"),
    *(linear(f"{name} 2 zset zset2") for name in ("ZINTER", "ZINTERSTORE tmp", "ZINTERCARD")),
    *(linear(f"{name} 2 zset zfew") for name in ("ZUNION", "ZUNIONSTORE tmp")),
    *(linear(f"{name} 2 zset zfew") for name in ("ZDIFF", "ZDIFFSTORE tmp")),
    linear("ZDIFF 2 zfew zset", may_be_empty=True),
]

STREAMS = [
    constant("XADD tmp * f v"),
    constant("XLEN stream"),
    constant("XRANGE stream {Mid} + COUNT 10"),
    constant("XREVRANGE stream {Mid} - COUNT 10"),
    constant("XREAD COUNT 10 STREAMS stream {Mid}"),
    constant("XTRIM stream MINID 0-1", may_be_empty=True),
    constant("XDEL stream {Mid}-2", may_be_empty=True),
    constant("XSETID stream 9999999-1"),
    constant("XGROUP SETID stream g $"),
    constant("XGROUP CREATECONSUMER stream g d; XGROUP DELCONSUMER stream g d", may_be_empty=True),
    constant("XREADGROUP GROUP g c COUNT 10 STREAMS stream {Mid}"),
    constant("XACK stream g {Mid}-1", undo="XCLAIM stream g c 0 {Mid}-1 FORCE"),
    constant("XCLAIM stream g c 0 {Mid}-1"),
    constant("XAUTOCLAIM stream g c 0 {Mid} COUNT 10"),
    constant("XPENDING stream g"),
    constant("XPENDING stream g {Mid} + 10 c"),
    *(constant(f"XINFO {subject}") for subject in ("STREAM stream", "GROUPS stream")),
    constant("XINFO CONSUMERS stream g"),
    constant("XINFO STREAM stream FULL"),
    linear("XRANGE stream - +"),
]

DATABASES = [
    constant("MOVE key:{mid} 1", undo="SELECT 1; MOVE key:{mid} 0; SELECT 0"),
]

SCANS = [
    constant(f"{name} {options}")
    for name in ("HSCAN hash", "SSCAN set", "ZSCAN zset")
    for options in ("0 COUNT 10", "{cursor} COUNT 10", "0 MATCH absent* COUNT 10")
]

# A script or transaction must not copy the keys that it touches, or the key space.
ATOMIC = [
    *(constant(f'{name} "{SCRIPT}" 1 zset {{mid}}') for name in ("EVAL", "EVAL_RO")),
    *(constant(f"{name} {{sha}} 1 zset {{mid}}") for name in ("EVALSHA", "EVALSHA_RO")),
    constant("EVAL \"return redis.call('SET', KEYS[1], 1)\" 1 key:{mid}"),
    constant("EVAL \"return redis.call('HMSET', KEYS[1], ARGV[1], 1)\" 1 hash {mid}"),
    constant("MULTI; GET key:{mid}; ZSCORE zset {mid}; EXEC"),
    constant("MULTI; SET key:{mid} 1; SREM set {mid}; SADD set {mid}; EXEC"),
    constant("WATCH zset; MULTI; ZADD zset {Mid} {mid}; EXEC"),
    constant("WATCH long zset; UNWATCH"),
    constant("MULTI; DEL zset; DISCARD"),
]

PUBLISH_SUBSCRIBE = [
    constant("SUBSCRIBE {mid}; UNSUBSCRIBE {mid}", subscribed="SUBSCRIBE"),
    constant("PUBLISH absent x", subscribed="SUBSCRIBE", may_be_empty=True),
    constant("PUBSUB NUMSUB {mid}", subscribed="SUBSCRIBE"),
    linear("PUBSUB CHANNELS", subscribed="SUBSCRIBE"),
    constant("PSUBSCRIBE {mid}; PUNSUBSCRIBE {mid}", subscribed="PSUBSCRIBE"),
    constant("PUBSUB NUMPAT", subscribed="PSUBSCRIBE"),
    linear("PUBLISH absent x", subscribed="PSUBSCRIBE", may_be_empty=True),
]

CASES = [
    *(*KEYS, *STRINGS, *HASHES, *LISTS, *SETS, *SORTED_SETS, *STREAMS),
    *(*DATABASES, *SCANS, *ATOMIC, *PUBLISH_SUBSCRIBE),
]
