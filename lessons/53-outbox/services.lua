-- The four nodes with scripted databases, so that a rule can crash a service at a commit.

local Cluster = include("2", "cluster.lua")
local Audit = include("53", "audit.lua")
local apply = include("53", "database.lua")

local NODES = { "shop", "queue", "payments", "warehouse" }
local STEP_SECONDS = 0.25
-- Limit: In a scripted test, the orders must finish within 20 s, despite up to 7 crashes.
local FINISH_SECONDS = 20
-- The queue delivers an unacknowledged command again within this time.
local QUIET_SECONDS = 1.5
-- No rule places an order with a number this high.
local IMITATED_ORDER_MIN = 1000

local Services = setmetatable({}, Cluster)
Services.__index = Services

function Services.start()
  Cluster.require_virtual_time()
  local services = setmetatable(Cluster.start(NODES), Services)
  services.databases = {}
  services.crashes = {} -- for each service, "before" or "after" for each of its next commits
  services.crashed = {}
  services.callers = {} -- the sender and the original id of each request, by its unique id
  return services
end

function Services:run(seconds)
  Cluster.run(self, seconds, math.min(seconds, STEP_SECONDS))
end

-- Restarts the crashed nodes first. They are down for the rest of the previous batch of messages.
function Services:collect()
  for _, name in ipairs(NODES) do
    if self.crashed[name] then
      self.copies[name]:stop()
      self.copies[name] = start_copy(name, NODES)
      self.origins[name] = self.copies[name]:now() - self.time
    end
  end
  self.crashed = {}
  return Cluster.collect(self)
end

-- A new copy has no files, so it reuses message ids. It must not get its predecessor's responses.
function Services:deliver(message)
  local id = message.body.in_reply_to
  if id and self.callers[id].copy ~= self.copies[message.dest] then return end

  local body = {}
  for field, value in pairs(message.body) do body[field] = value end
  body.in_reply_to = id and self.callers[id].msg_id
  Cluster.deliver(self, { src = message.src, dest = message.dest, body = body })
end

function Services:route(message)
  if message.body.msg_id then
    table.insert(self.callers, { copy = self.copies[message.src], msg_id = message.body.msg_id })
    message.body.msg_id = #self.callers
  end

  if message.dest ~= "lin-kv" then
    Cluster.route(self, message)
  elseif not self.crashed[message.src] then
    self:serve_database(message.src, message.body)
  end
end

function Services:serve_database(name, body)
  local before = self.databases[body.key]
  local tables_before = Audit.describe(self.databases, name)
  local response = apply(self.databases, body)
  local is_commit = body.type ~= "read" and response.type ~= "error"
  local crash = is_commit and table.remove(self.crashes[name] or {}, 1)
  if crash == "before" then self.databases[body.key] = before end

  local tables = Audit.describe(self.databases, name)
  if tables ~= tables_before then note(("%s commits: %s"):format(name, tables)) end

  if crash then
    note(("%s crashes just %s a commit, and restarts"):format(name, crash))
    self.crashed[name] = true
  else
    response.in_reply_to = body.msg_id
    self:deliver { src = "lin-kv", dest = name, body = response }
  end
end

-- Places an order. If the shop crashes, the client does not retry.
function Services:place(order)
  local id = self:request("shop", { type = "add", element = order })
  self:settle()

  local response = self.responses[id]
  if response then
    check_with_hint("Does consume acknowledge the command after its transaction?",
      response.type == "add_ok", "The shop responded to order %s with %s.", order, response)
    check_with_hint("Do you acknowledge a command only after its step has run and committed?",
      Audit.counts(self.databases, order).placed > 0,
      "The shop acknowledged order %s, but has not committed it.", order)
  end
end

-- Places orders while the messages between nodes that match a pattern are lost.
function Services:place_with_loss(orders, description, pattern, seconds)
  note(("for %s s, the network loses %s"):format(seconds, description))
  self.filter = function(message) return not matches(message, pattern) end
  for _, order in ipairs(orders) do self:place(order) end
  self:run(seconds)
  self.filter = nil
end

-- Returns a copy of a value in which one string is replaced by another.
local function replace(value, old, new)
  if type(value) ~= "table" then return value == old and new or value end
  local copy = is_list(value) and list {} or {}
  for key, part in pairs(value) do copy[key] = replace(part, old, new) end
  return copy
end

-- Makes it look as if a service had consumed `count` further commands like this one, which would
-- take minutes to deliver. Wherever a table has a row or a key with the command's id, this adds
-- such entries for other ids. Tables without that id stay as they are.
function Services:imitate_commands(command, count)
  for _, rows in pairs(self.databases[command.to]) do
    local model
    for _, row in ipairs(type(rows) == "table" and rows or {}) do
      if not equal(replace(row, command.id, ""), row) then model = row end
    end

    for index = 1, count do
      local id = ("%s-%s"):format(command.action, IMITATED_ORDER_MIN + index)
      if model then
        table.insert(rows, replace(model, command.id, id))
      elseif type(rows) == "table" then
        rows[id] = rows[command.id]
      end
    end
  end
end

-- Runs until the nodes stop sending commands, and checks the databases.
function Services:finish(requirement)
  local deadline = self.time + FINISH_SECONDS
  local is_quiet
  repeat
    local count = #self.delivered
    self:run(QUIET_SECONDS)
    is_quiet = #self.delivered == count
  until is_quiet and not Audit.find(self.databases, requirement) or self.time > deadline

  Audit.check(self.databases, requirement)
  if not is_quiet then
    hint "Do you remove a published command from the outbox? Do you acknowledge a duplicate?"
    fail("All orders have finished, but the nodes keep sending commands.")
  end
end

return Services
