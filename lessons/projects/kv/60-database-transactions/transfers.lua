-- Starts transfers one after another, so that a fault finds one at each step of any protocol.
--
-- A route is { node, shard of `from`, shard of `to` }. Each transfer gets a pair of new keys, which
-- is a history from history.lua with the fields `from`, `to` and `route`.
--
--   transfers.stagger(db, routes, interrupt)  slows the network, and starts the transfers. Calls
--                                             `interrupt` with the pairs, and returns them. A
--                                             fourth argument replaces transfers.start
--   transfers.new_pair(db, route)             sets the balances of a new pair
--   transfers.start(db, pair)                 sends its transfer
--   transfers.settle(db, node, pairs)         all keys are available within 10 s, and correct
--   transfers.history                         history.lua

local history = include("database-transactions", "history.lua")
local resp = include("database-replication", "resp.lua")
local transfers = { history = history }

local FROM_BALANCE, TO_BALANCE, AMOUNT = 100, 5, 60
local HOP_SECONDS = 0.02
-- A protocol may continue after its reply, and a command may begin just before a transfer.
local LATE_HOPS, EARLY_HOPS = 2, 1
-- This keeps a node's connections below the limit of 100.
local STEPS_MAX = 16
local SETTLE_SECONDS, COMMAND_SECONDS = 10, 2

function transfers.new_pair(db, route)
  local node, from_shard, to_shard = unpack(route)
  local from, to = db:key_of(from_shard, "from"), db:key_of(to_shard, "to")
  db:expect_retried(node, { "SET", from, FROM_BALANCE }, resp.OK)
  db:expect_retried(node, { "SET", to, TO_BALANCE }, resp.OK)

  local pair = history.new { [from] = FROM_BALANCE, [to] = TO_BALANCE }
  pair.from, pair.to, pair.route = from, to, route
  return pair
end

function transfers.start(db, pair)
  local client = db:client("owner of " .. pair.from, pair.route[1])
  pair:start(client, { "TRANSFER", pair.from, pair.to, AMOUNT })
end

-- Returns how many message delays the slowest route takes.
local function measure_hops(db, routes, start)
  local trials = {}
  for index, route in ipairs(routes) do trials[index] = transfers.new_pair(db, route) end
  db.cluster:delay(HOP_SECONDS)

  local began = now()
  for _, pair in ipairs(trials) do start(db, pair) end
  history.finish(COMMAND_SECONDS + db.slack)
  db.cluster:heal()
  return math.ceil((now() - began) / HOP_SECONDS)
end

function transfers.stagger(db, routes, interrupt, start)
  start = start or transfers.start
  local hops = measure_hops(db, routes, start) + LATE_HOPS + EARLY_HOPS
  local steps, pairs = math.min(hops, STEPS_MAX), {}
  for _ = 1, steps do
    for _, route in ipairs(routes) do table.insert(pairs, transfers.new_pair(db, route)) end
  end

  db.cluster:delay(HOP_SECONDS)
  for step = 1, steps do
    for index = 1, #routes do start(db, pairs[(step - 1) * #routes + index]) end
    if step < steps then history.poll(HOP_SECONDS * hops / steps) end
  end
  interrupt(pairs)
  return pairs
end

function transfers.settle(db, node, pairs)
  local deadline = now() + SETTLE_SECONDS
  local function left() return math.max(math.ceil(deadline - now()), COMMAND_SECONDS) end
  history.finish(COMMAND_SECONDS)

  -- A read might bypass a lock, so each key also gets a change that leaves its value as it is.
  for _, pair in ipairs(pairs) do
    pair:run(db, node, { "INCRBY", pair.from, 0 }, left())
    pair:run(db, node, { "INCRBY", pair.to, 0 }, left())
  end
end

return transfers
