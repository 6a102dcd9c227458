-- Raft's log, as seen in AppendEntries requests and their responses.

local raft = include "s8"
local APPEND, table_of_tables = raft.APPEND, raft.table_of_tables
local CONFIRMATION = { request = APPEND, status = 200, body = { success = true } }

local function entries_of(body)
  return body.entries ~= null and body.entries or {}
end

local function covered(body)
  return body.prevLogIndex + #entries_of(body)
end

-- Returns the term of an entry from `prevLogIndex` to the last that a request covers.
local function term_at(body, index)
  local entry = entries_of(body)[index - body.prevLogIndex]
  return entry and entry.term or body.prevLogTerm
end

-- Returns the last index that each follower has confirmed, by term, and keeps it up to date.
local function track_confirmations()
  local confirmed = table_of_tables()
  on_send(CONFIRMATION, function(response)
    local body, node = response.request.body, response.src
    confirmed[body.term][node] = math.max(confirmed[body.term][node] or 0, covered(body))
  end)
  return confirmed
end

invariant("Logs that share an entry are identical up to it.", function()
  hint [[Does a follower check the previous entry's term, and remove everything from a conflict on?
    Does a leader send its entries unchanged, with the term of the one just before them?]]
  local known = table_of_tables()
  on_send(APPEND, function(request)
    for offset, entry in ipairs(entries_of(request.body)) do
      local index = request.body.prevLogIndex + offset
      local command = type(entry.command) == "table" and entry.command or {}
      local text = ("has the key %s and follows an entry of term %d"):format(
        show(command.key), term_at(request.body, index - 1))
      local first = known[entry.term][index] or text
      check(text == first, "Entry %s of term %s %s, but %s sent one that %s.",
        index, entry.term, first, request.src, text)
      known[entry.term][index] = text
    end
  end)
end)

invariant("A leader commits only up to an entry of its own term that a majority has.", function()
  hint [[Does a confirmation count only for what its request covered, and only in that term? Does
    the leader check an entry's term before it commits by counting copies?]]
  -- A new leader keeps the commit index that it had as a follower, so `safe` spans all terms.
  local confirmed, safe = track_confirmations(), 0
  local is_own = table_of_tables()
  on_send(CONFIRMATION, function(response)
    local body = response.request.body
    for index = safe + 1, covered(body) do
      local copies = 1
      for _, last in pairs(confirmed[body.term]) do
        if last >= index then copies = copies + 1 end
      end
      if 2 * copies > #nodes and is_own[body.term][index] then safe = index end
    end
  end)
  on_send(APPEND, function(request)
    local body = request.body
    for index = body.prevLogIndex, covered(body) do
      is_own[body.term][index] = term_at(body, index) == body.term
    end
    check(body.leaderCommit <= safe,
      "%s announced the commit index %s in term %s, but the confirmations justify only %s.",
      request.src, body.leaderCommit, body.term, safe)
  end)
end)

invariant("Every later leader has all committed entries.", function()
  hint [[Can a candidate get a vote from a node whose log is more up to date? Is each entry on disk
    before it counts as a copy, and removed only in a conflict?]]
  local commits = {}
  on_send(APPEND, function(request)
    local body = request.body
    commits[body.term] = math.max(commits[body.term] or 0, body.leaderCommit)
    for index = body.prevLogIndex + 1, covered(body) do
      for term, commit in pairs(commits) do
        check(index > commit or term_at(body, index) <= term,
          "Entry %s was committed by term %s, but %s has replaced it with one of term %s.",
          index, term, request.src, term_at(body, index))
      end
    end
  end)
end)

invariant("A follower keeps the entries that it has confirmed to the current leader.", function()
  hint [[Are entries on disk before the follower confirms them? Does it accept a late or repeated
    request, without removing entries that match?]]
  local confirmed, on_arrival = track_confirmations(), {}
  on_receive(APPEND, function(request)
    on_arrival[request.id] = confirmed[request.body.term][request.dest]
  end)
  on_send({ request = APPEND, status = 200, body = { success = false } }, function(response)
    local body, last = response.request.body, on_arrival[response.request.id] or -1
    check(response.body.term ~= body.term or body.prevLogIndex > last,
      "%s confirmed entry %s in term %s, and then rejected a request that follows entry %s.",
      response.src, last, body.term, body.prevLogIndex)
  end)
end)

return raft
