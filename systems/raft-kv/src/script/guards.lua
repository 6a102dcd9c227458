-- The time limit is checked between instructions. This wraps the library functions that could
-- otherwise run for much longer than it takes to fill the memory, or overflow an integer. Their
-- callbacks are wrapped too, because those may be library functions, which have no instructions.
local check_match = (...).check_match
local error, select, tonumber, type = error, select, tonumber, type
local find, gmatch, gsub, match = string.find, string.gmatch, string.gsub, string.match
local insert, rep, sort, unpack = table.insert, string.rep, table.sort, unpack

local IS_TEXT = { number = true, string = true }
-- No table in the memory limit has this many elements.
local INDEX_MAX = 2 ^ 25

-- Leaves arguments of the wrong type to the function itself.
local function check(kind, subject, pattern, number, replacement)
  if IS_TEXT[type(subject)] and IS_TEXT[type(pattern)] then
    check_match(kind, subject, pattern, number, type(replacement) == 'string' and replacement or '')
  end
end

local function is_far(index)
  index = tonumber(index)
  return index and (index ~= index or index < -INDEX_MAX or index > INDEX_MAX)
end

function string.find(subject, pattern, start, is_plain)
  check(is_plain and 'plain' or 'find', subject, pattern, start)
  return find(subject, pattern, start, is_plain)
end

function string.match(subject, pattern, start)
  check('match', subject, pattern, start)
  return match(subject, pattern, start)
end

function string.gmatch(subject, pattern)
  check('gmatch', subject, pattern)
  return gmatch(subject, pattern)
end
string.gfind = string.gmatch

function string.gsub(subject, pattern, replacement, count)
  check('gsub', subject, pattern, count, replacement)
  local original = replacement
  if type(original) == 'function' then
    replacement = function(...) return original(...) end
  elseif type(original) == 'table' and getmetatable(original) ~= nil then
    replacement = function(key) return original[key] end
  end
  return gsub(subject, pattern, replacement, count)
end

function string.rep(text, count)
  return text == '' and '' or rep(text, count)
end

function table.insert(list, ...)
  -- A table with holes can have any length.
  if select('#', ...) == 2 and (is_far((...)) or is_far(#list)) then
    error("bad argument #2 to 'insert' (position out of bounds)", 2)
  end
  return insert(list, ...)
end

local remove = table.remove
function table.remove(list, position)
  if position and is_far(#list) then error("bad argument #1 to 'remove' (table too long)", 2) end
  return remove(list, position)
end

function _G.unpack(list, first, last)
  if (first or last) and (is_far(first) or is_far(last or #list)) then
    error('too many results to unpack', 2)
  end
  return unpack(list, first, last)
end

local function is_less(a, b) return a < b end

function table.sort(list, compare)
  return sort(list, compare and function(a, b) return compare(a, b) end or is_less)
end

for _, name in ipairs { 'foreach', 'foreachi' } do
  local iterate = table[name]
  table[name] = function(list, visit)
    return iterate(list, function(key, value) return visit(key, value) end)
  end
end
