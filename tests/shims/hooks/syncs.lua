-- The rule for the nodes beside this file. The name of each of their files starts with the number
-- of bytes that are durable.

rule("Only synced bytes survive.", function()
  start {}
  local written = call("c1", { type = "write" }).sizes
  check(next(written), "The node wrote no file.")
  lose_power()
  restart()

  local kept = call("c1", { type = "read" }).sizes
  for name, size in pairs(written) do
    check(size > 0 and kept[name] == tonumber(name:match("^%d+")), "%s has %s.", name, kept[name])
  end
end)
