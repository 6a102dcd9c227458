-- These rules judge the databases' contents, so they accept any commands and any further tables.

local Audit = include("53", "audit.lua")
local Services = include("53", "services.lua")
local Outage = include("47", "outage.lua")

local OUTAGE_SECONDS = 15
-- Limit: An inbox must keep an id after 10,000 later ones. To save time, squall adds those to the
--   database itself.
local LATER_COMMANDS = 10000
-- Limit: For the third star, an order must be cancelled within 8 s while payments is unreachable.
local DEADLINE_SECONDS = 8
local DELIVERY = { body = { type = "deliver" } }

rule("An order finishes, even if services crash around their commits.", function()
  hint "Do you acknowledge a command only after its transaction has committed?"
  local services = Services.start()
  services.crashes = { shop = { "before" } }
  services:place(2)
  services:finish(Audit.progress)

  services.crashes = {
    shop = { "after", "after" },
    payments = { "before", "after", "after" },
    warehouse = { "before", "after" },
  }
  services:place(4)
  services:finish(Audit.progress)
end, 1)

rule("A command stays in the outbox until the queue has confirmed that command.", function()
  hint "Which commands does your relay remove, and when?"
  local services = Services.start()
  local pattern = { dest = "queue", body = { command = { order = 2 } } }
  services:place_with_loss({ 1, 2, 3 }, "the commands of order 2", pattern, OUTAGE_SECONDS)
  services:finish(Audit.progress)
end, 1)

rule("A command takes effect once, however often it is delivered.", function()
  hint "Do you check and record a command's id in the same transaction as its step?"
  local services = Services.start()
  note("the queue delivers two copies of each command at once")
  services.filter = function(message)
    if matches(message, DELIVERY) then services:deliver(message) end
    return true
  end
  services:place(0)
  services:place(1)
  services:finish(Audit.fulfillment)

  services.filter = nil
  services.crashes = { payments = { "after" }, warehouse = { "after" } }
  services:place(2)
  services:finish(Audit.fulfillment)

  note("a late copy of every command arrives, newest first")
  for i = #services.delivered, 1, -1 do
    if matches(services.delivered[i], DELIVERY) then services:deliver(services.delivered[i]) end
  end
  services:finish(Audit.fulfillment)
end)

rule("A command takes effect once, however late a copy arrives.", function()
  hint "Do you check and record a command's id in the same transaction as its step?"
  local services = Services.start()
  services:place(0)
  services:place(1)
  services:finish(Audit.fulfillment)

  local copies, latest = {}, {}
  for _, message in ipairs(services.delivered) do
    if matches(message, DELIVERY) then
      table.insert(copies, message)
      latest[message.dest] = message.body.command
    end
  end

  note(("a day passes, and two services consume %s other commands"):format(LATER_COMMANDS))
  highlight()
  Outage.pause_cluster(services, Outage.SECONDS)
  services:imitate_commands(latest.payments, LATER_COMMANDS)
  services:imitate_commands(latest.warehouse, LATER_COMMANDS)

  -- A service may remove old ids only when it consumes a command.
  services:place(2)
  services:place(3)
  services:run(2)

  note("a copy of each command of the first day arrives")
  for _, message in ipairs(copies) do services:deliver(message) end
  services:finish(function(order, counts)
    if math.max(counts.charges, counts.shipments, counts.refunds) <= 1 then
      return Audit.fulfillment(order, counts)
    end
    return Audit.agreement(order, counts), [[A copy can arrive after any time, and after any number
      of other commands. Does your inbox ever forget an id?]]
  end)
end)

rule("An order finishes after an outage of a day, whichever step it has reached.", function()
  hint "Does the relay publish each command until the queue confirms it?"
  local services = Services.start()

  -- A program that never stops sending would make the day very slow.
  services:place(0)
  services:finish(Audit.progress)

  local stuck = {
    { src = "warehouse", body = { command = { order = 6 } } },
    { src = "shop", body = { command = { order = 2 } } },
    { src = "payments", body = { command = { order = 4 } } },
    { src = "warehouse", body = { command = { order = 5 } } },
    { src = "payments", body = { command = { order = 7, to = "shop" } } },
  }
  note("the network loses one command of each order, again and again")
  services.filter = function(message)
    for _, pattern in ipairs(stuck) do
      if matches(message, pattern) then return false end
    end
    return true
  end
  for _, pattern in ipairs(stuck) do services:place(pattern.body.command.order) end
  services:run(3)
  Outage.pass_day_in(services)

  note("the network heals")
  services.filter = nil
  services:finish(Audit.with_hint(Audit.progress, [[An outage can last for any length of time. Does
    your relay limit its attempts, let a command expire, or wait longer and longer?]]))
  services:finish(Audit.fulfillment)
end)

rule("An overdue order is cancelled, and a late charge is refunded.", function()
  hint "Which service can guarantee that an order will never be shipped, without asking payments?"
  local services = Services.start()
  services:place(0)
  services:finish(Audit.fulfillment)

  for round, pattern in ipairs { { dest = "payments" }, { src = "payments" } } do
    local description = ("all messages %s payments"):format(pattern.src and "from" or "to")
    local orders = { 2 * round, 2 * round + 1 }
    services:place_with_loss(orders, description, pattern, DEADLINE_SECONDS)
    for _, overdue in ipairs(orders) do
      check(Audit.counts(services.databases, overdue).cancelled > 0,
        "Order %s was not cancelled within %s s.", overdue, DEADLINE_SECONDS)
    end

    note("warehouse crashes, and restarts")
    services.crashed.warehouse = true
    services:finish(Audit.agreement)
  end
end, 3)

rule("An overdue order that has been shipped is not cancelled.", function()
  hint "Can the shop tell a slow confirmation from an order that was never shipped?"
  local services = Services.start()
  local pattern = { src = "warehouse" }
  services:place_with_loss({ 1, 2 }, "all messages from warehouse", pattern, DEADLINE_SECONDS)
  services:finish(Audit.agreement)
end, 3)
