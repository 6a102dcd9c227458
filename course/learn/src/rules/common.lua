-- The functions that rules and invariants share. contributing/write-lessons.md describes them.

-- The list of definitions. Its field `current` is the one that is running.
rules = {}

local function position(title)
  for index, each in ipairs(rules) do
    if each.title == title then return index end
  end
end

function rule(title, body, star)
  rules[#rules + 1] = { title = title, body = body, star = star or 2 }
end

function long_rule(title, body, star)
  rule(title, body, star)
  rules[#rules].is_long = true
end

function exclude(title)
  local index = assert(position(title), "unknown rule: " .. title)
  return table.remove(rules, index).body
end

function hint(text)
  rules.current.unsafe_hint = nil
  rules.current.hint = text:gsub("%s+", " "):match("^ ?(.-) ?$")
end

function has_hint()
  return rules.current.hint ~= nil
end

-- Runs `body` with another hint, and then returns to the current one.
function with_hint(text, body)
  local current = rules.current
  local usual, unsafe = current.hint, current.unsafe_hint
  hint(text)
  body()
  current.hint, current.unsafe_hint = usual, unsafe
end

function current_star()
  return rules.current.star
end

function fail(text, ...)
  error({ failure = select("#", ...) > 0 and text:format(...) or text }, 0)
end

function check(condition, text, ...)
  if not condition then
    local values = { ... }
    for index = 1, select("#", ...) do
      if type(values[index]) ~= "string" then values[index] = show(values[index]) end
    end
    fail(text, unpack(values))
  end
  return condition
end

-- Like `check`, with a hint for this assertion only.
function check_with_hint(advice, condition, ...)
  if not condition then hint(advice) end
  return check(condition, ...)
end

function skip(text)
  error({ skipped = text }, 0)
end

-- Whether `value` has every field of `pattern`. Lists must also have the same length.
function matches(value, pattern)
  if type(pattern) == "function" then return pattern(value) and true or false end
  if type(pattern) ~= "table" or type(value) ~= "table" then return value == pattern end
  if (#pattern > 0 or is_list(pattern)) and #pattern ~= #value then return false end
  for key, part in pairs(pattern) do
    if not matches(value[key], part) then return false end
  end
  return true
end

function is_number(value)
  return type(value) == "number"
end
