-- The rules for requests that overlap with a fault, or with each other.

local storage = include("database-files", "storage.lua")
local bytes, KIB = storage.bytes, storage.KIB

local CHUNK_BYTES_MAX = 256 * KIB
local RECOVERY_SECONDS = 10

rule("Files can be read and written while any one server is unavailable.", function()
  hint [[If a server refuses a connection, does a read try the other copy? Does an upload choose
    another server (requirement 4)?]]
  local fs = storage.launch()
  local function check_without(victim, first, second)
    fs.is_degraded = true
    fs:verify(first)
    fs:put(first, "without-" .. victim, bytes(300 * KIB))
    for index = 1, 3 do fs:put(second, victim .. "-" .. index, bytes(KIB)) end
    fs:verify(second, { "without-" .. victim })
  end
  for _, server in ipairs(fs.servers) do fs:put(server, "from-" .. server, bytes(300 * KIB)) end

  fs.cluster:kill("f1")
  check_without("f1", "f2", "f3")
  fs:start("f1")
  sleep(RECOVERY_SECONDS)

  hint [[Does a restarted server store files again? If it uses ONCE, it needs a new client name, or
    the database takes its commands for retries (requirement 4).]]
  fs:put("f1", "after-restart", bytes(KIB))
  fs:verify("f2", { "after-restart" })

  hint [[A server that is paused or cut off refuses nothing: it is just silent. Does each call to it
    have a timeout, after which you try another (requirement 4)?]]
  fs.cluster:pause("f2")
  check_without("f2", "f3", "f1")
  fs.cluster:resume("f2")
  sleep(RECOVERY_SECONDS)
  fs.cluster:partition({ "f3" })
  check_without("f3", "f1", "f2")
end)

rule("An upload is acknowledged only when each chunk is on two disks.", function()
  hint [[Does an upload wait until two servers have synced each chunk? A file that was renamed also
    needs a sync of its directory (requirement 4).]]
  local fs = storage.launch()
  fs.is_degraded = true
  fs.cluster:kill("f3")

  -- Only f1 and f2 can have these copies, and each must then supply them alone.
  fs:put("f1", "durable", bytes(300 * KIB))
  fs.cluster:lose_power("f1", "f2")
  fs:start("f2", "f3")
  fs:verify_soon("f3")
  fs:wait_until_serving("f2")
  fs:put("f2", "durable", bytes(300 * KIB))
  fs.cluster:lose_power("f2", "f3")
  fs:start("f1", "f2")
  fs:verify_soon("f1")

  hint [[If no second server can store a chunk, does the upload fail? It must not settle for one
    copy (requirement 4).]]
  fs.cluster:kill("f2")
  local response = fs:send("client", "f1", "PUT", "alone", bytes(20 * KIB)):await(5)
  highlight()
  check(not storage.is_success(response),
    "f1 acknowledged an upload, although no other file server was running.")
end)

rule("An interrupted upload has no effect.", function()
  hint [[Do the chunks of an upload leave those of the earlier version alone? Is the metadata
    written last, and only if the body had its announced length (requirement 5)?]]
  local fs = storage.launch()
  fs:put("f1", "old", bytes(300 * KIB))
  fs:record("new", false)
  for index, count in ipairs { CHUNK_BYTES_MAX + 10, CHUNK_BYTES_MAX, 10 } do
    local name = index == 2 and "new" or "old"
    local request = fs:send("alice", "f1", "PUT", name, bytes(400 * KIB), count)
    sleep(0.3)
    fs:verify("f2", { name })

    note("alice closes her connection")
    request:close()
    sleep(0.3)
    fs:verify("f1", { name })
  end
end)

rule("A download returns one whole version, even during two uploads.", function()
  hint [[Does each version have chunks of its own, and a single write of its metadata? Does a
    download read that once, and do its chunks remain until it ends (requirement 5)?]]
  local fs, size = storage.launch(), 2 * CHUNK_BYTES_MAX + KIB
  local versions = { bytes(size), bytes(size), bytes(size) }
  fs:put("f1", "shared", versions[1])

  fs.cluster:delay(0.02)
  local uploads = {
    fs:send("alice", "f1", "PUT", "shared", versions[2]),
    fs:send("bob", "f2", "PUT", "shared", versions[3]),
  }
  local downloads = {}
  for index = 1, 6 do
    downloads[index] = fs:send("reader " .. index, "f3", "GET", "shared")
    sleep(0.04)
  end

  -- The slow network counts as a fault.
  fs.is_degraded = true
  local seconds = fs:seconds_for(size)
  for _, request in ipairs(downloads) do
    fs:check_contents(request, request:await(seconds), versions)
  end
  for _, request in ipairs(uploads) do fs:check_success(request, request:await(seconds)) end

  fs.cluster:heal()
  local request = fs:send("client", "f1", "GET", "shared")
  local winner = fs:check_contents(request, request:await(seconds), { unpack(versions, 2) })
  fs:record("shared", winner)
  fs:verify("f2")
end)

local POWER_LOSS_HINT = "Do the file servers serve again after a power loss (requirement 4)?"

rule("A new version appears only once two syncs of each chunk have ended.", function()
  hint(POWER_LOSS_HINT)
  local fs = storage.launch()
  fs.is_degraded = true

  -- f1 receives the upload, so one round stalls its own copy, and the other a remote one.
  for _, slow in ipairs { "f2", "f1" } do
    if slow == "f1" then
      hint(POWER_LOSS_HINT)
      fs:start("f1")
      fs:wait_until_serving("f1")
    end
    local name, versions = "slow-" .. slow, { bytes(KIB), bytes(40 * KIB) }
    fs:put("f1", name, versions[1])
    fs.cluster:kill("f3")
    fs.cluster:stall_syncs(slow)
    local response = fs:send("client", "f1", "PUT", name, versions[2]):await(0.5)
    fs.cluster:lose_power("f1", "f2")
    fs:start(slow, "f3")

    if storage.is_success(response) then
      hint [[The upload was acknowledged before one server's sync had ended. Does a copy count only
        after that sync, on the receiving server and on any other (requirement 4)?]]
      versions = { versions[2] }
    else
      hint [[The power failed during an upload, and the file must have its old version or its new
        one. Is the metadata written only once each chunk is on two disks (requirement 5)?]]
    end
    local request, download = fs:retry("f3", "GET", name)
    fs:check_contents(request, download, versions)
  end
end)

rule("An upload takes effect only once, even if the database's reply is lost.", function()
  hint [[A write of the metadata whose reply was lost may have succeeded, and been replaced since.
    If you repeat it, do you use ONCE (requirement 5)?]]
  local fs = storage.launch()
  fs:put("f1", "shared", "first")

  -- The request reaches the paused database, which executes it when it can no longer reply.
  fs.db:pause()
  local upload = fs:send("alice", "f1", "PUT", "shared", "second")
  sleep(0.1 + slack(0.2))
  fs.cluster:cut({ "n1" }, { "f1" })
  fs.db:resume()
  sleep(0.05)

  local request = fs:send("client", "f2", "GET", "shared")
  fs.is_degraded = true
  local seen = fs:check_contents(request, request:await(fs:seconds_for(0)), { "first", "second" })
  fs:put("f2", "shared", "third")

  -- The restart discards the reply.
  fs.db:lose_power()
  fs.cluster:heal()
  fs.db:start()
  upload:await(5)

  -- An upload that had not yet taken effect may still do so.
  if seen == "second" then fs:verify_soon("f3") end
end)

rule("The file servers outlast failures of the database.", function()
  hint [[Does a file server try the other addresses in STORE when a node is silent, or replies with
    TRYAGAIN (requirement 4)?]]
  local fs = storage.launch { nodes = { "n1", "n2", "n3" } }
  fs:put("f1", "kept", bytes(KIB))
  fs:put("f1", "doomed", "1")
  fs.db:lose_power("n1")
  fs:verify_soon("f1")
  fs:wait_until_serving("f2")

  hint [[An error from the database does not mean that a file is missing, or that a change was
    made. Does the client get a status from 500 up (requirement 5)?]]
  fs.db:kill()
  local download = fs:send("alice", "f1", "GET", "kept")
  local upload = fs:send("bob", "f2", "PUT", "unlisted", "1")
  local deletion = fs:send("carol", "f3", "DELETE", "doomed")
  local response = download:await(15)
  if not storage.is_unknown(response) then
    fs:check_contents(download, response, { fs.files.kept })
  end
  response = upload:await(0.1)
  highlight()
  check(not storage.is_success(response), "f2 acknowledged an upload while the database was down.")
  response = deletion:await(0.1)
  highlight()
  check(not storage.is_success(response), "f3 acknowledged a deletion while the database was down.")

  hint [[Does a file server connect to the database again after it has restarted? Does it read with
    GET, since LOCALGET may be out of date (requirements 4 and 5)?]]
  fs.db:start("n1", "n3")
  fs:verify_soon("f1", { "kept" })
end)
