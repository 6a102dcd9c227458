-- squall plays the clients of the queue, and then the queue of a worker.

local queue = include "s1"
-- Priorities were optional.
exclude "The lowest priority number goes first, and the oldest task among equals."
-- This session's rule on real threads covers this one.
exclude "On real threads, each task has one ID, one worker and one outcome."

local GRACE, LONG_MS, expect = queue.GRACE, queue.LONG_MS, queue.expect
local FIELDS = { "status", "retries", "maxRetries", "payload", "result", "error" }

-- Each task's name is its type too, so that a dequeue can select it.
local function submit(name, key, attempts)
  local task = { type = name, payload = name, maxRetries = attempts or 3 }
  return expect(202, "POST", "/task", task, { ["Idempotency-Key"] = key }).taskId
end

local function dequeue(name, lease_ms)
  return queue.dequeue(lease_ms or LONG_MS, name and { name })
end

local function take(name, lease_ms)
  return check(dequeue(name, lease_ms), "Task %s is pending, but was not offered.", name)
end

local function report(wanted, route, task)
  local body = { lease = task.lease.token, result = "déjà\nvu", error = "reported" }
  expect(wanted, "POST", "/" .. route .. "/" .. task.id, body)
end

local function state(id, name)
  local status, task = call("GET", "/task/" .. id)
  check(status == 200, "Task %s is gone.", name)
  return task
end

local function expect_recovery(ids)
  local before = {}
  for name, id in pairs(ids) do before[name] = state(id, name) end
  restart()
  highlight()
  for name, id in pairs(ids) do
    local after = state(id, name)
    for _, field in ipairs(FIELDS) do
      local old, new = show(before[name][field]), show(after[field])
      check(old == new, "A restart changed the %s of task %s from %s to %s.", field, name, old, new)
    end
  end
end

rule("A restarted queue has every task in its last state, and in the original order.", function()
  hint [[Is every change saved after it is made, including a failure and an expiry? Does recovery
    keep each task's last record unchanged, also for the next restart?]]
  start()
  local ids = {}
  for _, name in ipairs { "E", "B", "F", "A", "G", "C", "D" } do
    ids[name] = submit(name, nil, (name == "A" or name == "D") and 1 or 3)
  end
  for _, value in ipairs(edge_values()) do
    local name = show(value)
    ids[name] = expect(202, "POST", "/task", { type = name, payload = value }).taskId
    local completion = { lease = take(name).lease.token, result = value }
    expect(200, "POST", "/complete/" .. ids[name], completion)
  end
  local held = take("G")
  report(200, "fail", take("E"))
  report(200, "fail", take("A"))
  report(200, "complete", take("F"))
  take("D", 50)
  sleep(0.05 + GRACE)
  dequeue("D")
  ids.H = submit("H")
  expect_recovery(ids)
  hint [[Does recovery keep the tasks in the order of their submission, rather than of their last
    change? Do leases stay valid?]]
  for _, name in ipairs { "E", "B", "C", "H" } do
    local task = check(dequeue(), "After a restart, task %s was not offered.", name)
    check(task.payload == name, "After a restart, %s was offered before %s.", task.payload, name)
  end
  check(not dequeue(), "After a restart, the queue offered a task that is finished or leased.")
  hint [[Does a lease stay valid across a restart? Are both the old records and the new ones still
    on disk at the second restart?]]
  report(200, "complete", held)
  expect_recovery(ids)
end)

rule("A task survives a restart, whatever its text.", function()
  hint [[Does recovery split the records only at a line feed? JSON may contain other line
    separators, such as U+2028.]]
  start()
  local ids = {}
  for _, text in ipairs(edge_texts(function(text) return text ~= "" end)) do
    ids[show(text)] = submit(text)
  end
  ids.numbers = expect(202, "POST", "/task", { type = "A", payload = edge_integers() }).taskId

  expect_recovery(ids)
end)

rule("Tokens keep increasing across restarts.", function()
  hint [[After a restart, do tokens continue above the highest one ever issued, even if its task is
    finished? Does each task keep its lease and status?]]
  start()
  for _, name in ipairs { "A", "B", "C", "D" } do submit(name) end
  -- The highest token belongs to a finished task, which is neither the newest nor the last changed.
  local lowest, held, highest = take("D"), take("C"), take("B")
  report(200, "complete", highest)
  report(200, "fail", lowest)
  -- The first recovery may compact the records, which must preserve the highest token.
  restart()
  restart()
  local token = take("A").lease.token
  check(token > highest.lease.token, "After a restart, token %s followed token %s.",
    token, highest.lease.token)
  report(409, "complete", lowest)
  report(200, "heartbeat", held)
end)

rule("A renewed lease survives a restart, and still expires.", function()
  hint [[Is the new expiry time saved after each heartbeat? Does a saved time mean the same in a new
    process, and does a recovered lease still expire?]]
  start()
  submit("A")
  -- In real time, a restart that outlasts half of the lease would hide a forgotten heartbeat.
  local seconds = fast_forward() and 20 or 2
  local task = take("A", seconds * 1000)
  sleep(seconds / 2)
  local renewed = now()
  report(200, "heartbeat", task)
  restart()
  -- A queue may also let recovered leases begin again.
  local latest = now() + seconds + GRACE
  while true do
    local asked = now()
    if dequeue("A") then break end
    check(asked < latest, "A lease from before the restart did not expire.")
    sleep(seconds / 20)
  end
  check(now() > renewed + seconds - 0.02,
    "A restart ended a lease of %d ms only %d ms after a heartbeat.", seconds * 1000,
    (now() - renewed) * 1000)
end)

rule("A submission with a known key returns the original task, and stores nothing.", function()
  hint [[Does the key alone identify a submission, whatever the task's status or payload? Does
    recovery rebuild the keys, and is a task without one always new?]]
  start()
  local ids = {}
  for _, name in ipairs { "pending", "processing", "completed", "failed" } do
    ids[name] = submit(name, "key-" .. name, 1)
  end
  take("processing")
  report(200, "complete", take("completed"))
  report(200, "fail", take("failed"))
  for round, moment in ipairs { "Before a restart", "After a restart" } do
    if round == 2 then restart() end
    for name, id in pairs(ids) do
      check(submit(name, "key-" .. name, 1) == id,
        "%s, repeating the submission of a %s task returned another ID.", moment, name)
      local status = state(id, name).status
      check(status == name, "%s, a repeated submission made a %s task %s.", moment, name, status)
    end
    check(submit("pending", "key-" .. round, 1) ~= ids.pending,
      "%s, a task with a new key was mistaken for an earlier one.", moment)
    check(submit("plain") ~= submit("plain"), "%s, two tasks without a key got one ID.", moment)
    local stats = expect(200, "GET", "/stats")
    local wanted = { pending = 1 + 3 * round, processing = 1, completed = 1, failed = 1 }
    check(matches(stats, wanted), "%s, /stats returned %s instead of %s.", moment, stats, wanted)
  end
  hint "Can another request run between looking up a key and storing it?"
  local task, responses, first = { type = "A", payload = "A" }, {}, nil
  for index = 1, 5 do
    responses[index] = request("POST", "/task", task, { ["Idempotency-Key"] = "concurrent" })
  end
  for _, pending in ipairs(responses) do
    local response = receive(pending)
    check(matches(response, { status = 202 }), "A concurrent submission did not get 202.")
    first = first or response.body.taskId
    check(response.body.taskId == first, "Concurrent submissions with one key got different IDs.")
  end
end)

long_rule("A key is remembered, whatever its text and age, and however many follow.", function()
  hint [[Do you compare the exact key and nothing else? A retry can arrive at any time, so does a
    key ever expire, get evicted, or go missing in recovery?]]
  start()
  -- A header has only visible ASCII characters.
  local function fits_header(text) return text:find("^[!-~]+$") end
  local keys, ids, known = edge_texts(fits_header), {}, {}
  local function submit_new(key)
    ids[key] = submit("A", key)
    check(ids[key] and not known[ids[key]], "The new key %s did not create a task.", key)
    known[ids[key]] = true
  end
  for _, key in ipairs { "key", "KEY", ("k"):rep(70) .. 1, ("k"):rep(70) .. 2 } do
    keys[#keys + 1] = key
  end
  for _, name in ipairs(edge_names(fits_header)) do keys[#keys + 1] = "name-" .. name end
  for _, key in ipairs(keys) do submit_new(key) end

  for _, age in ipairs(retry_ages()) do
    local key = "age-" .. age
    keys[#keys + 1] = key
    submit_new(key)
    for number = 1, age do submit_new(key .. "-" .. number) end
    check(submit("B", key) == ids[key], "A key was forgotten after %s other submissions.", age)
  end

  report(200, "complete", take("A"))
  if fast_forward() then
    note("two hours pass")
    sleep(7300)
    submit_new("later")
    for _, key in ipairs(keys) do
      check(submit("A", key) == ids[key], "The key %s was forgotten after two hours.", key)
    end
  end

  restart()
  for _, key in ipairs(keys) do
    check(submit("B", key) == ids[key], "The key %s was forgotten in a restart.", key)
  end
end)

-- Starts a worker, and returns its first dequeue.
local function start_worker()
  local env = { QUEUE_URL = "http://" .. peer("queue"), WORKER_ID = "w1" }
  start { name = "worker", program = "worker", env = env }
  return check(receive({ path = "/dequeue" }, 20), "The worker sent no POST /dequeue.")
end

rule("A worker retries with exponential backoff and jitter.", function()
  hint [[Is each delay a new random time between 0 and a limit? Does that limit start at 100 ms for
    every request, and double with each failure?]]
  local asked, sums, fourths = start_worker(), { 0, 0, 0, 0 }, {}
  local is_fast = fast_forward()

  -- A simulated rule gets only one attempt, so it needs enough samples to rule out bad luck.
  local rounds = is_fast and 30 or 6
  for round = 1, rounds do
    for failure = 1, 4 do
      local failed, limit = now(), 100 * 2 ^ (failure - 1)
      reply(asked, 503, { error = "Unavailable" })
      local tolerance = round > 1 and 0.1 + slack(0.4) or 0.5
      asked = check(receive({ path = "/dequeue" }, limit / 1000 + tolerance),
        "After failure %s, the worker did not retry within %s ms.", failure, limit)
      fourths[round] = (now() - failed) * 1000
      sums[failure] = sums[failure] + fourths[round]
    end
    reply(asked, 204)
    asked = receive { path = "/dequeue" }
    if not asked then hint "A 204 means that no task is ready. Does the worker ask again?" end
    check(asked, "The worker stopped after a 204.")
  end
  check(sums[4] > 2 * sums[1] and sums[4] > 100 * rounds,
    "On average, the worker waited %d ms after the first failure, and %d ms after the fourth.",
    sums[1] / rounds, sums[4] / rounds)
  local shortest, longest = math.min(unpack(fourths)), math.max(unpack(fourths))
  check(longest - shortest > 60, "After a fourth failure, the worker always waited about %d ms.",
    longest)
  if not is_fast then return end

  check(shortest < 400, "After a fourth failure, the worker never waited less than 400 ms.")
  hint [[Does the limit stop growing at 5,000 ms? After the tenth failure, does the worker start a
    new dequeue?]]
  local began = now()
  while now() < began + 400 do
    reply(asked, 503, { error = "Unavailable" })
    -- Limit: A worker without a queue must keep trying at least once a minute.
    asked = check(receive({ path = "/dequeue" }, 60),
      "The worker fell silent after %d s without a queue.", now() - began)
  end
end)

rule("A worker repeats a report until the queue accepts or rejects it.", function()
  hint [[Does the worker repeat a report after a 5xx status, treat a 409 as final, and then dequeue
    again?]]
  local lease, payload = { token = 7 }, { ms = 0, failureRate = 0 }
  local task = { id = "A", type = "email", payload = payload, lease = lease }
  reply(start_worker(), 200, task)
  on({ path = "/heartbeat/A" }, function(message) reply(message, 200, {}) end)
  local completion = { path = "/complete/A", body = { lease = 7 } }
  local sent = check(receive(completion), "The worker did not complete its task.")
  for _ = 1, 2 do
    reply(sent, 503, { error = "Unavailable" })
    sent = check(receive(completion), "The worker did not repeat its report after a 503.")
  end
  reply(sent, 409, { error = "Stale lease" })
  check(not receive(completion, 0.6), "The worker repeated its report after a 409.")
  local asked = check(receive { path = "/dequeue" }, "The worker stopped after a 409.")
  if not fast_forward() then return end

  hint "Does every request get exactly ten attempts, at most 5,000 ms apart?"
  lease.token, completion.body.lease = 8, 8
  reply(asked, 200, task)
  for attempt = 1, 10 do
    sent = check(receive(completion, 5.5), "Attempt %s of a report did not come in time.", attempt)
    reply(sent, attempt % 2 == 0 and 500 or 503, { error = "Unavailable" })
  end
  check(not receive(completion, 6), "The worker sent a report for the eleventh time.")
end)

locking_rule("On real threads, each change is atomic and recorded in order.", function()
  hint [[Does every request hold the same lock from its first look at the tasks or the keys until
    its record is in the journal? Do reads, and the code that expires leases, hold it too?]]
  start()
  local stats = queue.compete(true)

  -- Records that are interleaved or out of order show only in the recovered state.
  restart()
  local actual = expect(200, "GET", "/stats")
  check_safety(matches(actual, stats), "After a restart, /stats returned %s instead of %s.",
    actual, stats)
end)
