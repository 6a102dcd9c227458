local shared = include "6"
local begin, broadcast, read = shared.begin, shared.broadcast, shared.read
local deliver, idle = shared.deliver, shared.idle

-- Anti-entropy sends known values on purpose.
exclude "A node forwards only values that are new to it."

-- The nodes whose resending is tested.
shared.senders = { "n1" }

-- A value that can be recognized in messages of any design.
local MARKER = 54321

local function has_marker(message)
  return show(message.body):find("%f[%d]" .. MARKER .. "%f[%D]")
end

-- Isolates a node with one value for minutes. Returns an early message that resends the value.
local function isolate(name)
  begin(name)
  broadcast(MARKER)
  highlight()
  idle(5)
  local resent = receive(has_marker, 10)
  idle(310)
  return resent
end

-- A node may stop resending a value, provided that an exchange with its peer still repairs it.
local function check_repair(name, other)
  begin(other)
  local requests = receive_all({ dest = name }, 60)
  isolate(name)
  deliver(requests)
  if receive(has_marker, 30) then return end
  local sent = receive_all({ dest = other }, 30)
  begin(other)
  sleep(2.37) -- ends between the node's timers
  clear()
  deliver(sent)
  if receive({ dest = name }, 0) then skip("Repair takes a round trip.") end
  check(read()[MARKER], "After a partition of five minutes, %s no longer resends the value %s.",
    name, MARKER)
end

rule("Nodes keep resending, however long a partition lasts.", function()
  hint [[A partition can last for any length of time. Does your node give up on a value or a peer,
    or wait longer and longer between attempts?]]
  local is_sending = false
  for _, name in ipairs(shared.senders) do
    local resent = isolate(name)
    if resent and not receive(has_marker, 30) then check_repair(name, resent.dest) end
    is_sending = is_sending or resent or receive({}, 900)
  end
  -- It is enough that one node starts the exchanges.
  for _, name in ipairs(shared.nodes) do
    if is_sending then return end
    isolate(name)
    is_sending = receive({}, 900)
  end
  check(is_sending, "After a partition of five minutes, no node sends anything.")
end)

rule("Anti-entropy covers old values as well as recent ones.", function()
  hint [[A peer may have missed any number of values. Does your node keep and resend all of them, or
    only some?]]
  local sender = shared.nodes[1]
  begin(sender)
  for value = 0, 299 do broadcast(value) end
  idle(30)
  local sent = receive_all({}, 10)
  if #sent == 0 then skip("The node waits for its peers to ask.") end
  if #sent > 1000 then skip("The node retries each value separately.") end
  begin(sent[1].dest)
  deliver(sent)
  sleep(2.37) -- ends between the node's timers
  local _, count = read()
  if count > 250 then return end
  clear()
  deliver(sent)
  if count == 0 or receive({ dest = sender }, 0) then skip("Repair takes a round trip.") end
  fail("In the ten seconds after a partition, %s resent only %d of its 300 values.",
    sender, count)
end)

-- Starts a node whose set has the same size, sum, minimum and maximum as those of the others. Only
-- the first node has the marker.
local function begin_with_similar_set(index)
  local offset = 137 * (index - 1)
  begin(shared.nodes[index])
  for _, value in ipairs { 3, MARKER - offset, 20468 + offset, 60000 } do broadcast(value) end
  idle(5)
end

-- Identifies a message regardless of when it was sent.
local function identify(message)
  local body = {}
  for field, value in pairs(message.body) do body[field] = value end
  body.msg_id, body.in_reply_to = nil, nil
  return show { message.src, message.dest, body }
end

-- Numbers of this size lose digits in Lua.
local function has_huge_number(text)
  return text:find(("%d"):rep(16)) or text:find("%de%+?%d")
end

-- Plays the recorded messages of its peers to a node for 30 s, and records the node's own. Returns
-- false if it sends the marker, or anything that cannot be replayed.
local function replay(name, recording)
  local requests, is_replayable, count = {}, true, 0
  local remove = on({ dest = function(dest) return dest ~= name end }, function(message)
    local id, cause = identify(message), requests[message.body.in_reply_to]
    count = count + 1
    if has_marker(message) or has_huge_number(id) or count > 2000 then is_replayable = false end
    if not is_replayable then return end
    if cause then
      message.body.in_reply_to = nil
      recording.responses[cause] = message.body
    elseif not recording.seen[id] then
      table.insert(recording.messages, message)
    end
    if not recording.seen[id] then recording.seen[id], recording.has_grown = true, true end
    if recording.responses[id] then reply(message, recording.responses[id]) end
  end)
  for _ = 1, 30 do
    for _, message in ipairs(is_replayable and recording.messages or {}) do
      if message.dest == name then
        if message.body.msg_id then
          table.insert(requests, identify(message))
          message.body.msg_id = #requests
        end
        send(message.src, message.body)
      end
    end
    sleep(1)
  end
  remove()
  return is_replayable
end

-- The nodes take turns, until the marker spreads or none has anything new to send.
rule("Anti-entropy repairs any difference between two sets.", function()
  hint [[Different sets can have the same size, sum or largest value. How does your node conclude
    that a peer lacks nothing? Does it resend its values otherwise?]]
  if #shared.nodes > 3 then return end -- each turn starts a process
  local recording = { messages = {}, responses = {}, seen = {} }
  for _ = 1, 4 do
    recording.has_grown = false
    for index, name in ipairs(shared.nodes) do
      begin_with_similar_set(index)
      if not replay(name, recording) then return end
      if index > 1 and has_marker { body = call("c1", { type = "read" }) } then return end
    end
    check(recording.has_grown, "Each node got four values during a partition, and only n1 got %s. "
      .. "The partition has healed, but n1 does not resend that value.", MARKER)
  end
end)

rule("A value is durable before it is acknowledged.", function()
  hint [[Is each value on disk before your node replies with broadcast_ok? Does the node load all of
    them when it starts?]]
  begin("n1")
  for last, newest in ipairs(shared.values) do
    broadcast(newest)
    restart()
    local values = read()
    for _, value in ipairs { unpack(shared.values, 1, last) } do
      check(values[value], "The value %s was lost in a restart.", value)
    end
  end
end, 3)

return shared
