-- An outage that outlasts the usual retry limits and expiry times. Later lessons include this file
-- too. Such a wait is affordable only in virtual time.

local Cluster = include("2", "cluster.lua")

-- A little more than two hours.
local Outage = { SECONDS = 7300 }

-- An outage ends early after this many messages, which limits the cost of frequent retries.
local LOST_MAX = 80000
-- The interval at which that limit is checked.
local STEP_SECONDS = 10

-- Calls `step` until the outage is over. It returns the number of messages lost so far.
local function run(step)
  Cluster.require_virtual_time()
  local passed = 0
  repeat
    passed = passed + STEP_SECONDS
  until step() >= LOST_MAX or passed >= Outage.SECONDS
  return math.floor(passed / 60)
end

-- Discards the node's messages to `dest`, or to everyone but itself, for the length of an outage.
function Outage.lose_messages(dest)
  local lost = 0
  local function is_lost(message)
    return message.dest ~= message.src and (not dest or message.dest == dest)
  end
  local stop = on(is_lost, function() lost = lost + 1 end)

  local minutes = run(function()
    sleep(STEP_SECONDS)
    return lost
  end)
  stop()
  clear()
  note(("for %d minutes, all messages%s were lost"):format(minutes, dest and " to " .. dest or ""))
  highlight()
end

-- Cuts one node of a cluster off for the length of an outage. To save time, only its clock
-- advances. The optional `action` runs first, when the node is already cut off.
function Outage.isolate(cluster, name, action)
  local lost = 0
  local previous_filter = cluster.filter
  cluster.filter = function()
    lost = lost + 1
    return false
  end
  if action then action() end

  local minutes = run(function()
    cluster.origins[name] = cluster.origins[name] + STEP_SECONDS
    cluster:settle()
    return lost
  end)
  cluster.filter = previous_filter
  note(("%s was cut off for %d minutes, by its own clock"):format(name, minutes))
  highlight()
end

-- A number that can be recognized in messages of any design.
Outage.MARKER = 54321

-- Returns whether a message to another node contains that number.
function Outage.has_marker(message)
  return not message.dest:find("^c%d")
    and show(message.body):find("%f[%d]" .. Outage.MARKER .. "%f[%D]")
end

return Outage
