-- The rules in which something interrupts transfers, each at another step.

local database = include("database-replication", "database.lua")
local long_life = include("database-long-life", "long-life.lua")
local transfers = include("database-transactions", "transfers.lua")
local history, stagger, settle = transfers.history, transfers.stagger, transfers.settle

local HALVES = "0-8191=a 8192-16383=b"
local TWO_SHARDS = { shards = "a=n1 b=n2", slots = HALVES }
local THIRD_NODE = { shards = "a=n1 b=n2 c=n3", slots = HALVES }

local function routes_through(node)
  return { { node, "a", "b" }, { node, "b", "a" } }
end

local function node_of(db, key)
  return db.members[db:owner(key)][1]
end

-- Sends a command to the node that stores its first key.
local function intrude(db, pair, command, after)
  local key = command[command[1] == "ONCE" and 5 or 2]
  pair:start(db:client("user of " .. key, node_of(db, key)), command, after)
end

-- If `is_held`, each transfer stays at its current step while the commands of `start` run.
local function check_intruder(db, start, is_held)
  local pairs = stagger(db, routes_through("n1"), function(pairs)
    if is_held then
      db.cluster:partition { "n1" }
      history.poll(0.03)
    end
    for _, pair in ipairs(pairs) do start(pair) end
    if is_held then
      history.poll(0.1)
      db.cluster:heal()
    end
  end)
  history.finish(2 + db.slack)
  db.cluster:heal()
  settle(db, "n2", pairs)
end

rule("A read never shows half of a transfer.", function()
  hint [[Until a shard has applied the outcome, it cannot know a key's value: the other shard may
    already show the transfer. Do GET, and MGET within one shard, wait or get TRYAGAIN
    meanwhile (requirement 4)?]]
  local db = database.launch(TWO_SHARDS)
  for _, name in ipairs { "GET", "MGET" } do
    local function read_in_turn(pair)
      for _, keys in ipairs { { pair.from, pair.to }, { pair.to, pair.from } } do
        intrude(db, pair, { name, keys[1] }, function() intrude(db, pair, { name, keys[2] }) end)
      end
    end

    check_intruder(db, read_in_turn)
    -- Two reads in turn may take longer than the message that completes a transfer.
    check_intruder(db, read_in_turn, true)
  end

  hint [[Separate reads of two shards happen at different moments, and a transfer can come between
    them. How does MGET prevent or detect that (requirement 4)?]]
  check_intruder(db, function(pair) intrude(db, pair, { "MGET", pair.from, pair.to }) end)
end)

rule("A transfer cannot come between the reads of a slow MGET.", function()
  hint [[Separate reads of two shards happen at different moments, and a transfer can come between
    them. How does MGET prevent or detect that (requirement 4)?]]
  local db = database.launch(THIRD_NODE)
  for _, nodes in ipairs { { slow = "n2", fast = "n1" }, { slow = "n1", fast = "n2" } } do
    local from, to = db:key_of("a", "from"), db:key_of("b", "to")
    for _, key in ipairs { from, to } do db:set("n3", key, "50") end
    local pair = history.new { [from] = 50, [to] = 50 }

    -- TCP delivers the delayed requests once the link works again.
    db.cluster:cut({ "n3" }, { nodes.slow })
    pair:start(db:client("alice", "n3"), { "MGET", from, to })
    pair:start(db:client("bob", "n3"), { "MGET", to, from })
    history.poll(0.03)
    pair:start(db:client("carol", nodes.fast), { "TRANSFER", from, to, 10 })
    history.poll(0.1)
    db.cluster:heal()
    history.finish(3)
  end
end)

rule("A change that overlaps with a transfer is not lost.", function()
  hint [[Between a transfer's check of the balance and its commit, may another command change its
    keys? SET, DEL and INCRBY must respect transactions too (requirement 4).]]
  local db = database.launch(TWO_SHARDS)
  check_intruder(db, function(pair)
    intrude(db, pair, { "INCRBY", pair.from, -50 })
    intrude(db, pair, { "INCRBY", pair.to, 1000 })
  end)
  check_intruder(db, function(pair)
    intrude(db, pair, { "DEL", pair.from })
    intrude(db, pair, { "SET", pair.to, 1000 })
  end)

  hint [[Does a command inside ONCE respect transactions too? TRYAGAIN means that it was not
    executed, so that must not become the stored reply (requirement 4).]]
  local retries = {}
  check_intruder(db, function(pair)
    for _, key in ipairs { pair.from, pair.to } do
      local command = { "ONCE", "user-" .. key, 1, "INCRBY", key, 1000 }
      intrude(db, pair, command, function(reply)
        if database.resp.is_refused(reply) then table.insert(retries, { pair, command }) end
      end)
    end
  end)
  for _, retry in ipairs(retries) do retry[1]:run(db, "n1", retry[2]) end

  hint "Can two transfers both find a balance sufficient that covers only one (requirement 4)?"
  check_intruder(db, function(pair)
    local other = db:key_of(db:owner(pair.from), "other")
    intrude(db, pair, { "TRANSFER", pair.from, other, 70 })
  end)
end)

rule("Transfers stay atomic when shards lose power.", function()
  hint [[Are a shard's promise to commit, and the decision, in a replicated log before anyone relies
    on them? Is the decision kept until every shard has it? Does a restarted shard finish its open
    transactions (requirements 3 and 5)?]]
  local db = database.launch(TWO_SHARDS)
  for _, victims in ipairs { { "n1" }, { "n2" }, { "n1", "n2" } } do
    local pairs = stagger(db, routes_through("n1"), function() db:lose_power(victims) end)
    db.cluster:heal()
    db:start()
    settle(db, "n2", pairs)
  end
end)

rule("Transactions end although their coordinator stays down.", function()
  hint [[The node that received the commands has crashed. Who ends its transactions? Another node
    must be able to learn or force their outcome (requirement 5).]]
  local db = database.launch { shards = "a=n1,n2,n3 b=n4", slots = HALVES }
  local _, followers = db:leader("a")
  local gateway = followers[1]
  local pairs = stagger(db, routes_through(gateway), function() db:kill(gateway) end)
  db.cluster:heal()
  settle(db, "n4", pairs)

  hint [[A shard's leader has crashed. Does its successor know the open transactions, and end them?
    Do both the reply and the release of the keys wait for a replicated decision (requirement 5)?]]
  db:start(gateway)
  db:wait_until_ready()
  local leader = db:leader("a")
  pairs = stagger(db, { { leader, "a", "b" }, { leader, "b", "a" }, { "n4", "a", "b" } }, function()
    db:lose_power(leader)
  end)
  db.cluster:heal()
  settle(db, "n4", pairs)
end)

rule("A coordinator that was only slow does not contradict the recovery.", function()
  hint [[A coordinator may resume after others have aborted its transaction. Does exactly one
    decision win, and does its client learn that one? Can a late request lock a key for good
    (requirement 3)?]]
  local db = database.launch(THIRD_NODE)
  local pairs = stagger(db, routes_through("n3"), function() db:pause("n3") end)
  db.cluster:heal()
  sleep(12)
  db:resume()
  settle(db, "n1", pairs)

  -- TCP delivers the coordinator's last requests long after it has sent them.
  pairs = stagger(db, routes_through("n3"), function() db.cluster:partition({ "n3" }) end)
  history.poll(8)
  db.cluster:heal()
  history.poll(2)
  settle(db, "n1", pairs)
end)

rule("Transfers stay atomic when a shard is cut off for hours.", function()
  hint [[A shard that has promised to commit cannot give up after a timeout, because the other may
    have committed. Is the decision kept until it has arrived, and applied only once? If the outcome
    is open, does the client get UNKNOWN instead of TRYAGAIN (requirement 6)?]]
  local db = database.launch(TWO_SHARDS)
  local pairs = stagger(db, routes_through("n1"), function() db.cluster:partition({ "n1" }) end)
  history.poll(6)
  db:skip_hours()
  sleep(3)
  for _, pair in ipairs(pairs) do intrude(db, pair, { "INCRBY", pair.to, 1000 }) end
  history.poll(1)

  db.cluster:heal()
  settle(db, "n2", pairs)
end)

rule("An MGET that was paused does not show half of a transfer.", function()
  hint [[While the node that runs an MGET is paused, a shard may release its keys. Does MGET confirm
    that its earlier reads are still valid before it replies (requirement 4)?]]
  local db = database.launch(THIRD_NODE)
  local function start_read(_, pair)
    pair:start(db:client("reader of " .. pair.from, "n3"), { "MGET", pair.from, pair.to })
  end
  local pairs = stagger(db, { { "n3", "a", "b" } }, function() db:pause("n3") end, start_read)
  db.cluster:heal()
  sleep(10)

  for _, pair in ipairs(pairs) do intrude(db, pair, { "TRANSFER", pair.from, pair.to, 10 }) end
  history.poll(0.3)
  db:resume()
  history.finish(3)
end)

rule("A restarted node's transactions are distinct from its earlier ones.", function()
  hint [[A node began new transactions right after its restart, while earlier ones were still open.
    Can it reuse their IDs, for example with a counter that starts again (requirement 3)?]]
  local db, route = database.launch(THIRD_NODE), { "n3", "a", "b" }
  local pairs = stagger(db, { route }, function() db:kill("n3") end)
  db.cluster:heal()
  db:start()

  -- The earlier process has also run one transfer to measure its duration.
  local later = {}
  for index = 1, #pairs + 1 do later[index] = transfers.new_pair(db, route) end
  for _, pair in ipairs(later) do
    transfers.start(db, pair)
    table.insert(pairs, pair)
  end
  settle(db, "n1", pairs)
end)

rule("Transfers stay atomic while their slots move.", function()
  hint [[Does a move wait for the transactions on its keys, or take them along? Does their outcome
    reach the shard that holds them (requirement 7)?]]
  local db = database.launch(THIRD_NODE)
  for _, move in ipairs { { 0, 4095, "a", "c" }, { 8192, 12287, "b", "a" } } do
    local operator = db:client("operator", db.members[move[3]][1])
    local pairs = stagger(db, routes_through("n1"), function()
      operator:send { "MOVESLOTS", unpack(move) }
    end)
    history.finish(2)
    db.cluster:heal()
    operator:await(10)
    db:move("n3", move[1], move[2], move[3], move[4], 10)
    settle(db, "n3", pairs)
  end
end, 3)

rule("Open transactions survive compaction.", function()
  hint [[The entries of an open transaction have been discarded. Does the snapshot hold its locks,
    its changes and any decision (requirement 7)?]]
  local db = database.launch { shards = "a=n1 b=n2", slots = HALVES, env = long_life.SMALL_LOG }
  local pairs = stagger(db, routes_through("n1"), function() db.cluster:partition({ "n1" }) end)
  for _, shard in ipairs(db.shards) do
    long_life.fill_log(db, db.members[shard][1], db:key_of(shard, "filler"))
  end

  db:kill()
  db.cluster:heal()
  db:start()
  settle(db, "n2", pairs)
end, 3)
