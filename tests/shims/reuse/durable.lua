-- The rule for server.mjs. A later process must neither lose a file, nor keep anything else.

rule("A value survives a kill.", function()
  start {}
  local _, written = call("PUT", "/7")
  assert(written.value == "7", "the server must work")
  restart(1)
  local _, body = call("GET", "/")
  check(body.value == "7", "The value is gone.")
end)
