-- The messages between nodes are the learner's design, so n2 is a mirror image of n1: it sends
-- whatever n1 sends to it, with the two names exchanged.

-- Discards all messages for a long time, which is affordable only in virtual time.
local function idle(seconds)
  if not is_virtual then skip("The node runs in real time.") end
  note(seconds .. " seconds pass, and all messages are lost")
  local remove = on({}, function() end)
  sleep(seconds)
  remove()
  clear()
end

local EPOCH, DAY = 1767225600, 86400
local has_replied = false

-- Also sets back every time of day by `lag` seconds, whatever its unit. `other` is n2 by default.
local function mirror(value, lag, other)
  other = other or "n2"
  if type(value) == "table" then
    local image = is_list(value) and list {} or {}
    for key, part in pairs(value) do image[mirror(key, 0, other)] = mirror(part, lag, other) end
    return image
  end
  for _, unit in ipairs(type(value) == "number" and { 1, 1e3, 1e6, 1e9 } or {}) do
    if math.abs(value / unit - EPOCH) < DAY then return value - lag * unit end
  end
  return value == "n1" and other or value == other and "n1" or value
end

-- Lets n1 talk to n2 for a while, and returns the view of n1 as a set. n3 is silent.
local function view_after(seconds, lag)
  if not is_virtual then skip("The node runs in real time.") end
  for _ = 1, seconds * 100 do
    for _, message in ipairs(receive_all({ dest = "n2" }, 0.01)) do
      has_replied = has_replied or message.body.in_reply_to ~= nil
      send("n2", mirror(message.body, lag))
    end
  end
  local view = {}
  for _, name in ipairs(call("c1", { type = "members" }).alive) do view[name] = true end
  return view
end

rule("A node that has been silent from the start is dead.", function()
  hint [[What does your node assume about a peer that has sent nothing yet? When does the timeout
    for that peer start?]]
  start()
  local view = view_after(10, 0)
  if not view.n2 then skip("The nodes do not all behave alike.") end
  check(not view.n3, "n1 has received nothing about n3 for 10 seconds, but still lists it.")
  hint "A node gets no heartbeats from itself. Does its view include it anyway?"
  check(view.n1, "n1 does not list itself.")
end)

rule("Nodes keep contacting the dead, however long a partition lasts.", function()
  hint [[After a long partition, each side considers the other dead. Does your node ever stop
    sending to a dead peer?]]
  for _, name in ipairs { "n1", "n2" } do
    start { name = name }
    idle(300)
    if receive({}, 20) then return end
  end
  fail("After a partition of five minutes, n1 and n2 send nothing, so they cannot reunite.")
end)

rule("A node measures timeouts on its own clock.", function()
  hint [[Clocks can disagree by any amount. Does your node compare a time from a peer's message with
    its own clock?]]
  start()
  if not view_after(15, 0).n2 or has_replied then skip("The node does not use heartbeats.") end
  restart()
  check(view_after(15, 3600).n2, "n1 declared n2 dead, because the clock of n2 is an hour behind.")
end)

rule("A dead node stays dead, however long it is silent.", function()
  hint [[Peers may keep passing on a dead node's last counter. If your node forgets that counter,
    can it still tell that the next copy is old?]]
  if not is_virtual then skip("The node runs in real time.") end
  start()
  local CRASH_SECOND, was_dead, in_flight = 10, false, {}
  -- Messages are delayed, so n2 repeats what n1 knew a second or two ago.
  for second = 1, 620 do
    local arriving = in_flight
    in_flight = receive_all({}, 1)
    for _, message in ipairs(arriving) do
      if message.body.in_reply_to then return end -- probes would time out
      if message.dest == "n2" or message.dest == "n3" and second <= CRASH_SECOND then
        send(message.dest, mirror(message.body, 0, message.dest))
      end
    end
    if second >= CRASH_SECOND + 10 then
      local view = view_after(0, 0)
      check(not (was_dead and view.n2 and view.n3),
        "n3 crashed %s seconds ago. n1 declared it dead, but now lists it again.",
        second - CRASH_SECOND)
      was_dead = was_dead or not view.n3
    end
  end
end)
