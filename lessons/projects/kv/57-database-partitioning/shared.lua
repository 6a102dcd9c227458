-- The bodies of the rules that later stages repeat, and their helpers. Including this file adds no
-- rule.

local database = include("database-replication", "database.lua")
local replication = include("database-replication", "shared.lua")
local resp, slots = database.resp, database.slots
local shared = {}

shared.HALVES = "0-8191=a 8192-16383=b"
shared.TWO_SHARDS = { shards = "a=n1 b=n2", slots = shared.HALVES }
-- With this delay, each message of a move takes long enough for a fault to come between two.
shared.DELAY_SECONDS = 0.05
shared.SLOW_MOVE_SECONDS = 10

-- Checks the values through every running node, and that only their owner's members hold them.
function shared.verify_everywhere(db, keys)
  for _, node in ipairs(db:running()) do db:verify(node, keys) end
  for _, node in ipairs(db:running()) do db:verify_copy(node, keys, 5) end
end

-- Times a move of `a`'s slots 0 to 511 with delayed packets. Returns up to `count` moments within
-- such a move, each with other slots of `a` and two keys in them. An abandoned MOVESLOTS may run at
-- any later time, so no two interruptions share a slot.
function shared.plan_interruptions(db, node, count, prefix)
  local function prepare(index)
    local first, last = index * 512, index * 512 + 511
    local keys = slots.keys_in(first, last, 2, prefix)
    for _, key in ipairs(keys) do db:set(node, key, "before") end
    return { first = first, last = last, keys = keys }
  end

  prepare(0)
  db.cluster:delay(shared.DELAY_SECONDS)
  local started = now()
  db:move(node, 0, 511, "a", "b", shared.SLOW_MOVE_SECONDS)
  local duration = now() - started
  db.cluster:heal()

  local plans = {}
  count = math.max(1, math.min(count, math.floor(duration / shared.DELAY_SECONDS + 0.5)))
  for index = 1, count do
    plans[index] = prepare(index)
    plans[index].seconds = duration * (index - 0.5) / count
  end
  return plans
end

-- Starts a planned move, and returns at the moment for its fault.
function shared.begin_move(db, node, plan)
  db.cluster:delay(shared.DELAY_SECONDS)
  db:client("operator", node):send { "MOVESLOTS", plan.first, plan.last, "a", "b" }
  sleep(plan.seconds)
end

local UNFINISHED_HINT = [[Does a shard finish or undo an interrupted move by itself? Is each step
  in a shard's log, where the leader finds it again?]]

-- Waits until all running nodes serve the keys of an interrupted move, whatever their values.
function shared.wait_for_keys(db, plan, advice)
  hint(advice or UNFINISHED_HINT)
  for _, node in ipairs(db:running()) do
    for _, key in ipairs(plan.keys) do db:retry(node, { "GET", key }, 10) end
  end
end

-- Checks that an interrupted move has ended by itself, and then repeats it.
function shared.check_recovery(db, plan)
  shared.wait_for_keys(db, plan)

  hint [[Does only one shard serve a slot at any time? If a step of a move is repeated, does the
    target keep the changes that it has accepted since?]]
  local nodes = db:running()
  local first, last = nodes[1], nodes[#nodes]
  db:verify(first, plan.keys)
  db:verify(last, plan.keys)
  db:set(first, plan.keys[1], "after", 10)
  db:verify(last, plan.keys)
  db:set(last, plan.keys[2], null, 10)
  db:verify(first, plan.keys)

  hint(UNFINISHED_HINT)
  db:move(last, plan.first, plan.last, "a", "b", 10)

  hint "When an interrupted move ends, does the target have the latest values, and the source none?"
  shared.verify_everywhere(db, plan.keys)
end

function shared.routing()
  hint [[Does every node forward a command to the shard that owns its key, and return that shard's
    reply unchanged? A shard may own no slots.]]
  local db = database.launch { shards = "a=n1 b=n2,n3 c=n4", slots = shared.HALVES }
  replication.check_commands(db, db:key_of("a"))
  replication.check_commands(db, db:key_of("b"))

  hint [[Do the replies on a connection keep the order of its commands, even if these go to
    different shards?]]
  replication.check_pipeline(db, "n1", { db:key_of("b"), db:key_of("a") })
end

function shared.moving_back()
  hint [[Does MOVESLOTS hand over the keys of the range with their slots? Do both shards then route
    those keys to the target, and does the source delete its copies?]]
  local db = database.launch(shared.TWO_SHARDS)
  local keys = slots.keys_in(0, 4095, 3)
  for _, key in ipairs(keys) do db:set("n1", key, "first") end
  db:move("n1", 0, 4095, "a", "b", 2)
  shared.verify_everywhere(db)

  hint [[A repeated MOVESLOTS finds nothing to move. Does it succeed, and leave the target's newer
    values alone?]]
  db:set("n1", keys[1], "second")
  db:set("n2", keys[2], null)
  db:move("n2", 0, 4095, "a", "b", 2)
  shared.verify_everywhere(db)

  hint [[When slots return to a shard, is anything left from its earlier ownership? Is a new move of
    the same range distinct from a repetition of the old one?]]
  for round = 1, 2 do
    db:move("n1", 0, 4095, "b", "a", 2)
    shared.verify_everywhere(db)
    db:set("n2", keys[3], "round " .. round)
    db:move("n2", 0, 4095, "a", "b", 2)
    shared.verify_everywhere(db)
  end

  hint [[Does the source delete the keys of exactly the slots that have moved, at both ends of the
    range?]]
  local slot = slots.of(keys[1])
  for _, neighbor in ipairs { slot - 1, slot + 1 } do
    db:move("n1", neighbor, neighbor, "b", "a", 2)
  end
  db:move("n1", slot, slot, "b", "a", 2)
  db:verify("n1", keys)
  db:set("n1", keys[1], null)
  db:move("n1", slot, slot, "a", "b", 2)
  db:verify("n1", keys)

  hint [[Is every change of ownership synced before MOVESLOTS succeeds? SLOTS gives only the first
    owners, so a restarted node must prefer its own files.]]
  db:move("n1", 12288, 16383, "b", "a", 2)
  db:set("n2", slots.key_in(12288, 16383), "moved")
  db:lose_power()
  db:start()
  shared.verify_everywhere(db)
end

function shared.moving_under_load()
  hint [[Does the source stop changing a slot's keys before it copies them? Is ownership checked
    when a command is applied, and not only when it arrives?]]
  local db = database.launch { shards = "a=n1,n2 b=n3", slots = shared.HALVES }
  local keys = slots.keys_in(0, 4095, 40)
  local doomed = slots.keys_in(0, 4095, 10, "doomed")
  db:load("n1", doomed, 5)

  -- Commands arrive faster than the source commits them, so some are in its log behind the move.
  db.cluster:delay(shared.DELAY_SECONDS)
  local operator, increments, deletions = db:client("operator", "n1"), {}, {}
  for index, key in ipairs(keys) do
    if index == 4 then operator:send { "MOVESLOTS", 0, 4095, "a", "b" } end
    local node = db.nodes[index % #db.nodes + 1]
    increments[index] = db:begin_increment(node, key)
    if index % 4 == 0 then
      table.insert(deletions, db:client("deleter", node))
      deletions[#deletions]:send { "DEL", doomed[#deletions] }
    end
    sleep(shared.DELAY_SECONDS / 3)
  end

  local reply = operator:await(shared.SLOW_MOVE_SECONDS)
  db.cluster:heal()
  if resp.same(reply, resp.OK) then
    db:record_move(0, 4095, "a", "b")
  else
    db:move("n1", 0, 4095, "a", "b")
  end

  for index, client in ipairs(deletions) do db:record(doomed[index], null, client:await(2)) end
  for _, increment in ipairs(increments) do
    db:await_increment(increment, 2)
    db:check_increment(increment, "n3")
  end
  shared.verify_everywhere(db)
end

function shared.power_loss_during_move()
  hint "Does a move finish while all packets between the nodes take 50 ms?"
  local db = database.launch(shared.TWO_SHARDS)
  local plans = shared.plan_interruptions(db, "n1", 4)
  for _, plan in ipairs(plans) do
    shared.begin_move(db, "n1", plan)
    db:lose_power()
    db.cluster:heal()
    db:start()
    shared.check_recovery(db, plan)
  end
end

return shared
