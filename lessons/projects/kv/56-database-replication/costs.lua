-- Counts the syncs and messages of each command, for the table that follows a passing check.

local database = include("database-replication", "database.lua")
local resp = database.resp

local CLIENT_COUNT, ROUNDS = 8, 10
local REPLY_SECONDS = 2
-- A slower follower may still be working when the last reply arrives.
local SETTLE_SECONDS = 0.02

-- In each round, all clients send a command at the same moment, and then wait for their replies.
local function measure(db, clients, command_of)
  local syncs_before, messages_before = db.cluster:count_work()
  for round = 1, ROUNDS do
    for index, client in ipairs(clients) do client:send(command_of("key" .. index, round)) end
    for _, client in ipairs(clients) do
      check(not resp.is_error(client:await(REPLY_SECONDS)), "A command has failed.")
    end
  end
  sleep(SETTLE_SECONDS)

  local syncs, messages = db.cluster:count_work()
  local count = CLIENT_COUNT * ROUNDS
  return { syncs = (syncs - syncs_before) / count, messages = (messages - messages_before) / count }
end

function measure_costs()
  local db = database.launch { nodes = { "n1", "n2", "n3" } }
  local leader, clients = db:leader(), {}
  for index = 1, CLIENT_COUNT do
    clients[index] = db:client("client " .. index, leader)
    clients[index]:call({ "PING" }, REPLY_SECONDS)
  end

  local set = measure(db, clients, function(key, round) return { "SET", key, round } end)
  local get = measure(db, clients, function(key) return { "GET", key } end)
  return { set = set, get = get }
end
