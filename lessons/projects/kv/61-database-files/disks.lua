-- The rules for disks that are corrupted or lost.

local storage = include("database-files", "storage.lua")
local bytes, KIB = storage.bytes, storage.KIB

local REPAIR_SECONDS, SCRUB_SECONDS, LOSS_SECONDS = 30, 60, 60

-- Stores enough chunks that every pair of servers is likely to share one, wherever they go.
local function store_files(fs)
  for index = 1, 12 do
    fs:put(fs.servers[index % #fs.servers + 1], "file" .. index, bytes(20 * KIB))
  end
  fs:put("f1", "large", bytes(600 * KIB))
end

-- Lets time pass without any request. It is long, but no other rule can check what happens in it.
local function wait_for_repair(fs, seconds)
  note(("no client sends a request for %d s"):format(seconds))
  sleep(seconds + fs.db.slack)
end

rule("A download never returns corrupt bytes.", function()
  hint [[Does each read of a chunk verify a checksum, and try the other copy if that fails? Can a
    server start with damaged files (requirement 6)?]]
  local fs = storage.launch()
  fs.is_degraded = true
  store_files(fs)
  fs:corrupt("f1")
  fs:verify_soon("f1")
  fs:verify_soon("f2")

  hint [[If a chunk has no good copy, does the download fail visibly? That takes a status from 500
    up, or a connection that ends before the announced length (requirement 6).]]
  fs:wait_until_serving("f1")
  fs:put("f1", "doomed", bytes(600 * KIB))
  local unread = {}
  for index = 1, 6 do
    unread[index] = "unread" .. index
    fs:put("f1", unread[index], bytes(20 * KIB))
  end
  fs:corrupt(unpack(fs.servers))
  fs:wait_until_serving("f1")
  local request = fs:send("client", "f1", "GET", "doomed")
  local response = request:await(20)
  if not storage.is_unknown(response) then
    fs:check_contents(request, response, { fs.files.doomed })
  end

  hint [[The same bytes were uploaded again after their copies had been damaged. Does a server count
    an existing copy without verifying it (requirements 4 and 6)?]]
  for _, name in ipairs(unread) do fs:put("f1", name, fs.files[name]) end
  fs:verify("f2", unread)
end)

rule("The chunks of a lost disk are copied again, without any request.", function()
  hint [[One server lost its disk, and another failed 30 s later. Does a background task find the
    chunks that have only one copy, and copy them (requirement 7)?]]
  local fs = storage.launch()
  store_files(fs)
  fs:wipe("f1")
  wait_for_repair(fs, REPAIR_SECONDS)
  if fast_forward() then
    fs:wipe("f2")
    wait_for_repair(fs, REPAIR_SECONDS)
  end

  fs.is_degraded = true
  fs.cluster:kill("f3")
  fs:verify_soon("f1")
end)

rule("Corrupt copies are replaced, although nobody reads them.", function()
  hint [[One server's files were damaged, and another failed 60 s later. Does a background task
    verify the checksum of each stored chunk, and replace a bad one (requirement 8)?]]
  local fs = storage.launch()
  store_files(fs)
  fs:corrupt("f1")
  wait_for_repair(fs, SCRUB_SECONDS)
  if fast_forward() then
    fs:corrupt("f2")
    wait_for_repair(fs, SCRUB_SECONDS)
  end

  fs.is_degraded = true
  fs.cluster:kill("f3")
  fs:verify_soon("f2")
end, 3)

rule("The chunks of a server that stays down are copied to the others.", function()
  hint [[One server was down for 60 s, and then another failed. Does repair give up on a silent
    server, and choose a new one? Do readers find that copy (requirement 9)?]]
  local fs = storage.launch { servers = 4 }
  store_files(fs)
  fs.cluster:kill("f1")
  wait_for_repair(fs, LOSS_SECONDS)

  -- The first server returns without its chunks, so that only one is down at a time.
  fs.is_degraded = true
  fs.cluster:kill("f2")
  fs:wipe("f1")
  fs:verify_soon("f3")
end, 3)
