-- Learns how a program writes Raft's messages, by letting real copies elect n1 and replicate its
-- log. dialect.lua uses the result, which has these fields as far as the program gets:
--
--   request    n1's vote request to n2
--   pre_votes  by signature, the messages that precede it, each with its term (0 without one)
--   forms      by standard type, and for "rejected", how to write a message
--   entry      the template of a log entry

local vocabulary = include("22", "vocabulary.lua")

local NODES = { "n1", "n2", "n3" }
-- An election or an exchange is abandoned after this many messages from n1.
local MESSAGES_MAX = 60
-- Longer than any election timeout that passes the stars.
local TIMEOUT_SECONDS = 3
-- No rule uses this client, so responses to the entries that name it disturb nothing.
local CLIENT = "c9"

local found = { pre_votes = {}, forms = {} }
local copies = {}
local backlog = {} -- messages from n1 that were received, but not yet handled
local last_id = 0

local function copy_of(name)
  copies[name] = copies[name] or start_copy(name, NODES)
  return copies[name]
end

local function next_message(seconds)
  return table.remove(backlog, 1) or copy_of("n1"):receive(seconds)
end

local function submit(command)
  last_id = last_id + 1
  local body = { msg_id = last_id }
  for name, value in pairs(command) do body[name] = value end
  copies.n1:send { src = CLIENT, dest = "n1", body = body }
end

-- Returns a message's form: its `type`, the `names` of its standard fields, the `sources` of fields
-- that depend on the sender, the recipient or the request, and the `constants`.
local function describe(role, message, request)
  local body = message.body
  local names = vocabulary.spellings(vocabulary.kind_of(body), body)
  local form = { type = body.type, names = names, sources = {}, constants = {} }
  form.has_id = body.msg_id ~= nil and not request

  local is_standard = {}
  for _, name in pairs(names) do is_standard[name] = true end

  -- The rejection comes from an empty log, so its hints are safe for every follower.
  local keeps_all = role == "rejected" or role == "install_snapshot"
  for name, value in pairs(body) do
    if not (is_standard[name] or vocabulary.ENVELOPE[name]) then
      local is_unset = request and (value == null or value == 0 or value == -1)
      if value == message.src or value == message.dest then
        form.sources[name] = value == message.src and "src" or "dest"
      elseif request and request.body[name] ~= nil and equal(request.body[name], value) then
        form.sources[name] = "request"
      elseif keeps_all or is_unset or vocabulary.is_flag(name, value) then
        form.constants[name] = value
      end
    end
  end
  return form
end

local function record_exchange(request, response)
  local kind = vocabulary.kind_of(request.body)
  if kind == "other" or vocabulary.is_pre_vote(request.body) then return end
  local form = describe(kind, request)
  found.forms[kind] = form

  local role = response and vocabulary.kind_of(response.body) or "other"
  if role == "other" or kind == "install_snapshot" and role == "appended" then return end
  if role == "appended" and vocabulary.respell(role, response.body).success == false then
    role = "rejected"
  end
  found.forms[role] = describe(role, response, request)

  -- A request must have the fields that its response repeats.
  for name, source in pairs(found.forms[role].sources) do
    if source == "request" then form.constants[name] = request.body[name] end
  end
end

-- Delivers a message from n1, and returns the response, if any.
local function deliver(request)
  local copy = copy_of(request.dest)
  for _ = 1, MESSAGES_MAX do
    if not copy:receive(0) then break end
  end

  copy:send(request)
  local response = copy:receive(0.02 + slack(0.2))
  if response and response.dest ~= "n1" then response = nil end
  record_exchange(request, response)
  return response
end

local function exchange(request)
  local response = deliver(request)
  if response then copies.n1:send(response) end
end

-- Whether n1 reports a term above 0 in response to lesson 22's `leader` request.
local function is_candidate()
  submit { type = "leader" }
  for _ = 1, MESSAGES_MAX do
    local message = copies.n1:receive(1)
    if message.dest == CLIENT then return message.body.term > 0 end
    table.insert(backlog, message)
  end
end

-- A node may refuse pre-votes until its own election timeout has expired once.
local function await_timeout(copy)
  copy:receive(TIMEOUT_SECONDS)
  found.must_time_out = true
end

-- Runs an election. With a log, the real request is the last kind of request_vote before n1 sends
-- anything else. Without one, messages have any names, and it is the first in a new term.
local function elect(has_log)
  local earlier = {}
  for _ = 1, MESSAGES_MAX do
    local message = assert(next_message(10), "n1 holds no election")
    if message.dest == "n2" then
      local signature = vocabulary.signature(message)
      local is_pre_vote = vocabulary.is_pre_vote(message.body)
      local is_request = vocabulary.kind_of(message.body) == "request_vote"
      if found.request and not (is_request or is_pre_vote) then return exchange(message) end

      if earlier[signature] then
        if not found.request then await_timeout(copies.n2) end
      elseif not is_pre_vote and (has_log and is_request or not has_log and is_candidate()) then
        found.request = message
        for each, term in pairs(earlier) do found.pre_votes[each] = term end
        if not has_log then return end
      end

      earlier[signature] = vocabulary.respell("other", message.body).term or 0
      exchange(message)
    end
  end
  error("n1 wins no election")
end

-- Commits a command with one follower. Returns the last AppendEntries that had entries.
local function replicate(command, follower)
  submit(command)
  local append
  for _ = 1, MESSAGES_MAX do
    local message = assert(next_message(1), "n1 sends no heartbeats")
    if message.dest == CLIENT then
      assert(message.body.type ~= "error", "n1 refuses a command")
      return append
    end

    local standard = vocabulary.read(message)
    local kind = standard and standard.body.type
    if message.dest == follower or kind == "install_snapshot" then
      if kind == "append_entries" and #standard.body.entries > 0 then append = standard end
      exchange(message)
    end
  end
  error("n1 does not commit a command")
end

-- Returns the template of a value, given its instances `a` and `b` in the entries for two commands.
-- `inputs` has the fields of each command.
local function infer_template(a, b, inputs, key)
  if type(a) == "table" then
    local parts = is_list(a) and list {} or {}
    for name, part in pairs(a) do parts[name] = infer_template(part, b[name], inputs, name) end
    return { parts = parts }
  end
  if a == b then return { constant = a } end

  for field, value in pairs(inputs[1]) do
    if a == value and b == inputs[2][field] then return { field = field } end
  end
  for _, value in pairs(inputs[1]) do
    if type(a) == "string" and a:find(value, 1, true) then found.encoded_field = key end
  end

  local name = vocabulary.simplify(key)
  if name:find("index") or name == "idx" then return { source = "index" } end
  return { source = is_number(a) and "serial" or "id" }
end

local function last_entry(append)
  local body = append.original.body
  local entries = body[vocabulary.spellings("append_entries", body).entries]
  return entries[#entries]
end

local function survey_log(commands)
  local first = replicate(commands[1], "n2")
  local second = replicate(commands[2], "n2")
  local template = infer_template(last_entry(first), last_entry(second), commands)
  template.parts[vocabulary.term_key(last_entry(first))] = { source = "term" }
  found.entry = template

  -- n3 has received nothing, so it lacks the previous entry.
  deliver(vocabulary.swap(second.original, "n2", "n3"))
end

-- Lets n3 fall behind by up to `count` entries, until n1 sends it a snapshot.
local function survey_snapshot(command, count)
  -- In real time, n3 would start elections meanwhile.
  copies.n3:stop()
  copies.n3 = nil

  for _ = 1, count do
    replicate(command, "n2")
    if found.forms.install_snapshot then return end
  end
  replicate(command, "n3")
end

-- `commands` are two requests that differ in every field but the type, or nil without a log.
-- `long_log` is a number of entries that forces a snapshot, or nil without snapshots.
return function(commands, long_log)
  -- An incorrect program may fail at any step. The rules then report why.
  pcall(function()
    elect(commands ~= nil)
    if commands then survey_log(commands) end
    if long_log then survey_snapshot(commands[1], long_log) end
  end)
  return found
end
