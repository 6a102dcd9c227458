-- Lesson 16 includes this script, and uses the table that it returns.

-- Calls `handler(key, what, is_stale)` when a write or delete is acknowledged. A value is stale if
-- every change that produces it was acknowledged before this one began.
local function on_acknowledgement(handler)
  local changes, clock = {}, 0
  for _, kind in ipairs { "write", "delete" } do
    on_request(kind, function(request)
      local key, began = request.key, clock
      local change = { value = kind == "write" and request.value or null, ended = math.huge }
      changes[key] = changes[key] or { { value = null, ended = 0 } }
      table.insert(changes[key], change)
      local function is_stale(value)
        local is_known = false
        for _, other in ipairs(changes[key]) do
          if other.value == value then
            if other.ended > began then return false end
            is_known = true
          end
        end
        return is_known
      end
      return function()
        clock = clock + 1
        change.ended = clock
        local what = kind == "write" and "write of " .. show(change.value) .. " to" or "delete of"
        handler(key, what .. " key " .. show(key), is_stale)
      end
    end)
  end
end

local EVERY_REPLICA = "When a change is acknowledged, no replica has an older value."

invariant(EVERY_REPLICA, function()
  hint [[Has every follower applied and acknowledged this very change when you reply? If copies
    arrive out of order, does a follower keep the newest for each key?]]
  on_acknowledgement(function(key, what, is_stale)
    for _, node in ipairs(nodes) do
      local response = probe(node, { type = "read", key = key })
      if response and (response.type == "read_ok" or response.code == 20) then
        blame(node)
        check(not is_stale(response.value or null),
          "The %s was acknowledged while %s had the older value %s.", what, node, response.value)
      end
    end
  end)
end)

return { on_acknowledgement = on_acknowledgement, EVERY_REPLICA = EVERY_REPLICA }
