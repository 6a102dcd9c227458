-- The bodies of the rules that later stages repeat. Including this file adds no rule.

local database = include("database-replication", "database.lua")
local resp, OK = database.resp, database.OK
local shared = {}

local THREE_NODES = { nodes = { "n1", "n2", "n3" } }
local KEY_BYTES_MAX, VALUE_BYTES_MAX = 256, 64 * 1024

-- Sends each kind of command to each node, and reads the effect through the next one.
function shared.check_commands(db, key)
  for index, node in ipairs(db.nodes) do
    local other = db.nodes[index % #db.nodes + 1]
    db:expect(node, { "SET", key, "40" }, OK)
    db:expect(other, { "GET", key }, "40")
    db:expect(node, { "incrby", key, 2 }, 42)
    db:expect_error(node, { "INCRBY", key, "two" })
    db:expect(other, { "SET", key, "text" }, OK)
    db:expect_error(node, { "INCRBY", key, 1 })
    db:expect(node, { "DEL", key }, 1)
    db:expect(other, { "DEL", key }, 0)
    db:expect(node, { "GET", key }, null)
  end
end

-- Pipelines increments and reads of new keys. Any of them may get TRYAGAIN.
function shared.check_pipeline(db, node, keys)
  local client, commands, totals = db:client("client 2", node), {}, {}
  for round = 1, 5 do
    for index, key in ipairs(keys) do
      table.insert(commands, { "INCRBY", key, round * index })
      table.insert(commands, { "GET", key })
    end
    table.insert(commands, { "PING" })
  end
  client:send_all(commands)

  for _, command in ipairs(commands) do
    local name, key, amount = unpack(command)
    local reply, wanted = client:await(2 + db.slack), { status = "PONG" }
    if not resp.is_refused(reply) then
      if name == "INCRBY" then
        totals[key] = (totals[key] or 0) + amount
        wanted = totals[key]
      elseif name == "GET" then
        wanted = totals[key] and tostring(totals[key]) or null
      end
      db:check_reply(node, command, reply, wanted)
    end
  end
end

-- Sets keys and values that are empty, large, not UTF-8, or special in some language.
function shared.set_unusual_keys(db, node)
  local bytes = {}
  for byte = 0, 255 do bytes[byte + 1] = string.char(byte) end
  local all_bytes = table.concat(bytes)

  for _, text in ipairs { "", "\r\n", "\254", "\255", "é", "__proto__", "k", "K" } do
    db:set(node, text, text)
  end
  local long_key = all_bytes:gsub("[{}]", "_"):sub(1, KEY_BYTES_MAX)
  db:set(node, long_key, all_bytes:rep(VALUE_BYTES_MAX / #all_bytes))
end

function shared.any_bytes()
  hint [[Do keys and values stay bytes on their way between nodes, and in your files? JSON cannot
    hold arbitrary bytes without an encoding such as Base64. Is an empty value distinct from none?]]
  local db = database.launch(THREE_NODES)
  local _, followers = db:leader()
  shared.set_unusual_keys(db, followers[1])
  db:verify(followers[2])
  for _, node in ipairs(db.nodes) do db:verify_copy(node) end
end

local function check_hidden(db, node, value)
  for _, name in ipairs { "GET", "LOCALGET" } do
    if db:call(node, { name, "x" }) == value then
      highlight()
      fail("%s revealed a value that is on the disks of at most two of the four nodes.", node)
    end
  end
end

function shared.majority()
  hint [[Does the leader reply once a majority has the change, itself included? It must not wait for
    every follower.]]
  local db = database.launch { nodes = { "n1", "n2", "n3", "n4" } }
  local leader, followers = db:leader()
  db:kill(followers[1])
  db:set(leader, "x", "on three disks")

  hint [[Does the leader wait for more than half of all nodes in PEERS before it replies? Half is
    not enough, and neither is a timeout.]]
  db:kill(followers[2])
  local value = "on two disks"
  local reply = db:try_set(leader, "x", value, fast_forward() and 12 or 2)
  if resp.is_final(reply) then
    highlight()
    fail("%s acknowledged a change while two of the four nodes were down.", leader)
  end

  hint [[Is a change applied only once it is committed? Until then no reply may reveal it, not even
    that of LOCALGET on a follower.]]
  check_hidden(db, leader, value)
  check_hidden(db, followers[3], value)

  hint [[After a restart the log may end with entries that were never committed. Do you wait for a
    majority before you apply them?]]
  db:kill(leader)
  db:start(leader)
  check_hidden(db, leader, value)

  hint [[A command that is in the log may still be committed. Do you reply with TRYAGAIN only if it
    never will be? Does the cluster serve again once a majority is back?]]
  db:start(followers[2])
  db:wait_until_serving()
  db:verify(followers[2])
end

function shared.power_loss()
  hint [[Does the leader sync an entry before it counts its own copy? Does it sync the directory of
    a new file, and recover its whole log?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db:kill(followers[2])
  db:set(leader, "x", "1")
  db:set(leader, "y", "2")
  db:set(leader, "x", null)
  db:lose_power()

  -- Only the leader's disk has these changes now.
  db:start(leader, followers[2])
  db:verify(leader)
  db:verify_copy(followers[2], nil, 5)
end

function shared.catching_up()
  hint [[Does the leader keep contacting a follower that was down, even without a new change? Does
    it continue from the end of that follower's log, so that each entry is applied once?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db:set(leader, "gone", "soon")
  db:expect(leader, { "INCRBY", "n", 5 }, 5)
  db:record("n", "5")
  db:verify_copy(followers[1])

  db:kill(followers[1])
  db:set(leader, "gone", null)
  db:expect(leader, { "INCRBY", "n", 2 }, 7)
  db:record("n", "7")
  db:load(leader, database.keys(40), 10)
  sleep(3)
  db:start(followers[1])
  db:verify_copy(followers[1], nil, 5)

  hint [[A restarted leader does not know which entries are committed. Does it find out, and tell
    its followers, without waiting for a new change? Does GET wait until then?]]
  db:kill()
  db:start(leader)
  local reply = db:call(leader, { "GET", "n" }, 0.5)
  if resp.is_final(reply) then db:check_value(leader, { "GET", "n" }, reply) end
  db:start()
  db:verify(leader, { "k40", "n", "gone" })
  for _, node in ipairs(db.nodes) do db:verify_copy(node, { "k40", "n", "gone" }, 5) end
  db:wait_until_serving()
end

function shared.lagging_follower()
  hint [[A follower that can reach a majority may still lack acknowledged changes. Does its GET go
    to the leader, or wait until its own copy has everything that was committed before?]]
  local db = database.launch(THREE_NODES)
  for round = 1, 6 do
    local leader, followers = db:leader()
    local follower = followers[round % 2 + 1]
    local reader = db:client("reader", follower)
    reader:call({ "PING" }, 2 + db.slack)

    -- In later rounds, the missed entries are not even waiting in the follower's socket.
    db:pause(follower)
    if round > 3 then db.cluster:partition { follower } end
    for index = 1, 3 do db:set(leader, "x", round .. "." .. index) end
    db.cluster:heal()
    reader:send { "GET", "x" }
    db:resume()

    local reply = reader:await(2)
    if resp.is_final(reply) then db:check_value(follower, { "GET", "x" }, reply) end
    db:verify_copy(follower, nil, 5)
  end
end

function shared.lost_replies()
  hint [[A forwarded command that gets no response may have been executed. Does its client then get
    UNKNOWN rather than TRYAGAIN? Is it never executed a second time?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db:set(followers[1], "x", "1")

  -- The command reaches the leader, but its response is lost.
  db.cluster:cut({ leader }, { followers[1] })
  local increment = db:begin_increment(followers[1], "n")
  db:await_increment(increment, fast_forward() and 12 or 3)
  db.cluster:heal()
  db:wait_until_serving()
  db:check_increment(increment, followers[2])

  hint [[A restarted leader has forgotten the calls that it has executed. Does a follower send a
    change again after its connection broke? An RPC library may do that by itself.]]
  leader, followers = db:leader()
  db.cluster:cut({ leader }, { followers[1] })
  increment = db:begin_increment(followers[1], "m")
  sleep(0.1 + slack(0.2))
  db:kill(leader)
  db.cluster:heal()
  db:start(leader)
  db:wait_until_serving()
  db:await_increment(increment, 3)
  db:check_increment(increment, followers[2])
end

-- How long a rule waits for a reply that needs a stalled sync. It is below most election timeouts.
local STALL_SECONDS = 0.3

-- Reads a key that is written only once. Returns whether any of the nodes reveals that value, which
-- must then stay.
local function is_revealed(db, nodes, key, value)
  for _, node in ipairs(nodes) do
    for _, name in ipairs { "GET", "LOCALGET" } do
      if db:call(node, { name, key }, STALL_SECONDS) == value then
        db.values[key], db.possible[key] = value, {}
        return true
      end
    end
  end
  return false
end

-- Restarts the cluster without its leader. `heir` must have the longest log of the others.
local function promote(db, leader, heir)
  note(("%s is lost for good, and %s is now first in PEERS"):format(leader, heir))
  db.nodes = { heir, unpack(database.without(db.nodes, heir)) }
  db:start(database.without(db.nodes, leader))
end

-- Sends a change that needs the disk of the leader or of a follower, whose sync never ends. After a
-- power loss, that disk alone must supply the change, if any reply has revealed it.
local function check_slow_disk(db, role, early_hint)
  local leader, followers = db:leader()
  local slow, other, absent = leader, followers[1], followers[2]
  if role == "follower" then slow, other = other, slow end
  local key, value = "slow-" .. role, "new"

  -- Earlier syncs must end first, so that the slow node's disk has all that the absent one's has.
  sleep(0.1)
  db:kill(absent)
  db.cluster:stall_syncs(slow)
  local reply = db:try_set(leader, key, value, STALL_SECONDS)
  local is_early = resp.is_final(reply) or is_revealed(db, { other, slow }, key, value)

  -- The record is in the file but not on the disk, and no later change may cause a sync.
  if not is_early then
    db:kill(slow)
    db:start(slow)
    db:eventually(1, function() return is_revealed(db, { other }, key, value) end)
  end

  db:lose_power()
  if role == "follower" then promote(db, leader, slow) else db:start(slow, absent) end
  db:wait_until_serving({ slow })
  local command = { "GET", key }
  reply = db:retry(slow, command)
  hint(is_early and early_hint or [[A process may be killed between a write and its sync. Does the
    next one sync the log that it has recovered, before those entries count toward a majority?]])
  db:check_value(slow, command, reply)
end

-- Leaves the followers with a change that the leader has never synced, if it sends that early.
local function check_lost_tail(db)
  local leader = db:leader()
  db.cluster:stall_syncs(leader)
  db:try_set(leader, "unsynced", "1", STALL_SECONDS)
  db:lose_power(leader)
  db:start(leader)
  db:set(leader, "later", "2")

  hint [[The leader lost power during a sync. Can a follower have an entry that the leader has lost?
    Send an entry only after its sync, or let the nodes detect that their logs differ.]]
  db:verify(leader)
  for _, node in ipairs(db.nodes) do db:verify_copy(node, nil, 5) end
end

function shared.slow_disks()
  local recovery_hint = "Does the cluster serve again after a crash in the middle of a sync?"
  hint(recovery_hint)
  local db = database.launch(THREE_NODES)
  check_slow_disk(db, "leader", [[The leader's sync had not ended when a reply revealed the change.
    Does the leader count its own copy only after that sync?]])

  hint(recovery_hint)
  db:start()
  db:wait_until_ready()
  check_lost_tail(db)

  hint(recovery_hint)
  check_slow_disk(db, "follower", [[A follower's sync had not ended when a reply revealed the
    change. Does a follower respond to the leader only after that sync?]])
end

local HOLD_SECONDS = 5

function shared.late_requests()
  hint "Do two of three nodes serve again after a restart without the former leader?"
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db:kill(followers[2])

  -- If the leader replaces a silent connection, later requests overtake the first.
  db.cluster:hold(leader, followers[1], HOLD_SECONDS)
  local arrival = now() + HOLD_SECONDS
  for _, key in ipairs(database.keys(4)) do db:try_set(leader, key, "1", HOLD_SECONDS / 6) end

  -- The leader must not repair whatever the late request does.
  db.cluster:partition { leader }
  sleep(math.max(arrival - now(), 0) + 0.2)
  db:kill()
  db.cluster:heal()
  promote(db, leader, followers[1])
  db:wait_until_serving()

  hint [[A request on an old connection can arrive after later ones on a new connection. Does a
    follower then keep the entries that it has acknowledged since?]]
  db:verify(followers[1])
end

-- A slow machine must not fail a rule on real threads.
shared.THREADED_SLACK = 20
local THREADED_ROUNDS = 12

-- Pipelines commands to all nodes at once. `disturb(round)` runs while they are in flight.
function shared.race(db, keys, disturb)
  local commands, seen, most = {}, {}, {}
  for _, key in ipairs(keys) do
    seen[key], most[key] = { count = 0 }, 0
    table.insert(commands, { "INCRBY", key, 1 })
    table.insert(commands, { "LOCALGET", key })
    table.insert(commands, { "INFO" })
    table.insert(commands, { "GET", key })
  end

  local function track(client, command)
    local reply, key = client:await(db.slack), command[2]
    if resp.is_error(reply) and reply.missing then client:close() end
    if command[1] ~= "INCRBY" then return end

    -- The commands behind one without a reply have been sent too.
    if not resp.is_refused(reply) or reply.missing then most[key] = most[key] + 1 end
    if not resp.is_final(reply) then return end
    check_safety(type(reply) == "number", "INCRBY got %s.", resp.show(reply))
    check_safety(not seen[key][reply], "Two increments of %s both returned %s.", key, reply)
    seen[key][reply], seen[key].count = true, seen[key].count + 1
  end

  for round = 1, THREADED_ROUNDS do
    local clients = {}
    for index, node in ipairs(db:running()) do
      clients[2 * index - 1] = db:client("client " .. 2 * index - 1, node)
      clients[2 * index] = db:client("client " .. 2 * index, node)
    end
    for _, client in ipairs(clients) do client:send_all(commands) end
    if disturb then disturb(round) end
    for _, client in ipairs(clients) do
      for _, command in ipairs(commands) do track(client, command) end
      client:close()
    end
  end

  for _, key in ipairs(keys) do
    local reply, least = db:retry(db:running()[1], { "GET", key }), seen[key].count
    local total = type(reply) == "string" and tonumber(reply) or 0
    check(least > 0, "No increment of %s succeeded.", key)
    check_safety(least <= total and total <= most[key],
      "%s is %s after %s acknowledged increments, and %s with an unknown outcome.",
      key, resp.show(reply), least, most[key] - least)
  end
end

return shared
