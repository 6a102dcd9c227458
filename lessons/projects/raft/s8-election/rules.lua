-- squall runs n1, and plays its peers and clients.

local Machine = include("s8", "machine.lua")

local VOTE, APPEND = "/raft/request-vote", "/raft/append-entries"
local peers = {}
-- Set only in a rule that has called `boot_machine`.
local machine

local function boot(size)
  local members = "n1=" .. address()
  for number = 2, size do
    peers[number - 1] = "n" .. number
    members = members .. ",n" .. number .. "=" .. peer("n" .. number)
  end
  start { env = { NODE_ID = "n1", MEMBERS = members } }
end

-- Like `boot`, for a rule that needs power losses instead of scripted peers.
local function boot_machine(size)
  machine = Machine.boot(size)
  return machine
end

local function fetch(method, path, body)
  local status, response
  if machine then
    status, response = machine:call(method, path, body)
  else
    status, response = call(method, path, body)
  end
  check(status == 200, "%s %s returned status %s.", method, path, status)
  return response
end

-- Waits up to `seconds` for the response to GET `path` to match `pattern`.
local function expect(path, pattern, seconds, ...)
  local deadline = now() + seconds
  while not matches(fetch("GET", path), pattern) do
    check(now() < deadline, ...)
    sleep(0.05)
  end
end

local function request_vote(candidate, term, last_term, last_index)
  return fetch("POST", VOTE, {
    term = term, candidateId = candidate,
    lastLogTerm = last_term or 0, lastLogIndex = last_index or 0,
  })
end

-- Waits for an election in a term later than `after`. Returns its term, and its requests by peer.
local function await_election(after)
  local term, requests = function(it) return it > after end, {}
  for _, name in ipairs(peers) do
    local pattern = { dest = name, path = VOTE, body = { term = term } }
    -- Limit: A node without a leader must request votes within 2 s.
    local message = receive(pattern, 2)
    if not message and next(requests) then
      hint "Does a candidate request the votes of all peers, without waiting for any response?"
    end
    requests[name] = check(message, "n1 did not request %s's vote within 2 s.", name)
    term = requests[name].body.term
  end
  return term, requests
end

local function grant(message)
  reply(message, 200, { term = message.body.term, voteGranted = true })
end

local function heartbeat(leader, term)
  return fetch("POST", APPEND, {
    term = term, leaderId = leader,
    prevLogIndex = 0, prevLogTerm = 0, entries = list {}, leaderCommit = 0,
  })
end

-- Returns n1's first heartbeat to n2 in `term`.
local function await_heartbeat(term, ...)
  local pattern = { dest = "n2", path = APPEND, body = { term = term, leaderId = "n1" } }
  return check(receive(pattern, 1), ...)
end

local function expect_status(state, term, leader, cause)
  -- Limit: `/status` must show a change of state within 0.2 s.
  expect("/status", { state = state, term = term, leader = leader }, 0.2,
    "After %s, n1 should be a %s in term %s, with leader %s.", cause, state, term, leader)
end

-- Calls `action` every 0.1 s for longer than any election timeout. Returns whether n1 started an
-- election in a term later than `after`.
local function times_out_despite(action, after)
  local pattern = { path = VOTE, body = { term = function(term) return term > after end } }
  for round = 1, 11 do
    action(round)
    if receive(pattern, 0.1) then return true end
  end
end

rule("Each election has a new random timeout, and counts only its own votes.", function()
  hint [[Does each election start with no votes but the node's own, and ignore responses from
    earlier terms? Does a candidate that times out try again, in the next term?]]
  boot(5)
  on({ path = APPEND }, function(message)
    highlight(message)
    fail("n1 leads term %d with two votes of five. It counted a vote from an earlier term.",
      message.body.term)
  end)
  local is_fast = fast_forward()
  local term, requests = await_election(0)
  local timeouts, began = {}, now()
  -- A late vote arrives only if the election timeout is shorter than the 0.5 s of an RPC.
  repeat
    local previous = requests
    grant(requests[term % 2 == 0 and "n2" or "n3"])
    term, requests = await_election(term)
    table.insert(timeouts, now() - began)
    table.sort(timeouts)
    began = now()
    grant(previous.n4)
    grant(previous.n5)
  until #timeouts == 30 or (not is_fast and #timeouts >= 7 and timeouts[1] < 0.48)
  sleep(0.1)
  hint "Is the timeout drawn anew whenever the timer restarts, from the whole range?"
  -- Quartiles, so that a stalled machine does not decide the result.
  local low, high = timeouts[math.ceil(#timeouts / 4)], timeouts[math.ceil(#timeouts * 3 / 4)]
  check(high - low > 0.04 and low > 0.35 and high < 0.9,
    "Most election timeouts were %s, but they should vary at random from 0.4 to 0.8 s.",
    ("%.2f to %.2f s"):format(low, high))
end)

rule("A node votes once in each term, and only in its current term.", function()
  hint [[When does your node record its vote, and when does it forget it? Only a later term frees
    the vote, but the same candidate may ask again.]]
  boot(3)
  check(matches(request_vote("n2", 10), { term = 10, voteGranted = true }),
    "n1 did not grant its vote in term 10 to the first candidate.")
  for _ = 1, 2 do
    check(not request_vote("n3", 10).voteGranted, "n1 voted for both n2 and n3 in term 10.")
  end
  check(request_vote("n2", 10).voteGranted, "n2 repeated its request, and n1 denied it.")
  heartbeat("n2", 10)
  check(not request_vote("n3", 10).voteGranted, "After a heartbeat, n1 voted again in term 10.")
  check(request_vote("n3", 20).voteGranted, "n1 did not vote in the new term 20.")
  heartbeat("n3", 30)
  hint "Is a request from an earlier term denied, with the node's own term in the response?"
  local response = request_vote("n2", 29)
  check(not response.voteGranted, "n1 was in term 30, but granted a request from term 29.")
  check(response.term >= 30, "n1 was in term 30, but responded with term %s.", response.term)
  hint "Does a node that times out record its vote for itself like any other?"
  local term = await_election(30)
  check(not request_vote("n2", term).voteGranted, "n1 voted for itself and n2 in term %s.", term)
end)

rule("Terms are compared as numbers.", function()
  hint "Are terms compared as numbers, and is every request from an earlier term rejected?"
  boot(3)
  for _, pair in ipairs(edge_pairs()) do
    local earlier, later = unpack(pair)
    -- A term never decreases, and n1 may already have left the first ones.
    if earlier > 7 and earlier < later then
      for _, term in ipairs(pair) do
        check(request_vote("n2", term).voteGranted, "n1 did not vote in the new term %s.", term)
      end
      check(not request_vote("n2", earlier).voteGranted and not heartbeat("n2", earlier).success,
        "n1 was in term %s, but accepted a request from term %s.", later, earlier)
    end
  end
end)

rule("The term and the vote survive a restart.", function()
  hint [[Is every change of the term or the vote saved before the node sends anything, including a
    vote for itself? Are both loaded at start-up?]]
  boot(3)
  check(request_vote("n2", 10).voteGranted, "n1 did not vote in the new term 10.")
  restart()
  check(not request_vote("n3", 10).voteGranted,
    "n1 voted for n2 in term 10, restarted, and voted for n3 in the same term.")
  heartbeat("n2", 20)
  restart()
  check(fetch("GET", "/status").term >= 20, "n1 entered term 20, and forgot it in a restart.")
  local term = await_election(20)
  restart()
  check(not request_vote("n3", term).voteGranted,
    "n1 voted for itself in term %s, restarted, and voted for n3 in the same term.", term)
end)

rule("A node that sees a later term enters it as a follower.", function()
  hint [[Does a later term, in any request or response, make a candidate or leader a follower that
    knows no leader yet? Can that node win a later election?]]
  boot(3)
  local function lead(after)
    local term, requests = await_election(after)
    grant(requests.n2)
    return term, await_heartbeat(term, "n1 has two votes of three, but sent no heartbeat.")
  end
  local first_term, requests = await_election(0)
  reply(requests.n2, 200, { term = first_term + 10, voteGranted = false })
  expect_status("follower", first_term + 10, null, "a vote response from a later term")
  local term, message = lead(first_term + 10)
  reply(message, 200, { term = term + 10, success = false })
  expect_status("follower", term + 10, null, "a heartbeat response from a later term")
  term = lead(term + 10) + 10
  request_vote("n3", term)
  expect_status("follower", term, null, "a vote request from a later term")
  term = lead(term) + 10
  heartbeat("n3", term)
  expect_status("follower", term, "n3", "a heartbeat from a later term")
end)

rule("A heartbeat postpones the election, unless it is from an earlier term.", function()
  hint "Does every heartbeat of the current term succeed, and restart the election timer?"
  boot(3)
  check(matches(heartbeat("n2", 10), { term = 10, success = true }), "n1 rejected a heartbeat.")
  check(not times_out_despite(function() heartbeat("n2", 10) end, 10),
    "n1 started an election although a heartbeat arrived every 0.1 s.")
  hint "Do you check a heartbeat's term before you change the leader or restart the timer?"
  check(matches(heartbeat("n3", 9), { term = 10, success = false }),
    "n1 should reject a heartbeat from term 9, and respond with its own term, 10.")
  expect_status("follower", 10, "n2", "a heartbeat from an earlier term")
  check(times_out_despite(function() heartbeat("n3", 9) end, 10),
    "Heartbeats from an earlier term kept n1 from starting an election.")
end)

rule("A granted vote postpones the election, and a denied request does not.", function()
  hint "Does granting a vote restart the election timer?"
  boot(3)
  request_vote("n2", 10)
  check(not times_out_despite(function(round) request_vote("n2", 10 + 10 * round) end, 10),
    "n1 started an election within 0.1 s of granting its vote.")
  hint "Does your node restart its election timer even when it denies its vote?"
  request_vote("n2", 200)
  check(times_out_despite(function() request_vote("n3", 200) end, 200),
    "Requests that n1 had to deny kept it from starting an election.")
end)

rule("A candidate has no leader until it wins or receives a heartbeat.", function()
  hint "Does a node that starts an election enter the next term, and forget the old leader?"
  boot(3)
  heartbeat("n2", 10)
  local term, requests = await_election(10)
  check(term == 11, "After term 10, n1 started an election for term %s.", term)
  expect_status("candidate", 11, null, "its election timeout")
  hint "What does a heartbeat of its own term tell a candidate about the election?"
  check(heartbeat("n3", 11).success, "A candidate rejected the leader of its own term.")
  expect_status("follower", 11, "n3", "a heartbeat from the winner")
  hint "Is the node still a candidate when it counts a vote?"
  grant(requests.n2)
  sleep(0.1)
  expect_status("follower", 11, "n3", "a vote that arrived when the election was over")
  hint "Does a candidate keep its vote when it becomes a follower in the same term?"
  check(not request_vote("n2", 11).voteGranted, "n1 voted for itself and n2 in term 11.")
end)

rule("Rejected requests leave a candidate or a leader in its state.", function()
  hint [[Does a request change the node's state or its vote before its term is checked? An equal
    term is not a later one.]]
  boot(3)
  heartbeat("n2", 10)
  local term, requests = await_election(10)
  local function disturb(state, leader)
    check(not heartbeat("n2", 10).success, "A %s accepted a heartbeat of an earlier term.", state)
    for rival_term = term - 1, term do
      check(not request_vote("n3", rival_term, rival_term, 9).voteGranted,
        "The %s of term %s voted for n3 in term %s.", state, term, rival_term)
    end
    expect_status(state, term, leader, "requests that it rejected")
  end
  disturb("candidate", null)
  grant(requests.n2)
  await_heartbeat(term, "n1 has two votes of three, but sent no heartbeat.")
  reply(requests.n3, 200, { term = term, voteGranted = false })
  disturb("leader", "n1")
end)

long_rule("A node keeps trying, however long its peer is silent.", function()
  hint "Does a candidate start a new election after every timeout, without a limit or a backoff?"
  boot(2)
  local is_fast = fast_forward()
  -- Each attempt is an HTTP request, so hours would be too expensive.
  local elections, silence = is_fast and 1030 or 2, is_fast and 130 or 1
  local term, requests = await_election(0)
  for _ = 1, elections do term, requests = await_election(term) end
  hint [[Does the winner keep sending heartbeats to a peer that does not respond? Only a later term
    ends its leadership.]]
  grant(requests.n2)
  local elected = now()
  while now() < elected + silence do
    await_heartbeat(term, "n1 sent no heartbeat %s s after it had won.", math.ceil(now() - elected))
  end
end)

for _, size in ipairs { 4, 5 } do
  rule(("A candidate needs three votes out of %d."):format(size), function()
    hint [[A majority is more than half of all nodes, including the candidate. Do you count only
      granted votes, and keep counting after a denial?]]
    boot(size)
    local term, requests = await_election(0)
    grant(requests.n2)
    check(not receive({ path = APPEND }, 0.06), "n1 leads with two votes of %s.", size)
    reply(requests.n3, 200, { term = term, voteGranted = false })
    check(not receive({ path = APPEND }, 0.06), "n1 counted a denied vote.")
    grant(requests.n4)
    await_heartbeat(term, "n1 has three votes of %s, but sent no heartbeat.", size)
    expect_status("leader", term, "n1", "winning the election")
  end)
end

rule("A node without peers elects itself.", function()
  hint "No response will ever arrive. When does your node check whether it alone is a majority?"
  boot(1)
  sleep(0.8)
  expect("/status", { state = "leader", leader = "n1" }, 1, "n1 did not win with its own vote.")
end)

rule("A node restarts as a follower, in the latest term that it has seen.", function()
  hint "Is a later term saved even if it arrives in a response?"
  boot(3)
  local term, requests = await_election(0)
  term = term + 10
  reply(requests.n2, 200, { term = term, voteGranted = false })
  expect("/status", { term = function(current) return current >= term end }, 0.2,
    "n1 did not enter term %s, which was in n2's response.", term)
  restart()
  check(fetch("GET", "/status").term >= term, "n1 forgot term %s in a restart.", term)

  hint "Does a node always start as a follower? A vote for itself does not mean that it has won."
  await_election(term)
  restart()
  check(fetch("GET", "/status").state ~= "leader", "After a restart, n1 leads without any votes.")
end)

rule("The term and the vote survive a power loss.", function()
  hint [[Is each new term written and synced before the node responds? A new or renamed file also
    needs a sync of its directory.]]
  boot_machine(3)
  heartbeat("n2", 10)
  machine:power_cycle()
  check(fetch("GET", "/status").term >= 10, "n1 entered term 10, and forgot it in a power loss.")

  hint "Is each vote written and synced before the node responds, even if its term is unchanged?"
  heartbeat("n2", 20)
  local has_voted = request_vote("n2", 20).voteGranted
  machine:power_cycle()
  check(not (has_voted and request_vote("n3", 20).voteGranted),
    "n1 voted for n2 in term 20, lost power, and voted for n3 in the same term.")

  hint "Is a candidate's vote for itself written and synced like any other?"
  expect("/status", { state = "candidate" }, 2, "n1 did not start an election within 2 s.")
  local term = fetch("GET", "/status").term
  has_voted = not request_vote("n2", term).voteGranted
  machine:power_cycle()
  check(not (has_voted and request_vote("n3", term).voteGranted),
    "n1 voted for itself in term %s, lost power, and voted for n3 in the same term.", term)
end)

-- Sends n1 competing requests for its vote in `term`, with a heartbeat and a read among them.
local function vote_together(term)
  local requests, winner = {}, nil
  for index = 1, 4 do
    local candidate = peers[1 + index % 2]
    local body = { term = term, candidateId = candidate, lastLogTerm = 0, lastLogIndex = 0 }
    requests[index] = { "POST", VOTE, body }
  end
  table.insert(requests, { "GET", "/status" })
  table.insert(requests, { "POST", APPEND, {
    term = term, leaderId = "n2",
    prevLogIndex = 0, prevLogTerm = 0, entries = list {}, leaderCommit = 0,
  } })

  for index, response in ipairs(call_together(requests)) do
    if requests[index][2] == VOTE and matches(response.body, { voteGranted = true }) then
      local candidate = requests[index][3].candidateId
      check_safety(winner == nil or winner == candidate,
        "n1 voted for both n2 and n3 in term %s.", term)
      winner = candidate
    end
  end
end

locking_rule("On real threads, a node votes once in each term.", function()
  hint [[Do all handlers, timers and responses of peers hold the same lock from their first look at
    the term or the vote until both are on disk?]]
  boot(3)
  on({ path = VOTE }, grant)
  on({ path = APPEND }, function(message)
    reply(message, 200, { term = message.body.term, success = true }, true)
  end)
  for round in rounds_within(0.5) do vote_together(10 * round) end

  -- An election and a few heartbeats show Go's race detector the rest of the code.
  expect("/status", { state = "leader" }, 10, "n1 does not lead, although its peers vote for it.")
  for _ in rounds_within(0.2) do fetch("GET", "/status") end
end)

return {
  APPEND = APPEND, peers = peers, boot = boot, fetch = fetch, expect = expect,
  request_vote = request_vote, await_election = await_election, grant = grant,
  boot_machine = boot_machine,
}
