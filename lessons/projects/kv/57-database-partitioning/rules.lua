-- squall plays the clients and the operator of several shards. A shard has one member wherever
-- replication is not the subject.

local database = include("database-replication", "database.lua")
local protocol = include("database-replication", "protocol.lua")
local replication = include("database-replication", "shared.lua")
local saved = include("database-replication", "saved-data.lua")
local shared = include("database-partitioning", "shared.lua")
local resp, slots = database.resp, database.slots

local HALVES, TWO_SHARDS = shared.HALVES, shared.TWO_SHARDS
local THREE_SHARDS = { shards = "a=n1 b=n2 c=n3", slots = "0-5999=a 6000-11999=b 12000-16383=c" }

-- Sets a key in each of these slots.
local function set_keys_at(db, node, numbers)
  for _, slot in ipairs(numbers) do db:set(node, slots.key_at(slot), "in slot " .. slot) end
end

rule("CLUSTER KEYSLOT returns a key's slot.", function()
  hint [[Does CLUSTER KEYSLOT return the CRC-16 of the key's bytes, modulo 16,384? The CRC starts at
    0, takes the most significant bit first, and must be cut to 16 bits after each shift.]]
  local db = database.new { nodes = { "n1" } }
  db:start()
  local keys = { "123456789", "a", "name", "Name", "", "é", "\255\0\128", ("k"):rep(256) }
  for _, key in ipairs(keys) do db:expect("n1", { "CLUSTER", "KEYSLOT", key }, slots.of(key)) end

  hint "Are both words case-insensitive? Does a missing key get an error?"
  db:expect("n1", { "cluster", "keyslot", "Name" }, slots.of("Name"))
  db:expect_error("n1", { "CLUSTER", "KEYSLOT" })
  db:expect_error("n1", { "CLUSTER" })
end, 1)

rule("Each shard has its own leader, and keeps its keys to itself.", function()
  hint "Does a node replicate only among the members of its own shard in SHARDS?"
  local db = database.new { shards = "a=n1,n2 b=n3,n4", slots = HALVES }
  db:start()
  for _, shard in ipairs(db.shards) do
    local leader = db:leader(shard)
    db:set(leader, db:key_of(shard), "only for shard " .. shard)
  end
  for _, node in ipairs(db.nodes) do db:verify_copy(node, nil, 5) end

  for _, node in ipairs(db.nodes) do
    local foreign = db.shard_of[node] == "a" and "only for shard b" or "only for shard a"
    for path, bytes in pairs(db.cluster:read_files(node)) do
      check(not bytes:find(foreign, 1, true), "%s has another shard's value in %s.", node, path)
    end
  end
end, 1)

rule("Every node routes every command.", shared.routing, 1)

rule("A key is stored by the shard that SLOTS names.", function()
  hint [[Does a range in SLOTS include both of its ends? A shard may have several ranges, in any
    order.]]
  local ranges = "101-8000=left 0-99=left 100-100=right 8001-16383=right"
  local db = database.new { shards = "right=n1 left=n2", slots = ranges }
  db:start()
  set_keys_at(db, "n1", { 0, 99, 100, 101, 8000, 8001, 16383 })
  shared.verify_everywhere(db)
end, 1)

rule("Without SLOTS, the first shard has all slots.", function()
  hint "Do you keep the shards in the order of SHARDS, and give all slots to the first by default?"
  local db = database.new { shards = "b=n2 a=n1" }
  db:start()
  set_keys_at(db, "n1", { 0, 9000, 16383 })
  shared.verify_everywhere(db)
end, 1)

rule("A shard serves its keys while the others are down.", function()
  hint [[Can a shard serve its own keys without asking another? Does a command that waits for
    another shard hold a lock, or block the only thread?]]
  local db = database.launch(TWO_SHARDS)
  for _, shard in ipairs(db.shards) do
    local node, other_shard = db.members[shard][1], shard == "a" and "b" or "a"
    local other = db.members[other_shard][1]
    db:pause(other)
    db:client("client 2", node):send { "GET", db:key_of(other_shard) }
    sleep(0.1)
    db:expect(node, { "INCRBY", db:key_of(shard), 1 }, 1)

    db:kill(other)
    sleep(fast_forward() and 15 or 1)
    db:expect(node, { "INCRBY", db:key_of(shard), 1 }, 1)
    db:start(other)
    db:wait_until_serving()
  end
end, 1)

rule("A single server still has the specified replies.", protocol.replies, 1)
rule("Without SHARDS, all nodes still replicate any bytes.", replication.any_bytes, 1)

rule("An invalid MOVESLOTS gets an error.", function()
  hint [[Does MOVESLOTS get an -ERR error for an unknown shard, for the same shard twice, and for a
    range that is reversed or not within 0 to 16383?]]
  local db = database.launch(TWO_SHARDS)
  set_keys_at(db, "n1", { 0, 5, 16383 })
  local invalid = {
    { 0, 9, "a", "x" }, { 0, 9, "x", "b" }, { 0, 9, "a", "a" }, { 9, 0, "a", "b" },
    { -1, 9, "a", "b" }, { 0, 16384, "a", "b" }, { "one", 9, "a", "b" },
  }
  for index, words in ipairs(invalid) do
    db:expect_error(db.nodes[index % 2 + 1], { "MOVESLOTS", unpack(words) }, "ERR")
  end
  db:expect_error("n1", { "MOVESLOTS", 0, 9, "a" })
  shared.verify_everywhere(db)

  hint "Does a valid MOVESLOTS succeed, even if its slots hold no keys?"
  db:move("n1", 1, 4, "a", "b", 2)
end)

rule("Slots move with their keys, also back, and stay moved after a restart.", shared.moving_back)

rule("A move takes only the slots of its range that the source owns.", function()
  hint [[Does a move include both ends of its range, and leave out the slots that the source does
    not own? Does a node of a third shard find the new owner?]]
  local db = database.launch(THREE_SHARDS)
  set_keys_at(db, "n1", { 99, 100, 5999, 6000, 11999, 12000, 13000, 13001 })
  db:move("n3", 100, 13000, "a", "b", 2)
  shared.verify_everywhere(db)
  db:move("n1", 100, 13000, "c", "b", 2)
  shared.verify_everywhere(db)
end)

rule("A move of 100 KiB reaches every member of both shards.", function()
  hint [[Do the moved keys go through the target's log, and their deletion through the source's? Are
    they sent as bytes, and in batches rather than one at a time?]]
  local db = database.launch { shards = "a=n1,n2 b=n3,n4" }
  replication.set_unusual_keys(db, "n1")
  db:load("n1", database.keys(35), 1000)
  local _, followers = db:leader("b")
  db:move(followers[1], 0, 16383, "a", "b", 2)
  db:verify("n2")
  for _, node in ipairs(db.nodes) do db:verify_copy(node, nil, 5) end
end)

rule("No change is lost while its slot moves.", shared.moving_under_load)

rule("A move ends by itself after a power loss at any step.", shared.power_loss_during_move)

rule("A repeated step of a move does not undo later changes.", function()
  hint "Does a move finish while all packets between the nodes take 50 ms?"
  local db = database.launch(TWO_SHARDS)
  for _, plan in ipairs(shared.plan_interruptions(db, "n1", 4)) do
    shared.begin_move(db, "n1", plan)
    db:kill("n1")
    db:try_set("n2", plan.keys[1], "newer", 0.5)
    db:try_set("n2", plan.keys[2], null, 0.5)
    db:kill("n2")
    db.cluster:heal()
    db:start()
    shared.wait_for_keys(db, plan)

    hint [[A restarted source may send keys that the target already has. Does the target recognize
      that, even after its own restart, and keep its newer values?]]
    sleep(2)
    db:verify("n2", plan.keys, 10)
    shared.check_recovery(db, plan)
  end
end)

-- Writes through each side of a partition, and reads through the other.
local function check_single_owner(db, key)
  -- A node may first wait for the other side, if it takes that for the owner.
  local seconds = fast_forward() and 2 or 0.5
  for _, nodes in ipairs { { "n2", "n1" }, { "n1", "n2" } } do
    db:try_set(nodes[1], key, "written through " .. nodes[1], seconds)
    local reply = db:call(nodes[2], { "GET", key }, seconds)
    if resp.is_final(reply) then db:check_value(nodes[2], { "GET", key }, reply) end
  end
end

rule("A slot never has two owners, however long a move is cut off.", function()
  hint "Does a move finish while all packets between the nodes take 50 ms?"
  local db = database.launch(TWO_SHARDS)
  for _, plan in ipairs(shared.plan_interruptions(db, "n1", 4)) do
    hint [[A source that gets no response cannot tell whether the target has taken over. Does it
      still serve reads of the slots, or resume serving them after a timeout? Only the target can
      tell it the outcome.]]
    shared.begin_move(db, "n1", plan)
    db.cluster:partition { "n1" }
    sleep(fast_forward() and 8 or 0.5)
    db:skip_hours()
    sleep(1)
    check_single_owner(db, plan.keys[1])
    db.cluster:heal()
    shared.check_recovery(db, plan)
  end
end)

rule("A move waits for its target, and does not hold up other slots.", function()
  hint [[Does MOVESLOTS succeed only once the target has committed the keys? This target has no
    majority.]]
  local db = database.launch { shards = "a=n1 b=n2,n3", slots = HALVES }
  local plan = { first = 0, last = 4095, keys = slots.keys_in(0, 4095, 2) }
  db:load("n1", plan.keys, 5)
  local _, followers = db:leader("b")
  db:pause(followers)
  local reply = db:client("operator", "n1"):call({ "MOVESLOTS", 0, 4095, "a", "b" }, 1)
  highlight()
  check(not resp.is_final(reply), "MOVESLOTS got %s while b had no majority.", resp.show(reply))

  hint "Does a move block only its own slots? Do you hold a lock while you wait for the target?"
  db:expect("n1", { "INCRBY", slots.key_at(4096), 1 }, 1)
  sleep(3)
  db:resume()
  shared.check_recovery(db, plan)
end)

-- Requests all moves at once, and then repeats each one that has not succeeded.
local function move_together(db, moves)
  db.cluster:delay(shared.DELAY_SECONDS)
  local clients, failed = {}, {}
  for index, move in ipairs(moves) do
    clients[index] = db:client("operator " .. index, db.members[move[3]][1])
    clients[index]:send { "MOVESLOTS", unpack(move) }
  end
  for index, move in ipairs(moves) do
    local reply = clients[index]:await(shared.SLOW_MOVE_SECONDS)
    if resp.is_final(reply) then
      db:check_reply(clients[index].node, { "MOVESLOTS", unpack(move) }, reply, resp.OK)
      db:record_move(unpack(move))
    else
      table.insert(failed, move)
    end
  end

  db.cluster:heal()
  for _, move in ipairs(failed) do
    db:move("n1", move[1], move[2], move[3], move[4], shared.SLOW_MOVE_SECONDS)
  end
end

local function check_one_holder(db, key)
  local holders
  db:eventually(5, function()
    holders = {}
    for _, node in ipairs(db.nodes) do
      if db:call(node, { "LOCALGET", key }) ~= null then table.insert(holders, node) end
    end
    return #holders == 1
  end)
  check(#holders == 1, "LOCALGET finds %s in %s shards instead of one.", show_bytes(key), #holders)
end

rule("Slots may be sent back before their first move has ended.", function()
  hint "Does a move finish while all packets between the nodes take 50 ms?"
  local db = database.launch(TWO_SHARDS)
  for _, plan in ipairs(shared.plan_interruptions(db, "n1", 4)) do
    hint [[Slots can return to a source that has not yet deleted its old copy. Can that deletion
      then remove the keys that have come back?]]
    shared.begin_move(db, "n1", plan)
    db:kill("n1")
    db:try_set("n2", plan.keys[1], "newer", 0.5)
    local operator = db:client("operator", "n2")
    operator:send { "MOVESLOTS", plan.first, plan.last, "b", "a" }

    -- The returning slots are waiting at n1 before it can resume its own move.
    db:start()
    db:pause("n1")
    sleep(0.7)
    db:resume()
    sleep(1)
    db.cluster:heal()
    operator:await(shared.SLOW_MOVE_SECONDS)
    sleep(2)
    for _, node in ipairs(db.nodes) do db:verify(node, plan.keys, 10) end
    for _, key in ipairs(plan.keys) do check_one_holder(db, key) end
  end
end)

rule("Several moves may be requested at once.", function()
  hint [[Can two shards each wait for the other's move to end? A shard that is sending slots must
    still receive others, or else refuse them so that their move is undone.]]
  local db = database.launch(THREE_SHARDS)
  set_keys_at(db, "n1", { 0, 1000, 2000, 2500, 3000, 6000, 7000 })
  move_together(db, { { 0, 999, "a", "b" }, { 6000, 6999, "b", "a" }, { 1000, 1999, "a", "c" } })
  shared.verify_everywhere(db)

  hint [[Two moves may ask for the same slots. Do you decide which slots a move takes when it is
    applied, so that each slot goes to only one target?]]
  move_together(db, { { 2000, 2999, "a", "b" }, { 2500, 3499, "a", "c" }, { 0, 2999, "b", "a" } })
  for _, key in ipairs(db.keys) do
    check_one_holder(db, key)
    db:set("n2", key, "changed")
  end
  for _, node in ipairs(db.nodes) do db:verify(node) end
end)

rule("No reply reveals a change before a majority has it.", replication.majority)
rule("Restarted nodes still catch up without a further change.", replication.catching_up)

rule("A command for another shard takes effect at most once.", function()
  hint [[A command that was forwarded to another shard may have been executed, even without a
    response. Does its client get UNKNOWN rather than TRYAGAIN? Is it never sent again?]]
  local db = database.launch(TWO_SHARDS)
  for _, is_restarted in ipairs { false, true } do
    db.cluster:cut({ "n2" }, { "n1" })
    local increment = db:begin_increment("n1", db:key_of("b"))
    db:await_increment(increment, is_restarted and 0.2 or fast_forward() and 12 or 3)
    if is_restarted then db:kill("n2") end
    db.cluster:heal()
    db:start()
    db:wait_until_serving()
    db:await_increment(increment, 3)
    db:check_increment(increment, "n2")
  end
end)

rule("A restarted shard does not act on the slots that it had at first.", function()
  hint "Does a shard serve again once its members have restarted?"
  local db = database.launch { shards = "a=n1,n2 b=n3", slots = HALVES }
  local gone, gained = slots.key_in(0, 4095), slots.key_in(8192, 12287)
  db:load("n3", { gone, gained }, 5)
  db:move("n3", 0, 4095, "a", "b")
  db:move("n3", 8192, 12287, "b", "a")
  db:set("n3", gone, "newer")

  -- The commands arrive before the leader can know which of its entries are committed.
  local leader = db:leader("a")
  db:kill(db.members.a)
  db:start(leader)
  local read, move = { "GET", gone }, { "MOVESLOTS", 8192, 12287, "a", "b" }
  local reader, operator = db:client("reader", leader), db:client("operator", leader)
  reader:send(read)
  operator:send(move)
  sleep(0.1)
  db:start()

  local reply = reader:await(3)
  hint [[A read may wait while its shard applies a move. Is ownership checked after that wait, and
    not only when the command arrives?]]
  if resp.is_final(reply) then db:check_value(leader, read, reply) end

  if not resp.same(operator:await(3), resp.OK) then return end
  hint [[A restarted leader may not yet have applied its earlier moves. Does MOVESLOTS wait for that
    before it decides that the source owns none of the range?]]
  db:record_move(8192, 12287, "a", "b")
  shared.verify_everywhere(db)
end)

rule("The reply to MOVESLOTS is true while its target is down.", function()
  hint "Does a shard finish or undo a move by itself once the target has restarted?"
  local db = database.launch(TWO_SHARDS)
  local command = { "MOVESLOTS", 0, 4095, "a", "b" }
  db:set("n1", slots.key_in(0, 4095), "1")
  db:kill("n2")

  local seconds, is_refused = fast_forward() and 12 or 1, true
  for attempt = 1, 2 do
    local reply = db:client("operator " .. attempt, "n1"):call(command, seconds)
    highlight()
    check_with_hint([[Does a repeated MOVESLOTS wait for the move that is in progress, or get
      TRYAGAIN? It may succeed only once the target serves the slots.]],
      not resp.same(reply, resp.OK), "MOVESLOTS succeeded while its target was down.")
    is_refused = is_refused and resp.is_refused(reply)
  end

  db:start()
  db:verify("n2", nil, 10)
  if not is_refused then return end
  hint [[Every MOVESLOTS got TRYAGAIN, so the slots must stay in the source. Is the outcome of a
    move that has started reported as UNKNOWN?]]
  sleep(1)
  shared.verify_everywhere(db)
end)

rule("A second move does not displace one that is waiting.", function()
  hint [[A shard got another MOVESLOTS while it waited for a target. Does it refuse that one, or
    keep track of both, so that no slot is left without an owner?]]
  local db = database.launch(TWO_SHARDS)
  set_keys_at(db, "n1", { 0, 1000 })
  db:kill("n2")
  for index, first in ipairs { 0, 1000 } do
    db:client("operator " .. index, "n1"):call({ "MOVESLOTS", first, first + 999, "a", "b" }, 0.2)
  end

  sleep(fast_forward() and 4 or 0)
  db:start()
  for _, node in ipairs(db.nodes) do db:verify(node, nil, 10) end
end)

-- This leaves time for two moves, even if each must first give up a silent connection.
local HOLD_SECONDS = 10

rule("A late step of a move does not bring back slots that have left again.", function()
  hint "Does a move finish while all packets between the nodes take 50 ms?"
  local db = database.launch(TWO_SHARDS)
  for _, plan in ipairs(shared.plan_interruptions(db, "n1", 4)) do
    hint "Does a move finish after the packets of its connection have been delayed for seconds?"
    shared.begin_move(db, "n1", plan)
    db.cluster:hold("n1", "n2", HOLD_SECONDS)
    local arrival = now() + HOLD_SECONDS
    db.cluster:heal()
    db:move("n1", plan.first, plan.last, "a", "b", HOLD_SECONDS + 10)
    db:move("n2", plan.first, plan.last, "b", "a", HOLD_SECONDS + 10)
    db:set("n1", plan.keys[1], "newer", HOLD_SECONDS + 10)
    db:set("n1", plan.keys[2], null, HOLD_SECONDS + 10)
    if fast_forward() then sleep(math.max(arrival - now(), 0) + 0.5) end

    -- The first MOVESLOTS may have begun late, so either shard may own the slots.
    hint [[A request on an old connection can arrive after its slots have moved on. Does the target
      recognize it even then, for example by a number?]]
    for _, node in ipairs(db.nodes) do db:verify(node, plan.keys, 10) end
    check_one_holder(db, plan.keys[1])
  end
end)

rule("Moved slots survive a restart of all nodes, and are saved for later stages.", function()
  hint "Does every member recover both its keys and its shard's slots from its files?"
  saved.save("database-partitioning")
end)

locking_rule("On real threads, concurrent commands are atomic while their slots move.", function()
  hint [[Are the owners of the slots, and the connections to other shards, used only under a lock?
    Are a move's keys copied before another thread can change them?]]
  local config = { shards = "a=n1,n2 b=n3", slots = HALVES, slack = replication.THREADED_SLACK }
  local db = database.launch(config)
  replication.race(db, { slots.key_in(0, 4095), db:key_of("b") }, function(round)
    if round == 4 then db:move("n2", 0, 4095, "a", "b") end
    if round == 8 then db:move("n1", 0, 4095, "b", "a") end
  end)
end)

rule("A move of 2 MiB finishes, even after a crash in its middle.", function()
  hint [[Do the keys travel in batches that fit into a message and a log entry? Does the target
    serve the slots only once it has the last batch?]]
  local db = database.launch { shards = "a=n1 b=n2 c=n3" }
  db:load("n1", database.keys(31, "large"), 64 * 1024)
  db:load("n1", database.keys(100), 100)
  db:move("n1", 0, 16383, "a", "b", 10)
  db:verify("n1")

  hint [[Does a move that has sent only some of its batches continue, or start over, after a crash
    of either shard?]]
  db.cluster:delay(shared.DELAY_SECONDS)
  db:client("operator", "n2"):send { "MOVESLOTS", 0, 16383, "b", "c" }
  sleep(5 * shared.DELAY_SECONDS)
  db:lose_power("n2", "n3")
  db.cluster:heal()
  db:start()
  db:verify("n3", nil, 10)
  db:move("n1", 0, 16383, "b", "c", 10)
  db:verify_copy("n2", nil, 5)
end, 3)

rule("A node that has missed several moves finds the owners.", function()
  hint [[When a shard no longer owns a slot, can the sender find out which one does? Can outdated
    information send a command around in a circle?]]
  local db = database.launch { shards = "a=n1 b=n2 c=n3,n4,n5", slots = HALVES }
  local _, followers = db:leader("c")
  set_keys_at(db, followers[1], { 0, 1000, 2000, 3000, 9000 })
  db:kill(followers[1])

  db:move("n1", 0, 3999, "a", "b")
  db:move("n1", 1000, 9999, "b", "c")
  db:move("n2", 2000, 9999, "c", "a")
  db:move("n2", 3000, 3999, "a", "b")
  for _, key in ipairs(db.keys) do db:set("n1", key, "changed") end
  db:start()
  db:verify(followers[1])
  shared.verify_everywhere(db)
end, 3)

rule("The files of the previous stage become the shard a.", function()
  hint [[Can your program still read the files that it wrote in the previous stage? They have no
    record of slots, so SLOTS applies.]]
  saved.open({ "database-replication" }, {
    config = { shards = "a=n1,n2,n3 b=n4", slots = "0-16383=a" },
    extend = function(db) db:move("n4", 0, 11999, "a", "b") end,
  })
end, 3)
