local shared = include "15"
exclude(shared.EVERY_REPLICA)

-- Whether a copy has only the starter's fields. Any other field may change the meaning of `value`.
local function is_plain(copy)
  if type(copy) ~= "table" then return false end
  for field in pairs(copy) do
    if field ~= "version" and field ~= "value" then return false end
  end
  return copy.version ~= nil and copy.value ~= nil
end

invariant("When a change is acknowledged, no majority of the replicas has older values.", function()
  hint [[Have two replicas stored the change when you reply? Is its version higher than any in a
    read quorum, and does each replica keep the highest version, even of a deleted key?]]
  -- A probe repeats one of the nodes' own queries, so a query may have any fields.
  local queries = {}
  on_send({ body = { type = "query", key = is_number } }, function(query)
    queries[query.body.key] = query.body
  end)

  local has_changes, has_compared = false, false
  on_end(function()
    if has_changes and not has_compared then
      skip("No replica answered a query at once, in virtual time, with a copy of the starter's "
        .. "form. Keep the query message, and give a copy only the fields version and value.")
    end
  end)

  shared.on_acknowledgement(function(key, what, is_stale)
    has_changes = true
    if not queries[key] then return end
    local behind = {}
    for _, node in ipairs(nodes) do
      local response = probe(node, queries[key])
      if response and is_plain(response.copy) then
        has_compared = true
        if is_stale(response.copy.value) then behind[#behind + 1] = node end
      end
    end
    check(#behind <= #nodes / 2, "The %s was acknowledged while %s had older values.",
      what, table.concat(behind, " and "))
  end)
end)
