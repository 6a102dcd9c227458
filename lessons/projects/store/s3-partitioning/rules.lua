-- squall runs n1, and plays its clients and the servers n2 and n3.

local check_wrap_around = include("17", "ring.lua")

local EXECUTE = { path = "/internal/execute" }

-- Returns whether a key can appear in a path without escaping.
local function is_plain(key)
  return key:find("^[%w_][%w_:.-]*$")
end

local function owner(key, servers)
  local status, body = call(servers and "POST" or "GET", "/partition/" .. key, servers)
  check(status == 200, "Looking up the owner of %s returned %s.", key, status)
  return body.owner
end

-- Starts n1, and returns a key of each server.
local function boot()
  local members = ("n1=%s,n2=%s,n3=%s"):format(address(), peer("n2"), peer("n3"))
  start { env = { NODE_ID = "n1", MEMBERS = members } }
  on({ path = function(path) return path and path ~= EXECUTE.path end }, function(message)
    skip(("n1 sent %s. Forward operations with %s, and send no other messages.")
      :format(message.path, EXECUTE.path))
  end)
  local keys = {}
  for number = 1, 100 do
    keys[owner("k" .. number)] = "k" .. number
    if keys.n1 and keys.n2 and keys.n3 then return keys end
  end
  fail("One of the three servers owns none of 100 keys.")
end

local function exactly(value)
  return function(it) return equal(it, value) end
end

local function ask(method, key, value)
  if method ~= "PUT" then return request(method, "/key/" .. key) end
  return request(method, "/key/" .. key, value == nil and "book" or value)
end

-- Returns the pattern of the client's response, and the message to the owner.
local function forward(method, key, server, value)
  if value == nil then value = "book" end
  local pending = ask(method, key, value)
  local message = check(receive(EXECUTE), "n1 did not forward a %s of %s's key.", method, server)
  check(message.dest == server, "n1 sent a %s of %s's key to %s.", method, server, message.dest)
  local operation = { method = method, key = key }
  if method == "PUT" then operation.value = exactly(value) end
  check(matches(message.body, operation), "n1 forwarded a %s of %s as %s.",
    method, key, message.body)
  return pending, message
end

local function expect_relay(method, key, server, status, delay)
  local pending, message = forward(method, key, server)
  check(not receive(pending, delay or 0), "n1 responded to a %s before the owner did.", method)
  local body = { key = key, value = status == 200 and "book" or null, from = server }
  reply(message, 200, { status = status, body = body })
  local response = check(receive(pending), "n1 did not relay the owner's reply.")
  check(response.status == status and matches(response.body, body),
    "The owner replied %s %s, but the client received %s %s.",
    status, body, response.status, response.body)
end

local function expect_local(method, key, status, value)
  local response = receive(ask(method, key, value))
  check(response, "n1 did not serve a %s of its own key.", method)
  check(response.status == status, "A %s of n1's own key returned %s instead of %s.",
    method, response.status, status)
  check(method ~= "GET" or value == nil or equal(response.body.value, value),
    "A read returned %s instead of the value %s.", response.body, show(value))
end

local function expect_no_copy(key)
  for _, stored in ipairs(select(2, call("GET", "/keys")).keys) do
    check(stored ~= key, "n1 stores %s, although another server owns that key.", key)
  end
end

long_rule("The ring wraps around, and a server's points do not depend on the others.", function()
  hint "Which server owns a key whose position is past the last point?"
  boot()
  -- With one server, about one key in 129 is past the last point.
  for number = 1, 500 do
    local server = "s" .. number
    local found = owner("k" .. number, { server })
    check(found == server, "The only server is %s, but the owner is %s.", server, found)
  end
  -- The specification does not require a ring.
  if not from_scratch then check_wrap_around(owner) end

  hint [[Do a server's points depend only on its name, and not on the number or the order of the
    servers?]]
  for number = 1, 40 do
    local key = "k" .. number
    local before, after = owner(key, { "a", "b", "c", "d" }), owner(key, { "d", "c", "b" })
    check(before == "a" or before == after, "Removing server a moved %s from %s to %s.",
      key, before, after)
  end

  hint [[Can two servers get the same point, as node1 with number 10 and node11 with number 0 do
    without a separator? The order of the list must not decide which one owns it.]]
  local names, reversed = edge_names(is_plain), {}
  for _, name in ipairs(names) do table.insert(reversed, 1, name) end
  for number = 1, 100 do
    local key = "k" .. number
    local before, after = owner(key, names), owner(key, reversed)
    check(before == after, "Reversing the list of servers moved %s from %s to %s.",
      key, before, after)
  end
end)

rule("Only the owner executes an operation, and the client receives its reply.", function()
  hint [[Does every method go to the key's owner exactly once, without a local copy? Do you wait a
    full second for its reply, and relay even a 404 unchanged?]]
  local keys = boot()
  for _, server in ipairs { "n2", "n3" } do
    expect_relay("PUT", keys[server], server, 200, server == "n2" and 0.85 - slack(0.25))
    expect_no_copy(keys[server])
    for _, method in ipairs { "GET", "DELETE" } do
      expect_relay(method, keys[server], server, 200)
      expect_relay(method, keys[server], server, 404)
    end
  end
  check(not receive(EXECUTE, 0.1), "n1 sent an operation more than once.")
end)

rule("A server stores its own keys durably, and needs no other server for them.", function()
  hint [[Does a server execute every operation on its own keys locally, whether it was forwarded or
    not? Is each change on disk before the response?]]
  local key = boot().n1
  expect_local("GET", key, 404)
  local status, result = call("POST", EXECUTE.path, { method = "PUT", key = key, value = "lamp" })
  if status == 404 then
    skip("n1 returned 404 for " .. EXECUTE.path .. ". Accept forwarded operations at that path.")
  end
  check(matches(result, { status = 200, body = {} }), "A forwarded PUT returned %s.", result)
  expect_local("GET", key, 200, "lamp")
  expect_local("PUT", key, 200)
  restart()
  expect_local("GET", key, 200, "book")
  expect_local("DELETE", key, 200)
  restart()
  expect_local("DELETE", key, 404)
  check(not receive(EXECUTE, 0.1), "n1 sent an operation on its own key to another server.")
end)

rule("Any key and any value is stored and forwarded unchanged.", function()
  hint [[Do you treat 0, false or an empty value as missing? Can a key collide with a built-in
    property of an object?]]
  local keys = boot()
  local function write_and_read(key, server, value)
    if server == "n1" then
      expect_local("PUT", key, 200, value)
      return expect_local("GET", key, 200, value)
    end
    for _, method in ipairs { "PUT", "GET" } do
      local pending, message = forward(method, key, server, value)
      reply(message, 200, { status = 200, body = { key = key, value = value } })
      check(matches(receive(pending), { status = 200, body = { value = exactly(value) } }),
        "n1 did not relay a reply with the value %s.", show(value))
    end
  end
  for _, value in ipairs(edge_values()) do
    write_and_read(keys.n1, "n1", value)
    write_and_read(keys.n2, "n2", value)
  end
  for _, key in ipairs(edge_texts(is_plain)) do
    local server = owner(key)
    if server == "n1" then expect_local("GET", key, 404) end
    write_and_read(key, server, "book")
  end
  for _, key in ipairs(edge_names(is_plain)) do write_and_read(key, owner(key), key) end

  hint [[Does recovery restore every key and value unchanged? Does it split the records only at a
    line feed? JSON may contain other line separators, such as U+2028.]]
  local document = { texts = edge_texts(), numbers = edge_integers() }
  write_and_read(keys.n1, "n1", document)
  write_and_read(keys.n2, "n2", document)
  restart()
  expect_local("GET", keys.n1, 200, document)
  for _, key in ipairs(edge_names(is_plain)) do
    if key ~= keys.n1 and owner(key) == "n1" then expect_local("GET", key, 200, key) end
  end
end)

rule("A silent owner does not affect the keys of other servers.", function()
  hint "Do the requests for different owners share a lock, a queue or a record of failures?"
  local keys = boot()
  local pending = forward("PUT", keys.n2, "n2")
  local began = now()
  expect_local("PUT", keys.n1, 200)
  expect_relay("PUT", keys.n3, "n3", 200)
  check(now() < began + 0.9, "Requests for other owners waited for the call to n2.")
  receive(pending, 1.6)
  expect_local("GET", keys.n1, 200, "book")
  expect_relay("GET", keys.n3, "n3", 200)
end)

for _, method in ipairs { "PUT", "GET", "DELETE" } do
  rule(("A %s whose call fails or times out gets 504, and no retry."):format(method), function()
    hint [[After a failed call or a second of silence, the owner may still execute the operation. Do
      you return 504 for every method, without a retry or a local fallback?]]
    local keys = boot()
    local function expect_unknown(pending, key, event)
      local response = check(receive(pending, 1.3 + slack(0.3)),
        "n1 did not respond in time after %s.", event)
      check(response.status == 504, "After %s, n1 returned %s.", event, response.status)
      check(not receive(EXECUTE, 0.3), "After %s, n1 sent the operation again.", event)
      expect_no_copy(key)
    end
    local pending = forward(method, keys.n2, "n2")
    expect_local("PUT", keys.n1, 200)
    expect_unknown(pending, keys.n2, "a second of silence from the owner")
    expect_local("GET", keys.n1, 200, "book")
    local message
    pending, message = forward(method, keys.n3, "n3")
    reply(message, 500, { error = "Internal error" })
    expect_unknown(pending, keys.n3, "a failed call")
    if not fast_forward() then return end

    hint [[Is a failed operation dropped for good? However often an owner has failed, do later
      requests reach it again?]]
    for _ = 1, 6 do
      check(not receive(EXECUTE, 35), "n1 sent a failed operation again later.")
      expect_unknown(forward(method, keys.n2, "n2"), keys.n2, "another second of silence")
    end
    sleep(35)
    expect_relay(method, keys.n2, "n2", 200)
    check(not receive(EXECUTE, 5), "n1 sent a failed operation again once the owner was back.")
  end)
end

rule("For two seconds after a failed call, that owner's requests get 503 at once.", function()
  hint [[Do you keep the time of the last failed call for each owner, and refuse all of its requests
    for two seconds? A refusal must not extend that time.]]
  local keys = boot()
  local pending, message = forward("PUT", keys.n2, "n2")
  reply(message, 500, { error = "Internal error" })
  check(receive(pending), "n1 did not respond after a failed call.")
  local failed = now()
  for _, method in ipairs { "PUT", "GET", "DELETE" } do
    sleep(0.4)
    local response = receive(ask(method, keys.n2), 0.5)
    check(not receive(EXECUTE, 0), "n1 called an owner that had just failed.")
    check(matches(response, { status = 503 }), "A %s did not get 503 at once.", method)
  end
  expect_relay("GET", keys.n3, "n3", 200)
  sleep(math.max(0, failed + 2.2 - now()))
  expect_relay("PUT", keys.n2, "n2", 200)
end, 3)

-- Returns the value of each of n1's keys, or false if it has none.
local function read_together(keys)
  local requests, values = {}, {}
  for index, key in ipairs(keys) do requests[index] = { "GET", "/key/" .. key } end
  for index, response in ipairs(call_together(requests)) do
    check(response.status == 200 or response.status == 404, "A read returned %s.", response.status)
    values[index] = response.status == 200 and response.body.value
  end
  return values
end

-- Writes each of n1's keys twice at the same time, while other requests read and are forwarded.
local function write_together(keys, foreign_key, round)
  local requests = {}
  for _, key in ipairs(keys) do
    table.insert(requests, { "PUT", "/key/" .. key, 2 * round })
    table.insert(requests, { "PUT", "/key/" .. key, 2 * round + 1 })
    table.insert(requests, { "GET", #requests % 2 == 0 and "/keys" or "/key/" .. foreign_key })
  end
  for index, response in ipairs(call_together(requests)) do
    check(index % 3 == 0 or response.status == 200, "A write returned %s.", response.status)
  end
end

locking_rule("On real threads, the operations on a key are atomic and stored in order.", function()
  hint [[Does every operation, including a read and /keys, hold the same lock from its first look at
    the data until its change is on disk? Do forwarded requests share state without a lock?]]
  local foreign_key, keys = boot().n2, {}
  on(EXECUTE, function(message)
    reply(message, 200, { status = 404, body = { key = message.body.key, value = null } }, true)
  end)
  for number = 1, 100 do
    if #keys < 12 and owner("k" .. number) == "n1" then keys[#keys + 1] = "k" .. number end
  end

  for round in rounds_within(1) do
    write_together(keys, foreign_key, round)
    for index, value in ipairs(read_together(keys)) do
      check_safety(value == 2 * round or value == 2 * round + 1,
        "Concurrent writes stored %s and %s in %s, but a later read returned %s.",
        2 * round, 2 * round + 1, keys[index], value or null)
    end

    local deletes = {}
    for index = 1, 2 * #keys do
      deletes[index] = { "DELETE", "/key/" .. keys[math.ceil(index / 2)] }
    end
    local responses = call_together(deletes)
    for index, key in ipairs(keys) do
      check_safety(responses[2 * index - 1].status ~= 200 or responses[2 * index].status ~= 200,
        "Two concurrent deletes of %s both found the key.", key)
    end
  end

  -- Records that are interleaved or out of order show only in the recovered state.
  write_together(keys, foreign_key, 0)
  local before = read_together(keys)
  restart()
  for index, value in ipairs(read_together(keys)) do
    check_safety(value == before[index], "A restart changed the value of %s from %s to %s.",
      keys[index], before[index] or null, value or null)
  end
end)
