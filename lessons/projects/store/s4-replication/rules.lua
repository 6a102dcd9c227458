-- squall runs n1, and plays its clients and the other servers.

local KNOWN = { vote = true, heartbeat = true, replicate = true, sync = true }

local function sent(name, dest, body)
  return { path = "/internal/" .. name, dest = dest, body = body }
end

-- Starts n1. Returns the other servers, and the number of them that n1 needs for a majority.
local function boot(size)
  local others, members = {}, "n1=" .. address()
  for number = 2, size do
    others[number - 1] = "n" .. number
    members = ("%s,n%d=%s"):format(members, number, peer("n" .. number))
  end
  start { env = { NODE_ID = "n1", MEMBERS = members } }
  on({ path = function(path) return path and not KNOWN[path:match("^/internal/(.*)") or ""] end },
    function(message)
      skip(("n1 sent %s, which the scripted servers cannot handle. Send only the messages that "
        .. "this session describes."):format(message.path))
    end)
  return others, math.floor(size / 2)
end

local function tell(sender, name, body)
  body.sender = sender
  local status, response = call("POST", "/internal/" .. name, body)
  if status == 404 then
    skip(("n1 returned 404 for /internal/%s. Handle that message at that path."):format(name))
  end
  check(status == 200, "n1 responded to the message %s with status %s.", name, status)
  return response
end

local function status()
  return select(2, call("GET", "/status"))
end

local function entry(key, value, term, sequence)
  return { key = key, value = value, deleted = value == null, version = { term, sequence } }
end

local function expect_value(key, value, event)
  local code, body = call("GET", "/key/" .. key)
  check(code == (value == null and 404 or 200) and equal(body.value, value),
    "After %s, a read of %s returned %s %s instead of %s.", event, key, code, body.value, value)
end

-- Waits for n1's next campaign. Returns its term, its request to each server, and its start time.
local function campaign(others, after)
  local later = { term = function(term) return term > after end }
  -- Limit: A server without a leader must campaign within 4 s, but at most every 0.4 s.
  local first = receive(sent("vote", "n2", later), 4)
  if not first then
    hint [[Does a server without a leader campaign whenever its election timer fires, however many
      elections it has lost? Is that timer always running?]]
    fail("n1 did not campaign in a new term.")
  end
  local term, requests, begun = first.body.term, { first }, now()
  for index = 2, #others do
    requests[index] = check(receive(sent("vote", others[index], { term = term })),
      "n1 did not ask %s for its vote.", others[index])
  end
  return term, requests, begun
end

local function vote(message, granted, entries)
  reply(message, 200, { granted = granted, entries = list(entries or {}) })
end

-- Heartbeats are acknowledged without a step, since they would crowd out the others.
local function accept_heartbeats(servers, count)
  local accepting = {}
  for index = 1, count do accepting[servers[index]] = true end
  return on(sent("heartbeat", function(dest) return accepting[dest] end), function(message)
    reply(message, 200, { ok = true }, true)
  end)
end

local function await_role(role, seconds)
  local deadline = now() + seconds
  while status().role ~= role do
    if now() > deadline then return false end
    sleep(0.1)
  end
  return true
end

-- Elects n1 with a bare majority, and returns its term.
local function elect(others, needed, after)
  local term, requests = campaign(others, after or 0)
  for index = 1, needed do vote(requests[index], true) end
  -- Limit: Once it has a majority, a server must lead, or acknowledge the write, within 0.5 s.
  check(await_role("leader", 0.5), "n1 has %s of %s votes, but does not lead.",
    needed + 1, #others + 1)
  return term
end

rule("Two candidates cannot both win a term.", function()
  hint "Does a server remember its vote, and refuse every other candidate of that term?"
  local others = boot(3)
  accept_heartbeats(others, #others)
  check(tell("n2", "vote", { term = 10 }).granted, "n1 refused the first candidate of term 10.")
  check(not tell("n3", "vote", { term = 10 }).granted, "n1 voted for both n2 and n3 in term 10.")

  hint "Does a candidate count only the votes that were granted, and wait for a majority of them?"
  local _, requests = campaign(others, 10)
  for _, message in ipairs(requests) do vote(message, false) end
  check(not await_role("leader", 0.3), "n1 leads, although both other servers refused their votes.")
end, 1)

rule("A vote counts only in the term for which it was requested.", function()
  hint [[A new term can begin while a campaign waits for votes. Does each campaign use the term in
    which it began, and its own count, without blocking the next one?]]
  local others = boot(3)
  accept_heartbeats(others, 2)
  -- A call times out after a second, so only a short election timeout leaves one open.
  local term, requests, begun = campaign(others, 0)
  for _ = 1, fast_forward() and 30 or 10 do
    local new_term, new_requests, new_begun = campaign(others, term)
    vote(requests[1], true)
    sleep(0.1)
    check(status().role ~= "leader", "A late vote for term %s made n1 a leader in term %s.",
      term, new_term)
    if new_begun - begun < 0.95 then return end
    term, requests, begun = new_term, new_requests, new_begun
  end
end)

rule("A server votes for at most one candidate per term, and never in an old term.", function()
  hint [[Is a vote refused only for an earlier term, or after a vote for a different candidate in
    this term? Is every granted vote saved on disk, and no refused one?]]
  boot(3)
  local function expect(granted, candidate, term, text)
    local response = tell(candidate, "vote", { term = term })
    check(response.granted == granted, text)
    return response
  end
  expect(true, "n2", 10, "n1 refused the first candidate of term 10.")
  expect(false, "n3", 10, "n1 voted for both n2 and n3 in term 10.")
  expect(true, "n2", 10, "n1 refused a repeated request from the candidate that has its vote.")
  expect(false, "n2", 9, "n1 is in term 10, but voted in term 9.")
  restart()
  expect(false, "n3", 10, "n1 voted for n2 in term 10, and after a restart for n3.")
  local stored = entry("x", "a", 20, 1)
  tell("n2", "replicate", { entry = stored })
  expect(false, "n3", 19, "n1 is in term 20, but voted in term 19.")
  local entries = expect(true, "n2", 20, "n1 has not voted in term 20, but refused n2.").entries
  hint "Does a granted vote include all of the voter's entries?"
  check(matches(entries, { stored }), "n1's vote has the entries %s instead of its own.", entries)
  hint "Is a server free to vote again in each new term?"
  expect(true, "n3", 21, "n1 refused the first candidate of term 21.")
end)

long_rule("Of five servers, only a majority of granted votes elects.", function()
  hint [[Does each campaign count only its own granted votes, with the candidate's saved and counted
    once, against a majority of all servers? After a loss, does it wait for the timer?]]
  local others = boot(5)
  accept_heartbeats(others, #others)
  local term, begun = 0, -math.huge
  -- Another server grants its vote in each round, so the votes of both would be a majority.
  for round = 1, 2 do
    local previous, requests = begun
    term, requests, begun = campaign(others, term)
    check(begun - previous > 0.4, "n1 campaigned again without waiting for its timer.")
    for index, message in ipairs(requests) do vote(message, index == round) end
    check(not tell("n3", "vote", { term = term }).granted,
      "n1 is a candidate in term %s, but voted for n3.", term)
    sleep(0.2)
    check(status().role ~= "leader", "n1 leads with only two of five votes.")
  end
  if not fast_forward() then return end

  hint [[Does a server campaign whenever its timer fires, however many elections it has lost? A
    majority is always one of all servers, not of those that respond.]]
  for _ = 1, 130 do term = campaign(others, term) end
  elect(others, 2, term)
end)

rule("Of five servers, a majority elects at once, and passes on its data.", function()
  hint [[Does a candidate lead as soon as a majority has granted its votes, even if another server
    has refused or is silent?]]
  local others, needed = boot(5)
  accept_heartbeats(others, needed)
  tell("n2", "replicate", { entry = entry("x", "old", 4, 9) })
  local term, requests = campaign(others, 4)
  vote(requests[#others], false)
  for index = 1, needed do
    sleep(0.05)
    local x = index == 1 and entry("x", "new", 4, 10) or entry("x", "older", 3, 11)
    vote(requests[index], true, { x, entry(others[index], index, 4, index) })
  end
  check(await_role("leader", 0.5), "n1 has three of five votes, but does not lead.")
  hint [[Does a new leader merge the entries of every vote in its majority, and keep the highest
    version of each key?]]
  expect_value("x", "new", "an election")
  for index = 1, needed do expect_value(others[index], index, "an election") end
  hint [[Does a leader stay in office while a majority, including itself, accepts its heartbeats?
    Does it yield to a later term, and only to a later one?]]
  sleep(1.4)
  check(matches(status(), { role = "leader", term = term, leaderId = "n1" }),
    "n1 stopped leading, although a majority accepts its heartbeats.")
  check(not tell("n2", "heartbeat", { term = term - 1 }).ok, "n1 accepted an old leader.")
  tell("n2", "heartbeat", { term = term + 1 })
  check(matches(status(), { role = "follower", term = term + 1, leaderId = "n2" }),
    "n1 does not follow n2, the leader of a later term.")
end)

for _, size in ipairs { 3, 5 } do
  rule(("Of %d servers, a majority must store a write."):format(size), function()
    hint [[Does the leader send every PUT and DELETE to all servers, and respond as soon as a
      majority has stored it? Its own copy counts once; a refusal neither counts nor ends the
      wait.]]
    local others, needed = boot(size)
    accept_heartbeats(others, #others)
    local term, sequence = elect(others, needed), -math.huge
    -- Sends a write, and responds for `refusals` servers, and then for `acks` others.
    local function write(method, value, refusals, acks)
      if status().role ~= "leader" then term, sequence = elect(others, needed, term), -math.huge end
      local pending, messages = request(method, "/key/x", value ~= null and value or nil), {}
      local wanted = { key = "x", deleted = value == null, value = value ~= null and value or nil }
      for index, server in ipairs(others) do
        messages[index] = check(receive(sent("replicate", server, { entry = wanted })),
          "The leader did not send the entry of a %s to %s.", method, server)
      end
      local version = messages[1].body.entry.version
      if not (version[1] == term and version[2] > sequence) then
        hint "Does every write get the leader's current term, and a higher sequence number?"
        fail("The version %s is not the newest of term %s.", show(version), term)
      end
      sequence = version[2]
      for index = 1, refusals do reply(messages[#others + 1 - index], 200, { ok = false }) end
      for index = 1, acks do
        local early = receive(pending, (0.8 - slack(0.5)) / needed)
        check(not early, "The leader returned %s while %s of %s servers had stored the write.",
          early and early.status, index, size)
        reply(messages[index], 200, { ok = true })
      end
      return receive(pending, acks == needed and 0.5 or 2)
    end
    local function expect(code, response, event)
      check(response, "The leader did not respond in time after %s.", event)
      check(response.status == code, "After %s, the leader returned %s instead of %s.",
        event, response.status, code)
    end
    expect(200, write("PUT", "a", 0, needed), "a majority had stored a write")
    expect_value("x", "a", "an acknowledged write")
    expect(200, write("DELETE", null, 0, needed), "a majority had stored a delete")
    expect_value("x", null, "an acknowledged delete")
    expect(200, write("PUT", "b", 1, needed), "one refusal and a majority of acknowledgments")
    hint [[Do you count only responses whose `ok` is true, against a majority of all servers? An
      entry that misses it may still spread, so which status fits?]]
    expect(504, write("PUT", "c", needed + 1, needed - 1), "a majority had refused a write")
    expect(504, write("PUT", "d", 0, needed - 1), "a majority had failed to respond")
    hint [[Does every write need a majority, even if it seems to change nothing? The leader's copy
      may be the only one.]]
    expect(504, write("PUT", "d", needed + 1, needed - 1), "a majority had refused a repeated PUT")
    for _ = 1, 2 do
      expect(504, write("DELETE", null, needed + 1, needed - 1), "a majority had refused a delete")
    end
  end)

  rule(("Of %d servers, a leader needs a majority for its heartbeats."):format(size), function()
    hint [[Does each round of heartbeats count only responses whose `ok` is true? Does the leader
      step down when a round ends without a majority?]]
    local others, needed = boot(size)
    local term = 0
    for _, is_refused in ipairs { true, false } do
      local stop = accept_heartbeats(others, #others)
      term = elect(others, needed, term)
      stop()
      stop = on(sent("heartbeat"), function(message)
        if is_refused then reply(message, 200, { ok = false }) end
      end)
      accept_heartbeats(others, needed - 1)
      -- Limit: Where a star requires it, a leader without a majority must step down within 2 s.
      check(await_role("follower", 2), "n1 still leads, although a majority %s its heartbeats.",
        is_refused and "refuses" or "ignores")
      stop()
    end
  end, 3)
end

rule("An acknowledgment counts only for its own write.", function()
  hint "Several writes can be in progress at once. Does each have its own count of acknowledgments?"
  local others, needed = boot(5)
  accept_heartbeats(others, #others)
  elect(others, needed)
  local pending, messages = {}, {}
  for index, key in ipairs { "x", "y" } do
    pending[index] = request("PUT", "/key/" .. key, "a")
    messages[index] = receive(sent("replicate", others[index], { entry = { key = key } }), 0.4)
  end
  check(messages[1], "The leader did not send the entry of a PUT to n2.")

  -- A leader that performs one write at a time has not sent the second entry yet.
  for _, message in ipairs(messages) do reply(message, 200, { ok = true }) end
  for _, response in ipairs(pending) do
    check(not matches(receive(response, 0.2), { status = 200 }),
      "The leader acknowledged a write that only two of five servers had stored.")
  end
end)

rule("Only the leader accepts writes.", function()
  hint [[Do both a follower and a candidate refuse every PUT and DELETE with 503 and the leader's
    name, before they store or send anything?]]
  local others = boot(3)
  local function expect_refusal(role, leader)
    for method, value in pairs { PUT = "b", DELETE = false } do
      local code, body = call(method, "/key/x", value or nil)
      check(code == 503, "A %s responded to a %s with %s instead of 503.", role, method, code)
      check(not leader or body.leaderId == leader, "The 503 does not name the leader, %s.", leader)
    end
    expect_value("x", "a", "a refused write")
  end
  tell("n2", "replicate", { entry = entry("x", "a", 5, 1) })
  -- From session 5 on, a follower that knows the leader may forward writes to it.
  on(sent("write"), function(message)
    reply(message, 200, { status = 503, body = { error = "Not the leader", leaderId = "n2" } })
  end)
  expect_refusal("follower", "n2")
  local term, requests = campaign(others, 5)
  expect_refusal("candidate")
  check(not receive(sent("replicate"), 0), "n1 sent an entry although it is not the leader.")
  hint [[Once a candidate has accepted a leader of its term, can a late vote still elect it? Does
    every heartbeat restart its election timer?]]
  tell("n3", "heartbeat", { term = term })
  vote(requests[1], true)
  for _ = 1, 8 do
    sleep(0.2)
    check(matches(status(), { role = "follower", term = term, leaderId = "n3" }),
      "n3 leads term %s and sends heartbeats, but n1 does not follow it.", term)
    tell("n3", "heartbeat", { term = term })
  end
end)

rule("A replica stores any key and value, and compares versions as numbers.", function()
  hint [[Do you compare versions as numbers, term first? Do you treat 0, false or an empty value as
    missing, or can a key collide with a built-in property of an object?]]
  boot(3)
  -- Each case has a later term, since a slow disk can make n1 campaign.
  local term = 0
  local function replicate(key, value, sequence)
    check(tell("n2", "replicate", { entry = entry(key, value, term, sequence) }).ok,
      "n1 refused an entry from the leader.")
  end
  for number, pair in ipairs(edge_pairs()) do
    term = term + 3
    for _, sequence in ipairs(pair) do replicate("k" .. number, "v" .. sequence, sequence) end
    local newest = "v" .. math.max(unpack(pair))
    expect_value("k" .. number, newest, "the sequence numbers " .. show(pair))
  end
  for _, value in ipairs(edge_values()) do
    term = term + 3
    replicate("x", value, 1)
    expect_value("x", value, "an entry of a later term")
  end
  for _, key in ipairs(edge_texts(function(text) return text:find("^[%w_]+$") end)) do
    term = term + 3
    expect_value(key, null, "no write")
    replicate(key, "a", 1)
    expect_value(key, "a", "its first entry")
  end

  hint [[Do you keep similar keys apart, also on disk? Does recovery split the records only at a
    line feed? JSON may contain other line separators, such as U+2028.]]
  local names = edge_names(function(name) return name:find("^[%w_][%w_:.-]*$") end)
  local function value_of(key) return { key, edge_texts(), edge_integers() } end
  for _, key in ipairs(names) do
    term = term + 3
    replicate(key, value_of(key), 1)
  end
  restart()
  for _, key in ipairs(names) do expect_value(key, value_of(key), "a restart") end
end)

rule("A replica durably keeps the highest version, and refuses an old leader.", function()
  hint [[Does a replica acknowledge every entry of the current term, keep the highest version even
    if it is a tombstone, and refuse earlier terms? Are its term and entries on disk?]]
  boot(3)
  local function replicate(sender, ...)
    return tell(sender, "replicate", { entry = entry(...) }).ok
  end
  check(replicate("n2", "x", "new", 5, 10), "n1 refused an entry from the leader.")
  check(replicate("n2", "x", "old", 5, 9), "n1 refused an entry that arrived out of order.")
  expect_value("x", "new", "two entries arrived out of order")
  replicate("n2", "y", null, 5, 12)
  replicate("n2", "y", "old", 5, 11)
  replicate("n3", "x", "newest", 6, 1)
  restart()
  check(not replicate("n2", "z", "late", 5, 13), "In term 6, n1 accepted an entry of term 5.")
  expect_value("x", "newest", "a write in a later term, and a restart")
  expect_value("y", null, "a delete, and a restart")
  expect_value("z", null, "a refused entry")
  hint [[Does `sync` return tombstones too? Does each server regularly ask all others, and merge
    their entries by version, whatever the term?]]
  local entries = tell("n2", "sync", { digest = "" }).entries
  check(#entries == 2, "n1 has two entries, but its response to sync has %s.", #entries)
  on(sent("sync", "n3"), function(message)
    reply(message, 200, { entries = { entry("x", "old", 5, 9), entry("w", "missed", 5, 8) } })
  end)
  local deadline = now() + 2.5
  repeat sleep(0.2) until call("GET", "/key/w") == 200 or now() > deadline
  expect_value("w", "missed", "anti-entropy")
  expect_value("x", "newest", "anti-entropy")
end)

local function internal(sender, name, body)
  body.sender = sender
  return { "POST", "/internal/" .. name, body }
end

-- Sends n1 competing requests for its vote in `term`, and then competing entries of the next term.
local function follow_together(term)
  local requests, winner = {}, nil
  for index = 1, 4 do requests[index] = internal("n" .. 2 + index % 2, "vote", { term = term }) end
  for index, response in ipairs(call_together(requests)) do
    local candidate = requests[index][3].sender
    if matches(response.body, { granted = true }) then
      check_safety(winner == nil or winner == candidate,
        "n1 voted for both n2 and n3 in term %s.", term)
      winner = candidate
    end
  end

  -- n1 may refuse any entry, because a stall can make it campaign in a later term.
  local highest = 0
  requests = { internal("n3", "sync", { digest = "" }), { "GET", "/key/k" } }
  for sequence = 4, 1, -1 do
    local body = { entry = entry("k", sequence, term + 1, sequence) }
    table.insert(requests, internal("n2", "replicate", body))
  end
  for index, response in ipairs(call_together(requests)) do
    local offered = requests[index][3] and requests[index][3].entry
    if offered and matches(response.body, { ok = true }) then
      highest = math.max(highest, offered.value)
    end
  end
  local value = select(2, call("GET", "/key/k")).value
  check_safety(highest == 0 or value == highest,
    "n1 accepted the version %s of a key, but then had another value.", { term + 1, highest })
end

locking_rule("On real threads, a server votes once, and keeps the versions in order.", function()
  hint [[Do all handlers, timers and responses of peers hold the same lock while they read or change
    the term, the vote, the sequence number or the replica?]]
  boot(3)
  local values_by_version = {}
  on(sent("sync"), function(message) reply(message, 200, { entries = list {} }, true) end)
  on(sent("vote"), function(message) vote(message, true) end)
  on(sent("heartbeat"), function(message) reply(message, 200, { ok = true }, true) end)
  on(sent("replicate"), function(message)
    local version, value = show(message.body.entry.version), message.body.entry.value
    values_by_version[version] = values_by_version[version] or value
    check_safety(values_by_version[version] == value, "Two writes got the version %s.", version)
    reply(message, 200, { ok = true }, true)
  end)
  for round in rounds_within(0.4) do follow_together(10 * round) end

  check(await_role("leader", 10), "n1 does not lead, although every server grants its vote.")
  for round in rounds_within(0.4) do
    local requests = { { "GET", "/status" }, { "GET", "/key/k0" } }
    for index = 1, 8 do
      table.insert(requests, { "PUT", "/key/k" .. index % 2, round .. "-" .. index })
    end
    call_together(requests)
  end
end)

return {
  KNOWN = KNOWN, accept_heartbeats = accept_heartbeats, boot = boot, elect = elect, sent = sent,
  tell = tell,
}
