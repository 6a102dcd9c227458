-- The scenarios behind the safety rules of figures 2 and 8 in the Raft paper.
--
-- Each one steers the shard toward a dangerous state with faults alone, and then compares all that
-- the nodes reveal. A design that never reaches the state passes that comparison anyway.

local database = include("database-replication", "database.lua")
local resp = database.resp

local THREE_NODES = { nodes = { "n1", "n2", "n3" } }
local RECOVERY_SECONDS = 5
-- A rule can act between a message and its response, but no election times out.
local DELAY_SECONDS = 0.03
local POLL_SECONDS = 0.01
-- These values fill several batches of a usual size.
local BACKLOG_COUNT, BACKLOG_BYTES = 6, 96 * 1024

-- Sends a SET from a new client, and does not wait for its reply. The key must be new.
local function begin_set(db, node, key, value)
  local client = db:client("writer of " .. key, node)
  client:send { "SET", key, value }
  db:record(key, value, { error = "UNKNOWN" })
  return client
end

-- Each key is written only once, so a value that a client has seen must stay.
local function keep(db, key, value)
  db.values[key], db.possible[key] = value, {}
end

local function read(db, node, key)
  local command = { "GET", key }
  local value = db:check_value(node, command, (db:retry(node, command)))
  if value ~= null then keep(db, key, value) end
  return value
end

-- Ends all faults, and checks that every node's copy of these keys becomes what GET returns.
local function compare_copies(db, keys)
  db.cluster:heal()
  db:start()
  db:wait_until_serving()

  for _, key in ipairs(keys) do
    for _, node in ipairs(db.nodes) do
      -- A write with an unknown outcome may still take effect, so both values are read again.
      local value, copy
      local is_equal = db:eventually(RECOVERY_SECONDS, function()
        value, copy = read(db, node, key), db:call(node, { "LOCALGET", key })
        return copy == value
      end)
      if not is_equal then highlight() end
      check(is_equal, "%s s after the last fault, %s replies to GET %s with %s, but to LOCALGET "
        .. "with %s.", RECOVERY_SECONDS, node, key, resp.show(value), resp.show(copy))
    end
  end
end

rule("A deposed leader never applies a change that only it has stored.", function()
  hint [[The end of a follower's log may come from a deposed leader. Does a follower commit only up
    to the last entry that the request has confirmed, even if the leader's commit index is higher?
    Does it replace an entry that has the same index, but another term?]]
  local db = database.launch(THREE_NODES)
  for round = 1, 2 do
    local leader, followers = db:leader()
    local stranded, later = "stranded" .. round, "later" .. round

    -- The next leader may then need several requests to reach the conflict.
    if round == 2 then db:load(leader, database.keys(BACKLOG_COUNT), BACKLOG_BYTES) end
    db:kill(followers)
    begin_set(db, leader, stranded, "unacknowledged"):await(0.2)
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
  hint [[A later leader may overwrite an entry of an earlier term, even if a majority has it. Does a
    leader count copies only for entries of its own term (figure 8 of the Raft paper)?]]
  local db = database.launch(THREE_NODES)
  local first, followers = db:leader()

  -- The backlog keeps the next entry of this leader out of the request that carries x.
  db:kill(followers)
  begin_set(db, first, "x", "1")
  for index = 1, BACKLOG_COUNT do
    begin_set(db, first, "backlog" .. index, ("b"):rep(BACKLOG_BYTES))
  end
  sleep(0.3)
  db:kill(first)

  -- The second leader alone gets an entry with the same index as x, and a later term.
  db.cluster:delay(DELAY_SECONDS)
  db:start(followers)
  local second = db:catch_leader(followers, RECOVERY_SECONDS) or db:leader("a", followers)
  local third = database.without(followers, second)[1]
  db:kill(third)
  begin_set(db, second, "y", "2"):await(0.2)
  db:kill(second)

  -- The first leader returns, copies x to a majority, and is cut off once it has applied x.
  db:start(first, third)
  local readers = watch_commit(db, first, "x")
  db.cluster:partition { first }
  for _, reader in ipairs(readers) do
    if reader:await(0) == "1" then keep(db, "x", "1") end
  end

  db:kill(third)
  db:start(second, third)
  db:set(third, "z", "3")
  compare_copies(db, { "x", "y" })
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
  local writer = begin_set(db, early, keys[1], "1")

  db:resume(late)
  if db:catch_leader({ late }, 0.5) then db:set(late, keys[2], "2") end
  db.cluster:heal()
  if resp.same(writer:await(1), resp.OK) then keep(db, keys[1], "1") end
  return keys
end

rule("A member that has restarted does not vote twice in one term.", function()
  hint [[Does a member sync its vote before it responds, and load it at start-up? Does it refuse
    every other candidate of that term?]]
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
