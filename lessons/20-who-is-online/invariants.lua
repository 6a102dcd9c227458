-- The workload's checker ignores the responses that a fault may have affected. These invariants
-- state what a node knows even during a partition.

local SPREAD_SECONDS, ONLINE_SECONDS, OFFLINE_SECONDS = 2, 4, 8

-- Calls `handler(node, user, is_shown, since)` for each user, with every response to `online`.
-- `user.times` has the time of the user's last heartbeat at each node.
local function on_listing(handler)
  local users, by_name = {}, {}
  on_request("alive", function(request, node)
    if not by_name[request.user] then
      by_name[request.user] = { name = request.user, times = {}, home = node }
      users[#users + 1] = by_name[request.user]
    end
    local user = by_name[request.user]
    user.times[node], user.latest = now(), now()
    user.home = user.home == node and node
  end)
  on_request("online", function(_, node)
    local since = now()
    return function(response)
      local shown = {}
      for _, name in ipairs(type(response.users) == "table" and response.users or {}) do
        shown[name] = true
      end
      for _, user in ipairs(users) do handler(node, user, shown[user.name], since) end
    end
  end)
end

invariant("A node shows its own active users, even during a partition.", function()
  hint [[Does a heartbeat count at once, without help from another node? Can a peer's outdated
    information overwrite it, or your timeout end before 4 seconds?]]
  on_listing(function(node, user, is_shown, since)
    local time = user.times[node]
    if time and since - time > SPREAD_SECONDS and now() - time < ONLINE_SECONDS - 0.01 then
      check(is_shown, "%s did not show %s, %s s after it had received that user's heartbeat.",
        node, user.name, ("%.1f"):format(now() - time))
    end
  end)
end)

invariant("A node drops a silent user, even during a partition.", function()
  hint [[Does each node time out every user by its own clock, without waiting for a peer? Can a
    peer's old information count as a new heartbeat?]]
  local contacts = {}
  on_receive({}, function(message)
    if message.src ~= message.dest and not message.src:match("^c%d") then
      contacts[message.dest] = now()
    end
  end)
  on_listing(function(node, user, is_shown, since)
    -- Any other node may learn of a heartbeat late, from any message.
    local news = user.home == node and user.latest or math.max(user.latest, contacts[node] or 0)
    check(not is_shown or since - news < OFFLINE_SECONDS + 0.01,
      "%s still showed %s after %s s without a heartbeat.",
      node, user.name, ("%.1f"):format(since - user.latest))
  end)
end)
