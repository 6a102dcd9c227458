-- The functions that a rules.lua file uses. contributing/write-lessons.md describes them.
-- `host` provides the process.

local inbox, handlers, requests, last_id = {}, {}, {}, 0
local name, options, is_running
-- Scripted peers respond at once, so an endless exchange would keep virtual time from advancing.
local BURST_MAX, burst = 10000, {}
local ENDLESS_HINT = "Does your node answer every such response with another request, at once?"

local function unchanged(message) return message end
local to_script, to_node = unchanged, unchanged
-- The form in which the node sent each translated message.
local originals = setmetatable({}, { __mode = "k" })

function translate(from_node, from_script)
  to_script, to_node = from_node or unchanged, from_script or unchanged
end

function note(text)
  host.record("", text)
end

local function record(message)
  message = originals[message] or message
  local text = message.body ~= nil and message.body ~= null and show(message.body) or ""
  if message.path then text = message.method .. " " .. message.path .. " " .. text end
  if message.status then text = message.status .. " " .. text end
  host.record(message.src .. " → " .. message.dest, text)
end

function highlight(message)
  if message then record(message) end
  host.highlight()
end

-- Runs `handler` for each message that matches, whenever the rule waits. Returns a function that
-- removes the handler. A later handler takes precedence.
function on(pattern, handler)
  local entry = { pattern = pattern, handler = handler }
  table.insert(handlers, 1, entry)
  return function() entry.pattern = function() return false end end
end

-- Takes one message from the node. Returns false if there is none before the deadline.
local function pump(deadline)
  local message = host.receive(deadline)
  if not message then return false end
  malformed.remember(message)
  if not options.is_service then malformed.check_destination(message) end

  burst = now() == burst.time and burst or { time = now(), count = 0 }
  burst.count = burst.count + 1
  check_with_hint(ENDLESS_HINT, burst.count <= BURST_MAX,
    "The node is in an endless exchange of %s messages with %s.",
    type(message.body) == "table" and message.body.type or "its", message.dest or "a peer")
  if message.status then
    message.src, message.dest = name, requests[message.response_to]
  elseif options.is_service then
    message.src = name
  end

  local original = message
  message = to_script(original)
  if not message then return true end
  if message ~= original then originals[message] = original end

  for _, entry in ipairs(handlers) do
    if matches(message, entry.pattern) then
      entry.handler(message)
      return true
    end
  end
  if not options.is_service and message.dest == name then
    host.send(original)
  else
    inbox[#inbox + 1] = message
  end
  return true
end

function receive(pattern, seconds)
  local deadline, index = now() + (seconds or 3), 1
  repeat
    while inbox[index] do
      if matches(inbox[index], pattern) then
        record(inbox[index])
        malformed.remember(originals[inbox[index]] or inbox[index])
        return table.remove(inbox, index)
      end
      index = index + 1
    end
  until now() > deadline or not pump(deadline)
end

function receive_all(pattern, seconds)
  sleep(seconds)
  local found, rest = list {}, {}
  for _, message in ipairs(inbox) do
    table.insert(matches(message, pattern) and found or rest, message)
  end
  inbox = rest
  for index = 1, math.min(#found, 3) do record(found[index]) end
  for _, message in ipairs(found) do malformed.remember(originals[message] or message) end
  return found
end

function sleep(seconds)
  -- A remainder that rounds to nothing would keep a loop from ever reaching its deadline.
  local deadline = now() + (seconds > 0 and math.max(seconds, 1e-6) or seconds)
  while pump(deadline) and now() <= deadline do end
end

function clear()
  sleep(0)
  inbox = {}
end

function send(src, body)
  local message = to_node { src = src, dest = name, body = body }
  record(message)
  host.send(message)
end

function connect(client, path)
  note(client .. " connects")
  local why = host.connect(client, path)
  check(not why, "A WebSocket connection to %s failed: %s.", path, why or "")
end

-- Sends a request without waiting. Returns the pattern of its response.
function request(src, body, data, headers)
  last_id = last_id + 1
  if options.is_service then
    requests[last_id] = "client"
    record { src = "client", dest = name, method = src, path = body, body = data }
    host.request(last_id, src, body, data, headers or {})
    return { response_to = last_id }
  end
  local copy = { msg_id = last_id }
  for key, value in pairs(body) do copy[key] = value end
  send(src, copy)
  return { dest = src, body = { in_reply_to = copy.msg_id } }
end

function call(src, body, data, headers)
  local response = receive(request(src, body, data, headers), 5)
  check(response, "The node did not respond to %s.", options.is_service and body or body.type)
  if options.is_service then return response.status, response.body end
  return response.body
end

function reply(message, first, second, is_quiet)
  if options.is_service then
    local response = { src = message.dest, dest = name, status = first, body = second }
    if not is_quiet then record(response) end
    return host.respond(message.id, first, second)
  end
  local copy = { in_reply_to = message.body.msg_id }
  for key, value in pairs(first) do copy[key] = value end
  send(message.dest, copy)
end

local function boot()
  inbox, is_running = {}, true
  local program = options.program or "server"
  host.start(name, program, options.env or {}, options.listens or program == "server")
  if options.is_service then return end
  local init = { type = "init", node_id = name, node_ids = options.nodes }
  rules.is_starting = true
  check(receive(request("c0", init), 20), "The node did not respond to init.")
  rules.is_starting = false
end

function start(given)
  options = given or {}
  options.is_service, options.nodes = host.is_service, options.nodes or { "n1", "n2", "n3" }
  name = options.name or options.nodes[1]
  host.node_name = name
  if options.empty then host.erase(name) end
  boot()
end

function kill()
  if is_running then note(name .. " is killed") end
  is_running = false
  host.crash(name or "")
end

function lose_power()
  note(name .. " loses power")
  is_running = false
  local gap = host.lose_power(name)
  rules.shortened = rules.shortened or gap
  return host.unsynced_name(name)
end

function step_clock(seconds)
  if not host.is_virtual then
    skip("The node runs in real time, where this rule cannot set its clock. "
      .. "Use the timers of squall's library instead of threads, sleep or timers of your own.")
  end
  note(("%s's wall clock steps by %+g s"):format(name, seconds))
  host.step_clock(math.floor(seconds * 1000))
end

function pause_for(seconds)
  if options.is_service or not host.is_virtual then
    skip("The program runs in real time, where this rule cannot pause it for hours. "
      .. "Use the timers of squall's library instead of threads, sleep or timers of your own.")
  end
  note(("%s is paused for %g s"):format(name, seconds))
  host.pause(seconds)
  sleep(0)
end

function restart(seconds)
  kill()
  sleep(seconds or 0)
  note(name .. " starts again")
  boot()
end

function crash_during_recovery()
  kill()
  host.snapshot(name)
  boot()
  host.kill()
  if host.tear() then note(name .. " is killed again, in the middle of a write at start-up") end
end
