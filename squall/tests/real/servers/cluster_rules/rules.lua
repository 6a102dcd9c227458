local function start_both()
  local cluster = new_cluster { "n1", "n2" }
  cluster:start("n1", { env = { PEER = cluster:client_address("n1", "n2") } })
  cluster:start("n2")
  cluster:wait_for_port("n1")
  cluster:wait_for_port("n2")
  return cluster
end

local function expect(cluster, name, command, expected)
  local connection = check(cluster:connect("alice", name), "%s refused a connection.", name)
  connection:write(command .. "\n")
  local reply = connection:read_line(20)
  check(reply == expected .. "\n", "%s replied %s to %s.", name, tostring(reply), command)
end

rule("A partition separates nodes, but not clients.", function()
  local cluster = start_both()
  expect(cluster, "n1", "call", "n2")
  cluster:partition { "n2" }
  expect(cluster, "n1", "call", "unreachable")
  expect(cluster, "n2", "name", "n2")
end, 1)

rule("Replaced files are durable, and later writes are not.", function()
  local cluster = start_both()
  cluster:kill("n1")
  save_data("notes", { n1 = { ["notes/note"] = "planted" } })
  cluster:write_files("n1", load_data("notes").n1)
  cluster:start("n1")
  cluster:wait_for_port("n1")
  expect(cluster, "n1", "read", "planted")

  expect(cluster, "n1", "write", "n1")
  check(cluster:read_files("n1")["notes/note"] == "unsynced", "The write is not in the file.")
  cluster:lose_power("n1")
  cluster:start("n1")
  cluster:wait_for_port("n1")
  expect(cluster, "n1", "read", is_virtual and "planted" or "unsynced")
  expect(cluster, "n2", "read", "nothing")
end, 1)

rule("A stalled sync does not finish before the node is killed.", function()
  if not is_virtual then return end
  local cluster = start_both()
  expect(cluster, "n1", "sync", "n1")
  check(cluster:count_work() == 1, "The sync was not counted.")

  cluster:stall_syncs("n1")
  local connection = cluster:connect("alice", "n1")
  connection:write("sync\n")
  check(not connection:read_line(20), "The sync has finished.")

  cluster:kill("n1")
  cluster:start("n1")
  cluster:wait_for_port("n1")
  expect(cluster, "n1", "sync", "n1")
end, 1)

rule("A note survives a power loss.", function()
  local cluster = new_cluster { "n1" }
  cluster:write_files("n1", { ["notes/note"] = "planted" })
  cluster:start("n1")
  cluster:wait_for_port("n1")
  expect(cluster, "n1", "write", "n1")
  cluster:lose_power("n1")
  cluster:start("n1")
  cluster:wait_for_port("n1")
  expect(cluster, "n1", "read", "unsynced")
end, 3)

rule("An exit fails the rule.", function()
  expect(start_both(), "n2", "exit", "never")
end, 2)
