-- Keeps track of the parts of a rule that do not run, so that it does not count as passed.

local REAL_TIME = host.is_service
  and "Part of it needs virtual time, but the server ran in real time."
  or "Part of it needs virtual time: use a node library, or plain Python, Node.js or Go."

function leave_out(text)
  rules.left_out = rules.left_out or text
end

function slack(seconds)
  return host.is_virtual and 0 or seconds
end

function fast_forward()
  if not host.is_virtual then rules.shortened = REAL_TIME end
  return host.is_virtual
end

-- A script reads `is_virtual` in order to do less in real time, so every such reading is a gap.
setmetatable(_G, {
  __index = function(_, name)
    if name ~= "is_virtual" then return nil end
    if not host.is_virtual then rules.shortened = REAL_TIME end
    return host.is_virtual
  end,
})
