-- The workload's checker accepts a sum that falls, if it is right in the end.

local function is_client(name)
  return not is_node(name) and name:find("^c")
end

local ADD = { src = is_client, body = { type = "add", delta = is_number } }
local READ = { src = is_client, body = { type = "read", msg_id = is_number } }
local SUM = {
  dest = is_client,
  body = { type = "read_ok", value = is_number, in_reply_to = is_number },
}

local function require_increment(add)
  if add.body.delta < 0 then stop_watching() end
end

invariant("The sum at a running node never decreases.", function()
  hint [[The last message to arrive may be stale. Does your merge keep the larger count for each
    node, and does it keep all entries?]]
  -- Concurrent reads may finish in any order, so each is compared with one that preceded it.
  local latest, required = {}, {}
  on_receive(ADD, require_increment)
  on_kill(function(node) latest[node] = nil end)
  on_receive(READ, function(read)
    required[read.src .. " " .. read.body.msg_id] = latest[read.dest]
  end)
  on_send(SUM, function(response)
    local earlier = required[response.dest .. " " .. response.body.in_reply_to] or 0
    local value = response.body.value
    check(value >= earlier, "The sum at %s fell from %s to %s.", response.src, earlier, value)
    latest[response.src] = value
  end)
end)
