"""Generates the Lua scripts that scripts.py compares with Redis.

A script reads the key `from` into the table `items`, makes an early write, transforms the items,
and writes them to the key `to`. If it stops halfway or runs twice, the final state shows that.
Scripts use no coroutines or other features that the manual lists as unsupported.
"""

from __future__ import annotations

import math
import random
import re
from dataclasses import dataclass

from harness.stores import Sample

# The hash tag keeps the keys in one slot of `store`.
KEYS = ["{s}from", "{s}to", "{s}log", "{s}text"]

# The limits of an inline attempt, from systems/raft-kv/src/script.
INLINE_MEMORY_BYTES = 128 << 10
INLINE_DATA_BYTES = 256 << 10
INLINE_REQUEST_BYTES = 4 << 10
# A call of one of these functions ends an attempt before it can reach another limit.
ENDS_ATTEMPT = re.compile(r"\b(table|cjson|cmsgpack|struct)\.|:(rep|reverse|find|g?match|gsub)\(")
# The approximate memory of an item in Lua, apart from its text.
ITEM_OVERHEAD_BYTES = 48

DATA_BYTES_MIN = 1_000
DATA_BYTES_MAX = 1_000_000
ITEM_BYTES_MIN = 12
# Lua unpacks fewer than 8,000 values, and some steps need two for each item.
ITEMS_MAX = 3_500

# The type of `from`, and a step that reads it.
SOURCES = [
    ("list", "items = call('LRANGE', from, 0, -1)"),
    ("list", "items = call('LPOP', from, count)"),
    ("list", "for i = 1, count do items[i] = call('RPOP', from) end"),
    ("zset", "items = call('ZRANGE', from, 0, -1)"),
    ("zset", "items = call('ZREVRANGEBYSCORE', from, '+inf', '-inf')"),
    ("zset", "local all = call('ZPOPMIN', from, count) EACH_INDEX items[i] = all[2 * i - 1] end"),
    ("hash", "EACH_INDEX items[i] = i end items = call('HMGET', from, unpack(items))"),
    ("hash", "items = call('HVALS', from) table.sort(items)"),
    ("set", "items = call('SPOP', from, count) table.sort(items)"),
    ("set", "for _, it in ipairs(call('SMEMBERS', from)) do items[it:sub(1, 4) + 1] = it end"),
    ("stream", "for i, it in ipairs(call('XRANGE', from, '-', '+')) do items[i] = it[2][2] end"),
    ("string", "items = {call('GET', from)}"),
    ("string", "EACH_INDEX items[i] = call('GETRANGE', from, (i - 1) * size, i * size - 1) end"),
]
EARLY_WRITES = [
    "call('DEL', from)",
    "call('UNLINK', from)",
    "call('SET', from, 'moved')",
    "call('EXPIRE', from, 86400)",
    "call('RPUSH', log, #items)",
]
TRANSFORMS = [
    "items = {unpack(items)}",
    "note(select('#', unpack(items)))",
    "items = (function(...) return {...} end)(unpack(items))",
    "EACH_ITEM items[i] = it:upper() end",
    "EACH_ITEM items[i] = string.format('%d:%s', i, it:sub(2)) end",
    "EACH_ITEM items[i] = it .. bit.tohex(bit.bxor(i, #it)) end",
    "note(select('#', items[1]:byte(1, 4000)))",
    "note(redis.sha1hex(items[1] .. items[#items]))",
    "local seen = {} EACH_ITEM seen[it] = {i} end note(seen[items[1]][1])",
    "local function sum(i) return items[i] and #items[i] + sum(i + 1) or 0 end note(sum(1))",
    "local sum = 0 for i = 1, count * 200 do sum = sum + math.floor(i / 3) end note(sum)",
    "note(redis.pcall('INCRBY', log, 'many').err)",
    "items = cjson.decode(cjson.encode(items))",
    "EACH_ITEM items[i] = cjson.encode({job = {i, it, true, 0.5}}) end",
    "items = cmsgpack.unpack(cmsgpack.pack(items))",
    "items = {cmsgpack.unpack(cmsgpack.pack(unpack(items)))}",
    "EACH_ITEM items[i] = struct.unpack('>I4c0', struct.pack('>I4c0', #it, it)) end",
    "table.sort(items, function(a, b) return a > b end)",
    "table.insert(items, 1, table.remove(items))",
    "items = {table.concat(items, ',')}",
    "EACH_ITEM items[i] = it:reverse() .. ('-'):rep(i % 5) end",
    "EACH_ITEM items[i] = it:gsub('a', 'A') end",
    "note(items[1]:find(':', 1, true)) note(items[1]:match('^%d+'))",
    "local found = 0 for _ in items[1]:gmatch('%d') do found = found + 1 end note(found)",
]
SINKS = [
    "note(call('RPUSH', to, unpack(items)))",
    "note(call('LPUSH', to, unpack(items))) call('LTRIM', to, 1, -1)",
    "note(call('SADD', to, unpack(items)))",
    "note(call('HSET', to, unpack(numbered())))",
    "note(call('ZADD', to, unpack(numbered())))",
    "note(call('XADD', to, '7-1', unpack(numbered())))",
    "EACH_ITEM call('RPUSH', to, it, it, it) end",
    "EACH_ITEM call('HSET', to, i, it) end",
    "EACH_ITEM call('ZINCRBY', to, i / 4, it) end",
    "EACH_ITEM call('XADD', to, i .. '-1', 'job', it) end",
    "for i = 1, math.min(#items, 200) do call('APPEND', to, items[i]) end",
    "call('SET', to, cjson.encode(items))",
    "call('SET', to, cmsgpack.pack(items))",
    "EACH_ITEM call('RPUSH', to, struct.pack('<i2ds', -i, i / 8, it)) end",
]
# These steps change much data with little memory in Lua. `text` is as large as `from`.
BULK_STEPS = [
    "note(call('SETBIT', text, count * size * 4, 1)) note(call('BITCOUNT', text))",
    "note(call('SETBIT', text, count * size * 16, 1))",
    "EACH_INDEX if i <= 20 then note(call('SETBIT', text, i * size, i % 2)) end end",
    "note(call('SETRANGE', text, size, 'patch')) note(call('GETRANGE', text, size - 2, size + 9))",
    "note(call('SETRANGE', text, count * size * 2, 'end'))",
    "note(call('APPEND', text, 'tail')) note(call('STRLEN', text))",
    "note(call('APPEND', text, call('GET', text)))",
    "note(call('BITFIELD', text, 'INCRBY', 'u8', size, 200))",
    "note(call('BITOP', 'NOT', to, text))",
    "note(call('COPY', from, to, 'REPLACE'))",
    "note(call('COPY', text, to, 'REPLACE')) call('SETBIT', to, 0, 1)",
]
# A handler writes, so a limit that a script manages to catch changes the final state.
GUARDS = [
    "if not pcall(function() STEP end) then call('RPUSH', log, 'caught') end",
    "xpcall(function() STEP end, function() call('RPUSH', log, 'handled') end)",
    "if not pcall(function() STEP end) then error('step failed') end",
    "if not pcall(function() STEP end) then return 'gave up' end",
    "note(select(2, pcall(pcall, function() STEP end)))",
    "note(select(2, pcall(function() STEP error('planned', 0) end)))",
    "local call = redis.pcall STEP",
]
RETURNS = ["return notes", "return {#items, notes}", "return {notes, items}"]
ERRORS = [
    "error('planned')",
    "error('stack overflow')",
    "error({err = 'PLANNED after the writes'})",
    "return {err = 'PLANNED reply'}",
    "call('RPUSH', log, 'last') call('INCR', log)",
    "return redis.pcall('INCRBY', to, 'many')",
    "return notes.missing.field",
]
PRELUDE = """\
local from, to, log, text = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local call, count, size, items, notes = redis.call, ARGV[1] + 0, ARGV[2] + 0, {}, {}
local function note(value) notes[#notes + 1] = value or false end
local function numbered() local t = {} EACH_ITEM t[2 * i - 1], t[2 * i] = i, it end return t end"""
MACROS = {"EACH_ITEM": "for i, it in ipairs(items) do", "EACH_INDEX": "for i = 1, count do"}


@dataclass(frozen=True)
class Case:
    source: str
    # The type of `from`.
    kind: str
    items: list[str]
    has_text: bool
    # An unused argument, which sets the size of the request.
    padding: str
    is_by_hash: bool
    is_in_transaction: bool

    def writes(self) -> list[list[object]]:
        """Returns the commands that create the script's input."""
        commands = Sample(KEYS[0], self.kind, self.items).writes()
        if self.has_text:
            commands += Sample(KEYS[3], "string", self.items).writes()
        return commands

    def arguments(self) -> list[object]:
        return [len(KEYS), *KEYS, len(self.items), len(self.items[0]), self.padding]


def generate(seed: int) -> Case:
    rng = random.Random(seed)
    may_stay_inline = rng.random() < 0.65
    is_bulk = rng.random() < 0.15

    def is_allowed(step: str) -> bool:
        return not (may_stay_inline and ENDS_ATTEMPT.search(step))

    def choose(steps: list[str], count: int = 1) -> list[str]:
        return rng.sample(list(filter(is_allowed, steps)), count)

    kind, read = rng.choice([it for it in SOURCES if is_allowed(it[1])])
    if is_bulk:
        steps = ["call('RPUSH', log, 'began')", *choose(BULK_STEPS, rng.randint(1, 3))]
    else:
        transforms = rng.choice([0, 0, 1] if may_stay_inline else [1, 2, 3])
        steps = [read, *choose(EARLY_WRITES), *choose(TRANSFORMS, transforms), *choose(SINKS)]

    # The seed makes each source unique, so that no script inherits another's backoff.
    lines = [f"-- seed {seed}", PRELUDE]
    for step in steps:
        guard = rng.choice(GUARDS) if rng.random() < 0.3 else "STEP"
        lines.append(f"do {guard.replace('STEP', step)} end")
    lines += choose(ERRORS if rng.random() < 0.2 else RETURNS)
    source = "\n".join(lines)
    for name, text in MACROS.items():
        source = source.replace(name, text)

    padding = INLINE_REQUEST_BYTES - len(source) - rng.randrange(200) if rng.random() < 0.05 else 0
    return Case(
        source=source,
        kind=kind,
        items=_items(rng, may_stay_inline, is_bulk),
        has_text=is_bulk,
        padding="p" * padding,
        is_by_hash=rng.random() < 0.4,
        is_in_transaction=rng.random() < 0.15,
    )


def _items(rng: random.Random, may_stay_inline: bool, is_bulk: bool) -> list[str]:
    """Returns distinct items of one size, each of which starts with its index."""
    if not may_stay_inline or rng.random() < 0.15:
        total = _log_uniform(rng, DATA_BYTES_MIN, DATA_BYTES_MAX)
        count = _log_uniform(rng, 1, min(ITEMS_MAX, total // ITEM_BYTES_MIN))
    else:
        # With more items, an attempt would run out of time first.
        count = _log_uniform(rng, 40, 400)
        limit = INLINE_DATA_BYTES if is_bulk else INLINE_MEMORY_BYTES
        # Some scripts hold or write several copies of their data.
        copies = rng.choice([1, 1, 1, 1, 1, 2, 3])
        total = int(limit / copies * rng.gauss(0.98, 0.05)) - count * ITEM_OVERHEAD_BYTES

    size = math.ceil(total / count)
    return [f"{index:04}:{rng.randbytes(size // 2).hex()}"[:size] for index in range(count)]


def _log_uniform(rng: random.Random, low: int, high: int) -> int:
    return round(low * (high / low) ** rng.random())
