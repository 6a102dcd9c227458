-- squall runs n1, and plays its peers and clients.

local raft = include "s9"
local APPEND, boot, boot_with_log, elect = raft.APPEND, raft.boot, raft.boot_with_log, raft.elect
local entries, append, confirm = raft.entries, raft.append, raft.confirm
local await_entry, expect, expect_commit = raft.await_entry, raft.expect, raft.expect_commit

-- Starting a server is expensive, and a state machine is unlikely to break these rules.
exclude "A heartbeat postpones the election, unless it is from an earlier term."
exclude "A granted vote postpones the election, and a denied request does not."
exclude "A candidate has no leader until it wins or receives a heartbeat."
exclude "Rejected requests leave a candidate or a leader in its state."
exclude "A node without peers elects itself."
exclude "If the last terms are equal, a node votes for a log that is at least as long."
exclude "A leader commits an entry when three nodes out of 5 have it."
-- This session's own rules cover these.
exclude "Clients see only committed entries."
exclude "On real threads, each write gets one entry of its own."

-- Makes n1 the leader of three nodes, with the committed entries 1 to 3. Returns its term.
local function boot_leader()
  local term = elect(boot_with_log(3, 2))
  confirm(await_entry("n2", term, 3))
  expect_commit(3, "n2 confirmed the no-op")
  return term
end

-- Sends a command, and waits until it is entry `index`. Returns the pattern of its response.
local function submit(index, path, body)
  local response = request("POST", path, body)
  sleep(0.01)
  -- Limit: A leader must append a command within 0.5 s, and every node must apply a committed entry
  --   within 0.2 s.
  expect("/debug", { logLength = index }, 0.5, "The leader did not append the command to its log.")
  return response
end

local function expect_response(pattern, status, value, subject)
  local response = receive(pattern, 2)
  check(response, "There was no response to %s.", subject)
  check(response.status == status, "The response to %s has status %s instead of %s.",
    subject, response.status, status)
  check(value == nil or equal(response.body.value, value),
    "The response to %s should have the value %s.", subject, show(value))
end

local function cas(from, to)
  return { key = "k", from = from, to = to }
end

rule("Of two concurrent CAS requests from the same value, only one succeeds.", function()
  hint [[Does a CAS compare when its entry is applied? While it waits in the log, an earlier entry
    may still change the key.]]
  local term = boot_leader()
  local first = submit(4, "/kv/cas", cas(2, "ada"))
  local second = submit(5, "/kv/cas", cas(2, "bob"))

  confirm(await_entry("n2", term, 5))
  expect_response(first, 200, nil, "the first CAS")
  expect_response(second, 412, nil, "the second CAS from the same value")
end, 1)

rule("Each command has its specified result.", function()
  hint [[Does each result have the key's value after the command, even for a failed CAS? Are values
    compared by content, and does every command handle a missing key?]]
  boot_leader()
  on({ path = APPEND }, function(message) if message.dest == "n2" then confirm(message) end end)
  local function step(method, path, body, ...) expect_response(request(method, path, body), ...) end
  local object = { owners = { "ada", "bob" } }
  step("GET", "/kv/k", nil, 200, 2, "a read of a key that an earlier leader wrote")
  step("POST", "/kv", { key = "k", value = object }, 200, object, "a write")
  step("POST", "/kv/cas", cas({ owners = { "ada" } }, 1), 412, object, "a CAS from another value")
  step("POST", "/kv/cas", cas(object, 0), 200, 0, "a CAS from an equal object")
  step("GET", "/kv/k", nil, 200, 0, "a read after a CAS")
  step("DELETE", "/kv/k", nil, 200, nil, "a deletion")
  step("DELETE", "/kv/k", nil, 200, nil, "the deletion of a missing key")
  step("POST", "/kv/cas", cas(0, 1), 404, nil, "a CAS on a missing key")
  step("GET", "/kv/k", nil, 200, null, "a read of a missing key")
end)

rule("Any key can have any value, and a CAS tells all values apart.", function()
  hint [[Does your code mistake 0, false or an empty value for a missing one, or for each other,
    even inside a list or an object?]]
  boot_leader()
  on({ path = APPEND, dest = "n2" }, confirm)
  local values = edge_values()
  table.insert(values, list { false })
  table.insert(values, { a = false })
  for _, value in ipairs(values) do
    local subject, failing = "a CAS from %s on " .. show(value), {}
    expect_response(request("POST", "/kv", { key = "k", value = value }), 200, value, "a write")
    for index, other in ipairs(values) do
      if other == value then break end
      failing[index] = request("POST", "/kv/cas", cas(other, "wrong"))
    end
    for index, pending in pairs(failing) do
      expect_response(pending, 412, value, subject:format(show(values[index])))
    end
    local pending = request("POST", "/kv/cas", cas(value, value))
    expect_response(pending, 200, value, subject:format("an equal value"))
    expect_response(request("GET", "/kv/k"), 200, value, "a read")
  end
  hint "Can a key collide with a built-in property of your dictionary, or turn into another type?"
  for _, key in ipairs(edge_texts(function(text) return text:find("^[%w_]+$") end)) do
    expect_response(request("GET", "/kv/" .. key), 200, null, "a read of the missing key " .. key)
    expect_response(request("POST", "/kv", { key = key, value = 1 }), 200, 1, "a write of " .. key)
    expect_response(request("GET", "/kv/" .. key), 200, 1, "a read of " .. key)
  end
end)

rule("Similar keys are distinct, and a CAS ignores the order of an object's fields.", function()
  hint [[Do you compare objects field by field, at every depth? Equal objects can have different
    JSON texts.]]
  boot_leader()
  on({ path = APPEND, dest = "n2" }, confirm)
  local function write(key, value)
    expect_response(request("POST", "/kv", { key = key, value = value }), 200, value, "a write")
  end

  for _, pair in ipairs(edge_objects()) do
    write("k", pair[1])
    expect_response(request("POST", "/kv/cas", cas(pair[2], 1)), 200, 1,
      "a CAS from an equal object with its fields in another order")
  end

  hint "Do you store and compare keys and texts unchanged, including their case and white space?"
  for _, keys in ipairs { edge_names(), edge_texts(function(text) return text ~= "" end) } do
    for _, key in ipairs(keys) do write(key, key) end
    for _, key in ipairs(keys) do
      local pending = request("POST", "/kv/cas", { key = key, from = key, to = 1 })
      expect_response(pending, 200, 1, "a CAS from the value of the key " .. show(key))
    end
  end
end)

rule("A follower applies each committed entry once, in order, and forwards requests.", function()
  hint "Does a node that is not the leader ever answer from its own data?"
  boot(3)
  expect_response(request("GET", "/kv/a"), 503, nil, "a read on a node without a leader")
  hint [[Does every node apply all entries up to the commit index, and no others, once each and past
    any no-op? After a restart, does it begin with the first?]]
  local log = {}
  for index, command in ipairs {
    { type = "CAS", key = "a", from = 1, to = 2 },
    { type = "SET", key = "a", value = 1 },
    null,
    { type = "SET", key = "b", value = 1 },
    { type = "CAS", key = "b", from = 1, to = 2 },
    { type = "GET", key = "b" },
    { type = "DELETE", key = "b" },
  } do
    log[index] = { index = index, term = 10, command = command }
  end
  local function commit(term, index, data)
    append("n2", term, { 0, 0 }, log, index)
    expect("/debug", { stateMachine = function(it) return equal(it, data) end }, 0.2,
      "With entries 1 to %s committed, the data should be %s.", index, data)
  end
  commit(10, 2, { a = 1 })
  commit(20, 6, { a = 1, b = 2 })
  restart()
  commit(30, 7, { a = 1 })
  hint [[Does a follower forward every request exactly once, and relay the response? Without one,
    the outcome is unknown.]]
  local read = request("GET", "/kv/a")
  local forwarded = receive({ dest = "n2", path = "/raft/forward", body = { key = "a" } }, 1)
  check(forwarded, "A follower did not forward a read to the leader.")
  reply(forwarded, 200, { key = "a", value = 3 })
  expect_response(read, 200, 3, "a forwarded read")
  commit(40, 7, { a = 1 })
  local write = request("POST", "/kv", { key = "a", value = 4 })
  local copies = lose_replies({ path = "/raft/forward" }, 1.3)
  check(#copies == 1, "A follower forwarded a write %s times instead of once.", #copies)
  expect_response(write, 504, nil, "a forwarded write whose response was lost")
end)

rule("A command's result is decided when its entry is applied.", function()
  hint [[Does the leader append each command at once, and take its result at the moment when that
    entry is applied? Earlier entries may still change the key.]]
  local term = boot_leader()
  local first = submit(4, "/kv/cas", cas(2, "ada"))
  local second = submit(5, "/kv/cas", cas(2, "bob"))
  local third = submit(6, "/kv/cas", cas("ada", "eve"))
  confirm(await_entry("n2", term, 6))
  expect_response(first, 200, "ada", "the first of three commands that were committed together")
  expect_response(second, 412, "ada", "the second CAS from the same value")
  expect_response(third, 200, "eve", "a CAS from the value of an earlier, uncommitted CAS")
  hint "What can a leader know about the outcome of a read or a write while no majority responds?"
  local read, lost = request("GET", "/kv/k"), request("POST", "/kv", { key = "k", value = 1 })
  expect_response(read, 504, nil, "a read on a leader that cannot reach a majority")
  expect_response(lost, 504, nil, "a write on a leader that cannot reach a majority")
  hint "Is a committed entry applied even if its request has timed out?"
  on({ path = APPEND, dest = "n2" }, confirm)
  expect("/debug", { stateMachine = { k = 1 } }, 1.5,
    "n2 responds again, but n1 did not apply the write that had timed out.")
end)

rule("A client gets the outcome of its own entry, even from a deposed leader.", function()
  hint [[Does a request wait until an entry is applied at its index, even a no-op? Is the outcome
    then decided by that entry's term, rather than by its command or the node's current term?]]
  local term = boot_leader()
  local kept = submit(4, "/kv", { key = "a", value = "kept" })
  local under_noop = submit(5, "/kv", { key = "b", value = "lost" })
  local under_write = submit(6, "/kv", { key = "k", value = 6 }) -- Equal to its replacement.
  local batch = entries(5, 6, term + 1)
  batch[1].command = null
  append("n3", term + 1, { 4, term }, batch, 3)
  check(not receive({ response_to = function(id) return id end }, 0.05),
    "n1 responded to a client before any entry was committed at that index.")
  append("n3", term + 1, { 6, term + 1 }, {}, 6)
  expect_response(kept, 200, "kept", "a write that the next leader committed")
  expect_response(under_noop, 409, nil, "a write whose entry was replaced by a no-op")
  expect_response(under_write, 409, nil, "a write whose entry was replaced by another write")
  expect("/debug", { stateMachine = function(it) return equal(it, { a = "kept", k = 6 }) end }, 0,
    "The data should reflect exactly the committed entries.")
end)

-- The next two rules are for leaders that confirm a read with heartbeats instead of an entry.
rule("A read needs a majority that has confirmed the leader since its arrival.", function()
  hint "Does a new leader commit its no-op once three nodes out of five have it?"
  local term = elect(boot_with_log(5, 2))
  confirm(await_entry("n2", term, 3))
  confirm(await_entry("n3", term, 3))
  expect_commit(3, "n2 and n3 confirmed the no-op")

  hint "Does a read wait for more than half of all nodes, and count each of them once?"
  on({ path = APPEND, dest = "n2" }, confirm)
  local status = call("GET", "/kv/k")
  check(status ~= 200, "n1 served a read although only n2 responds, in a cluster of five.")

  hint [[Does a read count only responses to requests that were sent after it arrived? A follower
    may have voted for a new leader since it responded to an earlier one.]]
  clear()
  local earlier = await_entry("n3", term, 3)
  local read = request("GET", "/kv/k")
  sleep(0.05)
  note("n3's response was delayed. Meanwhile, n3 to n5 may have elected a leader and changed k")
  confirm(earlier)
  check(not matches(receive(read, 2), { status = 200 }),
    "n1 served a read after n3 had confirmed only a request that was older than the read.")
end)

rule("A new leader's reads reflect the writes of earlier terms.", function()
  hint [[Does a read wait until the leader has committed an entry of its own term? Until then, its
    commit index may be too low.]]
  local length, copied = 20, 0
  local term = elect(boot_with_log(3, length))
  note("n2 may have acknowledged these writes. It now fails, and n3's log is empty")
  local first = await_entry("n3", term, length)
  local read = request("GET", "/kv/k")
  sleep(0.05)

  -- n3 responds in n1's term, but never confirms the no-op.
  local function follow(message)
    local previous, last = message.body.prevLogIndex, raft.covered(message.body)
    if previous > copied then
      reply(message, 200, { term = term, success = false, conflictIndex = copied + 1 })
    elseif last <= length then
      copied = math.max(copied, last)
      confirm(message)
    end
  end
  on({ path = APPEND, dest = "n3", body = { term = term } }, follow)
  follow(first)

  local response = receive(read, 2)
  if matches(response, { status = 200 }) then
    check(response.body.value == length, "The last write set k to %s, but a read returned %s.",
      length, response.body.value)
  end
end)

locking_rule("On real threads, each command is logged once, and applied in order.", function()
  hint [[Do all handlers, timers and responses of peers hold the same lock while they read or change
    the log, the indexes, the data or the waiting requests?]]
  local counts = raft.lead_responsive_peers()
  for round in rounds_within(0.7) do
    raft.write_together(round, counts)

    -- Each value is written only once, so only one CAS can find it.
    local old, requests, winners = "old " .. round, {}, 0
    call_together { { "POST", "/kv", { key = "k", value = old } } }
    for index = 1, 4 do requests[index] = { "POST", "/kv/cas", cas(old, index) } end
    for _, response in ipairs(call_together(requests)) do
      winners = winners + (response.status == 200 and 1 or 0)
    end
    check_safety(winners <= 1, "%s concurrent CAS requests from the same value succeeded.", winners)
  end
end)
