-- Runs n1 on a machine that can lose power. A rule cannot play peers there, so they stay down.

local RESPONSE_SECONDS = 5

local Machine = {}
Machine.__index = Machine

-- Starts n1 as a member of a cluster of `size` nodes.
function Machine.boot(size)
  local names, members = {}, {}
  for number = 1, size do names[number] = "n" .. number end
  local cluster = new_cluster(names)
  for number, name in ipairs(names) do
    members[number] = name .. "=" .. cluster:client_address("n1", name)
  end

  cluster:start("n1", { env = { MEMBERS = table.concat(members, ",") } })
  cluster:wait_for_port("n1")
  return setmetatable({ cluster = cluster }, Machine)
end

-- Discards n1's unsynced writes, and starts it again.
function Machine:power_cycle()
  self.cluster:lose_power("n1")
  self.cluster:start("n1")
  self.cluster:wait_for_port("n1")
end

local function require_bytes(bytes)
  return check_with_hint("Does your server respond to every request, even while no peer is up?",
    bytes, "n1 did not send a complete response.")
end

local function read_line(connection)
  return require_bytes(connection:read_line(RESPONSE_SECONDS))
end

local function read_chunks(connection)
  local body = ""
  while true do
    local length = tonumber(read_line(connection):match("^%x+"), 16)
    if length == 0 then return body end
    body = body .. require_bytes(connection:read(length))
    read_line(connection)
  end
end

-- Returns the status and the body of an HTTP response.
local function read_response(connection)
  local status = tonumber(read_line(connection):match("^HTTP/1%.%d (%d+)"))
  local headers = {}
  repeat
    local name, value = read_line(connection):lower():match("^(.-):%s*(.-)%s*$")
    if name then headers[name] = value end
  until not name

  if headers["transfer-encoding"] == "chunked" then return status, read_chunks(connection) end
  local length = tonumber(headers["content-length"])
  if length then return status, require_bytes(connection:read(length)) end

  -- Without either header, the body ends with the connection.
  local body = ""
  for byte in function() return connection:read(1) end do body = body .. byte end
  return status, body
end

-- Like `call`. The cluster's own `http` would send a content type that JSON frameworks reject.
function Machine:call(method, path, body)
  local text = body and show(body) or ""
  record_step("client → n1", method .. " " .. path .. (body and " " .. text or ""))
  local connection = check(self.cluster:connect("client", "n1"), "n1 refused a connection.")
  connection.quiet = true
  connection:write(table.concat({
    method .. " " .. path .. " HTTP/1.1",
    "Host: " .. self.cluster:client_address("n1", "n1"),
    "Content-Type: application/json",
    "Content-Length: " .. #text,
    "Connection: close",
    "",
    text,
  }, "\r\n"))

  local status, response = read_response(connection)
  connection:close()
  record_step("n1 → client", status .. " " .. show_bytes(response))
  return status, parse_json(response)
end

return Machine
