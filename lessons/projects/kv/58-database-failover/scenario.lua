-- The parts that the scenarios for Raft's safety rules share. Including this file adds no rule.
--
-- A scenario steers a shard toward a dangerous state with faults alone, and then compares all that
-- the nodes reveal. A design that never reaches the state passes that comparison anyway.
--
--   scenario.begin_set(db, node, key, value)   sends SET for a new key, and returns its client
--   scenario.send_backlog(db, node, count)     sends that many large values, which no check reads
--   scenario.keep(db, key, value)              a client has seen this value, so it must stay
--   scenario.collect_replies(db, seconds)      takes those clients' replies, within that time
--   scenario.write_to_leaders(db, seconds, interval)  whenever other nodes report that they lead,
--                                              sends a SET to each of them at the same moment
--   scenario.await_disk_change(db, nodes, seconds)  the first of them to change its files, or nil
--   scenario.slow_down(db, src, dest, seconds, act)  delays that link for that time, and calls
--                                              act(step) 20 times a second
--   scenario.check_not_stale(db, node, key, seconds)  a GET may fail, but not miss a change
--   scenario.compare_copies(db, keys)          ends all faults. Every node's copy of these keys
--                                              (default: all of begin_set) must then equal GET's

local database = include("database-replication", "database.lua")
local resp = database.resp

local scenario = {
  THREE_NODES = { nodes = { "n1", "n2", "n3" } },
  RECOVERY_SECONDS = 5,
  -- A rule can act between a message and its response, but no election times out.
  DELAY_SECONDS = 0.03,
  POLL_SECONDS = 0.01,
}

-- Few nodes give up on a message that takes this long.
local SLOW_SECONDS, SLOW_STEP_SECONDS = 0.5, 0.05

function scenario.begin_set(db, node, key, value)
  local client = db:client("writer of " .. key, node)
  client:send { "SET", key, value }
  db:record(key, value, { error = "UNKNOWN" })

  db.writes = db.writes or {}
  table.insert(db.writes, { client = client, key = key, value = value })
  return client
end

function scenario.send_backlog(db, node, count)
  -- The garbage collector would close their connections.
  db.backlog_writers = db.backlog_writers or {}
  note(("%d clients each send a value of 64 KiB to %s"):format(count, node))
  for index = 1, count do
    local client = db:client("writer " .. index, node)
    client.quiet = true
    client:send { "SET", "backlog" .. index, ("b"):rep(64 * 1024) }
    table.insert(db.backlog_writers, client)
  end
end

function scenario.keep(db, key, value)
  db.values[key], db.possible[key] = value, {}
end

function scenario.collect_replies(db, seconds)
  local deadline = now() + seconds
  for _, write in ipairs(db.writes or {}) do
    if not write.has_ended then
      write.client.quiet = true
      local reply = write.client:await(math.max(deadline - now(), 0))
      write.has_ended = not (resp.is_error(reply) and reply.is_silence)
      if not (resp.is_error(reply) and reply.missing) then
        record_step(write.client.node .. " → " .. write.client.name, resp.show(reply))
      end

      if resp.same(reply, resp.OK) then scenario.keep(db, write.key, write.value) end
      if resp.is_refused(reply) then scenario.keep(db, write.key, null) end
    end
  end
end

function scenario.write_to_leaders(db, seconds, interval)
  local deadline, known = now() + seconds, ""
  while now() < deadline do
    local leaders = {}
    for _, node in ipairs(db:running()) do
      if db:info(node).role == "leader" then table.insert(leaders, node) end
    end

    local names = table.concat(leaders, ", ")
    if names ~= known and #leaders > 0 then
      note(names .. (#leaders == 1 and " reports" or " report") .. " role:leader")
      for _, node in ipairs(leaders) do
        scenario.begin_set(db, node, "k" .. #(db.writes or {}) + 1, "from " .. node)
      end
    end
    known = names

    scenario.collect_replies(db, 0)
    sleep(interval or 2 * scenario.POLL_SECONDS)
  end
end

function scenario.await_disk_change(db, nodes, seconds)
  local deadline, before = now() + seconds, {}
  for _, node in ipairs(nodes) do before[node] = db.cluster:read_files(node) end

  while now() < deadline do
    sleep(scenario.POLL_SECONDS)
    for _, node in ipairs(nodes) do
      local files = db.cluster:read_files(node)
      if not (matches(files, before[node]) and matches(before[node], files)) then
        note(node .. " changes its files")
        return node
      end
    end
  end
end

function scenario.slow_down(db, src, dest, seconds, act)
  note(("for %g s, messages from %s to %s take %g s"):format(seconds, src, dest, SLOW_SECONDS))
  for step = 1, seconds / SLOW_STEP_SECONDS do
    db.cluster:hold(src, dest, SLOW_SECONDS, true)
    if act then act(step) end
    sleep(SLOW_STEP_SECONDS)
  end
end

function scenario.check_not_stale(db, node, key, seconds)
  local command = { "GET", key }
  local reply = db:call(node, command, seconds)
  if resp.is_final(reply) then db:check_value(node, command, reply) end
  return reply
end

-- Each key is written only once, so a value that a client has seen must stay.
local function read(db, node, key)
  local command = { "GET", key }
  local value = db:check_value(node, command, (db:retry(node, command)))
  if value ~= null then scenario.keep(db, key, value) end
  return value
end

local function compare_copy(db, node, key)
  -- A write with an unknown outcome may still take effect, so both values are read again.
  local value, copy
  local is_equal = db:eventually(scenario.RECOVERY_SECONDS, function()
    value, copy = read(db, node, key), db:call(node, { "LOCALGET", key })
    return copy == value
  end)
  if is_equal then return end

  highlight()
  check_safety(false, "%s s after the last fault, %s replies to GET %s with %s, but to LOCALGET "
    .. "with %s.", scenario.RECOVERY_SECONDS, node, key, resp.show(value), resp.show(copy))
end

function scenario.compare_copies(db, keys)
  scenario.collect_replies(db, 0)
  db.cluster:heal()
  db:start()
  local probe = db:wait_until_serving().a
  scenario.collect_replies(db, 0)

  -- A node that is still catching up might agree by chance. One that never does is reported last,
  -- because a wrong value says more about the cause.
  routine("the nodes get time to catch up", function()
    db:eventually(scenario.RECOVERY_SECONDS, function()
      for _, node in ipairs(db.members.a) do
        if db:call(node, { "LOCALGET", probe }) == null then return false end
      end
      return true
    end)
  end)

  if not keys then
    keys = {}
    for index, write in ipairs(db.writes or {}) do keys[index] = write.key end
  end
  for _, key in ipairs(keys) do
    routine("all copies of " .. key .. " agree", function()
      for _, node in ipairs(db.members.a) do compare_copy(db, node, key) end
    end)
  end

  db:record(probe, "1")
  routine("all nodes have caught up", function()
    for _, node in ipairs(db.members.a) do db:verify_copy(node, { probe }) end
  end)
end

-- Lets a deposed leader reach a restarted follower of its successor, but not that successor.
-- `prepare` runs while the successor leads.
function scenario.deposed_leader_meets_follower(config, prepare)
  local db = database.launch(config)
  local leader, followers = db:leader()
  db:set(leader, "x", "old")

  -- A new process may campaign at once, and so win before the old leader gives up.
  db:pause(leader)
  db:kill(followers)
  sleep(scenario.POLL_SECONDS)
  db.cluster:partition { leader }
  db:start(followers)
  local successor = db:catch_leader(followers, scenario.RECOVERY_SECONDS)
    or db:leader("a", followers)
  local follower = database.without(followers, successor)[1]
  db:set(successor, "x", "new")
  if prepare then prepare(db, successor) end

  -- The power loss discards the messages that would tell the old leader of the new term.
  db:lose_power(followers)
  db.cluster:heal()
  db:start(follower)
  db:resume(leader)
  scenario.begin_set(db, leader, "y", "1")
  for _ = 1, 3 do
    if resp.is_final(scenario.check_not_stale(db, leader, "x", 0.3)) then break end
  end
  scenario.compare_copies(db, { "x", "y" })
end

return scenario
