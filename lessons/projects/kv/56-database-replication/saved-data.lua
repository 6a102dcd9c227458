-- Saves the files of a small database in one stage, and opens them in later stages.
--
-- Each stage has a dataset.lua, which returns a table with these fields:
--   stage, title    the stage's name and title
--   config          a configuration for database.lua
--   ends_in_crash   optional: the leader's log may end with a change that no other member has
--   write(db)       optional: adds the stage's own state, after the common keys are written
--   describe(db)    optional: tells a new `db` about that state, with db:record, db:record_move
--                   and db.members. It sends nothing
--   verify(db)      optional: checks that state. It runs several times, and must leave it as it is
--
--   saved.save(stage)     a second-star rule's body: writes, restarts, verifies and saves
--   saved.open(stages, options)  a third-star rule's body: for each of these stages whose data
--                   exists, opens and verifies it, writes, restarts and verifies again
--     options.required    the stage whose data must exist for a full star (default: the last)
--     options.config      replaces the datasets' configuration
--     options.elects      whether the members elect a leader, and so can start without the old one
--     options.extend(db)  runs before the restart

local database = include("database-replication", "database.lua")
local saved = {}

-- The keys cover all quarters of the slot range. Changing this list invalidates saved data.
local CHANGES = {
  { "SET", "name", "Ada" }, { "SET", "city", "Paris" }, { "SET", "gone", "soon" },
  { "SET", "empty", "" }, { "SET", "bytes\0\r\n\255", "\254\r\n\0é" }, { "INCRBY", "visits", 5 },
  { "SET", "city", "London" }, { "DEL", "gone" }, { "INCRBY", "visits", -2 },
  { "SET", "back", "old" }, { "DEL", "back" }, { "SET", "back", "new" },
  { "SET", "a", "1" }, { "SET", "b", "2" }, { "SET", "c", "3" }, { "SET", "d", "4" },
}

local STRANDED_KEY = "stranded"

-- Tracks the effect of a change, and returns its reply.
local function record_change(db, command)
  local name, key, argument = unpack(command)
  if name == "INCRBY" then
    local sum = tonumber(db.values[key] or "0") + argument
    db:record(key, tostring(sum))
    return sum
  end
  db:record(key, argument or null)
  return name == "SET" and database.OK or 1
end

-- Starts the current members. A spare or a removed node stays down.
local function start_and_verify(db, dataset)
  local members = {}
  for _, shard in ipairs(db.shards) do table.insert(members, db.members[shard]) end
  db:start(unpack(members))
  db:wait_until_ready()

  local nodes = db:running()
  db:verify(nodes[#nodes])
  for _, node in ipairs(nodes) do db:verify_copy(node, nil, 5) end
  if dataset.verify then dataset.verify(db) end
end

function saved.save(stage)
  local dataset = include(stage, "dataset.lua")
  local db = database.launch(dataset.config)
  for index, command in ipairs(CHANGES) do
    local node = db.nodes[index % #db.nodes + 1]
    db:expect(node, command, record_change(db, command))
  end
  if dataset.write then dataset.write(db) end
  db:kill()
  start_and_verify(db, dataset)

  -- A later stage may elect any member, so each must have every committed change.
  sleep(1)
  if dataset.ends_in_crash then
    local leader, followers = db:leader()
    db:kill(followers)
    db:call(leader, { "SET", STRANDED_KEY, "1" }, 0.1)
  end
  db:kill()
  local files = {}
  for _, node in ipairs(db.nodes) do files[node] = db.cluster:read_files(node) end
  save_data(stage, files)
end

-- Holds two elections without the first member, which must then give up or share its last change.
local function start_without_leader(db)
  local others = database.without(db.members.a, db.members.a[1])
  for round = 1, 2 do
    db:start(others)
    db:wait_until_serving(others, nil, { "a" })
    if round == 1 then db:kill() end
  end
  db:start()
  db:wait_until_ready()

  db:record(STRANDED_KEY, (db:retry(others[1], { "GET", STRANDED_KEY })))
  for _, node in ipairs(db.members.a) do db:verify_copy(node, { STRANDED_KEY }) end
  db:kill()
end

local function open(dataset, files, config, options)
  note(("the nodes get the files that your program wrote in \"%s\""):format(dataset.title))
  local db = database.new(config)
  for _, node in ipairs(db.nodes) do db.cluster:write_files(node, files[node] or {}) end
  for _, command in ipairs(CHANGES) do record_change(db, command) end
  if dataset.describe then dataset.describe(db) end

  -- The files hold earlier probes, which would make a member seem to have caught up.
  db.key_count = 1000
  if options.elects and dataset.ends_in_crash then start_without_leader(db) end
  start_and_verify(db, dataset)

  local node = db:running()[1]
  db:set(node, "name", "Grace")
  db:set(node, "back", null)
  db:set(node, "upgraded", "yes")
  if options.extend then options.extend(db) end
  db:kill()
  start_and_verify(db, dataset)
  db:kill()
end

function saved.open(stages, options)
  options = options or {}

  -- A rule has only one cluster, so the stages take turns on its machines. These are in reverse
  -- order, which gives the nodes other addresses than they had.
  local datasets, machines = {}, {}
  for index, stage in ipairs(stages) do
    datasets[index] = include(stage, "dataset.lua")
    local nodes = database.layout(options.config or datasets[index].config).nodes
    for _, node in ipairs(database.without(nodes, machines)) do table.insert(machines, 1, node) end
  end
  local cluster = new_cluster(machines)

  for _, dataset in ipairs(datasets) do
    local files = load_data(dataset.stage)
    if files then
      local config = { cluster = cluster }
      setmetatable(config, { __index = options.config or dataset.config })
      open(dataset, files, config, options)
    elseif dataset.stage == (options.required or stages[#stages]) then
      leave_out(("saved-data/ has no files from \"%s\". The check of that stage's second star "
        .. "creates them."):format(dataset.title))
    end
  end
end

return saved
