-- The safety properties of Raft's log (figure 3 of the paper), as far as messages reveal them.

local election = include "22"
local table_of_tables = election.table_of_tables

local RESPONSE_TYPES = { appended = true, append_entries_ok = true }
local OTHER_TYPES = { request_vote = true, install_snapshot = true }
local settings = { has_snapshots = false }

local logs = table_of_tables() -- for each term, the known terms of its leader's entries, by index
local parents = table_of_tables() -- by an entry's term and index, the term of the entry before it
local has_other_design -- whether entries may travel in a form that this script cannot read
-- Whether responses carry the match index. This is nil until the first response.
local has_match_index
-- The highest index that may be committed, judging by the responses that leaders have received, and
-- by the entries that followers have received.
local limits = { confirmed = 0, delivered = 0 }

local function previous(body)
  return body.prev_log_index or body.prev_index or body.prev, body.prev_log_term or body.prev_term
end

local function entries_of(body)
  return body.entries ~= null and body.entries or {}
end

local function is_readable(body)
  local index, term = previous(body)
  local entries = entries_of(body)
  return is_number(body.term) and is_number(index) and index >= 0 and is_number(term)
    and type(entries) == "table"
    and (not next(entries) or matches(entries[1], { term = is_number }))
end

local function last_index(body)
  return previous(body) + #entries_of(body)
end

local function is_append(message)
  return message.body.type == "append_entries" and not has_other_design
end

local function is_success(message)
  local body = message.body
  return RESPONSE_TYPES[body.type] and (body.success or body.ok) == true and is_number(body.term)
end

local function is_confirmation(message)
  return has_match_index and not has_other_design and is_success(message)
end

function election.is_from_leader(message)
  return message.body.type == "append_entries"
end

function election.is_support(message)
  return election.is_grant(message) or is_success(message)
end

-- Finds out how far the nodes' messages have the lesson's meaning. Must precede all other handlers.
local function watch_design()
  local ends = table_of_tables() -- by follower and term, the last indexes of the requests
  on_send(nil, function(message)
    local body, kind = message.body, message.body.type
    if kind == "append_entries" then
      has_other_design = has_other_design or not is_readable(body)
      if has_other_design then return end
      ends[message.dest .. " " .. body.term][last_index(body)] = true
    elseif kind == "install_snapshot" and is_number(body.term) and is_number(body.last_index) then
      ends[message.dest .. " " .. body.term][body.last_index] = true
    elseif is_success(message) then
      has_match_index = has_match_index ~= false
        and ends[message.src .. " " .. body.term][body.index] == true
    elseif not (RESPONSE_TYPES[kind] or OTHER_TYPES[kind] or election.vote_types[kind]) then
      has_other_design = has_other_design or is_node(message.dest) and (body.term or body.entries)
    end
  end)
end

invariant("Logs that share an entry are identical up to that entry.", function()
  hint [[Do prev_log_index and prev_log_term describe the entry just before those sent? Does a
    follower check both, and remove everything after a conflict? A leader only appends to its log.]]
  watch_design()
  on_send(is_append, function(message)
    local body = message.body
    local log, index, term = logs[body.term], previous(body)
    local function record()
      if index > 0 and (log[index] or term) ~= term then
        fail("While %s led term %s, the term of its entry %s changed from %s to %s.",
          message.src, body.term, index, log[index], term)
      end
      log[index] = term
    end
    record()
    for _, entry in ipairs(entries_of(body)) do
      index = index + 1
      local parent = parents[entry.term][index] or term
      if parent ~= term then
        fail("Entry %s of term %s followed an entry of term %s, but %s has it after term %s.",
          index, entry.term, parent, message.src, term)
      end
      parents[entry.term][index], term = parent, entry.term
      record()
    end
  end)
end)

invariant("A follower confirms only entries that it has.", function()
  hint [[A confirmation covers the whole log up to its index. Does the follower check both the index
    and the term of the previous entry, even in a heartbeat?]]
  local seen, checked = {}, {} -- by node, term and index
  for _, node in ipairs(nodes) do
    seen[node], checked[node] = table_of_tables(), table_of_tables()
  end
  local function record(node, body)
    local prev, own = previous(body), seen[node]
    for offset, entry in ipairs(entries_of(body)) do own[entry.term][prev + offset] = true end
  end
  on_receive(is_append, function(message) record(message.dest, message.body) end)
  on_send(is_append, function(message)
    local index, term = previous(message.body)
    seen[message.src][term][index] = true
    record(message.src, message.body)
  end)
  on_send(is_confirmation, function(message)
    local node, index = message.src, message.body.index
    local term = logs[message.body.term][index]
    -- Any committed entry may have arrived in a snapshot.
    local floor = settings.has_snapshots and limits.delivered or 0
    while term and index > floor and not checked[node][term][index] do
      check(seen[node][term][index],
        "%s confirmed %s's log up to entry %s, but has never received entry %s of term %s.",
        node, message.dest, message.body.index, index, term)
      checked[node][term][index] = true
      index, term = index - 1, parents[term][index]
    end
  end)
end)

invariant("A leader commits only when a majority has an entry of its own term.", function()
  hint [[Does the leader count only what each follower has confirmed in this term, and need more
    than half of all nodes? Does it check that the entry is from its own term (figure 8)?]]
  local progress = { confirmed = table_of_tables(), delivered = table_of_tables() }
  local function advance(kind, term, follower, index)
    local reached, indexes = progress[kind][term], {}
    if index <= (reached[follower] or 0) then return end
    reached[follower] = index
    for _, each in pairs(reached) do table.insert(indexes, each) end
    table.sort(indexes, function(a, b) return a > b end)
    local on_majority = indexes[election.majority - 1]
    -- An entry that every node has is safe whatever its term (§5.4.2).
    local safe = logs[term][on_majority] == term and on_majority or indexes[#nodes - 1]
    limits[kind] = math.max(limits[kind], safe or 0)
  end
  on_receive(is_append, function(message)
    advance("delivered", message.body.term, message.dest, last_index(message.body))
  end)
  on_receive(is_confirmation, function(message)
    advance("confirmed", message.body.term, message.src, message.body.index)
  end)
  on_send(is_append, function(message)
    local commit = message.body.leader_commit
    local limit = has_match_index and limits.confirmed or limits.delivered
    check(not is_number(commit) or commit <= limit,
      "In term %s, %s committed entry %s, but its followers' responses justify at most index %s.",
      message.body.term, message.src, commit, limit)
  end)
end)

invariant("A leader has every entry that was committed in an earlier term.", function()
  hint [[Can a node win an election although its log is behind a voter's? Can a follower lose
    entries that it has confirmed?]]
  local committed = {} -- by index, the term of the first leader known to have committed the entry
  on_send(is_append, function(message)
    local body, log = message.body, logs[message.body.term]
    for index = math.max(1, (previous(body))), last_index(body) do
      local earlier = committed[index]
      if earlier and earlier < body.term and logs[earlier][index] ~= log[index] then
        fail("Entry %s of term %s was committed, but %s leads term %s with another in its place.",
          index, logs[earlier][index], message.src, body.term)
      end
    end
    local index = body.leader_commit
    while log[index] and not committed[index] do
      committed[index], index = body.term, index - 1
    end
  end)
end)

invariant("A node never votes for a log that is behind the entries it has confirmed.", function()
  hint [[Does a node keep every entry that it has confirmed, despite late messages and restarts? Do
    elections compare the terms of the last entries first, and then their indexes?]]
  local confirmed, requests = table_of_tables(), table_of_tables() -- by node and term
  local followed = {} -- the term of each node's latest leader, which may replace earlier entries
  local function check_vote(voter, candidate, term)
    local request, index = requests[candidate][term], confirmed[voter][followed[voter]]
    if has_other_design or not (has_match_index and index) then return end
    local own_term = logs[followed[voter]][index]
    if not (own_term and request and followed[voter] < term) then return end
    local last, last_term = request.last_log_index, request.last_log_term
    check(last_term > own_term or last_term == own_term and last >= index,
      "%s confirmed entry %s of term %s, but voted for %s, whose log ends at entry %s of term %s.",
      voter, index, own_term, voter == candidate and "itself" or candidate, last, last_term)
  end
  on_receive(nil, function(message)
    local node = message.dest
    if is_append(message) then followed[node] = math.max(followed[node] or 0, message.body.term) end
    if message.body.type == "install_snapshot" then confirmed[node] = nil end
  end)
  on_send(nil, function(message)
    local node, body = message.src, message.body
    if is_confirmation(message) then
      confirmed[node][body.term] = math.max(confirmed[node][body.term] or 0, body.index)
    elseif election.is_grant(message) then
      check_vote(node, message.dest, body.term)
    elseif election.is_request(message) then
      local has_log = is_number(body.last_log_index) and is_number(body.last_log_term)
      requests[node][body.term] = has_log and body
      check_vote(node, node, body.term)
    end
  end)
end)

return settings
