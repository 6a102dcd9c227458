-- Tests how decisions spread, with any messages. A node knows a decision if it can return it while
-- it is cut off from all nodes and services.

local Cluster = include("2", "cluster.lua")
local Outage = include("47", "outage.lua")

local MESSAGES_PER_SECOND_MAX = 30
local SPREAD_SECONDS = 6
local RESPONSE_SECONDS = 5
local LATENCY_SECONDS = 0.4
-- With this many nodes, passing a decision around a ring takes longer than SPREAD_SECONDS.
local LARGE_CLUSTER = 34
local IDLE_BYTES_PER_SECOND_MAX = 2000

local function node_names(count)
  local names = {}
  for index = 1, count do names[index] = "n" .. index end
  return names
end

-- Returns a function that responds to requests as lin-kv does.
local function new_group()
  local values = {}
  return function(message)
    local body = message.body
    local key = show(body.key)
    local current = values[key]
    if current == nil and body.type ~= "write" and not body.create_if_not_exists then
      return { type = "error", code = 20, text = "the key does not exist" }
    elseif body.type == "read" then
      return { type = "read_ok", value = current }
    elseif body.type == "cas" and current ~= nil and not equal(current, body.from) then
      return { type = "error", code = 22, text = "the key has another value" }
    end
    values[key] = body[body.type == "cas" and "to" or "value"]
    return { type = body.type .. "_ok" }
  end
end

local function start_cluster(count)
  Cluster.require_virtual_time()
  local cluster = Cluster.start(node_names(count))
  cluster.group = new_group()
  return cluster
end

local function value_of(key) return 100 + key end

-- The group serves only this node, and only now, so that no other node can poll it.
local function decide(cluster, name, key)
  cluster.serve = function(message)
    if message.src == name then return cluster.group(message) end
    return { type = "error", code = 11, text = "only a proposing node may use the group" }
  end
  local id = cluster:request(name, { type = "propose", key = key, value = value_of(key) })
  cluster:settle()
  if not cluster.responses[id] then
    cluster:run_until(RESPONSE_SECONDS, function() return cluster.responses[id] end)
  end
  check_with_hint("If a node does not know a key's decision, does it ask the group and reply?",
    matches(cluster.responses[id], { value = value_of(key) }),
    "The first proposal for key %s did not succeed at %s.", key, name)
  cluster.serve = nil
end

local function check_known(cluster, names, key)
  local filter = cluster.filter
  cluster.filter = function() return false end
  for _, name in ipairs(names) do
    cluster.last_id = cluster.last_id + 1
    local body = { type = "propose", key = key, value = 1, msg_id = cluster.last_id }
    cluster:deliver { src = "c1", dest = name, body = body }
  end
  cluster:run(0.1, 0.1)
  cluster.filter = filter

  local uninformed = {}
  for index, name in ipairs(names) do
    local response = cluster.responses[cluster.last_id - #names + index]
    if not matches(response, { value = value_of(key) }) then table.insert(uninformed, name) end
  end
  cluster:check(#uninformed == 0,
    "After %s s, the decision on key %s is unknown to %s of %s nodes, including %s.",
    SPREAD_SECONDS, key, #uninformed, #names, uninformed[1] or "")
end

rule("One of 1,000 nodes sends at most 30 messages per second.", function()
  hint [[The work of one node must not grow with the cluster. Could it contact only a few random
    peers at a time, and let them pass the decision on?]]
  start { nodes = node_names(1000) }
  local group = new_group()
  on({ dest = "lin-kv" }, function(message) reply(message, group(message)) end)
  call("c1", { type = "propose", key = 1, value = 7 })

  for _ = 1, SPREAD_SECONDS do
    local sent = receive_all({ dest = function(name) return name:find("^n") ~= nil end }, 1)
    check(#sent <= MESSAGES_PER_SECOND_MAX,
      "After one decision, n1 sent %s messages to other nodes within a second.", #sent)
  end
end)

rule("A decision reaches every node within 6 s, even on a slow network.", function()
  hint [[Does every node pass on the decisions that it has learned from others? Does it choose a new
    random peer about five times per second, without waiting for the previous one?]]
  local cluster = start_cluster(LARGE_CLUSTER)
  local in_flight = {}
  local count = 0
  cluster.filter = function(message)
    count = count + 1
    table.insert(in_flight, message)
    return false
  end

  note(("messages take up to %s s"):format(LATENCY_SECONDS))
  decide(cluster, "n9", 0)
  for _ = 1, math.floor(SPREAD_SECONDS / LATENCY_SECONDS + 0.5) do
    cluster:run(LATENCY_SECONDS, LATENCY_SECONDS)
    local arriving = in_flight
    in_flight = {}
    for _, message in ipairs(arriving) do cluster:deliver(message) end
    check_with_hint("Does each node contact only a few peers per round, whatever it receives?",
      count <= LARGE_CLUSTER * SPREAD_SECONDS * MESSAGES_PER_SECOND_MAX,
      "The nodes sent %s messages for one decision, which is over 30 per node and second.", count)
  end
  check_known(cluster, cluster.names, 0)
end)

rule("Decisions spread while the first nodes are unreachable.", function()
  hint [[A hub, or the root of a tree, can fail. Can any two of your nodes exchange decisions?]]
  local cluster = start_cluster(8)
  local is_isolated = { n1 = true, n2 = true }
  note("a partition isolates n1 and n2")
  cluster.filter = function(it) return not is_isolated[it.src] and not is_isolated[it.dest] end

  decide(cluster, "n4", 3)
  cluster:run(SPREAD_SECONDS, 0.2)
  check_known(cluster, { unpack(cluster.names, 3) }, 3)
end)

rule("Nodes catch up on the decisions that they have missed.", function()
  hint [[Do your nodes keep exchanging old decisions? If they compare digests: two nodes can know
    equally many keys, with the same sum and the same maximum, and still know different ones.]]
  local cluster = start_cluster(2)
  local known = { { 0, 3, 9 }, { 1, 2, 9 } }
  cluster:partition(60, function()
    for index, keys in ipairs(known) do
      for _, key in ipairs(keys) do decide(cluster, "n" .. index, key) end
    end
  end)
  cluster:run(SPREAD_SECONDS, 0.2)
  for key = 0, 3 do check_known(cluster, cluster.names, key) end

  note("n2 is replaced by a new node, with an empty disk")
  cluster.copies.n2:stop()
  cluster.copies.n2 = start_copy("n2", cluster.names)
  cluster.origins.n2 = cluster.copies.n2:now() - cluster.time
  hint [[A node may lose decisions that it has acknowledged. How would its peers find out?]]
  cluster:run(SPREAD_SECONDS, 0.2)
  check_known(cluster, { "n2" }, 0)
end)

rule("Nodes catch up after a partition of a day, and on many decisions.", function()
  hint [[A partition can last for any length of time. Does your node ever give up on a peer, or wait
    longer and longer? Does it stop sharing a decision that is old, or that many others followed?]]
  local cluster = start_cluster(2)
  note("a partition separates n1 and n2")
  cluster.filter = function() return false end
  decide(cluster, "n1", 0)
  decide(cluster, "n2", 1)
  Outage.pass_day_in(cluster)
  local last = 1 + Outage.ROUNDS
  for key = 2, last do decide(cluster, "n1", key) end

  note("the partition heals")
  highlight()
  cluster.filter = nil
  cluster:run(SPREAD_SECONDS, 0.2)
  for _, key in ipairs { 0, 1, 2, math.floor(last / 2), last } do
    check_known(cluster, cluster.names, key)
  end
end)

rule("Nodes that know the same decisions send only small messages.", function()
  hint "If two nodes know different decisions, do their digests differ, and do they exchange them?"
  local cluster = start_cluster(3)
  local decisions = 300
  cluster:partition(1, function()
    for key = 1, decisions do decide(cluster, cluster.names[key % 3 + 1], key) end
  end)
  cluster:run(SPREAD_SECONDS, 0.2)
  check_known(cluster, cluster.names, decisions)
  cluster:run(SPREAD_SECONDS, 0.2)

  hint [[Do you send a digest first, and the decisions only if the digests differ? Is the digest the
    same for nodes that have learned their decisions in different orders?]]
  cluster.delivered = {}
  cluster:run(SPREAD_SECONDS, 0.2)
  local bytes = 0
  for _, message in ipairs(cluster.delivered) do bytes = bytes + #show(message.body) end
  local rate = math.floor(bytes / SPREAD_SECONDS / #cluster.names)
  cluster:check(rate <= IDLE_BYTES_PER_SECOND_MAX,
    "All nodes know all %s decisions, but each still sends %s bytes per second.", decisions, rate)
end, 3)
