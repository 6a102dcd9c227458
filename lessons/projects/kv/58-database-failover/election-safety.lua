-- The scenarios for the rules on votes, in figure 2 of the Raft paper.

local database = include("database-replication", "database.lua")
local scenario = include("database-failover", "scenario.lua")
local begin_set, compare_copies = scenario.begin_set, scenario.compare_copies

local THREE_NODES, RECOVERY_SECONDS = scenario.THREE_NODES, scenario.RECOVERY_SECONDS
local DELAY_SECONDS = scenario.DELAY_SECONDS

rule("Two members that campaign at the same moment do not both win.", function()
  hint_if_unsafe [[Does a candidate vote for itself, and so refuse its rival? Does a member grant
    only one vote in each term? Does a candidate count only the votes that were granted?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  db.cluster:delay(DELAY_SECONDS)
  db:kill(leader)
  sleep(3 * DELAY_SECONDS)

  -- Both election timers run out during a pause. The first attempt may only find dead connections.
  for _ = 1, 3 do
    db:pause(followers)
    sleep(3)
    db:resume(followers)
    scenario.write_to_leaders(db, 0.5)
    if db.writes then break end
  end
  compare_copies(db)
end)

rule("Half of the members cannot elect a leader.", function()
  hint_if_unsafe [[Does a candidate need the votes of more than half of all members? Two of four are
    not enough, because the other two could elect a leader for the same term.]]
  local db = database.launch { nodes = { "n1", "n2", "n3", "n4" } }
  local leader, followers = db:leader()
  db:kill(leader)
  db.cluster:partition { leader, followers[1] }
  db:start(leader)

  -- Neither side can reach a majority until the network heals.
  scenario.write_to_leaders(db, 2.5, 0.1)
  compare_copies(db)
end)

-- Lets `early` win with the vote of `voter`, which then restarts and gets the request of `late`.
-- `late` must be paused, and cut off from `early`.
local function vote_twice(db, round, early, late, voter)
  local keys = { "first" .. round, "second" .. round }
  if not db:catch_leader({ early }, RECOVERY_SECONDS) then
    db:resume(late)
    return {}
  end
  db.cluster:partition { early }

  -- Only a kill closes the voter's connections, so that the request is sent on a new one.
  if round % 3 == 1 then db:lose_power(voter) else db:kill(voter) end
  db:start(voter)
  db:record(keys[2], null)
  begin_set(db, early, keys[1], "1")

  db:resume(late)
  if db:catch_leader({ late }, 0.5) then db:set(late, keys[2], "2") end
  db.cluster:heal()
  scenario.collect_replies(db, 1)
  return keys
end

rule("A member that has restarted does not vote twice in one term.", function()
  hint_if_unsafe [[Does a member sync its vote before it responds, and load it at start-up? Does it
    refuse every other candidate of that term?]]
  local db = database.launch(THREE_NODES)
  for round = 1, 6 do
    if round == 3 and not fast_forward() then break end
    local voter, candidates = db:leader()
    local early, late = unpack(candidates)
    db.cluster:delay(DELAY_SECONDS)
    db.cluster:partition({ early }, { late })

    -- In the first round, `late` has not begun its campaign. In the others, it has sent its first
    -- request, which may be a pre-vote, and is paused before it gets the response.
    db:kill(voter)
    db:start(voter)
    db:pause(voter)
    if round > 1 then sleep(1 + round / 8) end
    db:pause(late)
    if round == 1 then sleep(1.3) end
    db:resume(voter)

    compare_copies(db, vote_twice(db, round, early, late, voter))
  end
end)

local function delay_vote(db)
  local leader, followers = db:leader()
  db.cluster:delay(DELAY_SECONDS)
  db:kill(leader)
  sleep(3 * DELAY_SECONDS)

  -- A candidate saves its term before it asks for votes, and a voter saves its vote.
  local candidate = scenario.await_disk_change(db, followers, RECOVERY_SECONDS) or followers[1]
  local voter = database.without(followers, candidate)[1]
  db.cluster:hold(voter, candidate, 0.9)
  scenario.await_disk_change(db, { voter }, 3 * DELAY_SECONDS)
  sleep(DELAY_SECONDS)

  -- New processes may campaign at once, and so elect a leader before that vote arrives. A kill
  -- would also close the vote's connection.
  db:lose_power(voter)
  db:start(voter, leader)
  scenario.write_to_leaders(db, 1.2)
end

rule("A vote that arrives late does not count in a later term.", function()
  hint_if_unsafe [[The term may change while a candidate waits for a vote. Does it count a vote only
    if it is still a candidate, in the term of its request?]]
  local db = database.launch(THREE_NODES)

  -- The voter may happen to be a candidate itself.
  for _ = 1, 2 do
    delay_vote(db)
    compare_copies(db)
  end
end)

rule("A member that has voted does not campaign in the same term.", function()
  hint_if_unsafe [[A member may vote for another while it waits for the responses to a pre-vote.
    Does it check its term again before it votes for itself?]]
  local db = database.launch(THREE_NODES)
  local leader, followers = db:leader()
  local waiting, slow = unpack(followers)
  db.cluster:delay(DELAY_SECONDS)
  db:kill(leader)
  sleep(3 * DELAY_SECONDS)
  db:pause(followers)
  sleep(3)

  -- A new process may campaign at once, and so win while the other two wait for each other.
  db.cluster:partition({ leader }, { slow })
  db.cluster:hold(slow, waiting, 0.9)
  db:resume(followers)
  sleep(DELAY_SECONDS)
  db:start(leader)
  scenario.write_to_leaders(db, 1.3)
  compare_copies(db)
end)
