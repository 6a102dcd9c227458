-- The inputs that programs tend to get wrong, shared by the rules of all lessons.

local INTEGERS = { 0, 1, -1, 9, 10, 2 ^ 31, 2 ^ 53 - 1 }
-- Texts that are falsy, that look like other types, that every JavaScript object has as a
-- property, that need escaping, or that some libraries split into lines: at U+2028, U+2029, U+0085
-- or a form feed.
local TEXTS = {
  "", "0", "10", "null", "constructor", "__proto__", " a b ", "a/b?c=%20", 'say "\\n"', "a\r\nb",
  "Zoë 美咲 🌩", "a\226\128\168b\226\128\169c", "a\194\133b\fc", "a", "1",
}
-- Names that share a prefix, that differ only in case, or that contain a usual separator.
local NAMES = {
  "node1", "node11", "node12", "node2", "Node1", "node1-1", "a", "a:b", "a b", "constructor", "Zoë",
}
local REORDERED = { is_reordered = true }

local function filter(values, accepts)
  local accepted = list {}
  for _, value in ipairs(values) do
    if not accepts or accepts(value) then accepted[#accepted + 1] = value end
  end
  return accepted
end

function edge_integers(accepts)
  return filter(INTEGERS, accepts)
end

function edge_texts(accepts)
  return filter(TEXTS, accepts)
end

function edge_names(accepts)
  return filter(NAMES, accepts)
end

-- Returns a copy of a value whose objects are encoded with their fields in the opposite order.
function reordered(value)
  if type(value) ~= "table" then return value end
  local copy = (#value > 0 or is_list(value)) and list {} or setmetatable({}, REORDERED)
  for key, part in pairs(value) do copy[key] = reordered(part) end
  return copy
end

-- Returns pairs of equal objects whose encodings differ.
function edge_objects(accepts)
  local objects = filter({ { a = 1, b = 2 }, { user = { { id = 7, name = "ann" } } } }, accepts)
  for index, object in ipairs(objects) do objects[index] = { object, reordered(object) } end
  return objects
end

-- Returns JSON values other than null, starting with those that are falsy in some language.
function edge_values(accepts)
  return filter({ 0, "", false, list {}, {}, -1, "0", true, 0.5, list { 0 }, { a = 0 } }, accepts)
end

-- Returns pairs that sort one way as numbers and the other way as text, and pairs that tie.
function edge_pairs()
  return { { 9, 10 }, { 10, 9 }, { 99, 100 }, { 0, 1 }, { 1, 0 }, { 0, 0 }, { 7, 7 } }
end

-- Returns how many other requests to put between a request and its retry: none, one, and just more
-- than the usual sizes of a cache, up to `most`.
function retry_ages(most)
  return filter({ 0, 1, 11, 130, 1030 }, function(age) return age <= (most or 1030) end)
end

-- Waits for a message that matches, never responds to it, and returns it with the copies that
-- follow within `seconds`.
function lose_replies(pattern, seconds)
  local first = receive(pattern)
  if not first then return list {} end
  note("the responses are lost")
  local all = receive_all(pattern, seconds)
  table.insert(all, 1, first)
  return all
end
