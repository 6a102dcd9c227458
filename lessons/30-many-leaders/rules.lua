-- Each node receives the messages that the program itself sent as another node, so contexts and
-- writes may have any form.

local function read(key)
  local response = call("c1", { type = "read", key = key, siblings = true })
  table.sort(check(response.values, "The read of key %s failed.", key))
  return response
end

local function write(key, value, context)
  local response = call("c1", { type = "write", key = key, value = value, context = context })
  check(response.type == "write_ok", "The write of %s failed.", value)
end

local function expect(key, values, situation)
  local found = read(key).values
  check(equal(found, values), "%s, key %s has %s instead of %s.", situation, key, found, values)
end

local function become(name)
  note(name .. " starts")
  start { empty = true, name = name }
end

-- Returns the messages that the node sends to its peers in the next half second.
local function collect()
  local sent = receive_all(function(message) return message.dest ~= "c1" end, 0.5)
  for _, message in ipairs(sent) do
    if message.body.type ~= "replicate" then skip("The node uses other messages.") end
  end
  return #sent > 0 and sent or skip("The node does not replicate a write immediately.")
end

local function deliver(sent, dest)
  for _, message in ipairs(sent) do
    if message.dest == dest then send(message.src, message.body) end
  end
  sleep(0.5)
  clear()
end

rule("A write replaces exactly the values that its client has read.", function()
  hint [[Which values does the client's context cover? An empty context covers none, and a write
    affects only its own key.]]
  start { empty = true, nodes = { "n1" } }
  local empty = read(1).context
  write(1, 10, empty)
  local first = read(1).context
  write(2, 20, read(2).context)
  write(1, 11, empty)
  expect(1, { 10, 11 }, "After two concurrent writes")
  write(1, 12, first)
  expect(1, { 11, 12 }, "After a write by a client that had read only 10")
  write(1, 13, read(1).context)
  expect(1, { 13 }, "After a write by a client that had read both siblings")
  expect(2, { 20 }, "After writes to key 1")
  for _, value in ipairs(edge_integers(function(it) return it >= 0 end)) do
    write(0, value, read(0).context)
    expect(0, { value }, "After a write by a client that had read every value")
  end
end)

rule("Every concurrent write survives, whatever its value.", function()
  hint [[What identifies a write: its value, or its origin and counter? Is there a limit on
    siblings?]]
  start { empty = true, nodes = { "n1" } }
  local empty = read(1).context
  write(1, 10, empty)
  local first = read(1).context
  write(1, 10, empty)
  write(1, 11, first)
  local values = { 10, 11 }
  expect(1, values, "After two writes of 10, of which the writer of 11 had read only the first")
  for value = 12, 44 do
    write(1, value, empty)
    values[#values + 1] = value
    expect(1, values, "After another write by a client that had read nothing")
  end
end)

rule("Concurrent writes on different nodes become siblings.", function()
  hint [[Do you compare a write's counter, as a number, with the context's entry for that write's
    origin? Is a repeated write applied only once?]]
  become("n2")
  -- The counters go past 9, where numbers and texts sort differently.
  for value = 0, 12 do write(1, value, read(1).context) end
  local sent = collect()
  become("n1")
  write(1, 20, read(1).context)
  local context = read(1).context
  deliver(sent, "n1")
  deliver(sent, "n1")
  expect(1, { 12, 20 }, "After 13 writes on n2 and a concurrent one on n1")
  write(1, 21, context)
  expect(1, { 12, 21 }, "After a write by a client that had read only 20")
  write(1, 22, read(1).context)
  expect(1, { 22 }, "After a write by a client that had read both siblings")
end)

rule("A value that arrives after the write that replaces it does not come back.", function()
  hint [[When a value arrives late, how does the node know that an earlier context covered it,
    however many writes have followed?]]
  become("n2")
  write(1, 10, read(1).context)
  local first = collect()
  become("n3")
  local empty = read(1).context
  deliver(first, "n3")
  expect(1, { 10 }, "After a write on n2")
  write(1, 11, read(1).context)
  write(1, 12, empty)
  local siblings = { 11, 12 }
  for value = 13, 24 do
    write(1, value, empty)
    siblings[#siblings + 1] = value
  end
  for value = 1, is_virtual and 130 or 1 do write(2, value, read(2).context) end
  local later = collect()
  become("n1")
  deliver(later, "n1")
  if is_virtual then
    note("ten minutes pass")
    sleep(600)
  end
  deliver(first, "n1")
  expect(1, siblings, "After 10 arrived later than 11, which replaces it")
end)

rule("A write reaches the other nodes after a long partition.", function()
  hint "Does a node keep sending a write until each peer has acknowledged it, without a limit?"
  if not is_virtual then return end
  become("n2")
  write(1, 10, read(1).context)
  collect()
  note("a partition drops all messages for five minutes")
  sleep(300)
  clear()
  check(receive({ dest = "n1" }, 600), "n1 never received the write, but n2 has stopped sending.")
end)
