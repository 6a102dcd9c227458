-- squall runs a worker, and plays its queue and the web. The store is down, so these rules cover
-- only the part of a visit that needs no store: the download of robots.txt.

local TASK = { id = "A", payload = { url = "http://alpha.test/word" }, lease = { token = 7 } }

local function report(route)
  return { dest = "queue", path = "/" .. route .. "/A", body = { lease = 7 } }
end

-- Delivers a task. Returns the worker's request for robots.txt, and the lease's length in seconds.
local function begin_visit()
  start {
    name = "worker",
    program = "worker",
    env = {
      QUEUE_URL = "http://" .. peer("queue"), WEB_PROXY = "http://" .. peer("web"),
      -- A worker does not listen on its own address.
      STORE_URL = "redis://" .. address(), SLOTS = "1", FETCH_TIMEOUT_MS = "20000",
    },
  }
  local dequeue = receive({ path = "/dequeue" }, 20)
    or skip("The worker sent no dequeue while the store was down. Connect to the store only when "
      .. "a visit needs it.")
  reply(dequeue, 200, TASK)
  local fetch = receive { dest = "web" }
  check(not receive(report("complete"), 0), "The worker completed a task before its visit.")
  if not fetch then
    skip("The worker did not request robots.txt while the store was down. Get the URL's rule "
      .. "before you use the store.")
  end
  check(fetch.path:find("/robots%.txt$"), "The worker requested %s before robots.txt.", fetch.path)
  return fetch, dequeue.body.leaseMs / 1000
end

rule("A visit that fails is reported to the queue, and does not crash the worker.", function()
  hint [[Does visit get the URL's rule before it fetches anything? Does process report any error
    with fail, and call complete only after a success?]]
  reply((begin_visit()), 503, "unavailable")
  on({ dest = "web" }, function(message)
    highlight(message)
    check(message.path:find("/robots%.txt$"),
      "robots.txt is unavailable, but the worker requested %s.", message.path)
    reply(message, 503, "unavailable")
  end)
  on(report("heartbeat"), function(message) reply(message, 200, {}) end)
  local outcome = receive { dest = "queue" }
    or skip("The worker did not report a failed visit while the store was down. Report the error "
      .. "to the queue before you use the store.")
  check(outcome.path ~= "/complete/A", "The worker completed a task whose visit had failed.")
  check(matches(outcome, report("fail")), "The worker did not report a failed visit.")
  reply(outcome, 200, {})
  local following = receive { dest = "queue" }
  check(not matches(following, report("complete")), "The worker also completed the failed task.")
end)

rule("A task keeps its lease for as long as its visit runs.", function()
  hint "Do the heartbeats run during the whole visit, including the download of robots.txt?"
  local _, lease = begin_visit()
  for _ = 1, fast_forward() and 6 or 2 do
    local message = receive({ dest = "queue" }, lease)
    check(matches(message, report("heartbeat")), "The worker did not renew a lease during a visit.")
    reply(message, 200, {})
  end
end)
