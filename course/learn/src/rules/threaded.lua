-- Defines the rules that `threaded.rs` runs on real threads.

-- Each request has its own connection, and Python's `http.server` queues only five of those.
local IN_FLIGHT_MAX = 5
-- A stalled machine must not fail a correct program.
local RESPONSE_SECONDS = 15

function threaded_rule(title, body, star)
  rule(title, body, star)
  rules[#rules].is_threaded = true
end

function locking_rule(title, body, star)
  threaded_rule(title, body, star)
  rules[#rules].needs_threads = true
end

function hint_if_unsafe(text)
  rules.current.hint, rules.current.unsafe_hint = nil, text
end

function check_safety(condition, ...)
  if not condition then
    rules.current.is_conclusive = true
    if rules.current.unsafe_hint then hint(rules.current.unsafe_hint) end
  end
  return check(condition, ...)
end

function rounds_within(seconds)
  local round, deadline = 0, now() + seconds
  return function()
    round = round + 1
    return (round == 1 or now() < deadline) and round or nil
  end
end

local function check_handled(arguments, response)
  local method, path = arguments[1], arguments[2]
  check_safety(response.status ~= 500, "%s %s returned status 500.", method, path)

  -- Some servers close the connection after an exception. Other errors may be the machine's.
  if response.status == 0 then
    local check_failure = response.body:find("connection closed") and check_safety or check
    check_failure(false, "%s %s got no response: %s.", method, path, response.body)
  end
end

function call_together(requests)
  local responses, index_by_id = {}, {}
  local any = { response_to = function(id) return index_by_id[id] end }
  local sent = 0
  for received = 0, #requests - 1 do
    while sent < math.min(#requests, received + IN_FLIGHT_MAX) do
      sent = sent + 1
      index_by_id[request(unpack(requests[sent], 1, 4)).response_to] = sent
    end

    local response = check(receive(any, RESPONSE_SECONDS), "A concurrent request got no response.")
    local index = index_by_id[response.response_to]
    check_handled(requests[index], response)
    responses[index] = response
  end
  return responses
end
