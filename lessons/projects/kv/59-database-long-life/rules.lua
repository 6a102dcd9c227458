-- squall plays the clients and the operator. The rules for each subject are in a file of their own.

local database = include("database-replication", "database.lua")
local saved = include("database-replication", "saved-data.lua")
local partitioning = include("database-partitioning", "shared.lua")
local failover = include("database-failover", "shared.lua")
local long_life = include("database-long-life", "long-life.lua")

include("database-long-life", "snapshots.lua")
include("database-long-life", "members.lua")

rule("A leader that is cut off still acknowledges nothing.", failover.deposed_leader)
rule("Slots still move with their keys, also back.", partitioning.moving_back)

rule("A compacted database with new members restarts, and squall saves its files.", function()
  hint [[Do the keys, the replies for ONCE and the members all survive compaction and a restart
    (requirements 4 and 7)?]]
  saved.save("database-long-life")
end)

rule("The cluster opens and compacts the files of the earlier stages.", function()
  hint [[Can recovery read a directory that has no snapshot, and whose log starts at the first
    entry? Its members are those in SHARDS (requirement 10).]]
  saved.open({ "database-replication", "database-partitioning", "database-failover" }, {
    elects = true,
    extend = function(db)
      db.config.env = long_life.SMALL_LOG
      db:kill()
      db:start()
      db:wait_until_ready()
      long_life.fill_log(db, "n1")
    end,
  })
end, 3)

-- The tolerance is large, so that a slow machine does not fail the rule on real threads.
local THREADED_SLACK_SECONDS = 30
local THREADED_CLIENTS, THREADED_ROUNDS = 4, 16
local THREADED_CHANGES = { [4] = { "ADDMEMBER", "a", "n2" }, [10] = { "ADDMEMBER", "a", "n3" } }

threaded_rule("On real threads, commands overlap with snapshots and new members.", function()
  hint [[Do you hold the lock while you copy the state for a snapshot, install one, or use the list
    of members? A snapshot must show the state after exactly one entry.]]
  local db = database.launch {
    shards = "a=n1", spares = "a=n2,n3", env = long_life.SMALL_LOG, slack = THREADED_SLACK_SECONDS,
  }
  local clients, padding = {}, ("x"):rep(500)
  for index = 1, THREADED_CLIENTS do
    clients[index] = db:client("client" .. index, db.nodes[index % #db.nodes + 1])
  end

  for round = 1, THREADED_ROUNDS do
    local function increment(client)
      return { "ONCE", client.name, round, "INCRBY", client.name, 1 }
    end
    for _, client in ipairs(clients) do
      client:send_all { { "SET", "padding" .. round, padding }, increment(client) }
    end
    if THREADED_CHANGES[round] then long_life.change(db, "n1", THREADED_CHANGES[round]) end

    for _, client in ipairs(clients) do
      client:await(THREADED_SLACK_SECONDS)
      local reply = client:await(THREADED_SLACK_SECONDS)
      if not database.resp.is_final(reply) then reply = db:retry("n1", increment(client)) end
      db:check_reply(client.node, increment(client), reply, round)
      db:record(client.name, tostring(round))
    end
  end

  for _, node in ipairs(db.nodes) do db:verify_copy(node) end
end)
