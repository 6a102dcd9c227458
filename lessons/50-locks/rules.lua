-- Each rule runs one of the three roles, and scripts the others with the lesson's messages.

local Outage = include("47", "outage.lua")

local NODES = { "locks", "store", "n1", "n2" }
local HELD = { type = "error", code = 11, text = "the lock is held" }
local STALE = { type = "error", code = 22, text = "stale token" }
-- Limit: A lease that is not released lasts between 0.9 s and 1.5 s.
local LEASE_SECONDS_MIN = 0.9
local LEASE_SECONDS_MAX = 1.5
-- Limit: After a restart, the lock server grants a lease within 3 s.
local RESTART_SECONDS = 3
local POLL_SECONDS = 0.25
local UNKNOWN_OUTCOMES = { [0] = true, [13] = true }

local FREE_HINT = "Is the lock free at the start, after its release, and when its lease has ended?"

local function acquire(worker, advice)
  local response = call(worker, { type = "acquire" })
  check_with_hint(advice or FREE_HINT, response.type == "acquire_ok",
    "The lock should be free, but %s got %s.", worker, response)
  check_with_hint("Does acquire_ok carry the lease's token, a positive integer?",
    is_number(response.token) and response.token > 0,
    "The token in %s is not a positive number.", response)
  return response.token
end

local function check_held(worker)
  local response = call(worker, { type = "acquire" })
  check(response.code == HELD.code,
    "The lock should be held, but %s got %s instead of error 11.", worker, response)
end

local function release(worker, token) send(worker, { type = "release", token = token }) end

local function check_higher(token, previous, advice)
  check_with_hint(advice or "Does each lease get a higher token than all earlier ones?",
    token > previous, "The lock server issued token %s after token %s.", token, previous)
  return token
end

local function load_file(worker, token) return call(worker, { type = "load", token = token }) end

local function save_file(worker, token, elements)
  return call(worker, { type = "save", token = token, elements = list(elements) })
end

local function check_accepted(response)
  check_with_hint("Do you accept every token that equals or exceeds the highest so far?",
    response.type ~= "error", "A request with the highest token got %s.", response)
end

local function check_rejected(response)
  check(response.code == STALE.code, "A stale token got %s instead of error 22.", response)
end

local function check_elements(body, expected, advice)
  table.sort(body.elements)
  check_with_hint(advice, equal(body.elements, list(expected)),
    "The elements are %s, but should be %s.", body.elements, expected)
end

local function check_file(expected)
  check_elements(call("n1", { type = "peek" }), expected,
    "Does every accepted save replace the file, and does nothing else change it?")
end

rule("The lock has one holder at a time, and each lease has a higher token.", function()
  hint "Does the lock stay held until its release, even for a second request from the same node?"
  start { nodes = NODES }

  local token = -math.huge
  for _, worker in ipairs { "n1", "n1", "n2" } do
    token = check_higher(acquire(worker), token)
    check_held("n2")
    check_held("n1")
    release(worker, token)
  end
end, 1)

rule("A lease expires after one second.", function()
  hint [[Does each lease get a full second from its own start? A timer from an earlier lease must
    not end it.]]
  start { nodes = NODES }
  sleep(2)
  release("n1", acquire("n1"))
  sleep(0.5)
  local token = acquire("n1")
  sleep(LEASE_SECONDS_MIN - slack(0.3))
  check_held("n2")

  sleep(LEASE_SECONDS_MAX - LEASE_SECONDS_MIN + slack(0.5))
  check_higher(acquire("n2", [[The holder may have crashed. When does its lease end? A refused
    request must not extend it.]]), token)
end, 1)

rule("A late release does not end a later lease.", function()
  hint "A release may arrive after its lease has expired. Do you compare its token with the latest?"
  start { nodes = NODES }
  local expired = acquire("n1")

  for _, successor in ipairs { "n1", "n2" } do
    sleep(LEASE_SECONDS_MAX + slack(0.2))
    acquire(successor)
    release("n1", expired)
    highlight()
    check_held("store")
  end
end, 1)

rule("The storage server rejects a former holder.", function()
  hint [[Does the storage server remember its highest token, and reject all lower ones? A rejected
    request must not change that token.]]
  start { nodes = NODES, name = "store" }
  check_accepted(load_file("n1", 9))
  note("n1 pauses, and its lease expires")
  check_accepted(load_file("n2", 10))
  check_accepted(save_file("n2", 10, { 2 }))

  note("n1 resumes")
  check_rejected(save_file("n1", 9, { 1 }))
  sleep(5)
  check_rejected(save_file("n1", 9, { 1 }))
  check_file { 2 }

  check_accepted(load_file("n1", 15))
  check_accepted(save_file("n1", 15, { 1, 2 }))
  check_file { 1, 2 }
end)

rule("A former holder cannot save between the new holder's load and save.", function()
  hint [[The new holder would overwrite that save. Does a load check its token, and raise the
    highest one, just as a save does?]]
  start { nodes = NODES, name = "store" }
  check_accepted(load_file("n1", 1))
  note("n1 pauses, and its lease expires")
  check_accepted(load_file("n2", 2))

  note("n1 resumes")
  check_rejected(save_file("n1", 1, { 1 }))
  check_rejected(load_file("n1", 1))
  check_accepted(save_file("n2", 2, { 2 }))
end)

rule("A former holder is rejected after a day, and after many later leases.", function()
  hint [[A holder can be paused for any length of time. Does the storage server ever forget its
    highest token?]]
  start { nodes = NODES, name = "store" }
  check_accepted(load_file("n1", 1))
  check_accepted(load_file("n2", 2))
  Outage.pass_day()
  check_rejected(save_file("n1", 1, { 1 }))

  hint [[A former holder's first request may arrive after any number of later leases. Do you compare
    its token with the highest one, whether or not you have seen it before?]]
  local latest = 3 + Outage.ROUNDS
  for token = 4, latest do check_accepted(load_file("n2", token)) end
  for _, token in ipairs { 1, 3, latest - 1 } do
    check_rejected(load_file("n1", token))
    check_rejected(save_file("n1", token, { 1 }))
  end
  check_file {}
end)

rule("Tokens keep increasing after a day without requests, and over many leases.", function()
  hint "Does the lock server grant and release every lease in the same way?"
  start { nodes = NODES }
  local token = acquire("n1")
  sleep(LEASE_SECONDS_MAX + slack(0.2))
  Outage.pass_day()

  for _ = 1, Outage.ROUNDS do
    token = check_higher(acquire("n2"), token,
      "The storage server never forgets a token. Can your counter start again, or wrap around?")
    release("n2", token)
  end
end)

-- Serves a worker's acquire and load, and returns its save.
local function serve_attempt(token, elements)
  local function expect(server, body)
    local message = receive { dest = server, body = body }
    return check(message, "The worker did not send %s to %s.", body, server)
  end

  reply(expect("locks", { type = "acquire" }), { type = "acquire_ok", token = token })
  local loaded = { type = "load_ok", elements = list(elements) }
  reply(expect("store", { type = "load", token = token }), loaded)
  return expect("store", { type = "save", token = token })
end

-- Limit: A worker starts over within 3 s of a save that is rejected or lost.
rule("After a failed save, a worker starts over with a new lease.", function()
  hint [[After a save that is rejected or lost, does the worker acquire the lock again, and then
    load and save with the new token?]]
  start { nodes = NODES, name = "n1" }

  for index, is_rejected in ipairs { true, false } do
    local pending = request("c1", { type = "add", element = 7 })
    local save = serve_attempt(10 * index, { 1 })
    if is_rejected then reply(save, STALE) else note("the save is lost") end

    save = serve_attempt(10 * index + 2, { 1, 2 })
    check_elements(save.body, { 1, 2, 7 },
      "An earlier copy may be outdated. Does the worker save the file of its latest load?")
    check_with_hint("Does the worker reply only when a save succeeds, or when it gives up?",
      not receive(pending, 0), "The worker replied before any save had succeeded.")

    reply(save, { type = "save_ok" })
    check_with_hint("Does the worker reply with add_ok once a save has succeeded?",
      matches(receive(pending), { body = { type = "add_ok" } }), "The client got no add_ok.")
  end
end)

rule("Concurrent additions at one worker keep their tokens apart.", function()
  hint [[A token covers only the copy that was loaded with it. Can one addition save its copy with
    the token of another?]]
  start { nodes = NODES, name = "n1" }
  local function grant(element, token)
    request("c1", { type = "add", element = element })
    local message = receive({ dest = "locks", body = { type = "acquire" } }, POLL_SECONDS)
    if not message then return nil end
    reply(message, { type = "acquire_ok", token = token })
    return receive({ dest = "store", body = { type = "load", token = token } }, POLL_SECONDS)
  end

  local older = grant(7, 1)
  note("that lease ends, and n2 adds 5 with token 2")

  -- A worker that performs one addition at a time cannot confuse two.
  if not older or not grant(8, 3) then return end
  reply(older, { type = "load_ok", elements = list {} })
  local save = receive({ dest = "store", body = { type = "save", token = 3 } }, POLL_SECONDS)
  check(not save, "The worker sent a save with token 3, although only its load with token 1 ended.")
end)

-- Requests an addition from a worker whose saves are all lost. Returns its response, if any.
local function add_while_saves_are_lost(seconds)
  start { nodes = NODES, name = "n1" }
  local token = 0
  on({ dest = "locks", body = { type = "acquire" } }, function(message)
    token = token + 1
    reply(message, { type = "acquire_ok", token = token })
  end)
  on({ dest = "store", body = { type = "load" } }, function(message)
    reply(message, { type = "load_ok", elements = list {} })
  end)

  note("every save is lost")
  return receive(request("c1", { type = "add", element = 7 }), seconds)
end

rule("A worker does not acknowledge an addition whose save got no response.", function()
  hint [[A save that times out may never have arrived. Does the worker reply with add_ok only after
    it has received save_ok?]]
  check(not matches(add_while_saves_are_lost(6), { body = { type = "add_ok" } }),
    "No save got a response, but the client got add_ok.")
end, 1)

rule("A worker whose saves get no response reports no outcome.", function()
  hint [[Each of those saves may have arrived, or not. A worker that gives up must reply with
    error 0, which leaves the outcome open.]]
  local response = add_while_saves_are_lost(fast_forward() and 60 or 6)
  check(not response or UNKNOWN_OUTCOMES[response.body.code],
    "No save got a response, but the client got %s.", response and response.body)
end)

-- A restarted lock server may wait until any earlier lease has expired.
local function acquire_after_restart()
  for _ = 1, RESTART_SECONDS / POLL_SECONDS do
    local response = call("n2", { type = "acquire" })
    if response.type == "acquire_ok" then return response.token end
    sleep(POLL_SECONDS)
  end
  return acquire("n2", "Does a lease from before the restart still end, on the new clock?")
end

rule("Tokens keep increasing after the lock server restarts.", function()
  hint "Does the lock server still respond after a restart?"
  start { nodes = NODES }
  sleep(5)
  release("n1", acquire("n1"))
  local token = acquire("n1")

  restart()
  token = check_higher(acquire_after_restart(), token,
    "Is each token on disk before you send it, and read back at startup?")

  restart()
  step_clock(-60)
  check_higher(acquire_after_restart(), token, [[Is each token on disk, even after an earlier
    restart? The time of day is no substitute, because it can step back.]])
end, 3)

rule("The storage server still rejects a former holder after a restart.", function()
  hint "Is the highest token on disk before you respond to a load, and read back at startup?"
  start { nodes = NODES, name = "store" }
  check_accepted(load_file("n1", 4))
  check_accepted(load_file("n2", 5))

  restart()
  check_rejected(save_file("n1", 4, { 1 }))
  check_accepted(load_file("n2", 6))
  check_accepted(save_file("n2", 6, { 2 }))

  restart()
  check_rejected(save_file("n2", 5, { 3 }))
  check_file { 2 }
end, 3)
