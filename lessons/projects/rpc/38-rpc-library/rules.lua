-- squall runs the counter and plays its clients, or runs the gateway and plays the counter.

local UNKNOWN_TOKEN, IN_PROGRESS = -32001, -32002
local BODY_BYTES_MAX = 2 ^ 20
local TEXT = "Zoë 美咲 🌩"
-- Longer than the chunks in which most runtimes read.
local LONG_TEXT = TEXT:rep(6000)

local function frame(body)
  local header = ""
  for power = 3, 0, -1 do header = header .. string.char(math.floor(#body / 256 ^ power) % 256) end
  return header .. body
end

local function encode(message)
  message.jsonrpc = "2.0"
  return frame(show(message))
end

-- A connection that carries frames.
local Link = {}
Link.__index = Link

local function new_link(connection)
  return setmetatable({ connection = connection, last_id = 0 }, Link)
end

function Link:write(bytes)
  return self.connection:write(bytes)
end

function Link:write_bytewise(bytes)
  for index = 1, #bytes do
    self:write(bytes:sub(index, index))
    sleep(0.001)
  end
end

function Link:close()
  self.connection:close()
  self.is_closed = true
end

-- Returns the next message, or nil and "closed" or "timeout".
function Link:read(seconds)
  if not self.length then
    local header, why = self.connection:read(4, seconds)
    if not header then return nil, why end
    self.length = 0
    for index = 1, 4 do self.length = self.length * 256 + header:byte(index) end
    check_safety(self.length <= BODY_BYTES_MAX,
      "A frame starts with %s, which is a length of %s bytes.", show_bytes(header), self.length)
  end
  local body, why = self.connection:read(self.length, seconds)
  if not body then return nil, why end
  self.length = nil
  local message = parse_json(body)
  check_safety(matches(message, { jsonrpc = "2.0" }),
    'The body %s is not a JSON object with "jsonrpc": "2.0".', show_bytes(body))
  return message
end

-- The counter's rules.

local function connect_client(name)
  return new_link(tcp_connect(name or "client"))
end

local function start_counter(env)
  start { name = "counter", program = "counter", listens = true, env = env }
  return connect_client()
end

-- Returns the frame of a request with a new id.
function Link:request(method, params, token)
  self.last_id = self.last_id + 1
  return encode { id = self.last_id, method = method, params = params, token = token }
end

function Link:response()
  local response, why = self:read(self.wait_seconds or 3)
  check(why ~= "closed", "The counter closed the connection instead of responding.")
  return check(response, "The counter did not send a whole response.")
end

function Link:call(method, params, token)
  self:write(self:request(method, params, token))
  local response = self:response()
  check(response.id == self.last_id, "The response to request %s has the id %s.", self.last_id,
    response.id)
  return response
end

function Link:open_session()
  local response = self:call("rpc.session")
  check(type(response.result) == "string" and response.result:match("^[^:]+$"),
    "rpc.session must return a string without a colon, but the response is %s.", response)
  return response.result
end

-- Makes `count` calls with consecutive tokens, all at once.
function Link:use_tokens(session, first, count)
  if count == 0 then return end
  local frames = {}
  for index = 1, count do
    frames[index] = self:request("echo", { value = 0 }, session .. ":" .. first + index - 1)
  end
  self:write(table.concat(frames))
  for _ = 1, count do self:response() end
end

local function code_of(response)
  return type(response.error) == "table" and response.error.code or nil
end

local function expect_result(response, result, what)
  check(equal(response.result, result), "%s must return %s, but the response is %s.", what,
    show_bytes(show(result)), show_bytes(show(response)))
end

local function expect_error(response, code, what)
  check(code_of(response) == code, "%s must get error %s, but the response is %s.", what, code,
    response)
end

local function expect_sum(client, sum)
  local actual = client:call("read", {}).result
  check(actual == sum, "The sum is %s, but it must be %s if each call ran once.", actual, sum)
end

rule("The counter finds every frame, however the stream is split.", function()
  hint [[One read may return part of a length or a body, or the start of the next frame. Do you wait
    for all of a frame's bytes and keep the rest? Does the length count bytes, not characters?]]
  local client = start_counter()
  expect_result(client:call("echo", { value = TEXT }), TEXT, "echo")
  client:write_bytewise(client:request("echo", { value = TEXT }))
  expect_result(client:response(), TEXT, "An echo that arrives byte by byte")
  local long = client:request("echo", { value = LONG_TEXT })
  local short = client:request("echo", { value = TEXT })
  client:write(long .. short:sub(1, 2))
  expect_result(client:response(), LONG_TEXT, "A long echo")
  client:write(short:sub(3))
  expect_result(client:response(), TEXT, "An echo that began in the previous chunk")
  hint [[Do you accept a body of exactly 1 MiB? One write may send only part of a large response: do
    you send the rest?]]
  local value = ("x"):rep(BODY_BYTES_MAX - 1000)
  -- A connection buffers 4 to 10 MiB in each direction, so the last response does not fit.
  local count = 1
  for number = 1, 12 do
    local body = client:request("echo", { value = value }):sub(5)
    -- With smaller buffers, the counter may stop reading until its responses have been read.
    if not client:write(frame(body .. (" "):rep(BODY_BYTES_MAX - #body))) then break end
    count = number
    sleep(0.1)
  end
  for _ = 1, count do
    check(client:response().result == value, "An echo of 1 MiB did not return its value.")
  end
end, 1)

rule("The counter responds to each request of a chunk, with that request's id.", function()
  hint [[Do you take every complete frame from a chunk? Are the id and the result passed on
    unchanged, even if they are 0, false or empty?]]
  local client, ids, values = start_counter(), edge_texts(), edge_values()
  for _, id in ipairs(edge_integers()) do ids[#ids + 1] = id end
  local frames, expected = {}, {}
  for index, id in ipairs(ids) do
    expected[id] = values[index % #values + 1]
    frames[index] = encode { id = id, method = "echo", params = { value = expected[id] }, hops = 1 }
  end
  client:write(table.concat(frames))
  for _ = 1, #ids do
    local response = client:response()
    check(expected[response.id] ~= nil, "No request is waiting for the id %s.", show(response.id))
    expect_result(response, expected[response.id], "Request " .. show(response.id))
    expected[response.id] = nil
  end
end, 1)

rule("A bad request gets an error, and the connection stays usable.", function()
  hint [[Does every failure become a response with its own error code, including an unknown method
    and a body that is empty or not JSON?]]
  local client = start_counter()
  for _, method in ipairs(edge_texts(function(text) return text ~= "" end)) do
    expect_error(client:call(method, {}), -32601, "The unknown method " .. show(method))
  end
  expect_error(client:call("add", { delta = "1" }), -32602, "An addition of a string")
  for _, body in ipairs { '{"jsonrpc":', "" } do
    client:write(frame(body))
    local response = client:response()
    expect_error(response, -32700, "A body that is not JSON")
    check(response.id == null, "The response to a body that is not JSON must have the id null.")
  end
  expect_result(client:call("add", { delta = 2 }), 2, "The first valid addition")
end, 1)

rule("A slow call does not delay the other calls on its connection.", function()
  hint [[Does the loop that reads requests wait for each call to finish, or do all calls share a
    lock?]]
  local client = start_counter()
  client:write(client:request("add", { delta = 1, delay_ms = 1500 }))
  client:write(client:request("echo", { value = "quick" }))
  check(client:response().id == 2, "An echo waited for the slow addition before it.")
end, 1)

rule("A broken connection does not affect the counter's other clients.", function()
  hint [[Does a length above the limit close the connection at once? Does the counter survive a
    stream that ends within a frame, and a response to a client that has left?]]
  local client, leaver = start_counter(), connect_client("leaver")
  leaver:write(leaver:request("add", { delta = 0, delay_ms = 100 }))
  leaver:write(leaver:request("add", { delta = 0, delay_ms = 150 }))
  leaver:write(leaver:request("add", { delta = 5 }):sub(1, -2))
  sleep(0.05)
  leaver:close()
  local browser = connect_client("browser")
  browser:write("GET / HTTP/1.1\r\n\r\n")
  local message, why
  -- Limit: The counter must respond within 3 s, and close a connection within 2 s of an oversized
  --   frame's header.
  repeat message, why = browser:read(2) until not message
  check(why == "closed", "The counter kept waiting for a frame of more than a gigabyte.")
  sleep(0.2)
  expect_sum(client, 0)
end, 1)

rule("A retry gets the first result, even on another connection and much later.", function()
  hint [[Do all connections share one table of outcomes? Does it keep each one, even a result of 0,
    however much time passes and although later calls have finished?]]
  local client, number, sum = start_counter(), 1, 0
  local session = client:open_session()
  for _, age in ipairs(retry_ages()) do
    -- The first result is 0, which counts as false in some languages.
    local token, params = session .. ":" .. number, { delta = age }
    sum = sum + age
    expect_result(client:call("add", params, token), sum, "A new addition")
    highlight()
    client:use_tokens(session, number + 1, age)
    client:call("add", { delta = 1 })
    client:close()
    if age == 1 and fast_forward() then
      note("two hours pass")
      sleep(7300)
      local other = connect_client("other")
      other:use_tokens(other:open_session(), 1, 1)
    end
    client = connect_client()
    expect_result(client:call("add", params, token), sum, ("A retry after %d calls"):format(age))
    number, sum = number + age + 1, sum + 1
  end
  expect_sum(client, sum)
end)

rule("Calls with different tokens all run, in whichever order they arrive.", function()
  hint [[Is every session new, and does the table use both parts of a token? A lower number may be a
    new call that was overtaken.]]
  local client, sum = start_counter(), 0
  local sessions = { client:open_session(), client:open_session() }
  check(sessions[1] ~= sessions[2], "rpc.session returned %s twice.", sessions[1])
  for _, number in ipairs { 10, 9, 1, 11 } do
    for _, session in ipairs(sessions) do
      local token = session .. ":" .. number
      sum = sum + 3
      expect_result(client:call("add", { delta = 3 }, token), sum, "The new token " .. token)
    end
  end
end)

rule("A retry does not run while the first attempt is still running.", function()
  hint [[Is a token marked as running before its call starts? Does the call finish, and record its
    outcome, even if its connection has closed?]]
  local first, second = start_counter(), connect_client("retrier")
  local token, params = first:open_session() .. ":1", { delta = 5, delay_ms = 500 }
  first:write(first:request("add", params, token))
  sleep(0.1)
  first:close()
  local response, deadline = second:call("add", params, token), now() + 3
  while code_of(response) == IN_PROGRESS do
    check(now() < deadline, "An addition of half a second was still running after three.")
    sleep(0.2)
    response = second:call("add", params, token)
  end
  sleep(0.2)
  expect_sum(second, 5)
  expect_result(response, 5, "The retry")
  hint "Can another request run between looking up a token and marking it as running?"
  token, params = second:open_session() .. ":1", { delta = 1, delay_ms = 50 }
  second:write(second:request("add", params, token) .. second:request("add", params, token))
  for _ = 1, 2 do second:response() end
  expect_sum(second, 6)
  hint "Does a call with a token wait for other tokens' calls, for example because of a lock?"
  local session = second:open_session()
  second:write(second:request("add", { delta = 1, delay_ms = 1500 }, session .. ":1"))
  second:write(second:request("add", { delta = 1 }, session .. ":2"))
  check(second:response().id == second.last_id, "An addition waited for the slow one before it.")
end)

rule("A retry of a call that has failed gets the same error.", function()
  hint "An error is an outcome too. What does the table hold after a call has failed?"
  local client = start_counter()
  local token = client:open_session() .. ":1"
  client:call("add", { delta = 2 ^ 53 - 1 })
  expect_error(client:call("add", { delta = 1 }, token), 1, "An addition that overflows")
  client:call("add", { delta = -10 })
  expect_error(client:call("add", { delta = 1 }, token), 1, "The retry of a failed addition")
end)

rule("After a restart, the counter refuses the tokens of its earlier sessions.", function()
  hint "Can a session from before the restart be accepted, or issued again? Does the sum survive?"
  local client = start_counter()
  local token = client:open_session() .. ":1"
  expect_result(client:call("add", { delta = 5 }, token), 5, "A new addition")
  restart()
  client = connect_client()
  local session = client:open_session()
  expect_error(client:call("add", { delta = 5 }, token), UNKNOWN_TOKEN, "A token from before")
  expect_result(client:call("add", { delta = 1 }, session .. ":1"), 6, "A new addition")
end, 3)

rule("The counter discards old outcomes, and never runs their calls again.", function()
  hint [[Do you limit the outcomes of all sessions together? Does each session remember the highest
    number that it has discarded, even if calls finish out of order?]]
  local client = start_counter { RESULTS_MAX = "8" }
  local busy, idle = client:open_session(), client:open_session()
  for _, number in ipairs { 10, 9 } do client:call("add", { delta = 1 }, busy .. ":" .. number) end
  client:use_tokens(client:open_session(), 1, 20)
  for _, number in ipairs { 10, 9 } do
    expect_error(client:call("add", { delta = 1 }, busy .. ":" .. number), UNKNOWN_TOKEN,
      "With RESULTS_MAX=8, a retry after 20 other calls")
  end
  expect_result(client:call("add", { delta = 1 }, busy .. ":11"), 3, "A new, higher number")
  expect_result(client:call("add", { delta = 1 }, idle .. ":1"), 4, "An unused session")
  expect_result(client:call("add", { delta = 1 }, busy .. ":11"), 3, "A recent retry")
end, 3)

-- The gateway's rules.

-- The scripted counter. It accepts any number of connections, and serves rpc.session itself.
local Counter = {}
Counter.__index = Counter

local function start_gateway()
  local listener = tcp_listen("counter")
  start { name = "gateway", env = { COUNTER = listener.address } }
  return setmetatable({ listener = listener, links = {}, sessions = {}, opened = 0 }, Counter)
end

local function result_frame(attempt, result)
  return encode { id = attempt.id, result = result, served_by = "squall" }
end

local function succeed(attempt, result)
  attempt.link:write(result_frame(attempt, result))
end

local function refuse(attempt, code)
  attempt.link:write(encode { id = attempt.id, error = { code = code, message = "Refused" } })
end

local function echo(attempt)
  succeed(attempt, attempt.params.value)
end

local function ignore() end

function Counter:dispatch(attempt, handler)
  check(attempt.id ~= nil and attempt.id ~= null, "A request for %s has no id.", attempt.method)
  if attempt.method ~= "rpc.session" or self.is_frozen then return handler(attempt) end
  self.opened = self.opened + 1
  self.sessions["s-" .. self.opened] = true
  succeed(attempt, "s-" .. self.opened)
end

-- Accepts a connection, and returns whether one was waiting.
function Counter:accept()
  local connection = self.listener:accept(0)
  if connection then self.links[#self.links + 1] = new_link(connection) end
  return connection ~= nil
end

-- Passes the requests that have arrived to `handler`, each with its `link` and `time`.
function Counter:poll(handler)
  self:accept()
  for _, link in ipairs(self.links) do
    if not link.is_closed then
      local attempt, why = link:read(link == self.links[#self.links] and self.read_timeout or 0)
      link.is_closed = why == "closed"
      if attempt then
        attempt.link, attempt.time = link, now()
        self:dispatch(attempt, handler)
      end
    end
  end
  sleep(0.002)
end

function Counter:serve_for(seconds, handler)
  local deadline = now() + seconds
  while now() < deadline do self:poll(handler) end
end

-- Serves until the gateway responds to an HTTP request, and returns that response.
function Counter:await(pending, handler, seconds)
  local deadline = now() + (seconds or 6)
  while true do
    local response = receive(pending, 0)
    if response then return response end
    check(now() < deadline, "The gateway did not respond within %s s.", seconds or 6)
    self:poll(handler)
  end
end

local function expect_value(response, value)
  check(response.status == 200 and equal(response.body.value, value),
    "The gateway must return the value %s, but it returned status %s with %s.",
    show_bytes(show(value)), response.status, show_bytes(show(response.body)))
end

local function expect_unknown(response)
  check(response.status == 504, "The outcome is unknown, but the status is %s instead of 504.",
    response.status)
end

-- Returns the session and the number in an addition's token.
function Counter:parse_token(attempt)
  local session, number = tostring(attempt.token):match("^(.+):(%d+)$")
  check(session, "An addition needs a token SESSION:NUMBER, but it has %s.", show(attempt.token))
  check(self.sessions[session] ~= nil, "The session %s is not from rpc.session.", session)
  return session, tonumber(number)
end

rule("The gateway makes one call for each request, and returns its result or error.", function()
  hint [[Does each request become a call with the specified method and parameters? Is its result
    returned even if it is 0, and its error passed on without a retry?]]
  local counter = start_gateway()
  local function expect_call(pending, method, params, result)
    expect_value(counter:await(pending, function(attempt)
      check(matches(attempt, { method = method, params = params }),
        "The gateway must call %s with the parameters %s.", method, params or {})
      succeed(attempt, result)
    end), result)
  end
  expect_call(request("GET", "/read"), "read", nil, 41)
  for _, delta in ipairs(edge_integers()) do
    expect_call(request("POST", "/add", { delta = delta }), "add", { delta = delta }, 0 - delta)
  end
  for _, code in ipairs { 1, -32601, -32602, -32603 } do
    local response = counter:await(request("POST", "/add", { delta = 1 }), function(attempt)
      refuse(attempt, code)
    end)
    check(matches(response, { status = 502, body = { code = code } }),
      "Error %s must become status 502 with that code, not %s with %s.", code, response.status,
      response.body)
  end
end, 1)

rule("The gateway finds every frame, however the stream is split.", function()
  hint [[Responses are a byte stream too. Do you wait for all bytes of the length and of the body,
    keep what follows, and skip unknown ids? Is each request written completely?]]
  local counter = start_gateway()
  expect_value(counter:await(request("POST", "/echo", { value = TEXT }), function(attempt)
    attempt.link:write_bytewise(result_frame(attempt, attempt.params.value))
  end), TEXT)
  expect_value(counter:await(request("POST", "/echo", { value = LONG_TEXT }), echo), LONG_TEXT)
  local texts = edge_texts()
  expect_value(counter:await(request("POST", "/echo", { value = texts }), echo), texts)
  for _, cut in ipairs { 2, 10 } do
    expect_value(counter:await(request("POST", "/echo", { value = cut }), function(attempt)
      local bytes = result_frame(attempt, attempt.params.value)
      attempt.link:write(result_frame({ id = 987654321 }, "stray") .. bytes:sub(1, cut))
      sleep(0.02)
      attempt.link:write(bytes:sub(cut + 1))
    end), cut)
  end
end, 1)

rule("Concurrent calls share one connection, and each gets its own response.", function()
  hint [[Do calls that start together wait for the same connection, and then send without waiting
    for each other's responses?]]
  local counter, values, pending = start_gateway(), edge_values(), {}
  for index, value in ipairs(values) do
    pending[index] = request("POST", "/echo", { value = value })
  end
  local attempts, seen, count, deadline = {}, {}, 0, now() + 3
  while count < #values do
    check(now() < deadline, "Only %s of %s concurrent calls reached the counter.", count, #values)
    counter:poll(function(attempt)
      local key = show(attempt.params.value)
      count, seen[key] = count + (seen[key] and 0 or 1), true
      table.insert(attempts, 1, attempt)
    end)
  end
  -- On a slow machine, a retry may have opened another connection.
  check(#counter.links == 1 or #attempts > count, "The calls used %s connections.", #counter.links)
  hint [[Do you take every frame from a chunk, match it by its id, and ignore an unknown id? A
    result may be 0, false or empty.]]
  note("the counter responds in reverse order, after a response with an unknown id")
  local chunks = {}
  for _, attempt in ipairs(attempts) do
    local earlier = chunks[attempt.link] or result_frame({ id = 987654321 }, "stray")
    chunks[attempt.link] = earlier .. result_frame(attempt, attempt.params.value)
  end
  for link, chunk in pairs(chunks) do link:write(chunk) end
  for index, value in ipairs(values) do expect_value(counter:await(pending[index], echo), value) end
end, 1)

rule("A call ends at its deadline, and a later response is ignored.", function()
  hint [[Do you compute the time left before each attempt, send it in whole milliseconds, and limit
    every wait and pause to it?]]
  local counter, attempts = start_gateway(), {}
  local pending = request("POST", "/echo?timeoutMs=1700", { value = "late" })
  -- Limit: The gateway must respond within 0.7 s of a call's deadline.
  expect_unknown(counter:await(pending, function(attempt)
    local left, first = attempt.timeout_ms, attempts[1]
    check(type(left) == "number" and left % 1 == 0 and left >= 0 and left <= 1700,
      "The call has at most 1700 ms left, but its timeout_ms is %s.", left)
    check(not first or attempt.time < first.time + 0.1 or left < first.timeout_ms,
      "A retry has less time left than the first attempt, but its timeout_ms is %s.", left)
    attempts[#attempts + 1] = attempt
  end, 2.4))
  hint [[What happens to a response whose attempt has timed out? Can it end the reader, or reach
    another call?]]
  for _, attempt in ipairs(attempts) do echo(attempt) end
  expect_value(counter:await(request("POST", "/echo", { value = "next" }), echo), "next")
end)

-- The calls add up to 7 MB. By default, Linux buffers a little over 4 MB for a connection.
rule("A call ends at its deadline even if the counter has stopped reading.", function()
  hint [[A write waits when the socket's buffers are full. Does the deadline limit that wait, and
    the wait for a turn to write?]]
  local counter, body = start_gateway(), { value = ("x"):rep(99000) }
  for _ = 1, 7 do
    local pending, deadline = {}, now() + 1.2
    for index = 1, 10 do pending[index] = request("POST", "/echo?timeoutMs=200", body) end
    note("the counter accepts connections, but reads nothing")
    for _, pattern in ipairs(pending) do
      expect_unknown(check(receive(pattern, math.max(deadline - now(), 0)),
        "The counter was not reading, and a call was still waiting a second after its deadline."))
    end
    repeat until not counter:accept()
  end
  hint [[A write to a full socket may send only part of a frame. Do you send the rest, or else close
    the connection, before the next frame?]]
  note("the counter reads again")
  expect_value(counter:await(request("POST", "/echo", { value = "next" }), function(attempt)
    if attempt.params.value == "next" then echo(attempt) end
  end), "next")
end)

rule("Every attempt of an addition has the same token, which no other addition has.", function()
  hint [[Is the token chosen once for each addition? Do you retry after a timeout, error -32002 and
    a closed connection, and start a new connection with an empty buffer?]]
  local counter, highest = start_gateway(), {}
  local faults = {
    function() note("the response is lost") end,
    function(attempt) attempt.link:close() end,
    function(attempt)
      attempt.link:write(result_frame(attempt, 0):sub(1, 10))
      attempt.link:close()
    end,
    function(attempt) refuse(attempt, IN_PROGRESS) end,
  }
  for sum, fault in ipairs(faults) do
    local token
    expect_value(counter:await(request("POST", "/add", { delta = 1 }), function(attempt)
      local session, number = counter:parse_token(attempt)
      if token then
        check(attempt.token == token, "The retry of %s has the token %s.", token, attempt.token)
        return succeed(attempt, sum)
      end
      check(number > (highest[session] or -1),
        "A new addition has the token %s, but its session has reached %s.", attempt.token,
        highest[session])
      token, highest[session] = attempt.token, number
      fault(attempt)
    end), sum)
  end
end)

rule("Concurrent additions have different tokens.", function()
  hint [[Can another call run between choosing a number and building the token, for example while
    the session is being opened?]]
  local counter, pending, deltas = start_gateway(), {}, {}
  for delta = 1, 8 do pending[delta] = request("POST", "/add", { delta = delta }) end
  for delta = 1, 8 do
    expect_value(counter:await(pending[delta], function(attempt)
      counter:parse_token(attempt)
      deltas[attempt.token] = deltas[attempt.token] or attempt.params.delta
      check(deltas[attempt.token] == attempt.params.delta, "Two additions have the token %s.",
        attempt.token)
      succeed(attempt, attempt.params.delta)
    end), delta)
  end
end)

rule("The deadline includes the time to open a session.", function()
  hint [[Does the call's own deadline also limit the wait for a session, even if another call is
    opening it?]]
  local counter = start_gateway()
  counter.is_frozen = true
  expect_unknown(counter:await(request("POST", "/add?timeoutMs=300", { delta = 1 }), ignore, 1))
  local patient, begun = request("POST", "/add", { delta = 2 }), now()
  sleep(0.1)
  expect_unknown(check(receive(request("POST", "/add?timeoutMs=300", { delta = 1 }), 1),
    "A call with a deadline of 0.3 s was still waiting for a session after a second."))
  hint [[If opening a session has failed, does a later call try again? Does the time that this takes
    count toward its deadline?]]
  counter.is_frozen = false
  local left = math.ceil(5000 - 1000 * (now() - begun))
  expect_value(counter:await(patient, function(attempt)
    counter:parse_token(attempt)
    check(attempt.params.delta == 2, "The gateway sent an addition after its deadline.")
    check(attempt.timeout_ms <= left + 200,
      "The call has about %s ms left, but its timeout_ms is %s.", left, attempt.timeout_ms)
    succeed(attempt, 2)
  end), 2)
end)

rule("The gateway retries with backoff until the deadline, and then stops.", function()
  hint [[Does a growing pause follow every failed attempt, even if reconnecting succeeds? Is it the
    deadline, and nothing else, that ends the retries?]]
  local counter, count, begun = start_gateway(), 0, now()
  expect_unknown(counter:await(request("GET", "/read?timeoutMs=2000"), function(attempt)
    count = count + 1
    check(count <= 15, "The gateway made more than 15 attempts in two seconds.")
    attempt.link:close()
  end, 2.7))
  -- A client may give up once its next pause, of at most a second, would pass the deadline.
  check(now() > begun + 1, "The gateway gave up after %s attempts, long before the deadline.",
    count)
  counter:serve_for(0.2, function(attempt) attempt.link:close() end)
  counter:serve_for(0.6, function() fail("The gateway retried a call after its deadline.") end)
end)

rule("The gateway keeps retrying a running call, with pauses of at most a second.", function()
  hint [[Does error -32002 lead to a pause that grows, but never beyond a second, including its
    random part? Does anything but the deadline limit the attempts?]]
  local counter, times = start_gateway(), {}
  local duration = fast_forward() and 130 or 2
  counter.read_timeout = 0.15 -- Minutes of frequent polls would be slow.
  local pending = request("POST", "/add?timeoutMs=200000", { delta = 1 })
  expect_value(counter:await(pending, function(attempt)
    local pause = attempt.time - (times[#times] or attempt.time)
    check(pause < 1.2 + slack(0.5),
      "The gateway paused for %s ms between attempts.", math.floor(pause * 1000))
    times[#times + 1] = attempt.time
    local elapsed = attempt.time - times[1]
    check(#times <= 15 or elapsed > 2, "The gateway made more than 15 attempts in two seconds.")
    if elapsed < duration then refuse(attempt, IN_PROGRESS) else succeed(attempt, 1) end
  end, duration + 5), 1)
  hint "Does each call start with a timeout of at most a second for its first attempt?"
  local is_lost = true
  expect_value(counter:await(request("GET", "/read?timeoutMs=60000"), function(attempt)
    if is_lost then note("the response is lost") else succeed(attempt, 1) end
    is_lost = false
  end, 2.4), 1)
end)

rule("A call succeeds although every response takes 0.8 s.", function()
  hint "If every attempt has the same short timeout, which response can ever arrive in time?"
  local counter, attempts, response = start_gateway(), {}, nil
  local pending, deadline = request("GET", "/read"), now() + 6
  while not response do
    check(now() < deadline, "The gateway did not respond within 6 s.")
    counter:poll(function(attempt) attempts[#attempts + 1] = attempt end)
    if attempts[1] and now() > attempts[1].time + 0.8 then succeed(table.remove(attempts, 1), 7) end
    response = receive(pending, 0)
  end
  expect_value(response, 7)
end)

function Counter:forget_sessions()
  note("the counter forgets its sessions, as in a restart")
  for session in pairs(self.sessions) do self.sessions[session] = false end
end

-- Makes an addition, which succeeds if its session is still known.
function Counter:expect_addition(sum)
  expect_value(self:await(request("POST", "/add", { delta = 1 }), function(attempt)
    if not self.sessions[self:parse_token(attempt)] then return refuse(attempt, UNKNOWN_TOKEN) end
    succeed(attempt, sum)
  end), sum)
end

rule("If the token of a first attempt is refused, the call continues in a new session.", function()
  hint [[After error -32001 on a first attempt, the call cannot have run. Do you open a new session
    and repeat it, each time that happens?]]
  local counter = start_gateway()
  for sum = 1, 3 do
    counter:expect_addition(sum)
    counter:forget_sessions()
  end
end, 3)

rule("If the token of a retry is refused, the outcome is unknown.", function()
  hint [[If an earlier attempt may have run, is a new token safe? Does the next call still get a new
    session?]]
  local counter, token = start_gateway(), nil
  expect_unknown(counter:await(request("POST", "/add", { delta = 1 }), function(attempt)
    if token then
      check(attempt.token == token, "The addition may have run as %s, but it was sent again as %s.",
        token, attempt.token)
      return refuse(attempt, UNKNOWN_TOKEN)
    end
    token = attempt.token
    attempt.link:close()
    counter:forget_sessions()
  end))
  counter:expect_addition(2)
end, 3)

-- The rules on real threads. Their waits are long, so that a slow machine does not fail them.

local THREADED_WAIT_SECONDS = 30
-- A burst fits into a socket's buffers, and all outcomes fit into the counter's table.
local BURSTS, BURST_CALLS = 40, 50
-- Additions are few, because each waits for the disk.
local BURST_CALLS_PER_ADDITION = 10
local GATEWAY_BURSTS, GATEWAY_BURST_CALLS = 30, 10
local THREADED_HINT = [[Calls run at the same time. Is each frame sent with one write, or under a
  lock? Does every access to shared data hold its lock, from a check until its update?]]

-- Returns the frames of a burst, and the pattern of the result for each id.
local function build_burst(session, burst)
  local frames, wanted = {}, {}
  for index = 1, BURST_CALLS do
    local id = burst * BURST_CALLS + index
    local message = { id = id, token = session .. ":" .. id }
    if index % BURST_CALLS_PER_ADDITION == 1 then
      message.method, message.params = "add", { delta = 1 }
      wanted[id] = is_number
    elseif index % BURST_CALLS_PER_ADDITION == 0 then
      message = { id = id, method = "rpc.session" }
      wanted[id] = function(result) return type(result) == "string" end
    else
      -- With equal lengths, a body could follow the wrong header unnoticed.
      wanted[id] = ("x"):rep(index)
      message.method, message.params = "echo", { value = wanted[id] }
    end
    frames[index] = encode(message)
  end
  return table.concat(frames), wanted
end

local function expect_burst(client, wanted)
  local seen = {}
  for _ = 1, BURST_CALLS do
    local response = client:response()
    check_safety(wanted[response.id] and not seen[response.id],
      "No request is waiting for the id %s.", show(response.id))
    check_safety(code_of(response) == IN_PROGRESS or matches(response.result, wanted[response.id]),
      "Request %s got the wrong response %s.", response.id, response)
    seen[response.id] = true
  end
end

threaded_rule("On real threads, the counter runs each call once and sends whole frames.", function()
  hint(THREADED_HINT)
  local clients = { start_counter(), connect_client("retrier") }
  for _, client in ipairs(clients) do client.wait_seconds = THREADED_WAIT_SECONDS end
  local session = clients[1]:open_session()

  -- Each call and its retry arrive together, on different connections.
  for burst = 1, BURSTS do
    local bytes, wanted = build_burst(session, burst)
    for _, client in ipairs(clients) do client:write(bytes) end
    for _, client in ipairs(clients) do expect_burst(client, wanted) end
  end

  local sum = clients[1]:call("read", {}).result
  local additions = BURSTS * BURST_CALLS / BURST_CALLS_PER_ADDITION
  check_safety(sum == additions, "The sum is %s, but it must be %s if each call ran once.", sum,
    additions)
end)

threaded_rule("On real threads, the gateway keeps concurrent calls apart.", function()
  hint(THREADED_HINT)
  local counter, deltas = start_gateway(), {}
  local path = "/add?timeoutMs=" .. THREADED_WAIT_SECONDS * 1000

  local function serve(attempt)
    local delta, earlier = attempt.params.delta, deltas[attempt.token]
    counter:parse_token(attempt)
    check_safety(not earlier or earlier == delta, "Two additions have the token %s.", attempt.token)
    deltas[attempt.token] = delta

    -- The first burst is retried, so that the backoff runs concurrently too.
    if not earlier and delta <= GATEWAY_BURST_CALLS then return refuse(attempt, IN_PROGRESS) end
    succeed(attempt, delta)
  end

  for first = 1, GATEWAY_BURSTS * GATEWAY_BURST_CALLS, GATEWAY_BURST_CALLS do
    local pending, last = {}, first + GATEWAY_BURST_CALLS - 1
    for delta = first, last do pending[delta] = request("POST", path, { delta = delta }) end

    for delta = first, last do
      local response = counter:await(pending[delta], serve, THREADED_WAIT_SECONDS)
      check(response.status == 200, "An addition ended with status %s.", response.status)
      check_safety(response.body.value == delta, "A call with the result %s returned %s.", delta,
        response.body)
    end
  end
end)
