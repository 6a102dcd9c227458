-- The safety properties of Raft's log (figure 3 of the paper), as far as messages reveal them.

local election = include "22"
local table_of_tables = election.table_of_tables

election.ballots.infers_types = false

local KNOWN_TYPES = {
  request_vote = true, vote = true, appended = true, install_snapshot = true, installed = true,
}
local WRITE_RESPONSES = { say_ok = true, add_ok = true, write_ok = true }
-- For each part of the protocol that an invariant may need, the report if it cannot be read.
local ADVICE = {
  entries = "squall cannot read how the leader sends its entries. Use append_entries with term, "
    .. "prev_log_index, prev_log_term and entries. Number entries from 1, and give each a term.",
  confirmations = "squall cannot read which entries a follower confirms. Respond with appended, "
    .. "with term, success, and as its index prev_log_index plus the number of entries.",
  commits = "squall found no commit index in append_entries. Send it as leader_commit.",
  last_entries = "squall found no last entry in request_vote. Send its index and term as "
    .. "last_log_index and last_log_term.",
}
local settings = { has_snapshots = false }

local logs = table_of_tables() -- for each term, the known terms of its leader's entries, by index
local parents = table_of_tables() -- by an entry's term and index, the term of the entry before it
-- For each key of ADVICE, whether that part is readable. It is nil until the part first appears.
local readable = {}
local has_writes -- whether a write has been acknowledged, which takes every part
local unknown_type -- of a message that may carry entries or confirmations
local has_other_index -- whether a confirmation's index was not the end of a request
-- The highest index that may be committed, judging by the responses that leaders have received, and
-- by the entries that followers have received.
local limits = { confirmed = 0, delivered = 0 }

local function previous(body)
  return body.prev_log_index, body.prev_log_term
end

local function is_readable(body)
  local index, term = previous(body)
  local entries = body.entries
  return is_number(body.term) and is_number(index) and index >= 0 and is_number(term)
    and type(entries) == "table"
    and (not next(entries) or matches(entries[1], { term = is_number }))
end

local function last_index(body)
  return previous(body) + #body.entries
end

local function is_append(message)
  return message.body.type == "append_entries" and readable.entries
end

local function is_success(message)
  local body = message.body
  return body.type == "appended" and body.success == true and is_number(body.term)
end

local function is_confirmation(message)
  return readable.confirmations and readable.entries and is_success(message)
end

function election.is_from_leader(message)
  return message.body.type == "append_entries"
end

function election.is_support(message)
  return election.is_grant(message) or is_success(message)
end

local function record_part(part, is_part_readable)
  readable[part] = readable[part] ~= false and is_part_readable
end

-- Finds out how far the nodes' messages have the lesson's meaning. Must precede all other handlers.
local function watch_design()
  local ends = table_of_tables() -- by follower and term, the last indexes of the requests
  local highest = 0
  local function record_end(message, index)
    ends[message.dest .. " " .. message.body.term][index] = true
    highest = math.max(highest, index)
  end

  on_send(nil, function(message)
    local body, kind = message.body, message.body.type
    if kind == "append_entries" then
      record_part("entries", is_readable(body))
      readable.commits = readable.commits or is_number(body.leader_commit)
      if readable.entries then record_end(message, last_index(body)) end
    elseif kind == "install_snapshot" and is_number(body.term) and is_number(body.last_index) then
      record_end(message, body.last_index)
    elseif is_success(message) then
      record_part("confirmations", is_number(body.index) and body.index <= highest)
      has_other_index = has_other_index or not ends[message.src .. " " .. body.term][body.index]
    elseif WRITE_RESPONSES[kind] then
      has_writes = true
    elseif not KNOWN_TYPES[kind] and is_node(message.dest) and (body.term or body.entries) then
      unknown_type = kind
    end
  end)
end

-- Reports the current invariant as skipped unless these parts of the protocol were readable.
local function require_parts(...)
  local parts = { ... }
  on_end(function()
    for _, part in ipairs(parts) do
      if readable[part] == false or has_writes and not readable[part] then skip(ADVICE[part]) end
    end
  end)
end

-- Like `check`, for a conclusion that is valid only if every transfer of entries was understood.
local function check_transfers(condition, ...)
  if condition then return end
  if unknown_type then
    skip("squall cannot tell whether the nodes' " .. show(unknown_type) .. " messages carry or "
      .. "confirm entries. Use append_entries, install_snapshot and appended for that.")
  end
  if readable.confirmations and has_other_index then skip(ADVICE.confirmations) end
  check(condition, ...)
end

invariant("Logs that share an entry are identical up to that entry.", function()
  hint [[Do prev_log_index and prev_log_term describe the entry just before those sent? Does a
    follower check both, and remove everything after a conflict? A leader only appends to its log.]]
  watch_design()
  require_parts("entries")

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
    for _, entry in ipairs(body.entries) do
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
  require_parts("entries", "confirmations")

  local seen, checked = {}, {} -- by node, term and index
  for _, node in ipairs(nodes) do
    seen[node], checked[node] = table_of_tables(), table_of_tables()
  end
  local function record(node, body)
    local prev, own = previous(body), seen[node]
    for offset, entry in ipairs(body.entries) do own[entry.term][prev + offset] = true end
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
      check_transfers(seen[node][term][index],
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
  require_parts("entries", "confirmations", "commits")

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
    local limit = readable.confirmations and limits.confirmed or limits.delivered
    check_transfers(not is_number(commit) or commit <= limit,
      "In term %s, %s committed entry %s, but its followers' responses justify at most index %s.",
      message.body.term, message.src, commit, limit)
  end)
end)

invariant("A leader has every entry that was committed in an earlier term.", function()
  hint [[Can a node win an election although its log is behind a voter's? Can a follower lose
    entries that it has confirmed?]]
  require_parts("entries", "commits")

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
  election.require_votes()
  require_parts("entries", "confirmations", "last_entries")

  local confirmed, requests = table_of_tables(), table_of_tables() -- by node and term
  local followed = {} -- the term of each node's latest leader, which may replace earlier entries
  local function check_vote(voter, candidate, term)
    local request, index = requests[candidate][term], confirmed[voter][followed[voter]]
    if not (readable.entries and readable.confirmations and index) then return end
    local own_term = logs[followed[voter]][index]
    if not (own_term and request and followed[voter] < term) then return end
    local last, last_term = request.last_log_index, request.last_log_term
    local is_up_to_date = last_term > own_term or last_term == own_term and last >= index
    if not is_up_to_date then election.ballots.require_certain() end
    check_transfers(is_up_to_date,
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
      record_part("last_entries", has_log)
      requests[node][body.term] = has_log and body
      check_vote(node, node, body.term)
    end
  end)
end)

return settings
