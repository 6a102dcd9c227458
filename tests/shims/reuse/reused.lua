-- Shows that durable.lua does test a reused process.

rule("A process is reused.", function()
  start {}
  call("GET", "/")
  restart(1)
  local _, body = call("GET", "/")
  check(body.reused, "The process is new.")
end)
