-- The safety rules of Raft's elections (§5.2), for nodes whose votes can be recognized.

local VOTE_TYPES = { vote = true, vote_ok = true, request_vote_ok = true }
local KNOWN_FIELDS = { type = true, granted = true }
local election = { vote_types = VOTE_TYPES, majority = math.floor(#nodes / 2) + 1 }
local has_other_design -- whether a vote may be something other than a promise to its recipient
local has_votes -- whether any vote has been recognized

-- Whether a field may mark a trial election, or address a vote to a third node.
local function changes_meaning(message, field, value)
  if KNOWN_FIELDS[field] then return false end
  if is_node(value) then return value ~= message.src and value ~= message.dest end
  return type(value) == "boolean" or type(value) == "string" and value:find("^[%a_-]+$")
    or field:find("pre") or field == "phase" or field == "round"
end

local function is_plain(message)
  for field, value in pairs(message.body) do
    has_other_design = has_other_design or changes_meaning(message, field, value)
  end
  return not has_other_design and is_number(message.body.term)
end

function election.is_request(message)
  return message.body.type == "request_vote" and is_plain(message)
end

function election.is_grant(message)
  return VOTE_TYPES[message.body.type] and message.body.granted == true and is_plain(message)
end

-- Whether a message supports a candidate or a leader in its term. Lesson 23 extends this.
election.is_support = election.is_grant

-- Whether a message shows that its sender leads its term. Lesson 23 replaces this.
function election.is_from_leader(message)
  return message.body.type == "leader_ok" and message.body.leader == message.src
end

-- Returns a table whose missing values are created as empty tables.
function election.table_of_tables()
  return setmetatable({}, {
    __index = function(tables, key)
      tables[key] = {}
      return tables[key]
    end,
  })
end

invariant("A node has one vote in each term.", function()
  hint [[Only a later term frees a vote, including a candidate's vote for itself. Does anything else
    make your node forget it, such as a message from the leader or a restart?]]
  local votes = election.table_of_tables()
  on_send(nil, function(message)
    local voter, term = message.src, message.body.term
    has_other_design = has_other_design or tostring(message.body.type):find("pre.?vote")
    local choice = election.is_request(message) and voter
      or election.is_grant(message) and message.dest
    if not choice then return end
    has_votes = has_votes or choice ~= voter
    votes[voter][term] = votes[voter][term] or choice
    check(votes[voter][term] == choice, "%s voted for both %s and %s in term %s.",
      voter, votes[voter][term], choice, term)
  end)
end)

invariant("A leader has votes from more than half of all nodes.", function()
  hint [[Does a candidate count only granted votes of its current term, and each voter once? Does it
    need more than half of all nodes?]]
  local voters = election.table_of_tables()
  on_receive(election.is_grant, function(vote)
    voters[vote.dest .. " " .. vote.body.term][vote.src] = true
  end)
  on_send(election.is_from_leader, function(message)
    local leader, term, count = message.src, message.body.term, 1
    if has_other_design or not has_votes or not is_number(term) then return end
    for voter in pairs(voters[leader .. " " .. term]) do
      if voter ~= leader then count = count + 1 end
    end
    check(count >= election.majority, "%s leads term %s with the votes of %s of %s nodes.",
      leader, term, count, #nodes)
  end)
end)

-- A response may be sent late or repeated, so it is judged by the arrival of its request.
invariant("A node never returns to an earlier term.", function()
  hint [[Does your node refuse every request from an earlier term? Can a late message or a restart
    lower its term?]]
  local latest, was_current = {}, election.table_of_tables()
  on_receive(nil, function(message)
    local node, term = message.dest, message.body.term
    if is_number(term) and term >= (latest[node] or 0) then was_current[node][term] = true end
  end)
  on_send(nil, function(message)
    local node, term, is_support = message.src, message.body.term, election.is_support(message)
    if has_other_design or not (is_support or election.is_request(message)) then return end
    latest[node] = math.max(latest[node] or 0, term)
    check(not is_support or term == latest[node] or was_current[node][term],
      "%s had reached term %s, but then supported %s in term %s.",
      node, latest[node], message.dest, term)
  end)
end)

return election
