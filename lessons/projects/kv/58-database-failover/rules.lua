-- squall plays the clients of shards that elect their leaders. It never sees a peer's message.

local database = include("database-replication", "database.lua")
local protocol = include("database-replication", "protocol.lua")
local replication = include("database-replication", "shared.lua")
local saved = include("database-replication", "saved-data.lua")
local partitioning = include("database-partitioning", "shared.lua")
local shared = include("database-failover", "shared.lua")
local scenario = include("database-failover", "scenario.lua")
local resp, OK = database.resp, database.OK

local ONE_NODE, THREE_NODES = { nodes = { "n1" } }, { nodes = { "n1", "n2", "n3" } }
-- Several commands overlap within one round trip, but no election times out.
local DELAY_SECONDS = 0.02
local CLIENTS_REMEMBERED = 10000

protocol.settings.election_seconds = 5

rule("A majority elects a leader, even without the first node.", function()
  hint [[Does every member start as a follower, and become a candidate after a random timeout? Does
    a candidate with the votes of a majority, its own included, report role:leader?]]
  local db = database.new(THREE_NODES)
  db:start("n2", "n3")
  db:leader()
end, 1)

rule("Without faults, the leader does not change.", function()
  hint [[Does an idle leader send heartbeats, several times within the shortest election timeout?
    Does each one reset the follower's timer?]]
  local db = database.new(THREE_NODES)
  db:start()
  db:leader()

  -- The last node to start may still cause one election.
  sleep(5)
  local leader = db:leader()
  for _ = 1, 25 do
    sleep(0.2)
    for _, node in ipairs(db.nodes) do
      local role = db:info(node).role or ""
      check((role == "leader") == (node == leader),
        "%s was the leader, and no fault has occurred, but %s now reports role:%s.",
        leader, node, role)
    end
  end
end, 1)

rule("A new leader takes over with every acknowledged change.", shared.failover, 1)

-- Starts two members, one with a head start. Either order may favor a design's first candidate.
local function start_in_turn(db, round, outdated, current)
  local is_outdated_first = round % 2 == 1
  db:start(is_outdated_first and outdated or current)
  sleep(1.5 + round / 7)
  db:start(is_outdated_first and current or outdated)
end

rule("A member that has missed changes does not erase them.", function()
  hint [[Does a member refuse its vote to a candidate whose log is less up to date than its own? Can
    that candidate's requests keep it from starting its own election?]]
  local db = database.launch(THREE_NODES)
  for round = 1, 4 do
    local leader, followers = db:leader()
    local behind, current = followers[1], followers[2]
    db:kill(behind)
    db:set(leader, "k" .. round, "acknowledged")

    db:kill()
    start_in_turn(db, round, behind, current)
    db:verify(behind)
    db:start(leader)
    db:wait_until_ready()
  end
end, 1)

rule("A node finds the current leader of another shard.", function()
  hint [[If a shard's last known leader is down, or no longer leads, does a node of another shard
    try its other members?]]
  local config = { shards = "a=n1,n2,n3 b=n4", slots = partitioning.HALVES }
  local db = database.launch(config)
  local key = db:key_of("a")
  for round = 1, 2 do
    local leader = db:leader("a")
    db:kill(leader)
    db:set("n4", key, "round " .. round)
    db:start(leader)
    db:wait_until_ready()
    db:verify("n4")
  end
end, 1)

rule("A single server still has the specified replies.", protocol.replies, 1)
rule("Every node still routes every command.", partitioning.routing, 1)

rule("A copy still counts only once it is synced.", replication.slow_disks)
rule("A leader that is cut off acknowledges nothing, and is replaced.", shared.deposed_leader)

rule("A deposed leader's command may still be committed, but only once.", function()
  hint_if_unsafe [[The next leader may have a deposed leader's entry, and commit it. Does the
    waiting client get UNKNOWN rather than TRYAGAIN? Is its command never proposed a second time?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()

  -- The followers get the entry, but the leader never learns that.
  db.cluster:cut(followers, { leader })
  local increment = db:begin_increment(leader, "n")
  sleep(0.05 + slack(0.2))
  db.cluster:partition { leader }
  db:leader("a", followers)
  db.cluster:heal()

  db:wait_until_serving()
  db:await_increment(increment, 3)
  db:check_increment(increment, followers[1])
end)

rule("A member that has lost power does not follow a deposed leader again.", function()
  hint_if_unsafe [[Does a member sync its term before it responds, and load it at start-up? Does it
    refuse entries from a leader with a lower term?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db.cluster:partition { leader }
  local successor, others = db:leader("a", followers)
  db:set(successor, "x", "acknowledged")

  -- The only other member with that change now forms a majority with the deposed leader.
  db:lose_power(successor, others)
  db.cluster:heal()
  db:start(others)
  with_hint("Does a deposed leader step down when a response has a higher term?", function()
    db:set(leader, "y", "later")
  end)
  db:verify(leader)
  db:start(successor)
  for _, node in ipairs(db.nodes) do db:verify_copy(node, nil, 5) end
end)

rule("A leader that was paused returns no stale value.", shared.paused_leader)

rule("A leader returns no stale value after its followers have restarted.", function()
  hint_if_unsafe [[If your leader reads under a lease, does a member refuse to vote for that long
    after it starts? It has forgotten the heartbeat that granted the lease.]]
  local db = database.launch(THREE_NODES)
  for round = 1, 2 do
    local leader, followers = db:leader()
    db:set(leader, "x", "old " .. round)
    db:verify_copy(followers[1])

    -- The candidate either has an election timer that has already run out, or restarts too.
    if round == 1 then
      db.cluster:partition { followers[1] }
      sleep(2.3)
    end
    db:kill(round == 1 and followers[2] or followers)
    db.cluster:heal()
    db.cluster:partition { leader }
    db:start()
    db:set(db:leader("a", followers), "x", "new " .. round)

    local reply = db:call(leader, { "GET", "x" }, 0.1)
    if resp.is_final(reply) then db:check_value(leader, { "GET", "x" }, reply) end
    db.cluster:heal()
    db:wait_until_ready()
  end
end)

include("database-failover", "log-safety.lua")

rule("A log with an older last term loses the election, even if it is longer.", function()
  hint_if_unsafe [[A member had entries of a deposed leader at the end of its log. Does a follower
    compare the term of the entry before the new ones, and not only its index?]]
  local db = database.launch(THREE_NODES)
  for round = 1, 2 do
    local leader, followers = db:leader()
    db.cluster:partition { leader }
    for index = 1, 10 do
      local client = db:client("client " .. index, leader)
      client:send { "SET", "unacknowledged", index }
    end
    local successor, others = db:leader("a", followers)
    db:set(successor, "k" .. round, "acknowledged")

    db:kill()
    db.cluster:heal()
    start_in_turn(db, round, leader, others[1])
    if db:leader() == leader then
      hint_if_unsafe [[When you compare two logs for a vote, does the term of the last entry come
        first? The length counts only if those terms are equal.]]
    end
    db:verify(leader)
    db:start(successor)
    db:wait_until_ready()
  end
end)

rule("A leader that has just been elected returns no stale value.", function()
  hint_if_unsafe [[A new leader does not know which of its entries are committed. Does GET wait
    until an entry of the leader's own term has been committed and applied?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()

  -- A backlog of several batches keeps the new leader from committing in its first round trips.
  db:kill(followers[2])
  db:load(leader, database.keys(12), 64 * 1024)
  db:set(leader, "x", "acknowledged")
  db:lose_power()
  db.cluster:delay(DELAY_SECONDS)
  db:start(followers)

  -- A new reader arrives in every round trip, because earlier ones may be waiting.
  local readers = {}
  local function read()
    table.insert(readers, db:client("reader", followers[1]))
    readers[#readers]:send { "GET", "x" }
  end

  local deadline = now() + 5 + db.slack
  while db:info(followers[1]).role ~= "leader" and now() < deadline do
    read()
    sleep(2 * DELAY_SECONDS)
  end

  -- The leader then hears from its follower, but needs longer to commit than most reads wait.
  scenario.slow_down(db, followers[2], followers[1], 2, function(step)
    if step <= 4 then read() end
  end)

  for _, reader in ipairs(readers) do
    local reply = reader:await(DELAY_SECONDS)
    if resp.is_final(reply) then db:check_value(reader.node, { "GET", "x" }, reply) end
  end
  db:verify(followers[2], { "x" })
end)

rule("A majority serves while the third member is cut off, and after it returns.", function()
  hint [[A member that was cut off may return with a much higher term. Do the others adopt that
    term, and elect a leader that has all entries?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db.cluster:partition { followers[1] }
  db:set(leader, "x", "1")
  sleep(fast_forward() and 10 or 3)
  db:set(followers[2], "y", "2")

  db.cluster:heal()
  db:verify_copy(followers[1], nil, 5)
  db:wait_until_serving()
  db:verify(followers[1])
end)

include("database-failover", "election-safety.lua")

rule("ONCE executes a command once, and repeats its reply.", function()
  hint [[Does ONCE execute the command that follows the client and the number, and return its
    reply?]]
  local db = database.launch(ONE_NODE)
  local function once(client, number, command, wanted)
    db:expect("n1", { "ONCE", client, number, unpack(command) }, wanted)
  end
  once("c1", 1, { "SET", "x", "1" }, OK)
  db:expect("n1", { "GET", "x" }, "1")

  hint [[Do you store the reply to each client's latest command, and return it for a retry, whatever
    has happened to the key since?]]
  db:expect("n1", { "SET", "x", "2" }, OK)
  once("c1", 1, { "SET", "x", "1" }, OK)
  db:expect("n1", { "GET", "x" }, "2")
  for _ = 1, 2 do once("c1", 2, { "del", "x" }, 1) end
  for _ = 1, 2 do once("c1", 9, { "INCRBY", "n", 5 }, 5) end

  hint "Do you compare numbers as integers, and accept any that is higher than the client's last?"
  once("c1", 10, { "INCRBY", "n", 5 }, 10)
  once("c1", 2 ^ 40, { "INCRBY", "n", 5 }, 15)

  hint "A delayed copy of an older command may still arrive. Is it kept from running again?"
  db:call("n1", { "ONCE", "c1", 9, "INCRBY", "n", 5 })
  db:expect("n1", { "GET", "n" }, "15")
  once("c1", 2 ^ 40, { "INCRBY", "n", 5 }, 15)

  hint "Does each client have its own numbers? Its name may be any bytes."
  for index, client in ipairs { "c2", "C2", "__proto__", "\254", "\255", ("c"):rep(64) } do
    for _ = 1, 2 do once(client, 1, { "INCRBY", "m", 1 }, index) end
  end

  hint "An error is a reply too. Is it stored, so that a retry has no effect?"
  db:expect("n1", { "SET", "text", "abc" }, OK)
  db:expect_error("n1", { "ONCE", "c3", 1, "INCRBY", "text", 1 })
  db:expect("n1", { "SET", "text", "1" }, OK)
  db:expect_error("n1", { "ONCE", "c3", 1, "INCRBY", "text", 1 })

  hint "Does ONCE without a number, or without a complete command, get an error?"
  db:expect_error("n1", { "ONCE", "c4", "one", "SET", "x", "1" })
  db:expect_error("n1", { "ONCE", "c4", 1, "SET", "x" })
  db:expect_error("n1", { "ONCE", "c4", 1 })
end)

rule("A retry that overlaps the first attempt has no further effect.", function()
  hint_if_unsafe [[A retry may arrive before the first attempt is committed, so both get into the
    log. Do you look for a duplicate when an entry is applied?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db.cluster:delay(DELAY_SECONDS)
  local command, clients = { "ONCE", "c1", 1, "INCRBY", "n", 5 }, {}
  for index, node in ipairs { leader, leader, followers[1], followers[2] } do
    clients[index] = db:client("attempt " .. index, node)
    clients[index]:send(command)
  end

  for _, client in ipairs(clients) do
    local reply = client:await(2 + db.slack)
    if resp.is_final(reply) then db:check_reply(client.node, command, reply, 5) end
  end
  db:expect_retried(leader, command, 5)
  db:expect_retried(leader, { "GET", "n" }, "5")
end)

rule("A retry is recognized after a failover, a restart and hours.", shared.retry_after_failover)

rule("No reply reveals a change before a majority has it.", replication.majority)
rule("A follower that has just returned still gives no stale value.", replication.lagging_follower)
rule("A forwarded command still takes effect at most once.", replication.lost_replies)
rule("Slots still move with their keys, also back.", partitioning.moving_back)

rule("Retries survive a restart of all nodes, and are saved for later stages.", function()
  hint "Does every member recover its term, its log, and the replies for ONCE from its files?"
  saved.save("database-failover")
end)

locking_rule("On real threads, concurrent commands are atomic during a failover.", function()
  hint [[Are the term, the role and the log used only under a lock, also by timers and by the code
    that handles responses? Do you check them again after every wait?]]
  local db = database.launch { nodes = THREE_NODES.nodes, slack = replication.THREADED_SLACK }
  replication.race(db, { "a", "b" }, function(round)
    if round ~= 6 then return end
    db:kill((db:leader()))
    db:wait_until_serving()
  end)
end)

rule("A shard of five survives the loss of any two members.", function()
  hint [[Does a majority depend on the number of members? Does each member's vote count only once,
    and only for the term in which it was requested?]]
  local db = database.launch { nodes = { "n1", "n2", "n3", "n4", "n5" } }
  for round = 1, 2 do
    local leader = db:leader()
    db:set(leader, "k" .. round, "kept")
    db:kill(leader)
  end
  db:wait_until_serving()
  db:verify(db:running()[1])
  db:start()
  db:wait_until_ready()

  hint "Two of five members are a minority. Does the leader wait for three copies?"
  local leader, followers = db:leader()
  db.cluster:partition { leader, followers[1] }
  local reply = db:try_set(leader, "x", "minority", 2)
  check(not resp.is_final(reply), "%s acknowledged a change with only one follower.", leader)

  hint "Do three of five members elect a leader, and do the other two follow it when they return?"
  db:set(followers[2], "y", "majority")
  db.cluster:heal()
  for _, node in ipairs(db.nodes) do db:verify_copy(node, { "k1", "k2", "y" }, 5) end
end, 3)

rule("A move ends although the leaders of both shards stay down.", function()
  hint "Does a move finish while all packets between the nodes take 50 ms?"
  local db = database.launch { shards = "a=n1,n2,n3 b=n4,n5,n6", slots = partitioning.HALVES }
  for _, plan in ipairs(partitioning.plan_interruptions(db, (db:leader("a")), 4)) do
    local source, target = db:leader("a"), db:leader("b")
    partitioning.begin_move(db, source, plan)
    db:kill(source, target)
    db.cluster:heal()

    partitioning.wait_for_keys(db, plan, [[Does a new leader look for an unfinished move in its
      shard's state, and continue it? Does it find the other shard's new leader?]])
    partitioning.check_recovery(db, plan)
    db:start()
    db:wait_until_ready()
  end
end, 3)

rule("A retry is recognized after its key's slot has moved.", shared.retry_after_move, 3)

rule("A shard remembers 10,000 clients.", function()
  hint "If you limit the table of clients, does it hold at least 10,000?"
  local db = database.launch(ONE_NODE)
  local first = { "ONCE", "first", 1, "INCRBY", "n", 1 }
  db:expect("n1", first, 1)

  note(("%d other clients each send one command"):format(CLIENTS_REMEMBERED - 1))
  local client, batch = db:client("client 2", "n1"), {}
  client.quiet = true
  for index = 2, CLIENTS_REMEMBERED do
    table.insert(batch, { "ONCE", index, 1, "DEL", "x" })
    if #batch == 100 or index == CLIENTS_REMEMBERED then
      client:send_all(batch)
      for _, command in ipairs(batch) do
        local reply = client:await(2 + db.slack)
        if not resp.is_refused(reply) then db:check_reply("n1", command, reply, 0) end
      end
      batch = {}
    end
  end
  db:expect("n1", first, 1)
end, 3)

rule("The cluster opens the files of the earlier stages.", function()
  hint [[Can your program still read the files that it wrote in the earlier stages? If their entries
    have no term, give them all the same one, below that of any election. The old leader's last
    entry may be on no other node.]]
  saved.open({ "database-replication", "database-partitioning" }, { elects = true })
end, 3)
