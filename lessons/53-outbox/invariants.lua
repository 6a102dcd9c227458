local Audit = include("53", "audit.lua")

invariant("In the end, the three databases agree on every order.", function()
  hint "Does each step take effect exactly once?"
  local databases = {}
  local requests = {}
  local responses = 0
  local known_since = {} -- for each database, the number of the response that showed its tables
  on_send({ dest = "lin-kv", body = { msg_id = is_number } }, function(message)
    requests[message.src .. show(message.body.msg_id)] = { body = message.body, after = responses }
  end)

  -- A node that crashes before a response reads its database again after the restart.
  on_receive({ src = "lin-kv" }, function(message)
    local sent = requests[message.dest .. show(message.body.in_reply_to)]
    if not sent or message.body.type == "error" then return end

    -- Responses to concurrent requests can overtake each other. The audited tables only grow, so
    -- the older state is the one with fewer rows.
    local key = sent.body.key
    local tables = message.body.value or sent.body.to or sent.body.value
    local is_concurrent = sent.after < (known_since[key] or 0)
    if is_concurrent and Audit.size(tables) < Audit.size(databases[key]) then return end

    responses = responses + 1
    databases[key], known_since[key] = tables, responses
  end)

  on_end(function() Audit.check(databases, Audit.agreement) end)
end)
