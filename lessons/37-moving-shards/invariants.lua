-- Follows each key from group to group, through the configurations and transfers.

local function shard_of(config, key)
  if config.scheme == "range" then
    local shard = 0
    while config.starts[shard + 2] and config.starts[shard + 2] <= key do shard = shard + 1 end
    return shard
  end
  local hash = 0
  for _, byte in ipairs { ("%.0f"):format(key):byte(1, -1) } do
    hash = (31 * hash + byte) % 2 ^ 32
  end
  return hash % #config.owners
end

invariant("A group executes a request only while it has the key's shard.", function()
  hint [[Follow this key's shard from group to group. Where was its data at that moment, and why did
    this group consider itself responsible?]]
  local TRANSFER = { body = { type = "transfer", number = is_number, shard = is_number } }
  local configs, last_number = {}, 0
  local moves = {} -- by node, number and shard: "sent" or "received"
  local requests = {} -- by node, client and seq
  local answered = {} -- each client's highest seq with a response

  local function id(...) return table.concat({ ... }, " ") end

  -- Returns why a node cannot have a key's data, or nil if it may have it.
  local function why_absent(node, key)
    for number = last_number, 1, -1 do
      if not configs[number] then return nil end
      local shard = shard_of(configs[number], key)
      local move = moves[id(node, number, shard)]
      if move == "received" then return nil end
      if move == "sent" then
        return ("it had sent that shard away in configuration %d"):format(number)
      end
      if number == 1 and configs[1].owners[shard + 1] ~= node then
        return "it had never received that shard"
      end
    end
  end

  local function record_move(node, body, direction)
    moves[id(node, body.number, body.shard)] = direction
    last_number = math.max(last_number, body.number)
  end

  on_send({ src = nodes[1], body = { type = "config", number = is_number } }, function(message)
    configs[message.body.number] = message.body
    last_number = math.max(last_number, message.body.number)
  end)
  on_send(TRANSFER, function(message)
    if message.src ~= message.dest then record_move(message.src, message.body, "sent") end
  end)
  on_receive(TRANSFER, function(message) record_move(message.dest, message.body, "received") end)

  on_receive({ body = { type = "forward", request = { key = is_number } } }, function(message)
    local name = id(message.dest, message.body.client, message.body.seq)
    local key = message.body.request.key
    requests[name] = requests[name] or { key = key }
    if not why_absent(message.dest, key) then requests[name].was_present = true end
  end)

  -- A router may execute a request for its own group without any `result`.
  on_send({ body = { in_reply_to = is_number } }, function(message)
    if is_node(message.dest) then return end
    answered[message.dest] = math.max(answered[message.dest] or 0, message.body.in_reply_to)
  end)

  on_send({ body = { type = "result", seq = is_number } }, function(message)
    local client, seq = message.body.client, message.body.seq
    -- The response to a duplicate does not need the shard.
    if seq <= (answered[client] or 0) then return end
    answered[client] = seq
    local request = requests[id(message.src, client, seq)]
    if not request or request.was_present then return end
    local why = why_absent(message.src, request.key)
    check(not why, "%s served key %s, although %s.", message.src, request.key, why)
  end)
end)
