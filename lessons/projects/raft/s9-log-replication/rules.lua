-- squall runs n1, and plays its peers and clients.

local raft = include "s8"
local APPEND, peers, boot = raft.APPEND, raft.peers, raft.boot
local fetch, expect, grant = raft.fetch, raft.expect, raft.grant
local request_vote, await_election = raft.request_vote, raft.await_election
local boot_machine = raft.boot_machine

-- Starting a server is expensive, and a log is unlikely to break these rules.
exclude "Terms are compared as numbers."
exclude "A node keeps trying, however long its peer is silent."
exclude "A candidate needs three votes out of 5."
-- The rule on power losses covers this one.
exclude "The term and the vote survive a restart."

-- Returns the entries `first` to `last`, which each set the key "k" to their index.
local function entries(first, last, term)
  local result = list {}
  for index = first, last do
    local command = { type = "SET", key = "k", value = index }
    table.insert(result, { index = index, term = term, command = command })
  end
  return result
end

-- Returns the last index that an AppendEntries request covers.
local function covered(body)
  return body.prevLogIndex + (body.entries == null and 0 or #body.entries)
end

-- A follower may add a field such as `matchIndex` for its leader to read. Scripted followers send
-- the same fields as n1; each is kept here as its distance from the last covered index.
local extra_fields = {}

-- Sends AppendEntries to n1. `previous` is the index and the term of the previous entry.
local function append(leader, term, previous, batch, commit)
  local body = {
    term = term, leaderId = leader, prevLogIndex = previous[1], prevLogTerm = previous[2],
    entries = list(batch), leaderCommit = commit or 0,
  }
  local response, last = fetch("POST", APPEND, body), covered(body)
  for name, value in pairs(response.success and last > 1 and response or {}) do
    if name ~= "term" and (value == last or value == last + 1) then
      extra_fields[name] = value - last
    end
  end
  return response.success
end

local function confirm(message)
  local body = { term = message.body.term, success = true }
  for name, distance in pairs(extra_fields) do body[name] = covered(message.body) + distance end
  reply(message, 200, body)
end

-- Starts n1 as a follower with `length` uncommitted entries of term 10. Returns its term.
local function boot_with_log(size, length)
  local term
  boot(size)
  for first = 1, length, 16 do
    local batch = entries(first, math.min(first + 15, length), 10)
    term = 9 + first -- A slow disk can make n1 time out, so each batch has a later term.
    check(append("n2", term, { first - 1, first > 1 and 10 or 0 }, batch),
      "n1 rejected entries that continue its log.")
  end
  return term
end

-- Makes n1 the leader of a term later than `after`, and returns that term.
local function elect(after)
  local term, requests = await_election(after)
  for number = 1, math.ceil(#peers / 2) do grant(requests[peers[number]]) end
  return term
end

local function await_append(name, term)
  local pattern = { dest = name, path = APPEND, body = { term = term } }
  return check(receive(pattern, 1.5), "n1 won term %s, but sent no request to %s.", term, name)
end

-- Confirms requests until one covers `index`, and returns that one without a response.
local function await_entry(name, term, index)
  local deadline = now() + 1.5
  repeat
    local message = await_append(name, term)
    if covered(message.body) >= index then return message end
    confirm(message)
  until now() > deadline
  fail("The leader did not send entry %d to %s.", index, name)
end

local function commit_index()
  return fetch("GET", "/debug").commitIndex
end

local function expect_commit(index, cause)
  -- Limit: The commit index must advance within 0.2 s of the message that allows it.
  expect("/debug", { commitIndex = index }, 0.2,
    "After %s, the commit index should be %s.", cause, index)
end

local function expect_length(length, ...)
  expect("/debug", { logLength = length }, 0, ...)
end

-- A response arrives in a later term only if the election timeout is shorter than the 0.5 s of an
-- RPC. This rule repeats its elections until that has happened.
rule("A confirmation counts only in the term of its request.", function()
  hint [[Does a new leader append a no-op, and treat nothing as confirmed, even if it has led
    before? Does it ignore responses to the requests of earlier terms?]]
  local term, late, sent = boot_with_log(5, 28), nil, nil
  check_with_hint("Does a follower commit only up to leaderCommit?", commit_index() == 0,
    "n1 committed entries although leaderCommit was 0.")
  for noop = 29, 4, -1 do
    term = elect(term)
    if not late then
      await_append("n5", term)
      check_with_hint("Does a new leader keep its whole log? Any of its entries may be committed.",
        fetch("GET", "/debug").logLength >= noop - 1, "n1 removed entries when it was elected.")
    end
    confirm(await_entry(noop % 2 == 0 and "n3" or "n4", term, noop))
    local is_in_time = late and now() - sent < 0.485
    if late then confirm(late) end
    sleep(0.03)
    local is_uncommitted = commit_index() == 0
    check_with_hint("Does a commit need more than half of all nodes, and only confirmed copies?",
      is_uncommitted or late, "n1 committed an entry that only it and one of four peers have.")
    check(is_uncommitted, "n1 committed entry %s with two copies of five. It counted a "
      .. "confirmation from an earlier term, when its log was different.", noop)
    if is_in_time then return end
    -- Hold a new request, which has its whole timeout left, and shorten n1's log.
    reply(await_entry("n2", term, noop), 503)
    late, sent, term = await_entry("n2", term, noop), now(), term + 1
    check_with_hint("Does a deposed leader follow its successor, and keep its matching entries?",
      append("n5", term, { noop - 3, 10 }, entries(noop - 2, noop - 2, term)),
      "n1 rejected the leader of a later term.")
  end
end)

rule("A follower's log changes only to match the current leader's.", function()
  hint [[Does a follower accept a request exactly when it has the previous entry, with the same
    term? Even a request that fails this check is a heartbeat.]]
  boot_with_log(3, 5)
  check(not append("n2", 10, { 6, 10 }, entries(7, 7, 10)), "n1 accepted entry 7 without entry 6.")
  check(not append("n3", 20, { 5, 15 }, entries(6, 6, 20)),
    "n1 accepted a request whose previous entry has term 15. Its own entry 5 has term 10.")
  expect("/status", { leader = "n3" }, 0, "n1 rejected n3's entries, and did not follow n3.")
  check(append("n3", 20, { 2, 10 }, entries(3, 3, 15)), "n1 rejected a request that matches.")
  hint [[When an entry conflicts, does the follower remove it and all later ones? Only the current
    leader may cause that.]]
  expect_length(3, "Entry 3 was replaced, so the log should end there.")
  check(not append("n2", 10, { 2, 10 }, entries(3, 4, 10)),
    "n1 accepted entries from the leader of an earlier term.")
  check(append("n3", 20, { 3, 15 }, entries(4, 4, 20)), "n1 does not have the new entry 3.")
  hint "Do both appending and truncating reach the disk before the follower responds?"
  restart()
  check(append("n3", 30, { 4, 20 }, {}), "n1 confirmed entry 4, and lost it in a restart.")
  expect_length(4, "Entries that n1 had removed were back after a restart.")
end)

rule("An entry survives a restart unchanged, whatever its value.", function()
  hint [[Is each command saved and restored unchanged? Does recovery split the records only at a
    line feed? JSON may contain other line separators, such as U+2028.]]
  boot(3)
  local value = { texts = edge_texts(), numbers = edge_integers(), others = edge_values() }
  local batch = entries(1, 2, 10)
  batch[1].command = { type = "SET", key = "document", value = value }
  check(append("n2", 10, { 0, 0 }, batch), "n1 rejected entries that continue its log.")
  restart()
  expect_length(2, "n1 confirmed two entries, but its log had another length after a restart.")

  hint "Does a new leader commit the earlier entries with its no-op, and serve their values?"
  local term = elect(10)
  confirm(await_entry("n2", term, 3))
  on({ path = APPEND, dest = "n2" }, confirm)
  expect_commit(3, "n2 confirmed the no-op")
  local found = fetch("GET", "/kv/document").value
  check(equal(found, value), "A restart changed the value %s to %s.", value, found)
end)

rule("A late or repeated AppendEntries request removes no entries.", function()
  hint [[Requests can arrive twice, or after newer ones. Does your follower skip the entries that it
    already has, and truncate only where the terms differ?]]
  boot_with_log(3, 5)
  check(append("n2", 10, { 1, 10 }, entries(2, 3, 10)), "n1 rejected entries that it has.")
  expect_length(5, "A late AppendEntries removed entries 4 and 5.")
  check(append("n2", 10, { 3, 10 }, {}), "n1 rejected a late heartbeat.")
  expect_length(5, "A late heartbeat removed entries 4 and 5.")
  check(append("n2", 10, { 3, 10 }, entries(4, 7, 10)), "n1 rejected overlapping entries.")
  expect_length(7, "n1 had entries 1 to 5 and received 4 to 7, so it should have seven.")
  check(append("n3", 20, { 0, 0 }, entries(1, 2, 10)), "n1 rejected entries that it has.")
  expect_length(7, "A new leader sent entries that match, and n1 removed the later ones.")
end)

rule("A follower commits what the leader has committed, as far as the request covers.", function()
  hint [[Which entries does an accepted request prove to be the leader's, even if it carries none?
    The commit index follows leaderCommit only that far, and never decreases.]]
  boot_with_log(3, 6)
  expect_commit(0, "a request with leaderCommit 0")
  append("n2", 10, { 6, 10 }, {}, 1)
  expect_commit(1, "a heartbeat with leaderCommit 1")
  note("n3 leads term 20. Its entries 5 and 6 differ from those of n1.")
  append("n3", 20, { 6, 20 }, {}, 6)
  expect_commit(1, "a rejected request")
  append("n3", 20, { 2, 10 }, {}, 6)
  expect_commit(2, "a heartbeat that covers the log only up to entry 2")
  append("n3", 20, { 2, 10 }, entries(3, 4, 10), 6)
  expect_commit(4, "a request that covers the log only up to entry 4")
  append("n3", 20, { 2, 10 }, {}, 6)
  expect_commit(4, "a late heartbeat")
end)

rule("A follower's log and commit index are right after any series of requests.", function()
  hint [[Does the follower check the previous entry's term, compare every new entry with its own,
    and truncate only at a conflict? Does it commit only what an accepted request covers?]]
  boot(3)
  local seed = 9
  local function random(low, high)
    seed = seed * 16807 % 2147483647
    return low + seed % (high - low + 1)
  end
  local function truncate(log, length)
    for index = #log, length + 1, -1 do log[index] = nil end
  end
  -- The logs of the leader and of a correct follower, as lists of terms.
  local leader, follower = { [0] = 0 }, { [0] = 0 }
  local leader_commit, commit = 0, 0
  for term = 10, 200, 10 do
    truncate(leader, random(math.max(leader_commit, #leader - 4), #leader))
    for _ = 1, random(1, 5) do leader[#leader + 1] = term end
    if random(1, 3) == 1 then leader_commit = #leader end
    for _ = 1, 5 do
      local previous = math.max(0, math.min(#leader, #follower + 1) - random(0, 5))
      local last, batch = random(previous, math.min(#leader, previous + 16)), {}
      local is_match = follower[previous] == leader[previous]
      note("the terms of n1's entries: " .. table.concat(follower, " "))
      for index = previous + 1, last do
        batch[#batch + 1] = entries(index, index, leader[index])[1]
        if is_match and follower[index] ~= leader[index] then
          truncate(follower, index - 1)
          follower[index] = leader[index]
        end
      end
      if is_match then commit = math.max(commit, math.min(leader_commit, last)) end
      local success = append("n2", term, { previous, leader[previous] }, batch, leader_commit)
      check((success == true) == is_match, "n1 should %s a request that follows entry %s.",
        is_match and "accept" or "reject", previous)
      expect("/debug", { logLength = #follower, commitIndex = commit }, 0.2,
        "n1 should now have %s entries, and the commit index %s.", #follower, commit)
    end
  end
end)

rule("A leader appends one no-op in each of its terms.", function()
  hint [[Does every new leader append a no-op, even if its log is empty or fully committed? Can a
    further vote make it win the same election again?]]
  boot(3)
  local term = 0
  for length = 1, 2 do
    local requests
    term, requests = await_election(term)
    grant(requests.n2)
    await_entry("n2", term, length)
    grant(requests.n3)
    sleep(0.05)
    expect_length(length, "After n1 has won term %s, its log should end at entry %s.", term, length)
    append("n2", term + 1, { length, term }, {}, length)
  end
end)

rule("A node votes once per term, and only for a log that is at least as up to date.", function()
  hint [[Do you compare the last terms first, and the lengths only if those are equal? A node enters
    a later term even if it denies its vote.]]
  boot_with_log(3, 3)
  for round, case in ipairs {
    { 9, 8, false, "a longer log with an earlier last term" },
    { 10, 2, false, "a shorter log with the same last term" },
    { 10, 3, true, "an equal log" },
    { 10, 4, true, "a longer log with the same last term" },
    { 11, 1, true, "a shorter log with a later last term" },
  } do
    local response = request_vote("n3", 10 + 10 * round, case[1], case[2])
    check(response.voteGranted == case[3], "n1's log ends with entry 3 of term 10. It %s %s.",
      case[3] and "denied its vote to" or "voted for", case[4])
    check(response.term == 10 + 10 * round, "n1 did not enter the candidate's term.")
  end
  hint [[Are the vote and the log restored after a restart, and does a vote request describe the end
    of that log?]]
  restart()
  check(not request_vote("n2", 60, 11, 9).voteGranted,
    "n1 voted for n3 in term 60, restarted, and voted for n2 in the same term.")
  local _, requests = await_election(60)
  check(matches(requests.n2.body, { lastLogIndex = 3, lastLogTerm = 10 }),
    "n1's vote request does not describe its last entry, entry 3 of term 10.")
end)

rule("If the last terms are equal, a node votes for a log that is at least as long.", function()
  hint "Do you compare the last indexes as numbers, and accept an equal log, even an empty one?"
  boot(3)
  local lengths, term = edge_pairs(), 10
  table.sort(lengths, function(a, b) return a[1] < b[1] end)
  for _, pair in ipairs(lengths) do
    local own, other = unpack(pair)
    if own > 16 then break end
    term = term + 10
    check(append("n2", term, { 0, 0 }, entries(1, own, 10)), "n1 rejected entries that match.")
    local is_granted = request_vote("n3", term + 5, other > 0 and 10 or 0, other).voteGranted
    check(is_granted == (other >= own), "n1 has %s entries, and %s a candidate with %s.",
      own, is_granted and "voted for" or "denied its vote to", other)
  end
end)

rule("A lost response confirms nothing, and the leader tries again.", function()
  hint [[Does the leader record a follower's progress when it sends entries, or only when they are
    confirmed? Does it send its no-op again until then?]]
  local term = elect(boot_with_log(3, 2))
  local copies = lose_replies({ dest = "n2", path = APPEND, body = { term = term } }, 0.9)
  check(#copies > 1, "n2's response was lost, and the leader sent it no further request.")
  check(commit_index() == 0, "n1 committed entries although no follower had responded.")
  confirm(await_entry("n2", term, 3))
  expect_commit(3, "n2 confirmed the no-op")
end)

rule("A new leader repairs a follower's log, and commits it only with its no-op.", function()
  hint [[Does a new leader start at the end of its log, back up after each rejection, but not past
    the start, and then continue up to its no-op? Which entry does prevLogTerm describe?]]
  local length, copied, delays = 48, 0, { rejection = {}, confirmation = {} }
  local term = elect(boot_with_log(3, length))
  local message, has_rejected_start = await_append("n2", term), false
  check(message.body.prevLogIndex >= length, "A new leader should assume that n2 has its log.")
  local deadline = now() + 8
  while true do
    local body, kind = message.body, "rejection"
    local previous = body.prevLogIndex
    check(previous >= 0, "The leader backed up to a next index below 1.")
    check(body.prevLogTerm == (previous == 0 and 0 or previous > length and term or 10),
      "prevLogTerm is not the term of entry %s.", previous)
    check(not from_scratch or covered(body) - previous <= 16, "A request has over 16 entries.")
    for index = previous + 1, math.min(covered(body), length) do
      local entry = body.entries[index - previous]
      check_with_hint("Does the leader send each entry with the term in which it was created?",
        entry.term == 10, "Entry %s has term 10, but n1 sent it with term %s.", index, entry.term)
    end
    if previous > copied or not has_rejected_start then
      has_rejected_start = has_rejected_start or previous == 0
      reply(message, 200, { term = term, success = false, conflictIndex = math.max(1, previous) })
    elseif covered(body) > length then
      break
    else
      kind, copied = "confirmation", math.max(copied, covered(body))
      confirm(message)
    end
    local responded = now()
    message = await_append("n2", term)
    if copied < length then table.insert(delays[kind], now() - responded) end
    check(now() < deadline, copied < length and "The leader did not bring n2's log up to date."
      or "The new leader did not append a no-op.")
  end
  hint [[Does a confirmation count only for what its request covered? From which term must an entry
    be for the leader to commit it by counting copies?]]
  local commit = commit_index()
  check(commit <= copied, "n1 committed entry %s, but n2 has confirmed only %s.", commit, copied)
  check(commit == 0, "The leader of term %s committed entry %s of term 10 by counting its copies.",
    term, commit)
  hint [[After any response, does the leader send the next request at once if the follower still
    lacks entries?]]
  for kind, seconds in pairs(delays) do
    table.sort(seconds)
    -- Limit: While a follower lacks entries, the next request must follow its response within 70
    --   ms.
    check(#seconds == 0 or seconds[math.ceil(#seconds / 2)] < 0.07,
      "After a %s, the leader waited for the next heartbeat although n2 lacked entries.", kind)
  end
  hint [[Does a confirmation advance the commit index and the follower's next index, and does the
    next request reflect both?]]
  confirm(message)
  expect_commit(length + 1, "n2 confirmed the no-op")
  local announcement = { dest = "n2", body = { leaderCommit = length + 1 } }
  on({ dest = "n2", path = APPEND, body = { leaderCommit = 0 } }, confirm)
  message = check(receive(announcement, 1), "The leader did not send its commit index to n2.")
  check(message.body.prevLogIndex == length + 1, "The leader resent entries that n2 has confirmed.")
  hint "Does the leader check a response's term before it backs up?"
  reply(message, 200, { term = term + 1, success = false, conflictIndex = 1 })
  expect("/status", { state = "follower", term = term + 1 }, 0.2,
    "The leader did not step down after a response from a later term.")
end)

for _, size in ipairs { 4, 5 } do
  rule(("A leader commits an entry when three nodes out of %d have it."):format(size), function()
    hint [[Does the leader count itself and each follower once, and only for what a confirmed
      request covered? Does it commit the last entry that more than half have, even if later ones
      must wait?]]
    local term = elect(boot_with_log(size, 2))
    confirm(await_entry("n2", term, 3))
    local held, repeated = await_entry("n3", term, 3), await_append("n2", term)
    confirm(repeated)
    reply(await_append("n4", term), 200, { term = term, success = false, conflictIndex = 1 })
    local write = request("POST", "/kv", { key = "k", value = "new" })
    confirm(await_entry("n2", term, 4))
    sleep(0.03)
    check(commit_index() == 0, "n1 committed entries with two copies of %s.", size)
    confirm(held)
    sleep(0.03)
    expect_commit(3, "n3 confirmed a request that was sent before entry 4 existed")
    check_with_hint("Does a write wait until the commit index has reached its own entry?",
      not receive(write, 0.03), "n1 responded to a write that has two copies of %s.", size)
    confirm(await_entry("n3", term, 4))
    expect_commit(4, "n2 and n3 confirmed entry 4")
    check(matches(receive(write, 1), { status = 200 }), "n1 did not acknowledge a committed write.")
  end)
end

rule("Clients see only committed entries.", function()
  hint "Does a read ignore the entries after the commit index? Another leader may replace them."
  boot(3)
  append("n2", 10, { 0, 0 }, entries(1, 2, 10), 1)
  local status, body = call("GET", "/kv/k")
  check(status ~= 200 or body.value ~= 2, "A read returned the value of the uncommitted entry 2.")

  hint "Does a new leader append a no-op, and each write as one entry?"
  append("n2", 20, { 2, 10 }, {}, 1) -- n1 may have started elections during a slow read.
  local term = elect(20)
  confirm(await_entry("n2", term, 3))
  local write = request("POST", "/kv", { key = "k", value = "replaced" })
  await_entry("n2", term, 4)
  hint [[When the commit index reaches a write's index, is the entry there still that write's? A
    later leader may have replaced it.]]
  append("n3", term + 1, { 3, term }, entries(4, 4, term + 1), 4)
  check(not matches(receive(write, 2), { status = 200 }),
    "n1 acknowledged a write whose entry n3 had replaced.")
end)

rule("A follower's entries survive a power loss.", function()
  hint [[Are entries synced with fsync before the follower confirms them? A new or renamed file also
    needs a sync of its directory.]]
  local machine = boot_machine(3)
  check(append("n2", 10, { 0, 0 }, entries(1, 3, 10)), "n1 rejected the first entries.")
  machine:power_cycle()
  expect_length(3, "n1 confirmed three entries, but its log had another length after a power loss.")
  check_with_hint("Does the commit index start at 0? The log may end with uncommitted entries.",
    commit_index() == 0, "No entry was committed, but n1 restarted with a commit index above 0.")

  hint "When entries are replaced, is that synced with fsync too before the follower responds?"
  check(append("n3", 20, { 1, 10 }, entries(2, 2, 20)), "n1 rejected a request that matches.")
  machine:power_cycle()
  check(append("n3", 30, { 2, 20 }, {}), "n1 confirmed a new entry 2, and lost it in a power loss.")
  expect_length(2, "An entry that n1 had removed was back after a power loss.")
end)

-- Waits until a node without peers has elected itself, and committed its no-op.
local function await_first_commit()
  expect("/debug", { commitIndex = function(index) return index > 0 end }, 3,
    "n1 has no peers, but did not commit its no-op.")
end

rule("A leader's entries survive a power loss.", function()
  hint "No response will ever arrive. When does a leader without peers advance its commit index?"
  local machine = boot_machine(1)
  await_first_commit()
  fetch("POST", "/kv", { key = "k", value = "saved" })
  machine:power_cycle()
  await_first_commit()

  hint "Does a leader without peers serve a read? It is a majority by itself."
  local value = fetch("GET", "/kv/k").value
  hint [[Does the leader sync an entry with fsync before it counts its own copy? After a restart, do
    reads reflect all committed entries?]]
  check(value == "saved", "n1 acknowledged a write, but a read after a power loss returned %s.",
    value)
end)

-- Makes n1 the leader of peers that confirm everything. Returns a table that counts the log's
-- entries for each value that a command sets.
local function lead_responsive_peers()
  local commands, counts = {}, {}
  local term = boot_with_log(3, 2)
  on({ path = "/raft/request-vote" }, grant)
  on({ path = APPEND }, function(message)
    for offset, entry in ipairs(message.body.entries == null and {} or message.body.entries) do
      local index, command = message.body.prevLogIndex + offset, entry.command or null
      if not commands[index] and command ~= null and command.type == "SET" then
        counts[command.value] = (counts[command.value] or 0) + 1
      end
      commands[index] = commands[index] or command
      check_safety(equal(commands[index], command), "n1 sent two different commands as entry %s.",
        index)
    end
    confirm(message)
  end)
  expect("/debug", { commitIndex = function(index) return index > 2 end }, 10,
    "n1 committed nothing after term %s, although its peers confirm everything.", term)
  return counts
end

-- Sends writes and reads at the same time. A stall may make any of them time out.
local function write_together(round, counts)
  local requests = {}
  for index = 1, 8 do
    requests[index] = { "POST", "/kv", { key = "k", value = round .. "-" .. index } }
  end
  table.insert(requests, 4, { "GET", "/kv/k" })
  table.insert(requests, 8, { "GET", "/debug" })

  for index, response in ipairs(call_together(requests)) do
    local write = response.status == 200 and requests[index][3]
    if write then
      check_safety(counts[write.value] == 1, "An acknowledged write has %s entries in the log.",
        counts[write.value] or 0)
    end
  end
end

locking_rule("On real threads, each write gets one entry of its own.", function()
  hint [[Do all handlers, timers and responses of peers hold the same lock while they read or change
    the log, the indexes or the data? Is an entry's index chosen under that lock?]]
  local counts = lead_responsive_peers()
  for round in rounds_within(0.7) do write_together(round, counts) end
end)

return {
  APPEND = APPEND, boot = boot, expect = expect, entries = entries, append = append,
  confirm = confirm, boot_with_log = boot_with_log, elect = elect, await_entry = await_entry,
  expect_commit = expect_commit, lead_responsive_peers = lead_responsive_peers,
  write_together = write_together, covered = covered,
}
