-- Compares the services' databases. `databases` maps each service's name to its tables.

local OWNERS = {
  placed = "shop", completed = "shop", cancelled = "shop",
  charges = "payments", refunds = "payments", shipments = "warehouse",
}
local TABLES = { "placed", "charges", "shipments", "refunds", "completed", "cancelled" }

local Audit = {}

local function rows(databases, name)
  return (databases[OWNERS[name]] or {})[name] or {}
end

-- Returns how often an order appears in each table.
function Audit.counts(databases, order)
  local counts = {}
  for _, name in ipairs(TABLES) do
    counts[name] = 0
    for _, row in ipairs(rows(databases, name)) do
      if row == order then counts[name] = counts[name] + 1 end
    end
  end
  return counts
end

-- Returns the number of rows in the audited tables of one database.
function Audit.size(tables)
  local size = 0
  for _, name in ipairs(TABLES) do
    size = size + #(type(tables) == "table" and tables[name] or {})
  end
  return size
end

-- Describes a service's own tables.
function Audit.describe(databases, service)
  local parts = {}
  for _, name in ipairs(TABLES) do
    if OWNERS[name] == service then
      table.insert(parts, name .. " " .. show(list(rows(databases, name))))
    end
  end
  return table.concat(parts, ", ")
end

-- Each of the following returns a problem with an order and a hint, or nothing.

function Audit.progress(order, counts)
  if counts.placed == 0 then
    return ("Order %s was processed, but the shop has no record of it."):format(show(order)),
      "A transaction may never commit. Do you publish a command before its commit?"
  elseif counts.completed + counts.cancelled == 0 then
    return ("Order %s was placed, but neither completed nor cancelled."):format(order),
      "Is each command stored in the same transaction as its step, and published until the queue "
        .. "confirms it? Do you acknowledge a command only after the commit?"
  end
end

function Audit.agreement(order, counts)
  for _, name in ipairs { "charges", "shipments", "refunds" } do
    if counts[name] > 1 then
      return ("Order %s appears %s times in %s."):format(show(order), counts[name], name),
        "A command can arrive again at any time. Do you check and record its id in the same "
          .. "transaction as its step?"
    end
  end

  local problem, advice = Audit.progress(order, counts)
  if problem then return problem, advice end

  local is_shipped = counts.shipments == 1
  local outcome = ("Order %s was %s"):format(order, is_shipped and "shipped" or "not shipped")
  local wrong_status = is_shipped and "cancelled" or "completed"
  if counts[wrong_status] > 0 then
    return ("%s, but the shop has %s it."):format(outcome, wrong_status),
      "Which service decides whether an order is shipped? Does it remember that decision?"
  elseif is_shipped and order % 2 == 1 then
    return outcome .. ", but it is out of stock.", "Only orders with even numbers are in stock."
  elseif counts.charges - counts.refunds ~= counts.shipments then
    return ("%s, but it was %s and %s."):format(outcome,
      counts.charges == 1 and "charged" or "not charged",
      counts.refunds == 1 and "refunded" or "not refunded"),
      "Does payments add an order to refunds exactly if it was charged and will not be shipped?"
  end
end

-- Without a deadline, only a lack of stock justifies a cancellation.
function Audit.fulfillment(order, counts)
  local problem, advice = Audit.agreement(order, counts)
  if problem then return problem, advice end

  if order % 2 == 0 and counts.shipments == 0 then
    return ("Order %s is in stock, but was cancelled."):format(order),
      "Under what condition does the warehouse reject an order?"
  end
end

-- Applies one of those functions to every order in any table, and returns the first problem.
function Audit.find(databases, requirement)
  for _, name in ipairs(TABLES) do
    for _, order in ipairs(rows(databases, name)) do
      local problem, advice = requirement(order, Audit.counts(databases, order))
      if problem then return problem, advice end
    end
  end
end

-- Returns a requirement whose problems get another hint, for a rule that knows their cause.
function Audit.with_hint(requirement, advice)
  return function(order, counts) return requirement(order, counts), advice end
end

function Audit.check(databases, requirement)
  local problem, advice = Audit.find(databases, requirement)
  if problem then
    hint(advice)
    fail("%s", problem)
  end
end

return Audit
