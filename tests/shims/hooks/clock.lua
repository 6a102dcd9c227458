-- The rule for the servers beside this file, which report their clocks and count their timers.

local function check_clocks(before, began)
  local earliest = now() - began.latest
  local _, after = call("GET", "/")
  local latest = now() - began.earliest
  for name, value in pairs(after.clocks) do
    local elapsed = value - before.clocks[name]
    check(earliest - 0.1 < elapsed and elapsed < latest + 0.1, "%s: %s s", name, elapsed)
  end
  return after
end

rule("An hour passes.", function()
  start {}
  if not fast_forward() then return end
  local began = { earliest = now() }
  local _, before = call("GET", "/")
  began.latest = now()

  -- Each timer has a period of 1,000 s.
  for _, expected in ipairs { 0, 1, 2, 3 } do
    sleep(800)
    for name, count in pairs(check_clocks(before, began).timers) do
      check(count == expected, "%s fired %s times instead of %s.", name, count, expected)
    end
  end

  restart(400)
  local _, after = call("GET", "/")
  check(after.clocks.wall - before.clocks.wall > 3599, "The restart has reset the clock.")
end)
