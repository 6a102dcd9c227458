-- A cluster of caches whose database counts its reads, and whose messages a rule can delay.

local Cluster = include("2", "cluster.lua")
local apply = include("53", "database.lua")

local RESPONSE_SECONDS = 5
local STEP_SECONDS = 0.05
local UNFINISHED_HINTS = {
  read = [[Does every read get a value: after a hit, after a miss, and after it has waited for a
    load, even an invalidated one?]],
  write = [[Does a write reply once every peer has confirmed? For the third star, it must also
    succeed if one has not.]],
}

local Caches = setmetatable({}, Cluster)
Caches.__index = Caches

function Caches.start(names)
  Cluster.require_virtual_time()
  local caches = setmetatable(Cluster.start(names), Caches)
  caches.values = {}
  caches.loads = 0
  return caches
end

function Caches:route(message)
  if self.holding and matches(message, self.holding.pattern) then
    note(("%s from %s to %s is delayed"):format(show(message.body), message.src, message.dest))
    table.insert(self.holding.messages, message)
  elseif message.dest == "lin-kv" then
    if message.body.type == "read" then self.loads = self.loads + 1 end
    local body = apply(self.values, message.body)
    body.in_reply_to = message.body.msg_id
    self:route { src = "lin-kv", dest = message.src, body = body }
  elseif message.src == "lin-kv" then
    self:deliver(message)
  else
    Cluster.route(self, message)
  end
end

-- Sends a request, and runs for one step. Messages that match the optional pattern are held until
-- `finish` is called with the result.
function Caches:begin(name, body, pattern)
  local pending = { name = name, type = body.type, pattern = pattern, messages = {} }
  self.holding = pattern and pending
  pending.id = self:request(name, body)
  self:run(STEP_SECONDS)
  self.holding = nil
  return pending
end

function Caches:has_succeeded(pending)
  return matches(self.responses[pending.id] or {}, { type = pending.type .. "_ok" })
end

function Caches:release(pending)
  while #pending.messages > 0 do
    local message = table.remove(pending.messages, 1)
    note(("the delayed %s reaches %s"):format(show(message.body), message.dest))
    self:route(message)
  end
  self:settle()
end

-- Releases a request's messages, and returns whether it then succeeds.
function Caches:try_finish(pending)
  self:release(pending)
  local deadline = self.time + RESPONSE_SECONDS
  while not self.responses[pending.id] and self.time < deadline do self:run(STEP_SECONDS) end

  local response = self.responses[pending.id]
  if response then note(("%s responds with %s"):format(pending.name, show(response))) end
  return self:has_succeeded(pending)
end

-- Like `try_finish`, but the request must succeed. Returns the value of a read.
function Caches:finish(pending)
  check_with_hint(UNFINISHED_HINTS[pending.type], self:try_finish(pending),
    "The %s at %s did not succeed.", pending.type, pending.name)
  return self.responses[pending.id].value
end

-- Like `call`, with a hint that fits a request without a result. Returns the value of a read.
function Caches:perform(name, body)
  return self:finish { name = name, type = body.type, messages = {}, id = self:request(name, body) }
end

function Caches:expect(name, key, expected)
  local value = self:perform(name, { type = "read", key = key })
  check(equal(value, expected), "%s returned %s for key %s, but the database has %s.",
    name, show(value), key, show(expected))
end

function Caches:isolate(name)
  note(("a partition isolates %s from the other nodes"):format(name))
  self.filter = function(message) return message.src ~= name and message.dest ~= name end
end

return Caches
