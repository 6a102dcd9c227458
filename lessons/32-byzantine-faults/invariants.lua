-- The safety rules of Bracha's broadcast, for votes in the starter's form.

local function is_honest(node)
  return not (node:find("%-twin$") or is_node(node .. "-twin"))
end

local function honest_vote(step)
  local body = { type = "vote", step = step, sender = is_node, seq = is_number, value = is_number }
  return { src = is_honest, body = body }
end

invariant("An honest node echoes only one value for each broadcast.", function()
  hint "Does a node remember that it has echoed, whatever the value, and even after delivery?"
  local echoed = {}
  on_send(honest_vote "echo", function(vote)
    local body = vote.body
    local key = table.concat({ vote.src, body.sender, body.seq }, " ")
    echoed[key] = echoed[key] or body.value
    check(echoed[key] == body.value, "%s echoed both %s and %s for %s's broadcast %s.",
      vote.src, echoed[key], body.value, body.sender, body.seq)
  end)
end)

invariant("All honest nodes become ready for the same value.", function()
  hint [[Do any two echo quorums share an honest node, even with five nodes? Do you count distinct
    voters for each value, and can the liars' ready votes alone make a node ready?]]
  local first_votes = {}
  on_send(honest_vote "ready", function(vote)
    local body = vote.body
    local key = body.sender .. " " .. body.seq
    local first = first_votes[key] or vote
    first_votes[key] = first
    check(first.body.value == body.value,
      "For %s's broadcast %s, %s is ready for %s, but %s is ready for %s.",
      body.sender, body.seq, first.src, first.body.value, vote.src, body.value)
  end)
end)
