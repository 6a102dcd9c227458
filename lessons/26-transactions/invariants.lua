-- These invariants rely only on transactions and their results, so replication may have any form.
-- The workload never writes the same value to a key twice.

local COMMIT = { body = { type = "txn_ok", txn = {} } }
local SLOW = 0.5 -- seconds after which a message counts as lost
local DEADLINE = 5 + 2 * SLOW -- seconds for a write to reach every node

invariant("A value that a node has replaced never returns there.", function()
  hint [[Does a new write get a higher stamp than every write that its node has seen? Does the
    higher stamp always win, whichever write arrives first?]]
  -- By node and key: the values that may be current, and those that have been replaced. Each has
  -- the number of the response that first showed this.
  local registers, response_count = {}, 0

  local function observe(node, step, is_earlier)
    local kind, key, value = unpack(step)
    local name = node .. " " .. key
    registers[name] = registers[name] or { current = { [null] = 0 }, replaced = {} }
    local current, replaced = registers[name].current, registers[name].replaced

    local successor = replaced[value]
    if successor then
      check(kind == "w" or not is_earlier(successor.response),
        "%s returned %s for key %s, although %s had already replaced that there.",
        node, value, key, successor.value)
      return
    end

    for other, response in pairs(current) do
      if other ~= value and is_earlier(response) then
        replaced[other] = { value = value, response = response_count }
        current[other] = nil
      end
    end
    current[value] = current[value] or response_count
  end

  -- Overlapping transactions may take effect in either order. A step follows only the earlier steps
  -- of its own transaction, and the responses that preceded its request.
  on_request("txn", function()
    local preceding = response_count
    local function is_earlier(response)
      return response <= preceding or response == response_count
    end

    return function(body, node)
      response_count = response_count + 1
      for _, step in ipairs(body.txn) do observe(node, step, is_earlier) end
    end
  end)
end)

-- Returns a function that reports whether all messages between nodes have arrived promptly so far.
local function watch_network()
  local PEERS = { src = is_node, dest = is_node }
  local in_flight, is_healthy = {}, true -- the times of sending, by message
  on_send(PEERS, function(message)
    if not is_healthy then return end
    local text = show(message)
    in_flight[text] = in_flight[text] or {}
    table.insert(in_flight[text], now())
  end)
  on_receive(PEERS, function(message)
    local text = is_healthy and show(message)
    local times = in_flight[text]
    if not times then return end
    is_healthy = now() - table.remove(times, 1) <= SLOW
    if #times == 0 then in_flight[text] = nil end
  end)
  return function()
    for _, times in pairs(in_flight) do
      if now() - times[1] > SLOW then is_healthy = false end
    end
    return is_healthy
  end
end

-- No star pauses or kills a node, so a missing response is due to the program.
local function read(node, key)
  local response = probe(node, { type = "txn", txn = { { "r", key, null } } })
  if not matches(response, COMMIT.body) then
    skip("squall could not read a node's registers. Respond to a read-only transaction at once, "
      .. "and run in virtual time, as the starter does.")
  end
  return response.txn[1][3]
end

invariant("If no message is lost, the nodes agree on a key's last write within 5 s.", function()
  hint [[Does every final value reach the other node, under a key of the same type? Do both nodes
    pick the same winner, even if two stamps have the same number?]]
  local is_healthy = watch_network()
  local queue = {} -- the writes that are not yet due, oldest first
  local latest = {} -- by key and node, the last value written
  local written_at = {} -- by key

  local function compare(key)
    local expected, is_last = read(nodes[1], key), false
    for _, node in ipairs(nodes) do
      local value = read(node, key)
      blame(node)
      check(value == expected, "5 s after its last write, key %s is %s on %s, but %s on %s.",
        key, expected, nodes[1], value, node)
      is_last = is_last or latest[key][node] == value
    end
    check(is_last, "Key %s ends up as %s, which is not the last write of any node.", key, expected)
  end

  local function compare_due_keys()
    while queue[1] and now() - queue[1].time > DEADLINE do
      local write = table.remove(queue, 1)
      if not is_healthy() then stop_watching() end
      if written_at[write.key] == write.time then compare(write.key) end
    end
  end

  -- A write may be visible before its transaction's response is sent.
  on_receive({ body = { type = "txn", txn = {} } }, function(message)
    if is_node(message.src) then return end
    for _, step in ipairs(message.body.txn) do
      local kind, key, value = unpack(step)
      if kind == "w" then
        latest[key] = latest[key] or {}
        latest[key][message.dest] = value
        written_at[key] = now()
        queue[#queue + 1] = { key = key, time = now() }
      end
    end
    compare_due_keys()
  end)
  on_end(compare_due_keys)
end)
