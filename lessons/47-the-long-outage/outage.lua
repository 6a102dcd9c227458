-- An outage that outlasts any plausible retry limit or expiry. Later lessons include this file too.
--
-- Simulating every timer of a day would take minutes. So the nodes are paused again and again, and
-- after each pause, every overdue timer fires once.

local Outage = {}

-- Limit: In a test that covers a day, squall saves time by pausing the nodes for 80 s, 1,100 times
--   in a row. Their overdue timers fire after each pause.
Outage.ROUNDS = 1100
local PAUSE_SECONDS = 80
Outage.SECONDS = Outage.ROUNDS * PAUSE_SECONDS

-- Lets a day pass for the node under test, and calls the optional `action` before each pause. In
-- real time, does nothing, which makes the star provisional.
function Outage.pass_day(action)
  if not fast_forward() then return end

  for round = 1, Outage.ROUNDS do
    if action then action(round) end
    pause_for(PAUSE_SECONDS)
  end
  note("a day has passed")
  highlight()
end

-- Pauses all nodes of a cluster at once, and then routes the messages of their overdue timers.
function Outage.pause_cluster(cluster, seconds)
  for _, name in ipairs(cluster.names) do cluster.copies[name]:pause_for(seconds) end
  cluster.time = cluster.time + seconds
  sleep(seconds)
  cluster:settle()
end

-- Like `pass_day`, for a cluster.
function Outage.pass_day_in(cluster, action)
  for round = 1, Outage.ROUNDS do
    if action then action(round) end
    Outage.pause_cluster(cluster, PAUSE_SECONDS)
  end
  note("a day has passed")
  highlight()
end

return Outage
