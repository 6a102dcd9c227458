-- The workload's checker accepts a value that disappears from a node, if it returns in the end.

invariant("A running node never forgets a value.", function()
  hint [[A node's values may only grow. Does a message from a peer replace them, or does your node
    remove values after it has sent them?]]
  -- Concurrent reads may finish in any order, so each is compared with one that preceded it.
  local latest, required = {}, {}
  on_kill(function(node) latest[node] = nil end)
  on_receive({ body = { type = "read", msg_id = is_number } }, function(read)
    if is_node(read.src) then return end
    required[read.src .. " " .. read.body.msg_id] = latest[read.dest] or {}
  end)
  on_send({ body = { type = "read_ok", in_reply_to = is_number } }, function(response)
    local earlier = required[response.dest .. " " .. response.body.in_reply_to]
    local values, is_known = response.body.messages, {}
    if not earlier or type(values) ~= "table" then return end
    for _, value in ipairs(values) do is_known[value] = true end
    for _, value in ipairs(earlier) do
      check(is_known[value], "A read from %s returned %s, but a later one lacks it.",
        response.src, value)
    end
    latest[response.src] = values
  end)
end)
