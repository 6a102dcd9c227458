-- The invariants use only client requests, so any node may be a room's sequencer.

invariant("On every node, history returns at most `limit` messages.", function()
  hint "Does limit still apply when a request is forwarded, or is served from a local copy?"
  local function check_limit(request, response, node)
    local count = response and type(response.messages) == "table" and #response.messages or 0
    blame(node)
    check(count <= request.limit, "%s returned %s messages for a limit of %s.",
      node, count, request.limit)
  end
  local room
  on_request("history", function(request)
    room = request.room
    return function(response, node) check_limit(request, response, node) end
  end)
  on_end(function()
    local request = { type = "history", room = room, since = 0, limit = 1 }
    for _, node in ipairs(room and nodes or {}) do
      check_limit(request, probe(node, request), node)
    end
  end)
end)

invariant("A retry keeps its number, whichever node receives it.", function()
  hint [[Does the sequencer itself recognize a retry, by the client's room, user and id? The sender
    and msg_id of a retry can differ.]]
  local firsts = {} -- the first message that each node has acknowledged
  on_request("say", function(request, node)
    return function(response)
      firsts[node] = firsts[node] or { request = request, sequence = response.sequence }
    end
  end)
  on_end(function()
    for _, origin in ipairs(nodes) do
      local first = firsts[origin]
      for _, node in ipairs(first and nodes or {}) do
        local response = probe(node, first.request)
        if response and response.type == "say_ok" then
          blame(node)
          check(response.sequence == first.sequence,
            "Message %s got number %s through %s, but its retry got number %s through %s.",
            show(first.request.text), first.sequence, origin, response.sequence, node)
        end
      end
    end
  end)
end)
