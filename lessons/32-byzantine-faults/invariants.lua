-- The safety rules of Bracha's broadcast.

local function is_honest(node)
  return not (node:find("%-twin$") or is_node(node .. "-twin"))
end

-- The Python starter sends `sender` and `seq`, and the TypeScript starter sends both in `id`.
local function parse_vote(message)
  local body = message.body
  local id = type(body.id) == "table" and body.id or {}
  return {
    src = message.src, step = body.step or body.type, value = body.value,
    sender = body.sender or id.sender or id[1], seq = body.seq or id.seq or id[2],
  }
end

-- Every delivery takes votes of each step. Skips the invariant if it has recognized none.
local function on_honest_vote(step, handler)
  local pattern = { step = step, sender = is_node, seq = is_number, value = is_number }
  local is_recognized = false
  on_send({ src = is_honest }, function(message)
    local vote = parse_vote(message)
    if matches(vote, pattern) and not message.body.in_reply_to then
      is_recognized = true
      handler(vote)
    end
  end)

  local has_delivered = false
  on_send({ src = is_honest, body = { type = "delivered_ok", messages = {} } }, function(response)
    has_delivered = has_delivered or #response.body.messages > 0
  end)
  on_end(function()
    if has_delivered and not is_recognized then
      skip(("The nodes delivered without any %s vote in the starter's form. Send each vote with "
        .. "the starter's broadcast function, and name this step %q."):format(step, step))
    end
  end)
end

invariant("An honest node echoes only one value for each broadcast.", function()
  hint "Does a node remember that it has echoed, whatever the value, and even after delivery?"
  local echoed = {}
  on_honest_vote("echo", function(vote)
    local key = table.concat({ vote.src, vote.sender, vote.seq }, " ")
    echoed[key] = echoed[key] or vote.value
    check(echoed[key] == vote.value, "%s echoed both %s and %s for %s's broadcast %s.",
      vote.src, echoed[key], vote.value, vote.sender, vote.seq)
  end)
end)

invariant("All honest nodes become ready for the same value.", function()
  hint [[Do any two echo quorums share an honest node, even with five nodes? Do you count distinct
    voters for each value, and can the liars' ready votes alone make a node ready?]]
  local first_votes = {}
  on_honest_vote("ready", function(vote)
    local key = vote.sender .. " " .. vote.seq
    local first = first_votes[key] or vote
    first_votes[key] = first
    check(first.value == vote.value,
      "For %s's broadcast %s, %s is ready for %s, but %s is ready for %s.",
      vote.sender, vote.seq, first.src, first.value, vote.src, vote.value)
  end)
end)
