-- The rules use only client requests, so they apply to any file format.

local expected, last_changes, change_count = {}, {}, 0

local function change(key, value)
  local kind = value == null and "delete" or "write"
  local response = call("c1", { type = kind, key = key, value = value ~= null and value or nil })
  check(response.type == kind .. "_ok", "The %s of key %s failed.", kind, key)
  expected[key] = value
  change_count = change_count + 1
  last_changes[key] = ("the last %s of key %s was change %d"):format(kind, show(key), change_count)
end

local function restart_and_verify()
  restart()
  for key, value in pairs(expected) do
    local response = call("c1", { type = "read", key = key })
    local found = response.value or null
    check(response.type == "read_ok" or response.code == 20, "The read of key %s failed.", key)
    if found ~= value then note(last_changes[key]) end
    check(found == value, "After a restart, key %s has %s instead of %s.", key, found, value)
  end
end

rule("A change is durable as soon as it is acknowledged.", function()
  hint [[Is every change in the file before you reply, even one that repeats an earlier line? Does
    recovery restore each number exactly, and tell 0 from a delete?]]
  start { nodes = { "n1" } }
  for _, value in ipairs { 5, 0, null, 5 } do
    change(0, value)
    restart_and_verify()
  end
  for _, number in ipairs(edge_integers(function(it) return it >= 0 end)) do
    change(number, 5)
    change(number, number)
  end
  restart_and_verify()
end)

rule("Recovery applies every change in order, and keeps the data for the next restart.", function()
  hint [[Does recovery replay every line in order, and leave the log intact for the next restart? If
    you compact the log, does the result include the latest write or delete?]]
  start { nodes = { "n1" } }
  for step = 1, 300 do change(step % 40, step % 7 == 0 and null or 1000 - step) end
  change(99, null)
  change(98, -12)
  restart_and_verify()
  restart_and_verify()
  change(1, 8)
  change(2, null)
  restart_and_verify()
end)

rule("A crash during recovery loses nothing.", function()
  hint [[Does your node rewrite its only copy of the data at startup? Truncate only the torn line,
    or write a new file and rename it. What if a crash has left a part of that file behind?]]
  start { nodes = { "n1" } }
  for step = 1, 30 do change(step % 10, step) end
  crash_during_recovery()
  restart()
  restart_and_verify()
end)

rule("No change is lost, however long the log grows.", function()
  hint [[Does recovery read the whole log? If you take snapshots, do they include the change that
    triggers them, and can a later delete remove a key from them?]]
  start { nodes = { "n1" } }
  -- Within a pass, each change has its own key, so that no later change can hide its loss.
  local count = is_virtual and 1030 or 130
  for key = 1, count do change(key, 1000000 + key) end
  sleep(is_virtual and 300 or 0)
  change(1, null)
  restart()
  for key = 3, count, 7 do change(key, null) end
  restart_and_verify()
end)
