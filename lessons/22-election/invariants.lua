-- The safety rules of Raft's elections (§5.2). Messages are in standard form, without pre-votes.

local vocabulary = include("22", "vocabulary.lua")
local ballots = include("22", "ballots.lua")

local election = {
  ballots = ballots,
  is_request = ballots.is_request,
  is_grant = ballots.is_grant,
  majority = math.floor(#nodes / 2) + 1,
}

translate(function(message)
  if vocabulary.is_standard(message.body) then return message end
  if not (is_node(message.src) and is_node(message.dest)) then return message end
  return vocabulary.read(message)
end)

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

local has_leader

-- Reports the current invariant as skipped if an election was won with unrecognized messages.
function election.require_votes()
  on_end(function()
    if has_leader then ballots.require_recognized() end
  end)
end

invariant("A node has one vote in each term.", function()
  hint [[Only a later term frees a vote, including a candidate's vote for itself. Does anything else
    make your node forget it, such as a message from the leader or a restart?]]
  ballots.watch()
  election.require_votes()

  local votes = election.table_of_tables()
  on_send(nil, function(message)
    local voter, term = message.src, message.body.term
    local choice = election.is_request(message) and voter
      or election.is_grant(message) and message.dest
    if not choice then return end
    votes[voter][term] = votes[voter][term] or choice
    ballots.check(votes[voter][term] == choice, "%s voted for both %s and %s in term %s.",
      voter, votes[voter][term], choice, term)
  end)
end)

invariant("A leader has votes from more than half of all nodes.", function()
  hint [[Does a candidate count only granted votes of its current term, and each voter once? Does it
    need more than half of all nodes?]]
  election.require_votes()

  local voters = election.table_of_tables()
  on_receive(election.is_grant, function(vote)
    voters[vote.dest .. " " .. vote.body.term][vote.src] = true
  end)
  on_send(election.is_from_leader, function(message)
    local leader, term, count = message.src, message.body.term, 1
    has_leader = true
    -- If no vote is ever recognized, `require_votes` reports that.
    if not ballots.has_votes then return end

    for voter in pairs(voters[leader .. " " .. term]) do
      if voter ~= leader then count = count + 1 end
    end
    ballots.check(count >= election.majority, "%s leads term %s with the votes of %s of %s nodes.",
      leader, term, count, #nodes)
  end)
end)

-- A response may be sent late or repeated, so it is judged by the arrival of its request.
invariant("A node never returns to an earlier term.", function()
  hint [[Does your node refuse every request from an earlier term? Can a late message or a restart
    lower its term?]]
  election.require_votes()

  local latest, was_current = {}, election.table_of_tables()
  on_receive(nil, function(message)
    local node, term = message.dest, message.body.term
    if is_number(term) and term >= (latest[node] or 0) then was_current[node][term] = true end
  end)
  on_send(nil, function(message)
    local node, term, is_support = message.src, message.body.term, election.is_support(message)
    if not (is_support or election.is_request(message)) then return end
    latest[node] = math.max(latest[node] or 0, term)
    ballots.check(not is_support or term == latest[node] or was_current[node][term],
      "%s had reached term %s, but then supported %s in term %s.",
      node, latest[node], message.dest, term)
  end)
end)

return election
