-- Servers may send concurrent responses in any order, so no invariant depends on that order.

local function is_present(value)
  return value ~= nil
end

local ENTRY = { key = is_present, version = { is_number, is_number } }
local VOTE = { path = "/internal/vote", body = { term = is_number } }
local HEARTBEAT = { path = "/internal/heartbeat", body = { term = is_number } }
local REPLICATE = { path = "/internal/replicate", body = { entry = ENTRY } }
local GRANTED = { request = VOTE, body = { granted = true } }
-- The requests that carry an entry. A later session may add others.
local CARRIERS = { REPLICATE }

local function is_newer(a, b)
  return a[1] > b[1] or a[1] == b[1] and a[2] > b[2]
end

invariant("A server votes for at most one candidate per term.", function()
  hint "Is each vote on disk before the response? Can anything but a later term clear it?"
  local votes = {}
  on_send(GRANTED, function(vote)
    local term = vote.request.body.term
    local key = vote.src .. " " .. term
    votes[key] = votes[key] or vote.dest
    check(votes[key] == vote.dest, "%s voted for both %s and %s in term %s.",
      vote.src, votes[key], vote.dest, term)
  end)
end)

invariant("Only a server that a majority has elected acts as the leader of a term.", function()
  hint [[Does a candidate count only the votes granted for that term, and its own only once? Does it
    send heartbeats and entries only for the term that it won?]]
  local votes, has_seen_vote = {}, false
  on_send({ request = VOTE, body = { granted = is_present } }, function(vote)
    has_seen_vote = true
    if vote.body.granted then votes[vote.src .. " " .. vote.request.body.term] = vote.dest end
  end)
  local function check_leader(leader, term)
    if not has_seen_vote then
      skip("A server led before any vote was seen. Request votes with /internal/vote and `term`, "
        .. "and respond with `granted`.")
    end
    local count = 0
    for _, node in ipairs(nodes) do
      -- A server's vote for itself needs no message.
      if (votes[node .. " " .. term] or node) == leader then count = count + 1 end
    end
    check(count > #nodes / 2, "%s acted as the leader of term %s with %s of %s votes.",
      leader, term, count, #nodes)
  end
  on_send(HEARTBEAT, function(it) check_leader(it.src, it.body.term) end)
  on_send(REPLICATE, function(it) check_leader(it.src, it.body.entry.version[1]) end)
end)

invariant("A vote includes every write that the voter acknowledged in an earlier term.", function()
  hint [[Is an entry on disk before its acknowledgment, and does a vote include all entries, even
    tombstones? After voting, does the server refuse entries of earlier terms?]]
  local acknowledged, votes = {}, {}
  for _, node in ipairs(nodes) do acknowledged[node] = {} end
  local function compare(node, key, version)
    local vote = votes[node]
    if not vote or vote.term <= version[1] then return end
    check(vote.versions[key] and not is_newer(version, vote.versions[key]),
      "%s acknowledged version %s of the key %s, but its vote in term %s lacks that write.",
      node, version, key, vote.term)
  end
  on_send({ request = REPLICATE, body = { ok = true } }, function(ack)
    local entry, versions = ack.request.body.entry, acknowledged[ack.src]
    compare(ack.src, entry.key, entry.version)
    if is_newer(entry.version, versions[entry.key] or { 0, 0 }) then
      versions[entry.key] = entry.version
    end
  end)
  on_send(GRANTED, function(vote)
    -- Some languages encode an empty list as null.
    local entries = vote.body.entries == null and {} or vote.body.entries
    if type(entries) ~= "table" then
      skip("A granted vote has no list `entries`. Send the voter's entries in that field.")
    end

    local versions = {}
    for _, entry in ipairs(entries) do versions[entry.key] = entry.version end
    votes[vote.src] = { term = vote.request.body.term, versions = versions }
    for key, version in pairs(acknowledged[vote.src]) do compare(vote.src, key, version) end
  end)
end)

invariant("A version of a key always has the same value.", function()
  hint [[Does every write get a new version, even if several run at once? Is an existing entry
    always passed on unchanged?]]
  local values = {}
  for _, carrier in ipairs(CARRIERS) do
    on_send(carrier, function(message)
      local entry = message.body.entry
      local id = show { entry.key, entry.version }
      local value = entry.deleted == true and "a tombstone" or show(entry.value)
      values[id] = values[id] or value
      check(values[id] == value, "Version %s of the key %s was %s, but %s sent it as %s.",
        entry.version, entry.key, values[id], message.src, value)
    end)
  end
end)

return { CARRIERS = CARRIERS, ENTRY = ENTRY }
