-- Clients' requests are visible here only when a follower forwards them.

local APPEND = include("s9").APPEND
local FORWARD = { path = "/raft/forward" }
local HAS_RESULT = { [200] = true, [404] = true, [412] = true }

invariant("A leader returns no result without consulting other nodes.", function()
  hint [[A leader may have been deposed without knowing it. Does every command wait for a majority,
    even a read or a command that would change nothing?]]
  local contacts, on_arrival = {}, {}
  local function count(message) contacts[message.dest] = (contacts[message.dest] or 0) + 1 end
  on_receive({ request = APPEND }, count)
  -- A deposed leader learns the outcome from its successor.
  on_receive(APPEND, count)
  on_receive(FORWARD, function(request) on_arrival[request.id] = contacts[request.dest] end)
  on_send({ request = FORWARD }, function(response)
    local before = on_arrival[response.request.id]
    check(not (before and HAS_RESULT[response.status]) or contacts[response.src] > before,
      "%s returned the result of %s before any node could confirm it.",
      response.src, response.request.body)
  end)
end)
