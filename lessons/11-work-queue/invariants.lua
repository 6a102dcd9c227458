-- The invariants use only client requests, so they apply to any design.

invariant("A report is valid only with the token of the job's current lease.", function()
  hint [[Do heartbeat, complete and fail each check that the job is still taken, and that the token
    matches? Can your queue forget that a lease has ended?]]
  local latest, leases = {}, {}
  on_send({ body = { type = "dequeue_ok", id = is_number, token = is_number } }, function(response)
    local body = response.body
    if latest[body.id] then latest[body.id].has_ended = true end
    latest[body.id] = { job = body.job, reports = {} }
    leases[show { body.id, body.token }] = latest[body.id]
  end)
  for _, kind in ipairs { "heartbeat", "complete", "fail" } do
    on_request(kind, function(report)
      local lease = leases[show { report.id, report.token }]
      if not lease then return end
      -- The report that ended a lease may be acknowledged again.
      local is_valid = not lease.has_ended or lease.reports[kind]
      lease.reports[kind] = is_valid and kind ~= "heartbeat"
      return function()
        check(is_valid, "The queue accepted %s for job %s with token %s, whose lease had ended.",
          kind, lease.job, report.token)
        lease.has_ended = lease.has_ended or kind ~= "heartbeat"
      end
    end)
  end
end)
