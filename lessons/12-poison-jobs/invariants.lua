include "11"

local BACKOFFS, TOLERANCE = { 0.25, 0.5 }, 0.02

invariant("After a reported failure, a job waits for its next attempt.", function()
  hint [[Does every fail postpone the job, and for longer the second time? Do the wait and the
    number of failures survive a restart?]]
  local reported, waits = {}, {}
  on_request("fail", function(report)
    local lease, since = show { report.id, report.token }, now()
    if reported[lease] then return end
    reported[lease] = true
    return function()
      local count = waits[report.id] and waits[report.id].count or 0
      waits[report.id] = { count = count + 1, since = since }
    end
  end)
  on_send({ body = { type = "dequeue_ok" } }, function(response)
    local wait = waits[response.body.id]
    local least = wait and BACKOFFS[wait.count]
    check(not least or now() - wait.since > least - TOLERANCE,
      "Job %s was delivered less than %s seconds after a fail.", response.body.job, least)
  end)
end)
