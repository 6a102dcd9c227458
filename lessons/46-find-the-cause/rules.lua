-- These rules reject changes that only hide a symptom. A broken rule is reported in place of a
-- failed run, so none may fail for the starter's bug of its own star: the learner debugs that run.

local Outage = include("2", "outage.lua")

local NODES = { "n1", "n2", "n3" }
-- Limit: A node resends an unacknowledged value at least every 2 s.
local RESEND_SECONDS = 2

local function begin()
  start { nodes = NODES, empty = true }
  local topology = { n1 = { "n2", "n3" }, n2 = { "n1", "n3" }, n3 = { "n1", "n2" } }
  call("c0", { type = "topology", topology = topology })
end

local function containing(wanted)
  return function(values)
    for _, value in ipairs(type(values) == "table" and values or {}) do
      if value == wanted then return true end
    end
    return false
  end
end

local function broadcast(value)
  call("c1", { type = "broadcast", message = value })
end

local function has_value(value)
  return containing(value)(call("c1", { type = "read" }).messages)
end

local function await(kind, peer, value)
  local pattern = { dest = peer, body = { type = kind, values = containing(value) } }
  return receive(pattern, RESEND_SECONDS + 0.1)
end

local function expect_tell(peer, value)
  check(await("tell", peer, value), "%s lacks %s, but got no tell with that value.", peer, value)
end

local function acknowledge(peer, values)
  send(peer, { type = "ack", values = values })
  sleep(0.01 + slack(0.3))
  clear()
end

local function tell(values)
  clear()
  send("n2", { type = "tell", values = values })
  local last = values[#values]
  check(await("ack", "n2", last), "The node did not acknowledge %s.", last)
end

rule("A node resends a value until that peer acknowledges it, and no longer.", function()
  hint "Does your node add each new value to pending for every peer, and send it on the timer?"
  begin()
  broadcast(5)
  expect_tell("n2", 5)
  broadcast(0)
  broadcast(9)
  expect_tell("n2", 0)
  expect_tell("n2", 9)

  hint [[An ack can arrive late or twice. It confirms the values that it lists, for the peer that
    sent it. Does your node remove exactly those from pending?]]
  acknowledge("n2", { 5 })
  acknowledge("n2", { 5 })
  expect_tell("n2", 0)
  expect_tell("n2", 9)
  check(not await("tell", "n2", 5), "The node sent 5 to n2 again after its acknowledgment.")

  hint [[A peer can be unreachable for any length of time. Does a value leave pending for any reason
    other than that peer's ack?]]
  if fast_forward() then Outage.lose_messages() end
  clear()
  expect_tell("n3", 5)
end)

rule("A node stores and acknowledges every value in a batch.", function()
  hint [[A batch can mix known and new values in any order. If it has only known ones, the earlier
    ack may have been lost. What does your node do in each case?]]
  begin()
  tell { 5 }
  tell { 5 }

  -- The star's first run exposes a node that ignores this value.
  tell { 5, 9 }
  if not has_value(9) then return end

  tell { 5, 7, 9 }
  tell { 0, 5 }
  for _, value in ipairs { 0, 5, 7 } do
    check(has_value(value), "The node received %s, but did not store it.", value)
  end
end)

rule("A restarted node keeps its values, and delivers all that are outstanding.", function()
  hint [[Is a value on disk before your node acknowledges it? After a restart, which of its values
    may each peer still lack?]]
  begin()
  tell { 100 }
  for value = 0, 30 do broadcast(value) end
  restart()
  clear()
  for _, value in ipairs { 0, 30, 100 } do
    check(has_value(value), "The value %s was lost in a restart.", value)
  end

  -- The star's first run exposes a node that sends nothing.
  if not receive({ body = { type = "tell" } }, RESEND_SECONDS) then return end
  for value = 0, 30 do
    expect_tell("n2", value)
    expect_tell("n3", value)
  end
end, 3)
