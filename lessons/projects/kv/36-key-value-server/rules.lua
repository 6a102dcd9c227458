-- squall plays the server's clients, and controls how their bytes are divided into packets.

local OK, PONG, NULL = "+OK\r\n", "+PONG\r\n", "$-1\r\n"
local STRING_BYTES_MAX = 1024 * 1024
-- The seconds between two parts of a command, so that the server reads them separately.
local GAP = 0.01
-- The server's name is n1, and so is that of its data directory.
local LOG = "n1/commands.log"

local function bulk(text)
  return "$" .. #text .. "\r\n" .. text .. "\r\n"
end

local function integer(number)
  return (":%.0f\r\n"):format(number)
end

local function encode(command)
  local parts = { "*" .. #command .. "\r\n" }
  for index, text in ipairs(command) do parts[index + 1] = bulk(text) end
  return table.concat(parts)
end

local function describe(command)
  local parts = { show_bytes(command[1]) }
  for index = 2, #command do parts[index] = '"' .. show_bytes(command[index]) .. '"' end
  return table.concat(parts, " ")
end

-- Returns the bytes of the next reply, which belongs to `command`.
local function read_reply(client, command)
  local line, why = client:read_line(client.wait_seconds)
  check(why ~= "closed", "The server closed the connection instead of replying to %s.",
    describe(command))
  check(line, "The server did not reply to %s from %s.", describe(command), client.name)
  local length = line:match("^%$(%d+)\r\n$")
  if not length then return line end
  return line .. check(client:read(length + 2, client.wait_seconds),
    "The reply to %s announces %s bytes, but they did not all arrive, followed by CRLF.",
    describe(command), length)
end

local function expect_reply(client, command, wanted)
  local actual = read_reply(client, command)
  check(actual == wanted or show_bytes(actual) ~= show_bytes(wanted),
    "The reply to %s begins correctly, but later bytes are wrong or missing.", describe(command))
  check(actual == wanted, "The reply to %s was %s instead of %s.",
    describe(command), show_bytes(actual), show_bytes(wanted))
end

local function ask(client, command)
  client:write(encode(command))
  return read_reply(client, command)
end

local function expect(client, command, wanted)
  client:write(encode(command))
  expect_reply(client, command, wanted)
end

local function expect_error(client, command)
  local actual = ask(client, command)
  check(actual:find("^%-[^\r\n]*\r\n$"), "The reply to %s was %s instead of an error.",
    describe(command), show_bytes(actual))
end

local function expect_silence(client)
  local byte, why = client:read(1, GAP)
  check(not byte, "The server replied before the command was complete.")
  check(why ~= "closed", "The server closed the connection before the command was complete.")
end

-- Outlasts the usual timeouts, if long waits are cheap.
local function stay_silent()
  if not fast_forward() then return end
  note("the clients are silent for two hours")
  sleep(7300)
end

-- A later stage may give a new server time to elect itself, during which it can refuse commands.
local settings = { election_seconds = 0 }

local function boot()
  start()
  local client, deadline = tcp_connect("client"), now() + settings.election_seconds
  while now() < deadline and ask(client, { "GET", "k" }):find("^%-TRYAGAIN") do sleep(0.1) end
  return client
end

-- Returns strings that look like RESP, are not UTF-8, or differ only in case.
local function edge_strings()
  local strings, bytes = edge_texts(), {}
  for byte = 0, 255 do bytes[byte + 1] = string.char(byte) end
  local more = { "\r\n", NULL, encode { "PING" }, "\254", "\255", "\0\0", "k", "K" }
  for _, text in ipairs(more) do table.insert(strings, text) end
  for _, name in ipairs(edge_names()) do table.insert(strings, "key:" .. name) end
  table.insert(strings, table.concat(bytes))
  return strings
end

-- Returns text of that length, with line breaks and multi-byte characters throughout.
local function large_string(length)
  local piece = "美咲\r\n🌩 0123456789"
  return piece:rep(math.ceil(length / #piece)):sub(1, length)
end

rule("Each command has the specified reply, whatever the case of its name.", function()
  hint [[Does each command get exactly one reply, in the specified encoding? Does a deleted key
    count as missing?]]
  local client = boot()
  expect(client, { "PING" }, PONG)
  for _, command in ipairs { { "INFO" }, { "info", "replication" } } do
    check(ask(client, command):find("^%$%d"), "The reply to INFO is not a bulk string.")
  end
  expect(client, { "GET", "k" }, NULL)
  expect(client, { "set", "k", "old" }, OK)
  expect(client, { "Set", "k", "new" }, OK)
  expect(client, { "get", "k" }, bulk("new"))
  for _, number in ipairs(edge_integers()) do
    local amount = ("%.0f"):format(number)
    expect(client, { "INCRBY", "n", amount }, integer(number))
    expect(client, { "GET", "n" }, bulk(amount))
    expect(client, { "DEL", "n" }, integer(1))
  end
  expect(client, { "DEL", "n" }, integer(0))
  expect(client, { "GET", "n" }, NULL)
  expect(client, { "SET", "n", "9" }, OK)
  expect(client, { "INCRBY", "n", "-10" }, integer(-1))
end, 1)

rule("An invalid command gets one error, changes nothing, and keeps its connection.", function()
  hint [[A well-formed command that cannot be executed is not malformed input. Does it get a single
    line as its error, before anything changes?]]
  local client = boot()
  expect(client, { "SET", "k", "1" }, OK)
  local commands = {
    { "NOSUCH" }, { "NOSUCH", "k", "2" }, { "NO\r\n+SUCH" }, { "" }, { "constructor" }, { "GET" },
    { "GET", "k", "k" }, { "SET", "k" }, { "DEL" }, { "INCRBY", "k" },
  }
  for _, command in ipairs(commands) do expect_error(client, command) end
  for _, text in ipairs { "", "1.5", "2x", "null" } do
    expect_error(client, { "INCRBY", "k", text })
    expect(client, { "SET", "text", text }, OK)
    expect_error(client, { "INCRBY", "text", "1" })
    expect(client, { "GET", "text" }, bulk(text))
  end
  expect(client, { "GET", "k" }, bulk("1"))
end, 1)

rule("Keys and values may contain any bytes, and be empty or large.", function()
  hint "Do you keep strings as bytes, and find their end only by their length, which may be 0?"
  local client, strings = boot(), edge_strings()
  for _, text in ipairs(strings) do
    expect(client, { "GET", text }, NULL)
    expect(client, { "SET", text, text }, OK)
  end
  for _, text in ipairs(strings) do expect(client, { "GET", text }, bulk(text)) end
  expect(client, { "DEL", "" }, integer(1))
  hint [[A string of the maximum length takes many reads, and one write may send only part of it. Do
    you continue until all bytes are through?]]
  local value = large_string(STRING_BYTES_MAX)
  expect(client, { "SET", "large", value }, OK)
  expect(client, { "GET", "large" }, bulk(value))
end, 1)

rule("A command may be split after any byte.", function()
  hint [[One read is not one command. Do you keep an incomplete command until its final CRLF has
    arrived, wherever the read ends?]]
  local client = boot()
  local function command_for(cut) return { "SET", "k", ("é\r\n🌩%02d"):format(cut) } end
  for cut = 1, #encode(command_for(0)) - 1 do
    local command = command_for(cut)
    client:write(encode(command):sub(1, cut))
    expect_silence(client)
    client:write(encode(command):sub(cut + 1))
    expect_reply(client, command, OK)
    expect(client, { "GET", "k" }, bulk(command[3]))
  end
  local command = { "GET", "missing" }
  for byte in encode(command):gmatch(".") do
    expect_silence(client)
    client:write(byte)
  end
  expect_reply(client, command, NULL)
end, 1)

rule("Pipelined commands take effect, and get their replies, in order.", function()
  hint [[One read can hold many commands, and the start of another. Do you execute all complete ones
    in order before you read again, and keep the rest?]]
  local client, key, steps, packet = boot(), "key", {}, {}
  for round = 1, 10 do
    table.insert(steps, { { "SET", key, "value " .. round }, OK })
    for _ = 1, 40 do table.insert(steps, { { "GET", key }, bulk("value " .. round) }) end
    table.insert(steps, { { "DEL", key }, integer(1) })
  end
  for index, step in ipairs(steps) do packet[index] = encode(step[1]) end
  -- The complete commands must not wait for the incomplete one that follows them.
  local last = encode { "PING" }
  client:write(table.concat(packet) .. last:sub(1, 9))
  for _, step in ipairs(steps) do expect_reply(client, step[1], step[2]) end
  client:write(last:sub(10))
  expect_reply(client, { "PING" }, PONG)
end, 1)

rule("Many clients can be connected at once, and share the same keys.", function()
  hint [[Can the server accept and serve a connection while 99 others stay open? Do they all use the
    same keys?]]
  expect(boot(), { "SET", "k", "shared" }, OK)
  local clients = {}
  for index = 1, 99 do
    clients[index] = tcp_connect("client " .. index)
    expect(clients[index], { "PING" }, PONG)
  end
  for index = #clients, 1, -1 do expect(clients[index], { "GET", "k" }, bulk("shared")) end
end, 1)

rule("A client that stalls in the middle of a command does not affect others.", function()
  hint [[Does each connection have its own buffer? Do you hold a lock, or block the only thread,
    while you wait for its next bytes?]]
  local client, command, stalled = boot(), { "SET", "k", "stalled" }, {}
  local bytes = encode(command)
  for _, cut in ipairs { 0, 1, 4, #bytes - 5, #bytes - 1 } do
    stalled[cut] = tcp_connect("stalled " .. cut)
    stalled[cut]:write(bytes:sub(1, cut))
    sleep(GAP)
    expect(client, { "GET", "k" }, NULL)
  end
  hint [[A client may be silent for any length of time, even within a command. Does a timeout close
    its connection, or does anything discard its buffer?]]
  stay_silent()
  expect(client, { "PING" }, PONG)
  for cut, other in pairs(stalled) do
    other:write(bytes:sub(cut + 1))
    expect_reply(other, command, OK)
  end
end)

rule("A client may disconnect at any time, and its incomplete command has no effect.", function()
  hint [[When a read reports the end of the stream, or a write fails, do you discard that
    connection's buffer, release all that it holds, and carry on?]]
  local client, bytes = boot(), encode { "SET", "k", "incomplete" }
  expect(client, { "SET", "large", large_string(STRING_BYTES_MAX) }, OK)
  local inputs = { "", "*", bytes:sub(1, -7), bytes:sub(1, -3), bytes:sub(1, -2) }
  table.insert(inputs, encode({ "GET", "large" }):rep(20))
  for _, input in ipairs(inputs) do
    local leaving = tcp_connect("leaving")
    leaving:write(input)
    leaving:close()
    sleep(5 * GAP)
    expect(client, { "GET", "k" }, NULL)
  end
  -- These exhaust a limit on connections that also counts closed ones.
  for index = 1, 260 do
    local visitor = tcp_connect("client " .. index)
    expect(visitor, { "PING" }, PONG)
    visitor:close()
  end
end)

rule("Malformed input closes its connection, and no other.", function()
  hint [[Do you check each header's first byte, digits and limit, and the CRLF after each string,
    and then close the connection? Library functions for numbers accept more than digits.]]
  local client, head = boot(), "*3\r\n" .. bulk("SET") .. bulk("k")
  local inputs = {
    "*x\r\n", "*0\r\n", "*17\r\n", head .. ":1\r\nv\r\n", head .. "$-2\r\n", head .. "$\r\n\r\n",
    head .. "$1x\r\nv\r\n", head .. "$1\r\nvalue\r\n",
    head .. "$" .. STRING_BYTES_MAX + 1 .. "\r\n", "*" .. ("0"):rep(100000),
    "*-1\r\n", head .. "$-1\r\n", head .. "$+1\r\nv\r\n", head .. "$ 1\r\nv\r\n",
    head .. "$1\r\nv..", head .. "$" .. ("0"):rep(100000),
  }
  for _, input in ipairs(inputs) do
    local faulty = tcp_connect("faulty")
    faulty:write(input)
    local line, why = faulty:read_line()
    if line and line:find("^%-") then line, why = faulty:read_line() end
    if line then
      fail("The server replied %s to %s, which is malformed.", show_bytes(line), show_bytes(input))
    end
    check(why == "closed", "The server did not close the connection after %s.", show_bytes(input))
    expect(client, { "GET", "k" }, NULL)
  end
  hint "Do you execute each complete command, even if malformed input follows it in the same read?"
  local faulty = tcp_connect("faulty")
  faulty:write(encode { "SET", "k", "complete" } .. "*x\r\n")
  faulty:read_line()
  expect(client, { "GET", "k" }, bulk("complete"))
end)

rule("A client that does not read its replies is paused, and others are not.", function()
  hint [[When a client does not read, do you stop executing its commands? Do you hold a lock, or
    block the only thread, while you wait for it?]]
  local client, value, count = boot(), large_string(256 * 1024), 200
  local get, set = { "GET", "large" }, { "SET", "finished", "yes" }
  expect(client, { "SET", "large", value }, OK)
  local slow = tcp_connect("slow")
  slow:write(encode(get):rep(count) .. encode(set))
  sleep(0.5)
  check(ask(client, { "GET", "finished" }) == NULL,
    "The server executed a command of a client that had 50 MiB of unread replies.")
  expect(client, { "SET", "k", "v" }, OK)
  hint [[A write to a full socket may send only some of its bytes, or none. Do you send the rest,
    however long that takes, and then resume that client's commands?]]
  stay_silent()
  local wanted = bulk(value)
  for _ = 1, count do expect_reply(slow, get, wanted) end
  expect_reply(slow, set, OK)
end)

rule("Commands from different clients are atomic.", function()
  hint [[Can another client's command run between reading a value and storing the new one, for
    example during the sync? A lock helps only if all connections share it.]]
  local client, command, others, count, seen = boot(), { "INCRBY", "n", "1" }, {}, 10, {}
  for index = 1, 5 do others[index] = tcp_connect("client " .. index) end
  for _, other in ipairs(others) do other:write(encode(command):rep(count)) end
  for _, other in ipairs(others) do
    for _ = 1, count do
      local actual = read_reply(other, command)
      check(not seen[actual], "Two increments both returned %s.", show_bytes(actual))
      seen[actual] = true
    end
  end
  expect(client, { "GET", "n" }, bulk(tostring(#others * count)))
end)

rule("Every acknowledged change survives repeated restarts.", function()
  hint [[Is every change logged, including deletions and increments, and nothing else? Does recovery
    replay the whole file once, as bytes, and keep it for the next restart? Does it mistake an empty
    key or value for a missing one?]]
  local client, wanted = boot(), {}
  local function set(key, value)
    expect(client, { "SET", key, value }, OK)
    wanted[key] = bulk(value)
  end
  for _, text in ipairs(edge_strings()) do set(text, text) end
  set("large", large_string(STRING_BYTES_MAX))
  for round = 1, 3 do
    expect_error(client, { "INCRBY", "large", "1" })
    expect(client, { "DEL", "missing" }, integer(0))
    expect(client, { "INCRBY", "n", "5" }, integer(5 * round))
    set("deleted", "value")
    expect(client, { "DEL", "deleted" }, integer(1))
    wanted.deleted, wanted.n = NULL, bulk(tostring(5 * round))
    set("last", round .. "\0")
    restart()
    client = tcp_connect("client")
    for key, value in pairs(wanted) do expect(client, { "GET", key }, value) end
  end
end)

local START_SECONDS = 10

rule("A change that a restarted server has revealed survives a power loss.", function()
  hint [[A process may be killed between a write and its sync. Does the next one sync the file
    before it reveals that record?]]
  local cluster = new_cluster { "n1" }
  local function start_server()
    cluster:start("n1")
    cluster:wait_for_port("n1")
    local client = check(cluster:connect("client", "n1"), "The server refused a connection.")
    client.wait_seconds = START_SECONDS
    return client
  end

  local client = start_server()
  expect(client, { "SET", "k", "old" }, OK)
  cluster:stall_syncs("n1")
  client:write(encode { "SET", "k", "new" })
  local is_acknowledged = client:read(#OK, 0.2) == OK
  cluster:kill("n1")

  local revealed = ask(start_server(), { "GET", "k" })
  cluster:lose_power("n1")
  client = start_server()
  if is_acknowledged then
    hint "Does the server wait for the end of the sync before it replies?"
    expect(client, { "GET", "k" }, bulk("new"))
  end
  expect(client, { "GET", "k" }, revealed)
end)

local function restart_after_appending(bytes)
  kill()
  note("squall appends " .. show_bytes(bytes) .. " to commands.log")
  append_file(LOG, bytes)
  note("n1 starts again")
  start()
  return tcp_connect("client")
end

rule("Recovery keeps every complete record, and removes a torn one.", function()
  hint [[Does recovery truncate the file just after the last complete record? A value may contain
    CRLF, and a torn record may end with zeros.]]
  expect(boot(), { "SET", "0", "kept" }, OK)
  local client = restart_after_appending(encode { "SET", "k", "complete" })
  -- This value misleads a server that searches for the start or the end of a record.
  local record = encode { "SET", "k", "\r\n" .. encode { "DEL", "k" } .. "end" }
  local fragments = {
    "*", record:sub(1, 20), record:sub(1, -6), record:sub(1, -2),
    record:sub(1, -9) .. ("\0"):rep(8), ("\0"):rep(#record), "",
  }
  for round, fragment in ipairs(fragments) do
    expect(client, { "SET", tostring(round), "kept" }, OK)
    client = restart_after_appending(fragment)
    expect(client, { "GET", "k" }, bulk("complete"))
    for key = 0, round do expect(client, { "GET", tostring(key) }, bulk("kept")) end
  end
end, 3)

-- The wait is long, so that a slow machine does not fail the rule on real threads.
local THREADED_WAIT_SECONDS = 30
local THREADED_CLIENTS, THREADED_ROUNDS = 4, 25
-- Most commands are reads, because each change waits for the disk.
local READS_PER_CHANGE = 10

-- Returns a client's commands for one round, each with its reply if only one is correct.
local function round_steps(client, round)
  local key, value = client.name, client.name:rep(round)
  local steps = {}
  local function change(command, wanted, stored)
    table.insert(steps, { command = command, wanted = wanted })
    for _ = 1, READS_PER_CHANGE do
      table.insert(steps, { command = { "GET", key }, wanted = stored })
    end
  end

  change({ "INCRBY", "n", "1" }, nil, NULL)
  change({ "SET", key, value }, OK, bulk(value))
  change({ "DEL", key }, integer(1), NULL)
  return steps
end

threaded_rule("On real threads, concurrent commands are atomic and logged in order.", function()
  hint [[Does every command, including GET, hold the same lock, from its first read until its record
    is in the log and its change in memory? Does each connection have its own buffers?]]
  local function open(name)
    local client = tcp_connect(name)
    client.wait_seconds = THREADED_WAIT_SECONDS
    return client
  end

  start()
  local clients, seen = {}, {}
  for index = 1, THREADED_CLIENTS do clients[index] = open("client " .. index) end

  for round = 1, THREADED_ROUNDS do
    local packets = {}
    for _, client in ipairs(clients) do
      local parts = {}
      for index, step in ipairs(round_steps(client, round)) do
        parts[index] = encode(step.command)
      end
      packets[client] = table.concat(parts)
    end
    for _, client in ipairs(clients) do client:write(packets[client]) end

    for _, client in ipairs(clients) do
      for _, step in ipairs(round_steps(client, round)) do
        local actual = read_reply(client, step.command)
        if step.wanted then
          check_safety(actual == step.wanted, "The reply to %s was %s instead of %s.",
            describe(step.command), show_bytes(actual), show_bytes(step.wanted))
        else
          check_safety(not seen[actual], "Two increments both returned %s.", show_bytes(actual))
          seen[actual] = true
        end
      end
    end
  end

  -- Records that are interleaved or out of order show only in the recovered state.
  restart()
  local count = THREADED_CLIENTS * THREADED_ROUNDS
  local actual = ask(open("client"), { "GET", "n" })
  check_safety(actual == bulk(tostring(count)), "After %s increments and a restart, n is %s.",
    count, show_bytes(actual))
end)

return settings
