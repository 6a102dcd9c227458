-- Further processes of the learner's node, which show how it handles messages of its own design.

local Copy = {}
Copy.__index = Copy

function Copy:send(message)
  self.host.send(message)
end

function Copy:receive(seconds)
  local message = table.remove(self.unread, 1) or self.host.receive(self:now() + (seconds or 0))
  if message then
    malformed.remember(message)
    malformed.check_destination(message)
  end
  return message
end

function Copy:now()
  return self.host.now()
end

-- The copy's overdue timers fire in its next `receive`.
function Copy:pause_for(seconds)
  self.host.pause(seconds)
end

function Copy:stop()
  self.host.kill()
end

function start_copy(name, nodes)
  local copy = setmetatable({ host = host.copy(), unread = {} }, Copy)
  copy.host.start(name, "", {}, false)
  local init = { type = "init", msg_id = 1, node_id = name, node_ids = nodes }
  copy:send { src = "c0", dest = name, body = init }

  local deadline = copy:now() + 20
  while true do
    local message = check(copy.host.receive(deadline), "%s did not respond to init.", name)
    if message.dest == "c0" then return copy end
    table.insert(copy.unread, message)
  end
end

function survey(body)
  rules.survey = body
end
