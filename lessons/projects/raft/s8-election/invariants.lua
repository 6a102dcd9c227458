-- Raft's election, as seen in the HTTP messages between the nodes.

local VOTE = { path = "/raft/request-vote", body = { term = is_number } }
local APPEND = { path = "/raft/append-entries", body = { term = is_number } }
local GRANT = { request = VOTE, status = 200, body = { voteGranted = true } }

-- Returns a table whose missing values start as empty tables.
local function table_of_tables()
  return setmetatable({}, {
    __index = function(tables, key)
      tables[key] = {}
      return tables[key]
    end,
  })
end

invariant("A node votes only once in each term.", function()
  hint [[Is every vote on disk before the node sends anything, including a vote for itself? Does
    anything but a later term clear it?]]
  local votes = table_of_tables()
  local function record(term, voter, candidate)
    local first = votes[term][voter] or candidate
    check(first == candidate, "%s voted for both %s and %s in term %s.",
      voter, first, candidate, term)
    votes[term][voter] = candidate
  end
  on_send(VOTE, function(request) record(request.body.term, request.src, request.src) end)
  on_send(GRANT, function(vote) record(vote.request.body.term, vote.src, vote.dest) end)
end)

invariant("A node leads a term only with the votes of a majority in that term.", function()
  hint [[Does a candidate count only votes that were granted in its current term, each voter once?
    Does a leader step down when it enters a later term?]]
  local votes = table_of_tables()
  on_send(GRANT, function(vote) votes[vote.request.body.term][vote.src] = vote.dest end)
  on_send(APPEND, function(request)
    local count = 0
    for _, node in ipairs(nodes) do
      if node == request.src or votes[request.body.term][node] == request.src then
        count = count + 1
      end
    end
    check(2 * count > #nodes, "%s acted as the leader of term %s with %s of %s votes.",
      request.src, request.body.term, count, #nodes)
  end)
end)

invariant("A node adopts every later term, and rejects requests from earlier ones.", function()
  hint [[Does the node compare each request's term with its own before it does anything else? Is a
    new term on disk before any message carries it?]]
  -- Responses can overtake each other, so only the terms sent before a request's arrival count.
  local latest, on_arrival = {}, {}
  local function record(message)
    latest[message.src] = math.max(latest[message.src] or 0, message.body.term)
  end
  for _, pattern in ipairs { VOTE, APPEND } do
    on_send(pattern, record)
    on_receive(pattern, function(request) on_arrival[request.id] = latest[request.dest] end)
    on_send({ request = pattern, status = 200, body = { term = is_number } }, function(response)
      local body, term = response.body, response.request.body.term
      local known = math.max(term, on_arrival[response.request.id] or 0)
      check(body.term >= known, "%s had seen term %s, but responded with term %s.",
        response.src, known, body.term)
      check(term == known or body[pattern == VOTE and "voteGranted" or "success"] ~= true,
        "%s had reached term %s, but accepted a request from term %s.", response.src, known, term)
      record(response)
    end)
  end
end)

return { APPEND = APPEND, table_of_tables = table_of_tables }
