local shared = include "7"

-- No node is killed in this lesson.
exclude "A value is durable before it is acknowledged."

-- The nodes form a grid of five by five.
local NODES, TOPOLOGY = {}, {}
for index = 24, 0, -1 do
  local name, neighbours = "n" .. index, {}
  for other = 0, 24 do
    local rows = math.abs(math.floor(index / 5) - math.floor(other / 5))
    if rows + math.abs(index % 5 - other % 5) == 1 then table.insert(neighbours, "n" .. other) end
  end
  NODES[index + 1], TOPOLOGY[name] = name, neighbours
end

shared.nodes = NODES
shared.topology = TOPOLOGY
-- A hub and a leaf may resend differently.
shared.senders = { "n0", "n24" }
