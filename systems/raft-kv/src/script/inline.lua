-- Restricts the interpreter on the member's thread to library functions that take linear time and
-- little stack. Calling any other one ends the attempt.
local host, abandon = ...

local function restrict(library, allowed)
  for name, value in pairs(library) do
    if type(value) == 'function' and not allowed[name] then library[name] = abandon end
  end
end

restrict(string, { byte = true, format = true, len = true, lower = true, sub = true, upper = true })
restrict(table, { concat = true, getn = true, insert = true })
restrict(host.struct, {})

-- An insertion at a position shifts every index up to the table's length, even across holes.
local insert, select = table.insert, select
function table.insert(...)
  if select('#', ...) ~= 2 then abandon() end
  return insert(...)
end
