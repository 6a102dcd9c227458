-- Runs the learner's database in a rule, and checks it through its clients. All stages use this.
--
--   local database = include("database-replication", "database.lua")
--   local db = database.launch { shards = "a=n1,n2,n3 b=n4", slots = "0-8191=a 8192-16383=b" }
--
-- A configuration has `nodes` (a list; SHARDS is then not set) or `shards`, and optionally `slots`,
-- `spares`, `env` (where false unsets), `others` (machines for other programs), `slack` (the
-- tolerance in real time) and `cluster` (machines to reuse). `database.resp` and `database.slots`
-- are resp.lua and slots.lua.
-- Every `seconds` is a limit from the specification. These functions add the tolerance.
--
-- Nodes
--   database.new(config)           the database, with no node running
--   database.launch(config)        starts all nodes, and calls wait_until_ready
--   db.cluster, db.nodes           the machines; the names in PEERS, in order
--   db.members[shard]              the current members. A rule that changes them updates this list
--   db:start(…), db:kill(…), db:lose_power(…), db:pause(…), db:resume(…)
--                                  take names or lists. The default is all nodes that they apply to
--   db:running(nodes)              those of the nodes (default: all) that run, and are not paused
--   db:skip_hours()                pauses all running nodes for two hours, which outlasts timeouts
--   database.without(list, …)      the list without those names
--
-- Commands
--   db:client(name, node)          a new client from resp.lua, for commands that overlap
--   db:call(node, command, seconds = 2)     one attempt. Returns any reply
--   db:execute(node, command, seconds = 2)  repeats only after TRYAGAIN. Needs a final reply
--   db:retry(node, command, seconds = 5)    also repeats after an unknown outcome, so the command
--                                           must be idempotent. Needs a final reply
--   db:expect(node, command, wanted, seconds = 2)        execute, and compare the reply
--   db:expect_retried(node, command, wanted, seconds = 5)  retry, and compare the reply
--   db:expect_error(node, command, code)    execute, and require an error, such as "ERR"
--   db:check_reply(node, command, reply, wanted)         the comparison alone
--   db:begin_increment(node, key)           sends INCRBY for a new key, from a client of its own
--   db:await_increment(increment, seconds)  waits for its reply, unless it has one. Returns it
--   db:check_increment(increment, node)     its effect fits that reply. Returns the key's value
--   db:eventually(seconds, condition)       polls; returns the condition's result, or nil
--
-- State of the cluster
--   db:info(node)                           the lines of INFO, as a table of strings
--   db:leader(shard = "a", among, seconds = 5)  waits until exactly one of the running members, or
--                                           of `among`, leads. Returns it, and a list of the others
--   db:catch_leader(nodes, seconds)         the first of them to report that it leads, before its
--                                           next messages can have arrived; or nil
--   db:wait_until_serving(nodes, seconds = 5, shards)  each node can write to each shard with slots
--   db:wait_until_ready(seconds = 5)        also, each running member has caught up
--   db:owner(key), db:key_of(shard, prefix) a key's shard; a new key of a shard, if it has slots
--   db:move(node, first, last, source, target, seconds = 5)  repeats MOVESLOTS until it succeeds
--   db:record_move(first, last, source, target)              only updates db:owner
--
-- Expected contents. These track `db.values[key]`, and the values of writes with unknown outcomes.
--   db:set(node, key, value, seconds = 5)   retries until acknowledged. The value `null` deletes
--   db:try_set(node, key, value, seconds = 2)  one attempt. Returns the reply
--   db:record(key, value, reply)            tracks a write that the rule has sent; nil counts as OK
--   db:load(node, keys, size)               pipelines a distinct value of that size for each key
--   db:verify(node, keys, seconds = 5)      GET returns the expected values (default: of all keys)
--   db:check_value(node, command, reply)    the comparison alone, for the key command[2]
--   db:verify_copy(node, keys, seconds = 2) LOCALGET soon returns them, or null for another shard's
--   database.keys(count, prefix)            PREFIX1, PREFIX2, …
--
-- If the rule has no hint at the moment, or only one for wrong values (hint_if_unsafe), a timeout
-- gets a hint of its own. So does a cluster that is not ready at first, from the second star on.

local resp = include("database-replication", "resp.lua")
local slots = include("database-replication", "slots.lua")
local database = { resp = resp, slots = slots, OK = resp.OK }

local COMMAND_SECONDS, RECOVERY_SECONDS = 2, 5
-- A node may never reply to a command that it has forwarded to a dead leader.
local ATTEMPT_SECONDS = 1
local POLL_SECONDS, QUICK_POLL_SECONDS = 0.1, 0.01
local SLACK_SECONDS = 2
local PIPELINE_COMMANDS = 16
-- A shard with fewer than about 100 slots may count as having none.
local KEY_TRIES_MAX = 500

local LAUNCH_HINT = [[The cluster did not become ready, although no fault had occurred. Does it
  serve commands within 5 s when its nodes start with %s?]]
local NO_LEADER_HINT = [[A majority was running and connected, but did not settle on one leader.
  Do its members keep starting elections until one succeeds, whatever happened before?]]
local NO_REPLY_HINT = [[A majority was running and connected, but the command did not succeed. Does
  the leader bring each follower's log into line with its own, and does every node find it?]]
local STALE_COPY_HINT = [[The node's copy did not catch up. Does the leader keep contacting each
  follower, even without a new change, and tell it which entries are committed?]]

local function default_hint(text)
  if not has_hint() then hint(text) end
end

local Database = {}
Database.__index = Database

-- Joins names and lists of names.
local function flatten(...)
  local names = {}
  for _, item in ipairs { ... } do
    for _, name in ipairs(type(item) == "table" and item or { item }) do
      table.insert(names, name)
    end
  end
  return names
end

local function filter(names, accepts)
  local kept = {}
  for _, name in ipairs(names) do
    if accepts(name) then table.insert(kept, name) end
  end
  return kept
end

function database.without(names, ...)
  local excluded = {}
  for _, name in ipairs(flatten(...)) do excluded[name] = true end
  return filter(names, function(name) return not excluded[name] end)
end

function database.keys(count, prefix)
  local keys = {}
  for index = 1, count do keys[index] = (prefix or "k") .. index end
  return keys
end

-- Returns the shards and nodes of a configuration, and the first owners of the slots.
function database.layout(config)
  local layout = { nodes = {}, shards = {}, members = {}, shard_of = {}, ranges = {} }
  local function add_nodes(shard, text)
    local names = {}
    for name in text:gmatch("[^,]+") do
      table.insert(names, name)
      table.insert(layout.nodes, name)
      layout.shard_of[name] = shard
    end
    return names
  end

  local shards = config.shards or "a=" .. table.concat(config.nodes, ",")
  for shard, text in shards:gmatch("(%w+)=(%S+)") do
    table.insert(layout.shards, shard)
    layout.members[shard] = add_nodes(shard, text)
  end
  for shard, text in (config.spares or ""):gmatch("(%w+)=(%S+)") do add_nodes(shard, text) end

  local ranges = config.slots or "0-16383=" .. layout.shards[1]
  for first, last, shard in ranges:gmatch("(%d+)-(%d+)=(%w+)") do
    table.insert(layout.ranges, { first = tonumber(first), last = tonumber(last), target = shard })
  end
  return layout
end

function database.new(config)
  local db = setmetatable(database.layout(config), Database)
  db.config = config
  db.cluster = config.cluster or new_cluster(flatten(db.nodes, config.others or {}))
  db.slack = slack(config.slack or SLACK_SECONDS)
  db.states, db.clients, db.key_count = {}, {}, 0
  db.keys, db.values, db.possible = {}, {}, {}
  return db
end

-- Returns the variables that set a cluster apart.
local function describe(db)
  local settings = {}
  for name, value in pairs(db:environment(db.nodes[1])) do
    if name ~= "PEERS" then table.insert(settings, ('%s="%s"'):format(name, value)) end
  end
  table.sort(settings)
  table.insert(settings, 1, table.concat(db.nodes, ", ") .. " in PEERS")
  return table.concat(settings, ", and ")
end

function database.launch(config)
  local db = database.new(config)
  local function launch()
    db:start()
    db:wait_until_ready()
  end

  -- The rules of the first star are about these very steps.
  if current_star() == 1 then launch() else with_hint(LAUNCH_HINT:format(describe(db)), launch) end
  return db
end

-- Nodes

function Database:environment(node)
  local peers = {}
  for index, peer in ipairs(self.nodes) do
    peers[index] = peer .. "=" .. self.cluster:address(node, peer)
  end

  local config = self.config
  local env = { SHARDS = config.shards, SLOTS = config.slots, SPARES = config.spares }
  env.PEERS = table.concat(peers, ",")
  for name, value in pairs(config.env or {}) do env[name] = value and tostring(value) or nil end
  return env
end

function Database:running(nodes)
  return filter(nodes or self.nodes, function(node) return self.states[node] == "running" end)
end

-- Returns the given nodes, or else all whose state `applies` accepts, and sets their state.
local function change_state(db, state, applies, ...)
  local nodes = flatten(...)
  if select("#", ...) == 0 then
    nodes = filter(db.nodes, function(node) return applies(db.states[node]) end)
  end
  for _, node in ipairs(nodes) do
    db.states[node] = state
    if not state then db:disconnect(node) end
  end
  return nodes
end

local function is_up(state) return state ~= nil end

function Database:start(...)
  local nodes = change_state(self, "running", function(state) return not state end, ...)
  for _, node in ipairs(nodes) do
    self.cluster:start(node, { program = "server", env = self:environment(node) })
  end
  for _, node in ipairs(nodes) do self.cluster:wait_for_port(node) end
end

function Database:kill(...)
  self.cluster:kill(unpack(change_state(self, nil, is_up, ...)))
end

function Database:lose_power(...)
  self.cluster:lose_power(unpack(change_state(self, nil, is_up, ...)))
end

function Database:pause(...)
  local function applies(state) return state == "running" end
  self.cluster:pause(unpack(change_state(self, "paused", applies, ...)))
end

function Database:resume(...)
  local function applies(state) return state == "paused" end
  self.cluster:resume(unpack(change_state(self, "running", applies, ...)))
end

function Database:skip_hours()
  if not fast_forward() then return end
  local nodes = self:running()
  self:pause(nodes)
  note("two hours pass")
  sleep(7300)
  self:resume(nodes)
end

-- Commands

function Database:client(name, node)
  return resp.connect(self.cluster, name, node)
end

function Database:disconnect(node)
  if self.clients[node] then self.clients[node]:close() end
  self.clients[node] = nil
end

local function call(db, node, command, seconds, is_quiet)
  db.clients[node] = db.clients[node] or db:client("client", node)
  db.clients[node].quiet = is_quiet
  local reply = db.clients[node]:call(command, seconds)

  -- A late reply would be mistaken for that of the next command.
  if resp.is_error(reply) and reply.missing then db:disconnect(node) end
  return reply
end

function Database:call(node, command, seconds)
  return call(self, node, command, (seconds or COMMAND_SECONDS) + self.slack)
end

function Database:eventually(seconds, condition)
  local deadline = now() + seconds + self.slack
  while true do
    local is_last = now() >= deadline
    local result = condition()
    if result or is_last then return result or nil end
    sleep(POLL_SECONDS)
  end
end

local function check_final(node, command, reply, seconds)
  if resp.is_final(reply) then return reply end
  highlight()
  default_hint(NO_REPLY_HINT)
  fail("%s did not complete %s within %g s. The last attempt got %s.",
    node, resp.describe(command), seconds, resp.show(reply))
end

function Database:execute(node, command, seconds)
  local reply
  seconds = seconds or COMMAND_SECONDS
  self:eventually(seconds, function()
    reply = self:call(node, command, seconds)
    return not resp.is_refused(reply)
  end)
  return check_final(node, command, reply, seconds)
end

-- Also returns whether any attempt had an unknown outcome.
function Database:retry(node, command, seconds)
  seconds = seconds or RECOVERY_SECONDS
  local deadline, was_unknown = now() + seconds + self.slack, false
  while now() < deadline do
    local reply = self:call(node, command, ATTEMPT_SECONDS)
    if resp.is_final(reply) then return reply, was_unknown end
    was_unknown = was_unknown or resp.is_unknown(reply)
    sleep(POLL_SECONDS)
  end

  -- The cluster had until now to recover, so this attempt gets the time of any other command.
  return check_final(node, command, self:call(node, command), seconds), was_unknown
end

function Database.check_reply(_, node, command, reply, wanted)
  if resp.same(reply, wanted) then return reply end
  highlight()
  check_safety(false, "%s replied to %s with %s instead of %s.",
    node, resp.describe(command), resp.show(reply), resp.show(wanted))
end

function Database:expect(node, command, wanted, seconds)
  return self:check_reply(node, command, self:execute(node, command, seconds), wanted)
end

function Database:expect_retried(node, command, wanted, seconds)
  return self:check_reply(node, command, (self:retry(node, command, seconds)), wanted)
end

function Database:expect_error(node, command, code)
  local reply = self:execute(node, command)
  if resp.is_error(reply, code) then return end
  highlight()
  fail("%s replied to %s with %s instead of an %s.", node, resp.describe(command),
    resp.show(reply), code and "-" .. code .. " error" or "error")
end

function Database:begin_increment(node, key)
  -- Each has its own amount, so that the reply of another command cannot pass for it.
  self.increment_count = (self.increment_count or 0) + 1
  local amount = 100 + self.increment_count
  local client = self:client("client " .. self.increment_count, node)
  local command = { "INCRBY", key, amount }
  client:send(command)
  return { client = client, command = command, key = key, amount = amount }
end

function Database.await_increment(_, increment, seconds)
  if not increment.reply or resp.is_error(increment.reply) and increment.reply.is_silence then
    increment.reply = increment.client:await(seconds)
  end
  return increment.reply
end

function Database:check_increment(increment, node)
  local reply, text = self:await_increment(increment, 0), resp.describe(increment.command)
  if resp.is_final(reply) then
    self:check_reply(increment.client.node, increment.command, reply, increment.amount)
  end

  local value = self:retry(node, { "GET", increment.key })
  local is_applied = value == tostring(increment.amount)
  if is_applied and not resp.is_refused(reply) then return value end
  if value == null and not resp.is_final(reply) then return value end
  highlight()
  check_safety(false, "%s was sent once, and got %s. The key's value is now %s.",
    text, resp.show(reply), resp.show(value))
end

-- State of the cluster

function Database:info(node)
  local reply = call(self, node, { "INFO" }, COMMAND_SECONDS + self.slack, true)
  check_with_hint("INFO needs no other node. Does every node reply to it at once, by itself?",
    type(reply) == "string", "%s replied to INFO with %s.", node, resp.show(reply))

  local fields = {}
  for name, value in reply:gmatch("([^:\r\n]+):([^\r\n]*)\r\n") do fields[name] = value end
  return fields
end

function Database:leader(shard, among, seconds)
  among, seconds = among or self:running(self.members[shard or "a"]), seconds or RECOVERY_SECONDS
  local leaders
  self:eventually(seconds, function()
    leaders = filter(among, function(node) return self:info(node).role == "leader" end)
    return #leaders == 1
  end)

  local names = table.concat(among, ", ")
  if #leaders ~= 1 then default_hint(NO_LEADER_HINT) end
  check(#leaders > 0, "After %s s, none of %s has the line role:leader in INFO.", seconds, names)
  check(#leaders == 1, "After %s s, %s all report role:leader.",
    seconds, table.concat(leaders, ", "))
  note(leaders[1] .. " reports role:leader")
  return leaders[1], database.without(among, leaders[1])
end

function Database:catch_leader(nodes, seconds)
  local deadline = now() + seconds
  while now() < deadline do
    for _, node in ipairs(nodes) do
      if self:info(node).role == "leader" then
        note(node .. " reports role:leader")
        return node
      end
    end
    sleep(QUICK_POLL_SECONDS)
  end
end

function Database:owner(key)
  local slot, owner = slots.of(key), nil
  for _, range in ipairs(self.ranges) do
    if range.first <= slot and slot <= range.last and range.source == owner then
      owner = range.target
    end
  end
  return owner
end

function Database:key_of(shard, prefix)
  for number = self.key_count + 1, self.key_count + KEY_TRIES_MAX do
    local key = (prefix or "key") .. number
    if self:owner(key) == shard then
      self.key_count = number
      return key
    end
  end
end

function Database:record_move(first, last, source, target)
  table.insert(self.ranges, { first = first, last = last, source = source, target = target })
end

function Database:move(node, first, last, source, target, seconds)
  local command, reply = { "MOVESLOTS", first, last, source, target }, nil
  seconds = seconds or RECOVERY_SECONDS

  -- An abandoned attempt might run after a later move, so each gets the full time.
  self:eventually(seconds, function()
    reply = self:call(node, command, seconds)
    return resp.is_final(reply)
  end)
  self:check_reply(node, command, check_final(node, command, reply, seconds), resp.OK)
  self:record_move(first, last, source, target)
end

-- Returns a function for the part of `seconds` that is left, in whole tenths.
local function countdown(seconds)
  local deadline = now() + seconds
  return function() return math.max(math.ceil((deadline - now()) * 10) / 10, 0) end
end

-- Returns the key that it has written to each shard.
function Database:wait_until_serving(nodes, seconds, shards)
  local left, probes = countdown(seconds or RECOVERY_SECONDS), {}
  nodes = flatten(nodes or self:running())
  routine("a write succeeds through " .. table.concat(nodes, ", "), function()
    for _, shard in ipairs(shards or self.shards) do
      probes[shard] = self:key_of(shard, "probe")
      for _, node in ipairs(probes[shard] and nodes or {}) do
        self:expect_retried(node, { "SET", probes[shard], "1" }, resp.OK, left())
      end
    end
  end)
  return probes
end

-- Polls LOCALGET until it returns `wanted`, or one of the `possible` values.
local function wait_for_copy(db, node, key, wanted, seconds, possible)
  local command, reply = { "LOCALGET", key }, nil
  local is_current = db:eventually(seconds, function()
    reply = db:call(node, command)
    return reply == wanted or possible and possible[reply]
  end)
  if is_current then return end

  highlight()
  default_hint(STALE_COPY_HINT)
  fail("After %g s, %s still replies to %s with %s instead of %s.",
    seconds, node, resp.describe(command), resp.show(reply), resp.show(wanted))
end

function Database:wait_until_ready(seconds)
  seconds = seconds or RECOVERY_SECONDS
  local left = countdown(seconds)
  routine("the running nodes serve commands, and have caught up", function()
    local probes = self:wait_until_serving(nil, seconds)
    for _, shard in ipairs(self.shards) do
      for _, node in ipairs(probes[shard] and self:running(self.members[shard]) or {}) do
        wait_for_copy(self, node, probes[shard], "1", left() + COMMAND_SECONDS)
      end
      if not probes[shard] then self:leader(shard, nil, left()) end
    end
  end)
end

-- Expected contents

local function write_command(key, value)
  return value == null and { "DEL", key } or { "SET", key, value }
end

function Database:record(key, value, reply)
  if not self.values[key] then
    table.insert(self.keys, key)
    self.values[key], self.possible[key] = null, {}
  end

  -- A write with an unknown outcome may take effect at any later time, even after another write.
  if resp.is_unknown(reply) then
    self.possible[key][value] = true
  elseif not resp.is_error(reply) then
    self.values[key] = value
  end
end

local function check_written(db, node, command, reply)
  if command[1] == "SET" then return db:check_reply(node, command, reply, resp.OK) end
  if reply ~= 0 then db:check_reply(node, command, reply, 1) end
end

function Database:set(node, key, value, seconds)
  local command = write_command(key, value)
  local reply, was_unknown = self:retry(node, command, seconds)
  check_written(self, node, command, reply)
  self:record(key, value)
  if was_unknown then self.possible[key][value] = true end
end

function Database:try_set(node, key, value, seconds)
  local command = write_command(key, value)
  local reply = call(self, node, command, seconds or COMMAND_SECONDS)
  if resp.is_final(reply) then check_written(self, node, command, reply) end
  self:record(key, value, reply)
  return reply
end

function Database:load(node, keys, size)
  note(("a client sets %d keys through %s, to values of %d bytes"):format(#keys, node, size))
  self.load_count = (self.load_count or 0) + 1
  local function value_of(key)
    local piece = ("%d/%s;"):format(self.load_count, key)
    return piece:rep(math.ceil(size / #piece)):sub(1, size)
  end

  local client, failed = self:client("loader", node), {}
  client.quiet = true
  for first = 1, #keys, PIPELINE_COMMANDS do
    local commands = {}
    for index = first, math.min(first + PIPELINE_COMMANDS - 1, #keys) do
      table.insert(commands, { "SET", keys[index], value_of(keys[index]) })
    end
    client:send_all(commands)

    for _, command in ipairs(commands) do
      local reply = client:await(COMMAND_SECONDS + self.slack)
      self:record(command[2], command[3], reply)
      if not resp.same(reply, resp.OK) then table.insert(failed, command) end
      if resp.is_error(reply) and reply.missing then client:close() end
    end
  end
  client:close()

  for _, command in ipairs(failed) do self:set(node, command[2], command[3]) end
end

function Database:check_value(node, command, reply)
  local key = command[2]
  if self.possible[key][reply] then return reply end
  return self:check_reply(node, command, reply, self.values[key])
end

function Database:verify(node, keys, seconds)
  for _, key in ipairs(keys or self.keys) do
    local command = { "GET", key }
    self:check_value(node, command, (self:retry(node, command, seconds)))
  end
end

function Database:verify_copy(node, keys, seconds)
  local left = countdown(seconds or COMMAND_SECONDS)
  for _, key in ipairs(keys or self.keys) do
    if self:owner(key) == self.shard_of[node] then
      wait_for_copy(self, node, key, self.values[key], left(), self.possible[key])
    else
      wait_for_copy(self, node, key, null, left())
    end
  end
end

return database
