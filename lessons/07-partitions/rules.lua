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
