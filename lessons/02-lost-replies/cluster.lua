-- Runs real copies of the learner's node on a scripted network, so that a rule can test a program
-- without knowing its messages. Later lessons include this file too.

-- The clocks advance in steps of this length, which is also the longest delay of a message.
local STEP_SECONDS = 0.05
-- More messages than this in one step fail the rule, because time would never advance.
local BURST_MAX = 100000
-- An outage ends early after this many messages, which limits the cost of frequent retries.
local LOST_MAX = 30000
local RESPONSE_SECONDS = 5

local Cluster = {}
Cluster.__index = Cluster

function Cluster.require_virtual_time()
  if is_virtual then return end
  skip("The node runs in real time, and this rule needs long waits. "
    .. "Use the timers of squall's library instead of threads, sleep or timers of your own.")
end

-- Starts the nodes in `running`, or all `names`. A rule that has called `start` must first call
-- `kill`, or that node would keep running too. The rule may then set two fields:
-- `filter(message)` returns whether to deliver a message between two nodes, and
-- `serve(message)` returns the body of the response to a request for a service.
function Cluster.start(names, running)
  local cluster = setmetatable({
    names = running or names,
    copies = {},
    origins = {}, -- each copy's clock when `time` was 0
    time = 0,
    delivered = {}, -- the messages between nodes that have passed the filter
    responses = {}, -- the bodies of the responses to clients, by the msg_id of the request
    last_id = 0,
  }, Cluster)

  note("new nodes start, and exchange their own messages: " .. table.concat(cluster.names, ", "))
  for _, name in ipairs(cluster.names) do cluster.copies[name] = start_copy(name, names) end
  for name, copy in pairs(cluster.copies) do cluster.origins[name] = copy:now() end
  cluster.began = now()
  return cluster
end

function Cluster:stop()
  for _, name in ipairs(self.names) do self.copies[name]:stop() end
end

-- Delivers a message regardless of the filter.
function Cluster:deliver(message)
  self.copies[message.dest]:send { src = message.src, dest = message.dest, body = message.body }
end

function Cluster:route(message)
  if message.dest == message.src then
    self:deliver(message)
  elseif self.copies[message.dest] then
    if self.filter and not self.filter(message) then return end
    table.insert(self.delivered, message)
    self:deliver(message)
  elseif message.dest:find("^c%d") then
    self.responses[message.body.in_reply_to or 0] = message.body
  elseif self.serve then
    local body = self.serve(message)
    body.in_reply_to = message.body.msg_id
    self:deliver { src = message.dest, dest = message.src, body = body }
  end
end

-- Advances every clock to `time`, and returns the messages that the nodes have sent.
function Cluster:collect()
  local messages = {}
  for _, name in ipairs(self.names) do
    local copy = self.copies[name]
    repeat
      local message = copy:receive(math.max(0, self.origins[name] + self.time - copy:now()))
      messages[#messages + 1] = message
    until not message or #messages > BURST_MAX
  end
  return messages
end

-- Routes messages until none is in flight.
function Cluster:settle()
  local count = 0
  repeat
    local messages = self:collect()
    count = count + #messages
    check(count <= BURST_MAX, "The nodes are in an endless exchange of messages.")
    for _, message in ipairs(messages) do self:route(message) end
  until #messages == 0
end

function Cluster:run(seconds, step)
  step = step or STEP_SECONDS
  self:settle()
  for _ = 1, math.floor(seconds / step + 0.5) do
    self.time = self.time + step
    self:settle()
  end

  -- The steps that a failure shows take their times from the rule's own clock.
  sleep(math.max(0, self.began + self.time - now()))
end

-- Runs for up to `seconds`, and calls `is_done` once a second. Returns whether it became true.
function Cluster:run_until(seconds, is_done)
  for _ = 1, seconds do
    self:run(1)
    if is_done() then return true end
  end
  return false
end

-- Drops all messages between nodes while the optional `action` runs, and for `seconds` after it.
function Cluster:partition(seconds, action)
  local began = self.time
  local lost = 0
  note("a partition isolates every node")
  self.filter = function()
    lost = lost + 1
    return false
  end

  if action then action() end
  for _ = 1, seconds do
    if lost > LOST_MAX then break end
    self:run(1, 1)
  end

  self.filter = nil
  note(("the partition heals after %.0f s"):format(self.time - began))
  highlight()
end

-- Lets one node run alone, so that its clock stays ahead of the others.
function Cluster:advance_clock(name, seconds)
  note(("%s has started %s s before the others"):format(name, seconds))
  self.origins[name] = self.origins[name] + seconds
  self:settle()

  -- In real time, the other clocks have advanced as well.
  for other, copy in pairs(self.copies) do self.origins[other] = copy:now() - self.time end
end

-- Sends a client's request without waiting. Returns the index of its response in `responses`.
function Cluster:request(name, body, client)
  self.last_id = self.last_id + 1
  local message = { src = client or "c1", dest = name, body = { msg_id = self.last_id } }
  for field, value in pairs(body) do message.body[field] = value end

  note(("%s sends %s to %s"):format(message.src, show(body), name))
  self.responses[message.body.msg_id] = nil
  self:deliver(message)
  return message.body.msg_id
end

-- Sends a client's request, and returns the body of the response, which may be an error.
function Cluster:try_call(name, body)
  local id = self:request(name, body)
  local deadline = self.time + RESPONSE_SECONDS
  self:settle()
  while not self.responses[id] and self.time < deadline do self:run(STEP_SECONDS) end

  local response = self:check(self.responses[id], "%s did not respond to %s.", name, body.type)
  response.msg_id, response.in_reply_to = nil, nil
  note(("%s responds with %s"):format(name, show(response)))
  return response
end

-- Like `try_call`, but the request must succeed.
function Cluster:call(name, body)
  local response = self:try_call(name, body)
  self:check(response.type ~= "error", "%s responded to %s with %s.", name, body.type, response)
  return response
end

local function is_exact(value)
  if is_number(value) then return math.abs(value) < 2 ^ 53 end
  for _, part in pairs(type(value) == "table" and value or {}) do
    if not is_exact(part) then return false end
  end
  return true
end

-- Like `check`, but does not blame the program if Lua has rounded a number in its messages.
function Cluster:check(condition, text, ...)
  if not condition and not is_exact(self.delivered) then
    skip("The nodes exchange integers of more than 53 bits, which this rule cannot relay exactly. "
      .. "Send them as strings.")
  end
  return check(condition, text, ...)
end

return Cluster
