-- The rules for adding and removing members.

local database = include("database-replication", "database.lua")
local long_life = include("database-long-life", "long-life.lua")
local scenario = include("database-failover", "scenario.lua")
local resp, without = database.resp, database.without
local change, expect_members = long_life.change, long_life.expect_members

local SMALL_LOG = long_life.SMALL_LOG
local THREE_NODES = { nodes = { "n1", "n2", "n3" }, env = SMALL_LOG }
local TWO_SPARES = { shards = "a=n1", spares = "a=n2,n3", env = SMALL_LOG }

local function check_unacknowledged(node, command, reply, why)
  if not resp.same(reply, resp.OK) then return end
  highlight()
  fail("%s acknowledged %s, although %s.", node, resp.describe(command), why)
end

local function expect_no_majority(db, node, why)
  local key = db:key_of("a")
  check_unacknowledged(node, { "SET", key, "1" }, db:try_set(node, key, "1"), why)
end

rule("Every node reports the members, and refuses an invalid change.", function()
  hint [[Does every node forward MEMBERS to the shard that it names? A spare is in PEERS, but is not
    a member. It only forwards commands.]]
  local db = database.new {
    shards = "a=n1 b=n2", slots = "0-8191=a 8192-16383=b", spares = "a=n3 b=n4",
  }
  db:start("n1", "n2", "n3")
  db:wait_until_ready()
  for _, node in ipairs(db:running()) do
    for _, shard in ipairs(db.shards) do expect_members(db, node, shard) end
  end

  hint [[Do an unknown shard, a name that is not listed for the shard, and the removal of the last
    member get an ERR error? A change that is already in effect gets OK.]]
  local commands = {
    { "MEMBERS", "z" }, { "ADDMEMBER", "z", "n3" }, { "ADDMEMBER", "a", "n9" },
    { "ADDMEMBER", "a", "n2" }, { "ADDMEMBER", "a", "n4" }, { "REMOVEMEMBER", "a", "n9" },
    { "REMOVEMEMBER", "a", "n1" },
  }
  for _, command in ipairs(commands) do db:expect_error("n2", command, "ERR") end
  change(db, "n2", { "ADDMEMBER", "a", "n1" })
  change(db, "n2", { "REMOVEMEMBER", "a", "n3" })
  expect_members(db, "n1", "a")
end)

rule("A new member gets all data, and counts toward majorities.", function()
  hint [[Does the leader start to replicate to a new member, from the snapshot if necessary? Does a
    spare accept that, although its own list of members lacks it (requirement 5)?]]
  local db = database.launch(TWO_SPARES)
  db:load("n1", database.keys(3), 10)
  long_life.fill_log(db, "n1")
  change(db, "n2", { "ADDMEMBER", "a", "n2" })
  expect_members(db, "n3", "a")
  db:verify_copy("n2", nil, 5)

  hint "Do commits and elections need a majority of the current members (requirement 5)?"
  db:pause("n2")
  expect_no_majority(db, "n1", "only one of the two members was running")
  db:resume("n2")
  db:wait_until_serving()
  change(db, "n1", { "ADDMEMBER", "a", "n3" })
  db:wait_until_ready()
  db:kill("n1")
  db:wait_until_serving()
  db:verify("n3")

  hint [[A restarted node does not know which entries are committed. Does it use the latest members
    in its log all the same, in elections too (requirement 7)?]]
  db:lose_power()
  db:start("n2", "n3")
  db:wait_until_serving()

  hint [[SHARDS gives only the first members. Does a restarted node take the current ones from its
    log, or from its snapshot if that entry has been discarded (requirements 4 and 7)?]]
  long_life.fill_log(db, "n2")
  db:lose_power()
  db:start("n2", "n3")
  expect_members(db, "n2", "a")
  db:verify("n3")
end)

rule("A member learns of a change of members from a snapshot.", function()
  hint [[A snapshot may cover a change of members that a follower has missed. Does the leader send
    its members too, and does the follower adopt them (requirement 4)?]]
  local db = database.launch { shards = "a=n1,n2,n3", spares = "a=n4", env = SMALL_LOG }
  local leader, followers = db:leader()
  local late = followers[1]
  db:kill(late)
  change(db, leader, { "ADDMEMBER", "a", "n4" })
  long_life.fill_log(db, leader)
  db:start(late)
  db:verify_copy(late, nil, 5)

  -- These two are a majority of the first members, but not of the current ones.
  db:kill(leader, "n4")
  db:catch_leader({ late }, 3)
  expect_no_majority(db, late, "only two of the four members were running")
end)

rule("A deposed leader does not report outdated members.", function()
  hint_if_unsafe [[MEMBERS is a read like any other. Does the leader confirm with a majority that it
    still leads, before it replies?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()

  -- A new process may campaign at once, and so win before the old leader gives up.
  db:pause(leader)
  db.cluster:partition { leader }
  db:kill(followers)
  db:start(followers)
  change(db, db:leader("a", followers), { "REMOVEMEMBER", "a", leader })
  db:resume(leader)

  local command = { "MEMBERS", "a" }
  local reply = db:call(leader, command, 0.5)
  if resp.is_final(reply) and not resp.is_error(reply) and #reply ~= #followers then
    db:check_reply(leader, command, reply, followers)
  end
end)

rule("A leader can be removed, and then no longer counts.", function()
  hint [[Does a leader that is removed commit that change, and then step down? It must still forward
    commands, although it gets no more heartbeats (requirement 6).]]
  local db = database.launch(THREE_NODES)
  local removed, members = db:leader()
  db:set(removed, "k", "old")
  change(db, removed, { "REMOVEMEMBER", "a", removed })
  check(db:eventually(5, function() return db:info(removed).role ~= "leader" end),
    "%s still reports role:leader, 5 s after its removal.", removed)
  db:wait_until_serving()
  expect_members(db, removed, "a")

  hint "Do only the current members count toward a majority (requirement 6)?"
  local leader, followers = db:leader("a", members)
  db:pause(followers)
  expect_no_majority(db, leader, "only one of the two members was running")
  db:resume()
  db:wait_until_serving()
  change(db, leader, { "REMOVEMEMBER", "a", followers[1] })
  db:wait_until_ready()
  db:kill(removed, followers)
  db:set(leader, "k", "new")

  hint [[A node that is added again still has its old log, which says that it was removed. Does it
    catch up, and count again (requirement 5)?]]
  db:start(removed)
  change(db, leader, { "ADDMEMBER", "a", removed })
  db:set(removed, "later", "yes")
  db:verify_copy(removed, nil, 5)
end)

rule("A shard recovers from a crash during the removal of its leader.", function()
  hint [[A leader's removal may be in its own log alone, so that no other member can win. May a node
    still campaign while its removal is uncommitted (requirement 7)?]]
  local db = database.launch { nodes = { "n1", "n2" } }
  local leader, followers = db:leader()
  sleep(0.1)
  db.cluster:stall_syncs(followers[1])
  db:client("operator", leader):send { "REMOVEMEMBER", "a", leader }
  sleep(0.3)

  db:lose_power()
  db:start()
  db:wait_until_serving()
end)

rule("A node that has missed its removal does not disrupt the shard.", function()
  hint [[A removed node gets no heartbeats, so it starts elections with ever higher terms. Do the
    members ignore its requests while they have a leader (requirement 6)?]]
  local db = database.launch(THREE_NODES)
  local first_leader, followers = db:leader()
  local removed = followers[1]
  db:kill(removed)
  change(db, first_leader, { "REMOVEMEMBER", "a", removed })
  db:start(removed)
  sleep(5)

  local leader, deadline = db:leader(), now() + 5
  while now() < deadline do
    check(db:info(leader).role == "leader",
      "%s has stopped being the leader, although no member has failed.", leader)
    sleep(0.05)
  end
  check(db:info(removed).role ~= "leader", "%s reports role:leader after its removal.", removed)

  hint "Does a node that gets no heartbeats still find the leader for its clients (requirement 6)?"
  db:set(removed, "k", "1")
  expect_members(db, removed, "a")
end)

rule("Changes that are requested at once all take effect.", function()
  hint [[Does the leader finish one change before it begins the next? Each must start from the
    result of the previous one (requirement 7).]]
  local db, clients = database.launch(TWO_SPARES), {}
  for _, spare in ipairs { "n2", "n3" } do
    clients[spare] = db:client("operator of " .. spare, "n1")
    clients[spare]:send { "ADDMEMBER", "a", spare }
  end

  for _, spare in ipairs { "n2", "n3" } do
    local command = { "ADDMEMBER", "a", spare }
    if resp.same(clients[spare]:await(5 + db.slack), resp.OK) then
      long_life.record_change(db, command)
    else
      change(db, "n1", command)
    end
  end
  expect_members(db, "n1", "a")
  db:wait_until_ready()
end)

-- Checks that `leader`, which is cut off and has tried to remove `followers[1]`, counts that node
-- again once the others have overwritten the change.
local function check_change_is_undone(db, leader, followers)
  db:set(followers[1], "k", "old")

  -- The restart keeps the old leader from forwarding a removal to its successor.
  db:lose_power(leader)
  db:start(leader)
  db.cluster:heal()
  db:verify_copy(leader, { "k" }, 5)

  -- A removal with an unknown outcome may have taken effect nevertheless.
  if #long_life.members(db, leader, "a") < #db.nodes then return end

  -- Of the survivors, only the old leader has these writes. So it must win, with the vote of the
  -- node that it had tried to remove.
  db.cluster:partition({ followers[1] })
  for _, value in ipairs { "newer", "newest" } do db:set(leader, "k", value) end
  db:lose_power(followers[2])
  db.cluster:heal()
  db:wait_until_serving()
  db:verify(followers[1])
end

rule("An isolated leader cannot remove the other members.", function()
  hint [[Does a leader refuse a change while an earlier one is uncommitted? Otherwise, it can remove
    all other members, and become a majority by itself (requirement 7).]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  local why, operators = "it was cut off from the other two members", {}
  db.cluster:partition({ leader })
  for index, follower in ipairs(followers) do
    operators[index] = db:client("operator " .. index, leader)
    operators[index]:send { "REMOVEMEMBER", "a", follower }
    sleep(0.02)
  end
  expect_no_majority(db, leader, why)
  for index, follower in ipairs(followers) do
    check_unacknowledged(leader, { "REMOVEMEMBER", "a", follower }, operators[index]:await(1), why)
  end

  hint [[When a deposed leader discards an uncommitted change, does it return to the previous list
    of members (requirement 7)?]]
  check_change_is_undone(db, leader, followers)
end)

rule("A change does not begin while the previous one is uncommitted.", function()
  hint [[A change may stay uncommitted after its client has given up. Does the leader refuse the
    next one until then, whoever is waiting (requirement 7)?]]
  local db = database.launch { nodes = THREE_NODES.nodes }
  local leader, followers = db:leader()
  local absent, slow = unpack(followers)

  -- The slow follower keeps responding, but takes long to reach the first removal.
  db.cluster:partition { absent }
  db.cluster:hold(slow, leader, 0.5, true)
  scenario.send_backlog(db, leader, 28)
  local operators = { db:client("operator 1", leader), db:client("operator 2", leader) }
  scenario.slow_down(db, slow, leader, 3.5, function(step)
    if step == 1 then operators[1]:send { "REMOVEMEMBER", "a", absent } end
    if step == 50 then operators[2]:send { "REMOVEMEMBER", "a", slow } end
  end)
  if not resp.same(operators[2]:await(0), resp.OK) then return end

  -- If the leader is now the only member, the other two must not form a majority.
  db.cluster:heal()
  db.cluster:partition { leader }
  db:kill(followers)
  db:start(followers)
  local reply = db:call(leader, { "MEMBERS", "a" })
  if resp.same(reply, { leader }) and db:catch_leader(followers, 3) then
    expect_no_majority(db, slow, "it had been removed, and could not reach the only member")
  end
end)

-- Lets a write that fills the log commit while a removal is in the leader's log alone. The times
-- of the write, the removal and the cut are in seconds, with 0.03 s for each message.
local function compact_during_change(write_at, removal_at, cut_at)
  hint [[A change takes effect before it is committed, and may still be overwritten. Does a snapshot
    have the members as of its own last entry, rather than the latest ones (requirement 4)?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db.cluster:delay(0.03)

  -- The values fill a batch of a usual size, so the removal follows in another request.
  local writers = {}
  for index = 1, 4 do writers[index] = db:client("writer " .. index, leader) end
  local function write()
    for _, writer in ipairs(writers) do writer:send { "SET", "filler", ("f"):rep(64 * 1024) } end
  end

  local removal = { "REMOVEMEMBER", "a", followers[1] }
  local steps = {
    { write_at, write },
    { removal_at, function() db:client("operator", leader):send(removal) end },
    { cut_at, function() db.cluster:cut({ leader }, followers) end },
  }
  table.sort(steps, function(first, second) return first[1] < second[1] end)
  local begun = now()
  for _, step in ipairs(steps) do
    sleep(math.max(begun + step[1] - now(), 0))
    step[2]()
  end
  sleep(1)

  -- Without a new leader, the removal has reached a follower, and the scenario proves nothing.
  db.cluster:partition({ leader })
  local has_successor = db:eventually(5, function()
    return db:info(followers[1]).role == "leader" or db:info(followers[2]).role == "leader"
  end)
  if has_successor then check_change_is_undone(db, leader, followers) end
end

-- A leader may append a change at once, or first confirm that it still leads.
for _, times in ipairs { { 0, 0.05, 0.045 }, { 0.01, 0, 0.105 } } do
  rule("A snapshot does not keep a change of members that is later discarded.", function()
    compact_during_change(unpack(times))
  end)
end

-- The first counterexample in Diego Ongaro's "bug in single-server membership changes" (2015).
rule("Changes by two successive leaders cannot create two majorities.", function()
  hint [[Does a new leader commit an entry of its own term before it begins a change? Until then, a
    competing change by the previous leader may still be committed (requirement 7).]]
  local db = database.launch { shards = "a=n1,n2,n3,n4", spares = "a=n5" }
  local old_leader, others = db:leader()
  db:set(old_leader, "k", "old")
  db.cluster:partition({ old_leader, "n5" })
  db:client("operator", old_leader):send { "ADDMEMBER", "a", "n5" }

  db.cluster:delay(0.03)
  local new_leader = db:catch_leader(others, 5) or db:leader("a", others)
  local follower, voter = unpack(without(others, new_leader))
  db:lose_power(voter)
  db:call(new_leader, { "REMOVEMEMBER", "a", old_leader }, 1)
  db:try_set(new_leader, "k", "new", 1)

  -- The other three nodes may have a majority or not, but must not serve an old value.
  db:pause(new_leader, follower)
  db.cluster:heal()
  db.cluster:partition({ new_leader, follower })
  db:start(voter)
  db:eventually(4, function()
    local reply = db:call("n5", { "GET", "k" }, 1)
    return resp.is_final(reply) and db:check_value("n5", { "GET", "k" }, reply)
  end)

  db:resume()
  db.cluster:heal()
  db:verify(new_leader)
end)

rule("All first members of a shard can be replaced.", function()
  hint [[Does a node look for a shard's leader among its spares too? It may have missed all changes,
    and every node that SHARDS lists may be gone (requirement 9).]]
  local db = database.launch {
    shards = "a=n1,n2 b=n3", slots = "0-8191=a 8192-16383=b", spares = "a=n4,n5", env = SMALL_LOG,
  }
  db:load("n3", database.keys(12), 10)
  db:kill("n3")
  for _, pair in ipairs { { "n4", "n1" }, { "n5", "n2" } } do
    local spare, member = unpack(pair)
    change(db, spare, { "ADDMEMBER", "a", spare })
    change(db, spare, { "REMOVEMEMBER", "a", member })
    db:wait_until_serving({ spare }, 5, { "a" })
  end

  db:kill()
  db:start("n3", "n4", "n5")
  db:verify("n3")
  expect_members(db, "n3", "a")
  db:move("n3", 8192, 12287, "b", "a")
  db:move("n3", 0, 4095, "a", "b")
  db:verify("n5")
end, 3)
