-- squall plays the clients and the operator of one replicated shard.

local database = include("database-replication", "database.lua")
local protocol = include("database-replication", "protocol.lua")
local saved = include("database-replication", "saved-data.lua")
local shared = include("database-replication", "shared.lua")
local resp, OK = database.resp, database.OK

local THREE_NODES = { nodes = { "n1", "n2", "n3" } }
-- This outlasts the usual retry limits, and lets an uncapped backoff grow far beyond 5 s.
local OUTAGE_SECONDS = 70

rule("A single node reports that it leads, and has LOCALGET.", function()
  hint [[Without PEERS the server is a cluster of one. Does its reply to INFO have the line
    role:leader, which ends with CRLF?]]
  local db = database.new { nodes = { "n1" }, env = { PEERS = false } }
  db:start()
  db:leader()

  hint "Does LOCALGET take one key, and reply as GET does?"
  db:expect("n1", { "LOCALGET", "x" }, null)
  db:set("n1", "x", "1")
  db:verify_copy("n1")
  db:expect("n1", { "localget", "x" }, "1")
  db:expect_error("n1", { "LOCALGET" })
end, 1)

rule("Exactly one of three nodes reports that it leads.", function()
  hint "Does each node compare NODE_ID with the names in PEERS? The first one may be the leader."
  local db = database.new { nodes = { "west", "east", "north2" } }
  db:start()
  db:leader()
end, 1)

rule("The leader's changes reach every follower.", function()
  hint [[Does the leader send each change to the address in PEERS of every follower? Does a follower
    listen on PEER_PORT, and apply what it receives? It may start after the leader.]]
  local db = database.new(THREE_NODES)
  db:start()
  local leader, followers = db:leader()
  db:set(leader, "x", "1")
  for _, follower in ipairs(followers) do db:verify_copy(follower, nil, 5) end

  hint [[Do deletions and increments reach the followers too, once each? Does a follower learn of
    the last change without waiting for another?]]
  db:set(leader, "y", "2")
  db:set(leader, "x", null)
  db:expect(leader, { "INCRBY", "y", 5 }, 7)
  db:record("y", "7")
  for _, node in ipairs(db.nodes) do db:verify_copy(node) end
end, 1)

rule("Every node accepts every command.", function()
  hint [[Does a follower forward GET, SET, DEL and INCRBY to the leader, and return the leader's
    reply unchanged, even if that is an error?]]
  local db = database.launch(THREE_NODES)
  shared.check_commands(db, "x")

  hint "Does a follower finish each command of a connection before it starts the next?"
  local _, followers = db:leader()
  shared.check_pipeline(db, followers[1], { "a", "b" })
end, 1)

rule("Followers apply concurrent changes in the leader's order.", function()
  hint [[Concurrent calls can overtake each other. Does each change have a position in the leader's
    log, and does a follower apply the changes in that order?]]
  local db = database.launch(THREE_NODES)
  local clients, keys = {}, database.keys(8)
  for index = 1, 6 do
    clients[index] = db:client("client " .. index, db.nodes[index % #db.nodes + 1])
  end

  for _, key in ipairs(keys) do
    for _, client in ipairs(clients) do client:send { "SET", key, client.name } end
    for _, client in ipairs(clients) do
      local reply = client:await(2 + db.slack)
      if not resp.is_refused(reply) then db:check_reply(client.node, { "SET", key }, reply, OK) end
    end
    db:record(key, db:execute("n1", { "GET", key }))
  end
  for _, node in ipairs(db.nodes) do db:verify_copy(node) end
end, 1)

rule("Replicated keys and values may contain any bytes.", shared.any_bytes, 1)

rule("The nodes may start in any order.", function()
  hint [[Does a node open its ports without waiting for the others? Does it reply to PING, INFO and
    LOCALGET by itself?]]
  local db = database.new(THREE_NODES)
  db:start("n2")
  db:expect("n2", { "PING" }, { status = "PONG" })
  db:expect("n2", { "LOCALGET", "x" }, null)
  db:info("n2")

  hint "Does a node keep trying to connect to one that has not started yet?"
  for _, node in ipairs { "n1", "n3" } do
    sleep(2)
    db:start(node)
  end
  db:wait_until_ready()
end, 1)

rule("A single server still has the specified replies.", protocol.replies, 1)
rule("An invalid command still gets one error.", protocol.errors, 1)
rule("A command may still be split after any byte.", protocol.splitting, 1)

rule("No reply reveals a change before a majority has it.", shared.majority)

rule("A follower that is cut off returns no stale value.", function()
  hint "Does the leader keep serving while one of its two followers does not respond?"
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db:set(leader, "x", "old")
  db:verify_copy(followers[1])
  db.cluster:partition { followers[1] }
  db:set(leader, "x", "new")

  hint [[A follower's copy may be out of date. Does it forward GET, and fail if it cannot reach the
    leader?]]
  local reply = db:call(followers[1], { "GET", "x" }, 6)
  if resp.is_final(reply) then db:check_value(followers[1], { "GET", "x" }, reply) end

  hint "Does LOCALGET read the node's own copy, without any other node?"
  db:expect(followers[1], { "LOCALGET", "x" }, "old")
end)

rule("A follower that has just returned gives no stale value.", shared.lagging_follower)
rule("A forwarded command runs at most once, and never after TRYAGAIN.", shared.lost_replies)

local function wait_for_lag(db, follower, is_behind, seconds)
  local leader, lag
  local is_reported = db:eventually(seconds, function()
    leader = db:leader()
    lag = db:info(leader)["lag_" .. follower]
    if leader == follower then return not is_behind end
    return lag and lag:find("^%d+$") and tonumber(lag) > 0 == is_behind
  end)

  check(is_reported or lag, "The reply of %s to INFO has no line lag_%s.", leader, follower)
  check(is_reported, "After %s s, %s reports lag_%s:%s, although that follower has %s.",
    seconds, leader, follower, lag or "", is_behind and "missed a change" or "caught up")
end

rule("The leader reports each follower's lag.", function()
  hint [[Does the leader's INFO have a line lag_NAME for each follower, with the number of entries
    that it has not acknowledged? An entry that was only sent does not count as received.]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  for _, follower in ipairs(followers) do wait_for_lag(db, follower, false, 2) end

  db:pause(followers[1])
  db:set(leader, "x", "1")
  wait_for_lag(db, followers[1], true, 2)
  wait_for_lag(db, followers[2], false, 2)

  db:resume()
  db:verify_copy(followers[1], nil, 5)
  wait_for_lag(db, followers[1], false, 2)
end)

rule("Restarted nodes catch up without a further change.", shared.catching_up)

rule("A follower catches up after a long outage.", function()
  hint [[Do the nodes retry without any limit, and is their backoff capped at a second or two? Does
    every call have a timeout, after which a silent connection is replaced?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db.cluster:partition { followers[1] }
  db:set(leader, "x", "1")
  db:skip_hours()
  sleep(fast_forward() and OUTAGE_SECONDS or 3)

  db.cluster:heal()
  db:verify_copy(followers[1], nil, 5)
  db:wait_until_serving()
end)

rule("The leader's copy survives a power loss.", shared.power_loss)

rule("A promoted follower has every acknowledged change.", function()
  hint [[Does a follower sync an entry before it acknowledges it? When it is promoted, does it
    commit its whole log, including entries that it did not know to be committed?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db:set(leader, "x", "1")
  db:kill(followers[1])
  db:set(leader, "y", "2")
  db:set(leader, "x", "3")
  db:lose_power()

  note(("%s is lost for good, and %s is now first in PEERS"):format(leader, followers[2]))
  db.nodes = { followers[2], leader, followers[1] }
  db:start(followers)
  db:verify(followers[1])

  hint "Does a promoted leader bring the other follower up to date, and then accept changes?"
  db:set(followers[1], "z", "4")
  for _, follower in ipairs(followers) do db:verify_copy(follower, nil, 5) end
end)

rule("The cluster starts with the keys of a single server's commands.log.", function()
  hint [[Does a node with no other files load commands.log? Its records are SET and DEL commands, in
    the format of the key-value server.]]
  local db, records = database.new(THREE_NODES), {}
  local changes = {
    { "SET", "name", "Ada" }, { "SET", "gone", "soon" }, { "SET", "n", "1" }, { "SET", "n", "5" },
    { "DEL", "gone" }, { "SET", "\255\r\n", "" }, { "SET", "city", "London" },
  }
  for index, command in ipairs(changes) do
    records[index] = resp.encode(command)
    db:record(command[2], command[3] or null)
  end
  for _, node in ipairs(db.nodes) do
    db.cluster:write_files(node, { ["commands.log"] = table.concat(records) })
  end
  db:start()
  db:wait_until_ready()
  db:verify("n2")
  for _, node in ipairs(db.nodes) do db:verify_copy(node) end

  hint [[Do the old keys survive a restart, and do later changes win over them? Importing
    commands.log again at every start would undo those changes.]]
  db:set("n1", "name", "Grace")
  db:set("n2", "city", null)
  db:expect("n3", { "INCRBY", "n", 1 }, 6)
  db:record("n", "6")
  db:kill()
  db:start()
  db:wait_until_ready()
  db:verify("n3")
  for _, node in ipairs(db.nodes) do db:verify_copy(node) end
end)

rule("A copy counts only once its sync has ended.", shared.slow_disks)
rule("A late request does not undo later ones.", shared.late_requests)

rule("The keys of commands.log survive a crash during the first start.", function()
  hint [[Is commands.log kept until your own files are on disk with all of its keys? Does the next
    start recognize an import that is incomplete?]]
  local db = database.new { nodes = { "n1" } }
  db.cluster:write_files("n1", { ["commands.log"] = resp.encode { "SET", "name", "Ada" } })
  db:record("name", "Ada")

  -- The node may never open its port, so the rule does not wait for that.
  db.cluster:start("n1", { program = "server", env = db:environment("n1") })
  db.cluster:stall_syncs("n1")
  sleep(1)
  db.cluster:kill("n1")
  db:start()
  db:verify("n1")
end)

rule("Malformed input still closes its connection, and no other.", protocol.malformed_input)

rule("The data survives a restart of all nodes, and is saved for later stages.", function()
  hint "Does every node recover all changes from its files, and apply each only once?"
  saved.save("database-replication")
end)

locking_rule("On real threads, concurrent commands on all nodes are atomic.", function()
  hint [[Are the log, the keys and each follower's progress used only under a lock, also by INFO,
    LOCALGET and the code that replicates?]]
  local db = database.launch { nodes = THREE_NODES.nodes, slack = shared.THREADED_SLACK }
  shared.race(db, { "a", "b" })
end)

rule("A follower with a new disk gets all data.", function()
  hint [[Does the leader believe a follower that reports a shorter log than before? Does it send a
    long backlog in batches that fit into a message, without a pause between them?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db:load(leader, database.keys(31, "large"), 64 * 1024)
  db:load(leader, database.keys(200), 100)
  db:set(leader, "k1", null)
  db:verify_copy(followers[1], { "k1" }, 10)

  db:kill(followers[1])
  note(followers[1] .. " gets an empty disk")
  db.cluster:write_files(followers[1], {})
  db:start(followers[1])
  db:verify_copy(followers[1], nil, 10)

  hint "Does the follower with the new disk count toward a majority again?"
  db:kill(followers[2])
  db:set(followers[1], "x", "1")
end, 3)
