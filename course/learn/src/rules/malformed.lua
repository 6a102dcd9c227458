-- Explains an error of a script in terms of the program's messages. A script fails if a field is
-- missing or has another type than the lesson describes, and Lua's own text would mean nothing to
-- a learner. The field is inferred from that text and from the script's line.

-- The number of messages that are kept. An older one is never named.
local RECENT_MAX = 16
-- Fields at a greater depth are not searched.
local DEPTH_MAX = 4
local KINDS = { boolean = "a boolean", number = "a number", string = "a string", userdata = "null" }

local recent = {}

malformed = {}

-- Notes that the script is about to read a message from the program.
function malformed.remember(message)
  table.insert(recent, 1, message)
  recent[RECENT_MAX + 1] = nil
end

-- Fails the rule unless a node's message has one recipient, which every script relies on.
function malformed.check_destination(message)
  if type(message.dest) == "string" then return end
  hint [[A message goes to one node or client. To reach several nodes, send it to each of them in a
    loop.]]
  fail('The destination ("dest") of a %s message is %s, but it must be one name, such as "n2".',
    show(message.body.type), message.dest == nil and "missing" or show(message.dest))
end

-- Returns the line of the script at which an error occurred, and the definitions of its locals.
local function failed_line(problem)
  local file, number = problem:match("([^%s:]+%.lua):(%d+):")
  local remaining = tonumber(number)
  local definitions = {}
  for line in (sources[file] or ""):gmatch("([^\n]*)\n") do
    remaining = remaining - 1
    if remaining == 0 then return line .. " " .. line:gsub("[%w_]+", definitions) end

    local name, value = line:match("local ([%w_]+) = (.*)")
    if name then definitions[name] = value end
  end
  return ""
end

-- Returns the Lua type of the value that the script could not use.
local function rejected_type(problem)
  local left, right = problem:match("compare (%a+) with (%a+)")
  if left then return (left == "number" or right == "nil") and right or left end
  if problem:find("call method") then return nil end
  return problem:match("a (%a+) value") or problem:match("got (%a+)")
    or problem:match("two (%a+) values") or problem:match("index is (nil)")
    or problem:match("converting Lua (%a+)") or problem:match("invalid value %((%a+)%)")
end

-- Appends the fields of a type at any depth to `found`. An item has the name of its list.
local function collect_fields(parent, kind, depth, found)
  if type(parent.value) ~= "table" or depth > DEPTH_MAX then return found end

  for key, value in pairs(parent.value) do
    local field = { name = key, path = key, value = value }
    if is_number(key) then
      field.name, field.path = parent.name, ("%s[%d]"):format(parent.path or "", key - 1)
    elseif parent.path then
      field.path = parent.path .. "." .. key
    end

    local is_header = key == "type" and kind == "string" or key == "msg_id" or key == "in_reply_to"
    if type(value) == kind and not is_header then table.insert(found, field) end
    collect_fields(field, kind, depth + 1, found)
  end
  return found
end

local function describe_field(field)
  local kind = KINDS[type(field.value)] or is_list(field.value) and "a list" or "an object"
  return ('its field "%s" is %s'):format(field.path, kind)
end

-- Returns a message with a field of the rejected type, and a description of that field.
local function find_wrong_field(kind, clues)
  for _, message in ipairs(recent) do
    for _, field in ipairs(collect_fields({ value = message.body }, kind, 1, {})) do
      for word in clues:gmatch("[.']([%w_]+)") do
        if word == field.name then return message, describe_field(field) end
      end
    end
  end

  -- The script has the value under another name, so only a single candidate is conclusive.
  local fields = collect_fields({ value = recent[1].body }, kind, 1, {})
  if #fields == 1 then return recent[1], describe_field(fields[1]) end
end

-- Returns the latest message and a description, if it lacks a field that the line reads.
local function find_missing_field(line)
  local body = recent[1].body
  if type(body) ~= "table" then return nil end

  for _, pattern in ipairs { "body%.([%w_]+)", "response%.([%w_]+)", "[)}]%.([%w_]+)" } do
    for name in line:gmatch(pattern) do
      if body[name] == nil and recent[1][name] == nil then
        return recent[1], ('it has no field "%s"'):format(name)
      end
    end
  end
end

local function describe_message(message)
  local kind = type(message.body) == "table" and message.body.type
  if type(kind) == "string" then return ("a %s message"):format(show(kind)) end
  if message.status then return "a response" end
  return message.path and "a request" or 'a message without a "type" string'
end

-- Returns a sentence about an error of the script, and the message that the sentence refers to.
-- The sentence quotes no values, so that it is the same in all runs of a search.
function malformed.explain(problem)
  if not recent[1] then return "The test cannot read the program's output." end

  problem = tostring(problem)
  local kind = rejected_type(problem)
  local message, defect
  if kind == "nil" then
    message, defect = find_missing_field(failed_line(problem))
  else
    message, defect = find_wrong_field(kind, problem:match("[^\n]*") .. " " .. failed_line(problem))
  end
  if message then
    return ("The test cannot read %s: %s."):format(describe_message(message), defect), message
  end

  defect = kind == "nil" and "is missing" or "has the wrong type"
  local text = "The test cannot read %s, or one before it: a field %s."
  return text:format(describe_message(recent[1]), defect), recent[1]
end
