-- The invariants assume nothing about the layout of the data in a service.

-- Go encodes an empty map or slice as null.
local function table_of(value)
  return type(value) == "table" and value or {}
end

invariant("No node lists a smaller offset than an acknowledged commit.", function()
  hint [[Do both nodes use the same committed offsets, rather than a local copy? Do you keep the
    larger offset, and reply only after cas has succeeded?]]
  on_send({ body = { type = "write" }, dest = "lin-kv" }, function()
    hint [[Can a write without cas replace a larger offset? Is a commit visible to both nodes before
      you reply?]]
  end)
  on_send(function(it) return it.dest == "seq-kv" or it.dest == "lww-kv" end, function()
    hint [[Only lin-kv always returns the latest write. Is the larger offset stored there before you
      reply?]]
  end)
  local highest = {}
  on_request("commit_offsets", function(commit)
    return function(_, node)
      for key, offset in pairs(commit.offsets) do
        if not highest[key] or offset > highest[key].offset then
          highest[key] = { offset = offset, node = node }
        end
      end
    end
  end)
  on_request("list_committed_offsets", function(request)
    local earlier = {}
    for index, key in ipairs(request.keys) do earlier[index] = highest[key] end
    return function(response, node)
      for index, key in ipairs(request.keys) do
        local commit, listed = earlier[index], table_of(response.offsets)[key]
        if commit then
          check((is_number(listed) and listed or 0) >= commit.offset,
            "%s listed %s for key %s after %s had acknowledged a commit of offset %s.",
            node, listed or "no offset", show(key), commit.node, commit.offset)
        end
      end
    end
  end)
end)

invariant("A poll skips no message at or after the requested offset.", function()
  hint [[Does a poll start at the requested offset? Can a message become visible before one with a
    smaller offset?]]
  local assigned, gaps = {}, {}
  local function compare(key, offset, gap)
    blame(gap.node)
    check(offset < gap.first or offset >= gap.next,
      "A poll of key %s on %s skipped to offset %s, past the message at offset %s.",
      show(key), gap.node, gap.next, offset)
  end
  on_request("send", function(request)
    return function(response)
      if not is_number(response.offset) then return end
      assigned[request.key] = assigned[request.key] or {}
      table.insert(assigned[request.key], response.offset)
      for _, gap in pairs(gaps[request.key] or {}) do compare(request.key, response.offset, gap) end
    end
  end)
  on_request("poll", function(request)
    return function(response, node)
      for key, first in pairs(request.offsets) do
        gaps[key] = gaps[key] or {}
        for _, entry in ipairs(table_of(table_of(response.msgs)[key])) do
          if not is_number(table_of(entry)[1]) then return end
          local known = gaps[key][first]
          if entry[1] > (known and known.next or first) then
            local gap = { first = first, next = entry[1], node = node }
            gaps[key][first] = gap
            for _, offset in ipairs(assigned[key] or {}) do compare(key, offset, gap) end
          end
          first = entry[1] + 1
        end
      end
    end
  end)
end)

invariant("Nodes that share a log through a service store a message before they reply.", function()
  hint [[Until cas has succeeded, the other node can take the same offset. Do you wait for cas_ok
    before you reply?]]
  local write_counts, writers = {}, {}
  -- Messages between nodes are numbered. `contacts` has the latest that each node has received.
  local contacts, contact_count = {}, 0
  on_receive({}, function(message)
    if message.src ~= message.dest and is_node(message.src) then
      contact_count = contact_count + 1
      contacts[message.dest] = contact_count
    end
    local kind = table_of(message.body).type
    if kind == "cas_ok" or kind == "write_ok" then
      write_counts[message.dest] = (write_counts[message.dest] or 0) + 1
    end
  end)
  on_request("send", function(request, node)
    local count = write_counts[node]
    local began = contact_count
    return function()
      -- A peer may have stored the message.
      local contact = contacts[node] or 0
      if contact > began then return end

      -- The first writer may be the log's owner, which needs no service, and may hand the log over.
      local writer = writers[request.key]
      if not writer or writer.node == node or contact > writer.since then
        writers[request.key] = { node = node, since = contact_count }
        return
      end

      check(write_counts[node] ~= count,
        "%s acknowledged message %s for key %s before a service had confirmed a write.",
        node, request.msg, show(request.key))
    end
  end)
end)
