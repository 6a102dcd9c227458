-- The scenarios for the rules on logs and commits, in figures 2 and 8 of the Raft paper.

local database = include("database-replication", "database.lua")
local scenario = include("database-failover", "scenario.lua")
local begin_set, compare_copies = scenario.begin_set, scenario.compare_copies

local THREE_NODES, RECOVERY_SECONDS = scenario.THREE_NODES, scenario.RECOVERY_SECONDS
local DELAY_SECONDS, POLL_SECONDS = scenario.DELAY_SECONDS, scenario.POLL_SECONDS
-- These values fill several batches of a usual size.
local BACKLOG_COUNT, BACKLOG_BYTES = 9, 64 * 1024

rule("A change is not acknowledged before it has left the leader.", function()
  hint_if_unsafe [[The leader's log may grow while a request is on its way. Does a response count
    only for the entries that its own request carried?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db.cluster:delay(DELAY_SECONDS)

  -- The second write arrives while the responses for the first are on their way.
  begin_set(db, leader, "x", "1")
  sleep(1.5 * DELAY_SECONDS)
  db.cluster:cut({ leader }, followers)
  begin_set(db, leader, "y", "2")
  scenario.collect_replies(db, 0.2)

  db:lose_power(leader)
  db.cluster:heal()
  db:wait_until_serving()
  db:verify(followers[1])
end)

rule("A deposed leader never applies a change that only it has stored.", function()
  hint_if_unsafe [[The end of a follower's log may come from a deposed leader. Does a follower
    commit only up to the last entry that the request has confirmed, even if the leader's commit
    index is higher? Does it compare the term of the entry before the new ones, and replace an entry
    that has the same index, but another term?]]
  local db = database.launch(THREE_NODES)
  for round = 1, 2 do
    local leader, followers = db:leader()
    local stranded, later = "stranded" .. round, "later" .. round

    -- The next leader may then need several requests to reach the conflict.
    if round == 2 then db:load(leader, database.keys(BACKLOG_COUNT), BACKLOG_BYTES) end
    db:kill(followers)
    begin_set(db, leader, stranded, "unacknowledged")
    scenario.collect_replies(db, 0.2)
    db:kill(leader)

    db:start(followers)
    db:set(followers[1], later, "acknowledged")

    -- Another leader then begins with a later entry, and must go back to the conflict.
    if round == 2 then
      db:kill(followers)
      db:start(followers)
      db:leader("a", followers)
    end
    compare_copies(db, { stranded, later })
  end
end)

-- Lets `node` read `key` while the shard elects a leader, and returns as soon as its copy has it.
local function watch_commit(db, node, key)
  local readers, deadline = {}, now() + RECOVERY_SECONDS
  while now() < deadline and db:call(node, { "LOCALGET", key }) == null do
    -- One read in each round trip is enough, and only a leader can serve one.
    if #readers == 0 or now() > readers[#readers].sent_at + 2 * DELAY_SECONDS then
      if db:info(node).role == "leader" then
        local reader = db:client("reader", node)
        reader:send { "GET", key }
        reader.sent_at = now()
        table.insert(readers, reader)
      end
    end
    sleep(POLL_SECONDS)
  end
  return readers
end

rule("A change from an earlier term is not lost once it has been revealed.", function()
  hint_if_unsafe [[A later leader may overwrite an entry of an earlier term, even if a majority has
    it. Does a leader count copies only for entries of its own term (figure 8 of the Raft paper)?]]
  local db = database.launch(THREE_NODES)
  local first, followers = db:leader()

  -- The backlog keeps the next entry of this leader out of the request that carries x.
  db:kill(followers)
  begin_set(db, first, "x", "1")
  scenario.send_backlog(db, first, BACKLOG_COUNT)
  sleep(0.3)
  db:kill(first)

  -- The second leader alone gets an entry with the same index as x, and a later term.
  db.cluster:delay(DELAY_SECONDS)
  db:start(followers)
  local second = db:catch_leader(followers, RECOVERY_SECONDS) or db:leader("a", followers)
  local third = database.without(followers, second)[1]
  db:kill(third)
  begin_set(db, second, "y", "2")
  scenario.collect_replies(db, 0.2)
  db:kill(second)

  -- The first leader returns, copies x to a majority, and is cut off once it has applied x.
  db:start(first, third)
  local readers = routine("clients keep reading x from " .. first, function()
    return watch_commit(db, first, "x")
  end)
  db.cluster:partition { first }
  for _, reader in ipairs(readers) do
    if reader:await(0) == "1" then scenario.keep(db, "x", "1") end
  end

  db:kill(third)
  db:start(second, third)
  db:set(third, "z", "3")
  compare_copies(db, { "x", "y" })
end)

-- Holds a request with a write, and sends another write. Only the slow follower can get both, on a
-- new connection. Returns whether they were acknowledged before the held request has arrived.
local function overtake_request(db, round)
  local leader, followers = db:leader()
  local slow, other = unpack(followers)
  local held_seconds = fast_forward() and 2.5 or 1

  -- A leader may give up without a majority, so each round meets its timer in another phase.
  sleep(round / 7)
  db:set(leader, "round", tostring(round))
  db.cluster:partition { other }
  db.cluster:hold(leader, slow, held_seconds)
  local arrival = now() + held_seconds
  begin_set(db, leader, "x" .. round, "1")
  sleep(0.3)
  begin_set(db, leader, "y" .. round, "2")
  scenario.collect_replies(db, arrival - now() - POLL_SECONDS)

  -- The leader must not repair whatever the held request does.
  local is_acknowledged = db.values["y" .. round] == "2"
  if is_acknowledged then db:lose_power(leader) end
  sleep(math.max(arrival - now(), 0) + 0.1)
  db.cluster:heal()
  db:wait_until_serving()
  return is_acknowledged
end

rule("A request that arrives late does not remove later changes.", function()
  hint_if_unsafe [[A request that the leader has given up on may arrive after newer ones. Does a
    follower truncate its log only at an entry whose term differs?]]
  local db = database.launch(THREE_NODES)
  for round = 1, 4 do
    if overtake_request(db, round) or not fast_forward() then break end
  end
  compare_copies(db)
end)

rule("A deposed leader gets nothing from a follower of its successor.", function()
  hint_if_unsafe [[The deposed leader's log has prevailed over a newer one. Does a member sync its
    term, load it at start-up, and refuse every request from a lower one? Does a leader step down
    when a response has a higher term? Does an election compare logs by term before length?]]
  scenario.deposed_leader_meets_follower(THREE_NODES)
end)

rule("A member that has missed an election follows only its winner.", function()
  hint_if_unsafe [[A member may first learn of a term from that term's leader. Does it adopt the
    term of every request, and so refuse the previous leader from then on?]]
  local db = database.launch { nodes = { "n1", "n2", "n3", "n4", "n5" } }
  local leader, followers = db:leader()
  local voters = database.without(followers, followers[1])

  -- New processes may campaign at once, and so win before the old leader gives up.
  db:kill(voters)
  db.cluster:partition(voters)
  db:start(voters)
  local successor = db:catch_leader(voters, RECOVERY_SECONDS) or db:leader("a", voters)
  local absent, present = unpack(database.without(voters, successor))

  -- The new leader needs the copy of the member that has not voted, which both leaders reach.
  db:lose_power(absent)
  begin_set(db, successor, "x", "1")
  db.cluster:heal()
  db.cluster:partition({ leader }, voters)
  scenario.collect_replies(db, 1)

  db:lose_power(successor, present)
  begin_set(db, leader, "y", "2")
  scenario.collect_replies(db, 0.1)
  db.cluster:heal()
  db:start(absent)
  db:wait_until_serving()
  db:verify(absent, { "x" })
end)

rule("A response that arrives late does not confirm a newer read.", function()
  hint_if_unsafe [[A follower may have moved on since it responded. Does a read count only the
    responses to requests that were sent after the read arrived?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db:set(leader, "x", "old")

  -- Few leaders wait longer for a response, and a new process may campaign at once.
  local held_seconds = 0.9
  for _, follower in ipairs(followers) do db.cluster:hold(follower, leader, held_seconds) end
  db:client("first reader", leader):send { "GET", "x" }
  sleep(2 * POLL_SECONDS)
  db.cluster:partition { leader }
  db:kill(followers)
  db:start(followers)

  local successor = db:catch_leader(followers, held_seconds)
  if successor then db:try_set(successor, "x", "new", 0.1) end
  scenario.check_not_stale(db, leader, "x", held_seconds)
end)
