-- The rules cut links between three copies of the program, and judge only the clients' responses.

local Cluster = include("2", "cluster.lua")
local Outage = include("47", "outage.lua")

local NODES = { "n1", "n2", "n3" }
-- Limit: Two connected nodes must serve requests 2 s after a scripted change to the network.
local SETTLE_SECONDS = 2
local STEP_SECONDS = 0.1
local RESPONSE_SECONDS = 5
local UNKNOWN_OUTCOMES = { [0] = true, [13] = true }

local cluster, writes

-- From now on, drops the messages for which `is_cut(src, dest)` is true.
local function cut(description, is_cut)
  note(description)
  highlight()
  cluster.filter = function(message) return not is_cut(message.src, message.dest) end
end

local function isolate(name)
  cut(name .. " is isolated", function(src, dest) return src == name or dest == name end)
end

local function heal()
  cut("the network heals", function() return false end)
end

local function settle()
  cluster:run(SETTLE_SECONDS, STEP_SECONDS)
end

-- Sends a request that must succeed, and returns the body of the response.
local function require_service(name, body)
  local id = cluster:request(name, body)
  cluster:settle()
  for _ = 1, RESPONSE_SECONDS / STEP_SECONDS do
    if not cluster.responses[id] then cluster:run(STEP_SECONDS, STEP_SECONDS) end
  end

  local response = cluster.responses[id]
  if response then note(("%s responds with %s"):format(name, show(response))) end
  if not matches(response, { type = body.type .. "_ok" }) then
    hint [[Two connected nodes are a majority. Can they agree on a primary in time, however long
      they were apart? Does any request wait for the third node?]]
    cluster:check(false, "%s can reach another node, but its %s did not succeed.", name, body.type)
  end
  return response
end

local function start_cluster()
  Cluster.require_virtual_time()
  cluster, writes = Cluster.start(NODES), {}
  settle()
  require_service("n1", { type = "write", key = 0, value = 1 })
end

local function read(name, key)
  return require_service(name, { type = "read", key = key }).value
end

-- Sends a request without waiting for its response, and returns its id.
local function submit(name, body)
  local id = cluster:request(name, body)
  cluster:run(STEP_SECONDS, STEP_SECONDS)
  return id
end

-- Each write has its own key, so that no later one can hide its loss.
local function write(name)
  local key = #writes + 1
  writes[key] = { name = name, id = submit(name, { type = "write", key = key, value = key }) }
end

local function check_writes(reader)
  settle()
  for key, sent in ipairs(writes) do
    local response = cluster.responses[sent.id] or { code = 0 }
    local value = read(reader, key)
    if response.type == "write_ok" then
      cluster:check(value == key, "%s acknowledged a write of key %s, but %s now reads %s.",
        sent.name, key, reader, show(value))
    elseif not UNKNOWN_OUTCOMES[response.code] and value == key then
      hint [[A missing confirmation does not mean that the write is gone. Only error 0 (timeout), or
        no response at all, leaves the outcome open.]]
      cluster:check(false,
        "%s reported that the write of key %s had no effect (error %s), but %s reads its value.",
        sent.name, key, response.code, reader)
    end
  end
end

rule("A change that was acknowledged just before a failover survives it.", function()
  hint [[When a client receives write_ok or delete_ok, which nodes are certain to have the
    change?]]
  start_cluster()
  isolate("n1")
  local deletion = submit("n1", { type = "delete", key = 0 })
  write("n1")
  check_writes("n2")

  local is_deleted = matches(cluster.responses[deletion], { type = "delete_ok" })
  cluster:check(not is_deleted or read("n2", 0) ~= 1, "n1 acknowledged a delete that is now lost.")
end, 1)

rule("No write is lost when only one link fails.", function()
  hint [[n3 can reach both other nodes, which cannot reach each other. Whose writes does it confirm,
    and whose does it keep?]]
  start_cluster()
  cut("the link between n1 and n2 fails", function(src, dest)
    return src ~= "n3" and dest ~= "n3"
  end)
  for _ = 1, 6 do
    write("n1")
    write("n2")
  end

  heal()
  check_writes("n3")
end)

rule("No write is lost in the middle of a failover.", function()
  hint [[A node has joined a new epoch, but has no snapshot from its primary yet. Does it still
    confirm the old primary's writes? How would the new primary learn of them?]]
  start_cluster()
  local count = 0
  cut("the link between n1 and n2 fails, and only one message from n2 reaches n3",
    function(src, dest)
      if src ~= "n2" or dest ~= "n3" then return src ~= "n3" and dest ~= "n3" end
      count = count + 1
      return count > 1
    end)
  for _ = 1, SETTLE_SECONDS / STEP_SECONDS do
    if count == 0 then cluster:run(STEP_SECONDS, STEP_SECONDS) end
  end
  write("n1")

  isolate("n1")
  check_writes("n2")
end)

rule("A write that may still take effect is not reported as failed.", function()
  hint "n1 cannot receive any confirmation. Why does it acknowledge the write?"
  start_cluster()
  cut("all messages to n1 are lost", function(_, dest) return dest == "n1" end)
  write("n1")
  settle()

  heal()
  check_writes("n2")
end)

rule("A late message undoes no write.", function()
  hint "Snapshots can overtake each other. Does a replica keep the newer, or the last to arrive?"
  start_cluster()
  local held = {}
  note("the messages from n1 are delayed")
  cluster.filter = function(message)
    if message.src ~= "n1" then return true end
    table.insert(held, message)
  end
  write("n1")
  heal()
  write("n1")

  isolate("n1")
  note("the delayed messages arrive")
  for _, message in ipairs(held) do cluster:deliver(message) end
  check_writes("n2")
end)

local ALONE_HINT = [[However long a node has been alone, the other two can take over without it.
  Does a primary ever stop waiting for its replicas?]]

rule("Two nodes take over after all links have failed for a day.", function()
  hint(ALONE_HINT)
  start_cluster()
  cut("all links fail", function() return true end)
  Outage.pass_day_in(cluster)
  for _, name in ipairs(NODES) do write(name) end
  settle()

  isolate("n1")
  check_writes("n2")
end)

rule("A node that was isolated for a day counts toward a majority again.", function()
  hint(ALONE_HINT)
  start_cluster()
  isolate("n1")
  Outage.pass_day_in(cluster)
  write("n1")

  for _, name in ipairs { "n2", "n3" } do
    heal()
    settle()
    isolate(name)
    settle()
    write("n1")
    check_writes("n1")
  end
end)

rule("A replaced primary returns no stale value.", function()
  hint "An isolated primary cannot know that it has been replaced. Who could confirm its reads?"
  start_cluster()
  isolate("n1")
  settle()
  require_service("n2", { type = "write", key = 0, value = 2 })

  local id = submit("n1", { type = "read", key = 0 })
  settle()
  cluster:check(not matches(cluster.responses[id], { type = "read_ok" }),
    "n1 answered a read of key 0, although it has missed the latest write.")
end, 3)

rule("A read returns no value that a failover can undo.", function()
  hint [[A write may arrive while a read waits. Is the value that the read returns part of the
    snapshot that a replica has confirmed?]]
  start_cluster()
  local held = {}
  note("the messages to n1 are delayed")
  cluster.filter = function(message)
    if message.dest ~= "n1" then return true end
    table.insert(held, message)
  end
  local id = submit("n1", { type = "read", key = 0 })

  isolate("n1")
  submit("n1", { type = "write", key = 0, value = 2 })
  note("the delayed messages arrive")
  for _, message in ipairs(held) do cluster:deliver(message) end
  settle()
  cluster:check(not matches(cluster.responses[id], { value = 2 }) or read("n2", 0) == 2,
    "n1 returned the value 2, which the failover then discarded.")
end, 3)
