-- The safety rules of Paxos. A node's messages to itself are not visible, so each invariant makes
-- the assumption about the proposer's own acceptor that favors the program.

local MAJORITY = math.floor(#nodes / 2) + 1

local function of_type(kind)
  return function(message)
    local body = message.body
    return body.type == kind and is_number(body.key) and is_number(body.ballot)
      and body.ok ~= false and (kind ~= "accept" or is_number(body.value))
  end
end

-- Every decision takes messages of these types. Skips the invariant if it has recognized none.
local function require_types(...)
  local has_decided = false
  on_send({ body = { type = "propose_ok" } }, function() has_decided = true end)

  for _, kind in ipairs { ... } do
    local is_recognized = false
    on_send(of_type(kind), function() is_recognized = true end)
    on_end(function()
      if has_decided and not is_recognized and #nodes > 1 then
        skip(("The nodes decided without any %s message in the starter's form. Keep its type and "
          .. "its fields, with a number as the ballot."):format(kind))
      end
    end)
  end
end

local function id(...)
  return table.concat({ ... }, " ")
end

-- Adds a node to the set with this name. Returns the size of the set.
local function add(sets, name, node)
  local set = sets[name] or { size = 0 }
  if not set[node] then set[node], set.size = true, set.size + 1 end
  sets[name] = set
  return set.size
end

local proposals = {} -- the values, by key and ballot

invariant("A ballot has only one value.", function()
  hint [[Can a late or duplicated promise change the value after phase 2 has begun? Can a ballot be
    used twice?]]
  require_types("accept")
  on_send(of_type "accept", function(message)
    local key, ballot, value = message.body.key, message.body.ballot, message.body.value
    proposals[key] = proposals[key] or {}
    local first = proposals[key][ballot] or value
    proposals[key][ballot] = first
    check(first == value, "Ballot %s for key %s proposed both %s and %s.",
      ballot, key, first, value)
  end)
end)

-- A response may be sent late or repeated, so it is judged by the arrival of its request.
invariant("An acceptor accepts no ballot below its promise.", function()
  hint [[Do both a promise and an acceptance raise the promised ballot? Can anything lower it, such
    as a late request, a decision or a restart?]]
  require_types("promise", "accept", "accepted")
  local promised, was_allowed = {}, {}
  local function raise(message)
    local name = id(message.src, message.body.key)
    promised[name] = math.max(promised[name] or 0, message.body.ballot)
  end
  on_receive(of_type "accept", function(message)
    local name, ballot = id(message.dest, message.body.key), message.body.ballot
    was_allowed[id(name, ballot)] = was_allowed[id(name, ballot)] or ballot >= (promised[name] or 0)
  end)
  on_send(of_type "promise", raise)
  on_send(of_type "accepted", function(message)
    local node, key, ballot = message.src, message.body.key, message.body.ballot
    check(was_allowed[id(node, key, ballot)] ~= false,
      "%s accepted ballot %s for key %s after it had agreed to ballot %s.",
      node, ballot, key, promised[id(node, key)])
    raise(message)
  end)
end)

invariant("Once a value is chosen, every higher ballot proposes it.", function()
  hint [[Does the proposer wait for a majority of promises for its current ballot, and adopt the
    value with the highest accepted ballot? Does an acceptor always report what it last accepted?]]
  require_types("accept", "accepted")
  local acceptors, chosen = {}, {}
  local function compare(key)
    local values, lowest = proposals[key], chosen[key]
    for ballot, value in pairs(lowest and values or {}) do
      check(ballot < lowest or value == values[lowest],
        "A majority accepted %s for key %s in ballot %s, but ballot %s proposed %s.",
        values[lowest], key, lowest, ballot, value)
    end
  end
  on_send(of_type "accept", function(message) compare(message.body.key) end)
  on_send(of_type "accepted", function(message)
    local key, ballot = message.body.key, message.body.ballot
    local is_known = proposals[key] and proposals[key][ballot]
    if is_known and add(acceptors, id(key, ballot), message.src) >= MAJORITY then
      chosen[key] = math.min(chosen[key] or ballot, ballot)
      compare(key)
    end
  end)
end)

invariant("A client gets a value only after a majority has accepted it in one ballot.", function()
  hint [[A value that some acceptors have accepted is not yet chosen. Does your node wait until more
    than half of all nodes have confirmed the same ballot, and respond with that ballot's value?]]
  require_types("accept")
  local reached, may_be_chosen, keys = {}, {}, {}
  on_receive(of_type "accept", function(message)
    local body = message.body
    add(reached, id(body.key, body.ballot), message.src)
    if add(reached, id(body.key, body.ballot), message.dest) >= MAJORITY then
      may_be_chosen[id(body.key, body.value)] = true
    end
  end)
  on_receive({ body = { type = "propose", msg_id = is_number } }, function(message)
    keys[id(message.src, message.body.msg_id)] = message.body.key
  end)
  local response = { type = "propose_ok", in_reply_to = is_number, value = is_number }
  on_send({ body = response }, function(message)
    local key, value = keys[id(message.dest, message.body.in_reply_to)], message.body.value
    check(not proposals[key] or may_be_chosen[id(key, value)],
      "%s decided %s for key %s before any ballot with that value had reached a majority.",
      message.src, value, key)
  end)
end)
