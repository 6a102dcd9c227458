-- The rules for compaction and snapshots.

local database = include("database-replication", "database.lua")
local long_life = include("database-long-life", "long-life.lua")
local scenario = include("database-failover", "scenario.lua")
local resp, slots, fill_log = database.resp, database.slots, long_life.fill_log

local SMALL_LOG = long_life.SMALL_LOG
local ONE_NODE = { nodes = { "n1" }, env = SMALL_LOG }
local THREE_NODES = { nodes = { "n1", "n2", "n3" }, env = SMALL_LOG }
local TWO_SHARDS = { shards = "a=n1 b=n2", slots = "0-8191=a 8192-16383=b", env = SMALL_LOG }
local KIB = 1024
local EMPTY_LOG_HINT = [[A compacted log may be empty. Do elections and consistency checks then use
  the index and the term of the snapshot's last entry (requirement 2)?]]

-- Checks the size of the running nodes' files, if each shard has had only one large value.
local function check_size(db, value_bytes)
  sleep(5 + db.slack)

  -- The other keys are the small ones that showed that the nodes were ready.
  local limit = long_life.size_limit(value_bytes + KIB)
  for _, node in ipairs(db:running()) do
    local bytes = long_life.disk_bytes(db.cluster, node)
    check(bytes <= limit, "%s has held %s KiB of keys and values, but its files take %s KiB. "
      .. "The limit is %s KiB.", node, value_bytes / KIB, math.ceil(bytes / KIB), limit / KIB)
  end
end

-- Writes about twice as much as the files may hold, and checks their size.
local function check_bounded(db, writer)
  local keys, value_bytes = {}, 8 * KIB
  for index = 1, 80 do keys[index] = "k" end
  db:load(writer, keys, value_bytes)
  check_size(db, value_bytes)
  db:verify(writer)
end

rule("The files of a node stay small when one key is overwritten many times.", function()
  hint [[When the log reaches LOG_BYTES, do you save the state as a snapshot, and remove the entries
    that it covers from the disk? Do you delete older snapshots (requirement 1)?]]
  check_bounded(database.launch(ONE_NODE), "n1")
end, 1)

rule("A restarted node recovers from its snapshot and the rest of its log.", function()
  hint [[Does recovery load the snapshot, and then apply exactly the entries after it? An entry that
    is applied twice repeats an INCRBY. Do keys and values keep all their bytes (requirement 2)?]]
  local db = database.launch(ONE_NODE)
  for _, text in ipairs { "", "\0\r\n\255", "é", "__proto__" } do db:set("n1", text, text) end

  local count = 0
  local function increment()
    count = count + 1
    db:expect("n1", { "INCRBY", "count", 1 }, count)
    db:record("count", tostring(count))
  end

  for round = 1, 3 do
    db:set("n1", "deleted", "old")
    increment()
    fill_log(db, "n1")
    db:set("n1", "deleted", null)
    increment()

    -- The last restart may find no entry after the snapshot.
    if round == 3 then fill_log(db, "n1") end
    db:kill()
    db:start()
    db:verify("n1")
  end
end, 1)

rule("Leaders and followers compact their logs while a member is down.", function()
  hint [[Does every member compact its own log, without waiting for one that is down
    (requirement 1)?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db:kill(followers[1])
  check_bounded(db, leader)

  hint(EMPTY_LOG_HINT)
  db:kill()
  db:start(leader, followers[2])
  db:wait_until_serving()
  db:verify(followers[2])
end, 1)

rule("A member that needs discarded entries catches up from a snapshot.", function()
  hint [[When a follower needs an entry that the leader has discarded, does it get the snapshot?
    Does that replace its whole state, so that deleted keys disappear (requirement 3)?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  local late, other = unpack(followers)
  db:set(leader, "deleted", "old")
  db:set(leader, "changed", "old")
  db:verify_copy(late)

  local increment = { "ONCE", "alice", 1, "INCRBY", "count", 5 }
  db.cluster:partition({ late })
  db:set(leader, "deleted", null)
  db:set(leader, "changed", "new")
  db:expect_retried(leader, increment, 5)
  db:record("count", "5")
  fill_log(db, leader)

  -- The restart discards any entries that remain only in memory.
  db:lose_power(leader, other)
  db:start()
  with_hint(EMPTY_LOG_HINT, function() db:wait_until_serving({ leader, other }) end)
  db.cluster:heal()
  db:verify_copy(late, nil, 5)

  hint "After a snapshot, does replication continue with the entry that follows it (requirement 3)?"
  db:wait_until_serving()
  db:kill(other)
  db:set(leader, "later", "yes")
  db:verify_copy(late)

  -- Only `late` has the last change, so it must supply the state.
  hint [[Is a snapshot from the leader durable, with its directory, before the follower confirms
    it? Does the follower take the replies for ONCE from it, too (requirement 4)?]]
  db:lose_power()
  db:start(late, other)
  db:wait_until_serving()
  db:expect_retried(late, increment, 5)
  db:verify(late)
end)

rule("A snapshot replaces the uncommitted entries of a deposed leader.", function()
  hint [[If a follower's log conflicts with a snapshot, does it discard that log? A client whose
    entry the snapshot covers may have succeeded or not: does it get UNKNOWN (requirement 3)?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  local clients = {}
  local function send_writes(count)
    for _ = 1, count do
      local client = db:client("client " .. #clients + 1, leader)
      table.insert(clients, client)
      client:send { "SET", "k" .. #clients, "sent" }
    end
    sleep(0.02)
  end

  -- The first writes reach the followers. The others make the old log longer than the new one.
  db.cluster:cut(followers, { leader })
  send_writes(2)
  db.cluster:partition({ leader })
  send_writes(32)
  db:wait_until_serving(followers)
  fill_log(db, followers[1])

  -- Otherwise, a request that TCP has held back would repair the old log before any snapshot.
  db:lose_power(followers)
  db:start()
  db:wait_until_serving(followers)
  db.cluster:heal()
  db:verify_copy(leader, { "filler" }, 5)
  for index, client in ipairs(clients) do db:record("k" .. index, "sent", client:await(0.01)) end
  db:set(leader, "later", "yes")
  db:verify(followers[1])
  db:verify_copy(leader)
end)

rule("A compaction keeps the changes that are not committed yet.", function()
  hint [[A snapshot ends at the last applied entry, but the log may go on. Does compaction keep the
    later entries, on leaders and on followers (requirement 4)?]]
  local db = database.launch(THREE_NODES)
  local leader = db:leader()
  db.cluster:delay(scenario.DELAY_SECONDS)

  -- Each write arrives before the previous one is committed.
  for index = 1, 10 do
    scenario.begin_set(db, leader, "k" .. index, tostring(index):rep(2 * KIB))
    sleep(scenario.DELAY_SECONDS)
  end
  scenario.collect_replies(db, 1)
  scenario.compare_copies(db)
end)

rule("A member may compact its log just after a change of leader.", function()
  hint [[The last entry of a snapshot may be older than the current term, and than the entries after
    it. Does the snapshot have that entry's own term? Do the later ones stay (requirement 4)?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  local late = followers[1]

  -- This follower gets an entry that fills its log, but does not learn that it is committed.
  db.cluster:delay(scenario.DELAY_SECONDS)
  scenario.begin_set(db, leader, "large", ("x"):rep(64 * KIB))
  scenario.await_disk_change(db, { late }, 1)
  db:kill(late)
  sleep(0.5)

  -- It learns that from the next leader, together with entries that only these two have.
  db:kill(leader)
  db:start(leader)
  local running = db:running()
  local successor = db:catch_leader(running, 5) or db:leader("a", running)
  local other = database.without(running, successor)[1]
  db:lose_power(other)
  scenario.begin_set(db, successor, "x", "1")
  sleep(0.1)
  db:start(late)
  scenario.collect_replies(db, 1)

  db:lose_power(successor)
  db.cluster:heal()
  db:start(other)
  db:wait_until_serving()
  scenario.compare_copies(db)
end)

rule("A member may get the same snapshot twice.", function()
  hint [[If the response to a snapshot is lost, the leader sends it again. Does a follower that
    already has it report success, so that replication goes on (requirement 3)?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  local late = followers[1]
  db:pause(late)
  fill_log(db, leader)
  for _, key in ipairs { "later", "last" } do db:set(leader, key, "yes") end

  -- The follower first responds to an ordinary request, and then to the snapshot.
  db.cluster:delay(scenario.DELAY_SECONDS)
  db:resume(late)
  sleep(scenario.DELAY_SECONDS)
  db.cluster:hold(late, leader, 2)
  sleep(2)

  db.cluster:heal()
  db:verify_copy(late, nil, 5)
end)

rule("A snapshot that arrives late does not undo later changes.", function()
  hint [[A snapshot that the leader has given up on may arrive after newer entries. Does a follower
    ignore one that it has passed, and keep the entries after it (requirement 3)?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  local late, other = unpack(followers)
  db:kill(late)
  fill_log(db, leader)

  -- The delay lets the rule hold the leader's first connection before it carries any data.
  db.cluster:delay(scenario.DELAY_SECONDS)
  db:start(late)
  local arrival = now() + (fast_forward() and 6 or 1)
  for step = 1, 20 do
    db.cluster:hold(leader, late, math.max(arrival - now(), 0), step > 1)
    sleep(scenario.DELAY_SECONDS)
  end
  db.cluster:heal()
  sleep(math.max(arrival - 0.1 - now(), 0))

  -- Only that follower gets this write, and the leader is gone when the old requests arrive.
  db.cluster:partition { other }
  scenario.begin_set(db, leader, "x", "1")
  scenario.collect_replies(db, 0.05)
  db:lose_power(leader)
  sleep(0.2)

  db.cluster:heal()
  db:wait_until_serving()
  scenario.compare_copies(db)
end)

rule("A member that has compacted its log does not follow a deposed leader.", function()
  hint_if_unsafe [[If the term and the vote share a file with the log, does compaction keep them?
    Does a member still refuse a lower term after a restart (requirement 4)?]]
  scenario.deposed_leader_meets_follower(THREE_NODES, fill_log)
end)

rule("The replies for ONCE, and the owners of slots, survive compaction.", function()
  hint [[Does the snapshot hold everything that applying an entry can change? That includes the
    slots that the shard owns (requirement 4).]]
  local db = database.launch(TWO_SHARDS)
  local counter = slots.key_in(4096, 8191, "count")
  local increment = { "ONCE", "alice", 1, "INCRBY", counter, 5 }
  db:expect("n1", increment, 5)
  db:record(counter, "5")
  db:load("n1", slots.keys_in(0, 4095, 3), 10)
  db:move("n1", 0, 4095, "a", "b")
  for _, shard in ipairs(db.shards) do fill_log(db, "n1", db:key_of(shard, "filler")) end

  db:kill()
  db:start()
  db:verify("n1")
  db:set("n1", slots.key_in(0, 4095), "new")
  db:verify("n2")
  for _, node in ipairs(db.nodes) do db:verify_copy(node, nil, 5) end

  hint [[A retry was executed again, or got another reply. Does the snapshot hold each client's
    latest number and reply (requirement 4)?]]
  db:expect_retried("n1", increment, 5)
  db:verify("n1", { counter })
end)

rule("The files stay small while slots move back and forth.", function()
  hint [[Does a shard keep anything of the keys that it has handed over, or count them in the size
    at which it compacts (requirement 1)?]]
  local db = database.launch(TWO_SHARDS)
  local key, value_bytes = slots.key_in(0, 4095), 64 * KIB
  local slot = slots.of(key)
  db:load("n1", { key }, value_bytes)

  for _ = 1, 4 do
    routine("a slot moves to the other shard and back, three times", function()
      for _ = 1, 3 do
        db:move("n1", slot, slot, "a", "b")
        db:move("n1", slot, slot, "b", "a")
      end
    end)
    check_size(db, value_bytes)
    if not fast_forward() then break end
  end
end)

rule("A move that is in progress survives compaction.", function()
  hint [[The entry that began a move has been discarded. Does the snapshot hold that move and its
    keys, so that a restarted shard can finish or undo it (requirement 4)?]]
  local db = database.launch(TWO_SHARDS)

  -- The target may get the keys of the first move, but cannot respond. It gets none of the second.
  for index, silent in ipairs { { "n2", "n1" }, { "n1", "n2" } } do
    local first, last = (index - 1) * 2048, index * 2048 - 1
    local keys = slots.keys_in(first, last, 3)
    db:load("n1", keys, 10)
    db.cluster:cut({ silent[1] }, { silent[2] })
    db:client("operator", "n1"):send { "MOVESLOTS", first, last, "a", "b" }
    sleep(0.1)
    fill_log(db, "n1", slots.key_in(4096, 8191, "filler"))
    fill_log(db, "n2", slots.key_in(8192, 16383, "filler"))

    db:lose_power()
    db.cluster:heal()
    db:start()
    db:verify("n1", keys, 10)
    db:set("n1", keys[1], "through n1", 10)
    db:set("n2", keys[2], "through n2", 10)
    db:move("n1", first, last, "a", "b", 10)
    for _, node in ipairs(db.nodes) do db:verify(node) end
  end
end)

rule("A snapshot ends a move that its follower has seen begin.", function()
  hint [[Does a snapshot from the leader replace all of the state, even a move that the follower
    takes for unfinished (requirement 4)?]]
  local db = database.launch {
    shards = "a=n1,n2,n3 b=n4", slots = TWO_SHARDS.slots, env = SMALL_LOG,
  }
  local leader, followers = db:leader("a")
  local late, keys = followers[1], slots.keys_in(0, 2047, 2)
  db:load(leader, keys, 10)

  db:pause("n4")
  db:client("operator", leader):send { "MOVESLOTS", 0, 2047, "a", "b" }
  sleep(0.4)
  db:pause(late)
  db:resume("n4")
  db:move(leader, 0, 2047, "a", "b", 10)
  db:move(leader, 0, 2047, "b", "a")
  fill_log(db, leader, slots.key_in(4096, 8191, "filler"))
  db:resume(late)
  db:wait_until_ready()

  -- As the only member, that follower must lead.
  for _, member in ipairs { followers[2], leader } do
    long_life.change(db, late, { "REMOVEMEMBER", "a", member })
  end
  db:wait_until_serving()
  sleep(1)
  db:verify(late, keys)
end)

rule("No acknowledged change is lost if the power fails during a compaction.", function()
  hint [[Is the new snapshot durable before the log loses an entry? Sync a temporary file, rename
    it, and sync the directory. Can recovery handle a new snapshot beside the old log
    (requirement 4)?]]
  local db = database.launch(ONE_NODE)

  -- A sync takes about a millisecond, so each round interrupts another step.
  for round, milliseconds in ipairs { 2, 3, 4, 5, 7, 100 } do
    db:expect("n1", { "INCRBY", "count", 1 }, round)
    db:record("count", tostring(round))
    local client, value = db:client("alice", "n1"), tostring(round):rep(SMALL_LOG.LOG_BYTES)
    client:send { "SET", "large", value }
    sleep(milliseconds / 1000)
    local reply = client:await(0)
    db:record("large", value, reply)
    if milliseconds == 100 and resp.is_final(reply) then db:set("n1", "later", "yes") end

    db:lose_power()
    db:start()
    db:verify("n1")
  end
end)

rule("A member catches up with 2 MiB of data.", function()
  hint [[Does a large snapshot fit into your messages, or do you send it in parts? Does a timeout
    restart the transfer before it can finish (requirement 8)?]]
  local db = database.launch { nodes = THREE_NODES.nodes, env = { LOG_BYTES = 512 * KIB } }
  local leader, followers = db:leader()
  db:kill(followers[1])

  -- Some keys are written twice, so that even a late snapshot holds most of the data.
  local bytes = long_life.random_bytes(64 * KIB)
  for index = 1, 48 do db:set(leader, "k" .. index % 32, bytes:sub(index)) end

  db:start(followers[1])
  db:verify_copy(followers[1], nil, 10)

  hint [[A transfer may be cut short, and the next one may repeat its parts, or be of another
    snapshot. Does a follower check the snapshot and the offset of each part (requirement 8)?]]
  leader, followers = db:leader()
  db:kill(followers[1])
  for index = 1, 96 do db:set(leader, "k" .. index % 32, bytes:sub(index + 48)) end
  db.cluster:delay(0.05)
  db:start(followers[1])
  sleep(0.7)

  db:pause(followers[1])
  db.cluster:heal()
  db:kill(leader)
  db:start(leader)
  for index = 1, 96 do db:set(followers[2], "k" .. index % 32, bytes:sub(index + 144)) end

  -- The new transfer loses a response, so the leader repeats a part.
  db.cluster:delay(0.05)
  db:resume(followers[1])
  sleep(0.8)
  db.cluster:hold(followers[1], (db:leader()), 2)
  sleep(2)
  db.cluster:heal()
  db:verify_copy(followers[1], nil, 10)
end, 3)
