-- Connects the scripted peers to a node with messages of its own design. It translates messages
-- with the result of survey.lua, and lets a real copy of the node answer those that no script
-- knows. From scratch, the specification fixes the messages, so nothing is translated.

local vocabulary = include("22", "vocabulary.lua")

local NODES = { "n1", "n2", "n3", "n4", "n5" }
local PEERS = vocabulary.set "n2 n3 n4 n5"
-- The copy's further output is left for the next exchange.
local MESSAGES_MAX = 100
-- Above any index in a rule, so that an entry's term and index make one increasing number.
local INDEX_LIMIT = 100000
-- Types that exist only between the translation and the scripts.
local PRE_VOTE, VERBATIM = "(pre-vote)", "(verbatim)"
local REQUIRED_FIELDS = {
  { kind = "request_vote", "term", "last_log_index", "last_log_term" },
  { kind = "vote", "term", "granted" },
  { kind = "append_entries", "term", "prev_log_index", "prev_log_term", "leader_commit" },
  { kind = "appended", "term", "success" },
}

local dialect = {
  set = vocabulary.set,
  PRE_VOTE = PRE_VOTE,
  is_isolated = false, -- whether n1's pre-votes are lost
  -- Lessons with a log set these three.
  commands = nil, -- as in survey.lua
  long_log = nil, -- as in survey.lua
  starter_entry = nil, -- writes an entry, given its term and command, if the survey has found none
}

local found -- the result of the survey
local requests = {} -- by peer, the body of the request from n1 that its next response answers
local last_id = 0
local copy, copy_term -- one process, named n2, which stands in for every peer
local copy_has_leader -- if so, it may refuse pre-votes until its election timeout expires

if not from_scratch then
  survey(function() return include("22", "survey.lua")(dialect.commands, dialect.long_log) end)
end

-- Translation.

local function term_name()
  return found.request and vocabulary.spellings("other", found.request.body).term or "term"
end

local function is_pre_vote(message)
  return next(found.pre_votes) and vocabulary.kind_of(message.body) ~= "append_entries"
    and found.pre_votes[vocabulary.signature(message)]
end

local function to_script(message)
  if not PEERS[message.dest] then return message end
  local result = { src = message.src, dest = message.dest, original = message }
  if is_pre_vote(message) then
    result.body = { type = PRE_VOTE }
    return result
  end

  -- Lesson 22 imitates the node's own messages, and needs only their terms.
  if not dialect.commands then
    result.body = vocabulary.respell("other", message.body)
    return result
  end

  local kind = vocabulary.kind_of(message.body)
  if kind == "append_entries" then requests[message.dest] = message.body end
  if kind == "other" or vocabulary.is_standard(message.body) then return message end
  return vocabulary.read(message) or message
end

local function fill(template, command, sources)
  if template.field then return command[template.field] end
  if template.source then return sources[template.source] end
  if not template.parts then return template.constant end

  local value = is_list(template.parts) and list {} or {}
  for key, part in pairs(template.parts) do value[key] = fill(part, command, sources) end
  return value
end

local function write_entry(entry, index)
  if not found.entry then return dialect.starter_entry(entry.term, entry.command) end
  if found.encoded_field then
    skip("The field " .. found.encoded_field .. " of n1's log entries encodes a request as text. "
      .. "Store the fields of the request in the entry unchanged.")
  end

  local serial = entry.term * INDEX_LIMIT + index
  local sources = { term = entry.term, index = index, serial = serial, id = "entry-" .. serial }
  return fill(found.entry, entry.command, sources)
end

local function form_of(body)
  local form = body.success == false and found.forms.rejected or found.forms[body.type]
  if dialect.commands and form then return form end
  return { type = body.type, names = { term = term_name() }, sources = {}, constants = {} }
end

local function to_node(message)
  local src, dest, standard = message.src, message.dest, message.body
  if not src:find("^n") or src == dest then return message end
  if standard.type == VERBATIM then return { src = src, dest = dest, body = standard.body } end

  local form, body = form_of(standard), {}
  for name, value in pairs(form.constants) do body[name] = value end
  for field, value in pairs(standard) do body[form.names[field] or field] = value end
  for name, source in pairs(form.sources) do
    body[name] = message[source] or (requests[src] or {})[name]
  end
  body.type = form.type

  if form.names.next_index and not standard.next_index then
    body[form.names.next_index] = standard.index + 1
  end
  if dialect.commands and standard.entries then
    local entries = list {}
    for offset, entry in ipairs(standard.entries) do
      entries[offset] = write_entry(entry, standard.prev_log_index + offset)
    end
    body[form.names.entries or "entries"] = entries
  end

  local result = { src = src, dest = dest, body = body }
  if form.has_id then
    last_id = last_id + 1
    body.msg_id = last_id
    vocabulary.read(result) -- records the request, to interpret its response
  end
  return result
end

-- The real copy.

-- Returns the copy's pending messages, after waiting some time for the first.
local function drain(seconds)
  local messages = { copy:receive(seconds) }
  while #messages > 0 and #messages < MESSAGES_MAX do
    local message = copy:receive(0)
    if not message then break end
    table.insert(messages, message)
  end
  return messages
end

-- Makes sure that there is a copy whose term is at most `term`.
local function prepare_copy(term)
  for _, message in ipairs(copy and drain(0) or {}) do
    local standard = to_script(vocabulary.swap(message, "n1", "n2")).body
    copy_term = math.max(copy_term, standard.term or 0)
  end
  if copy and copy_term <= term then return end

  if copy then copy:stop() end
  copy = start_copy("n2", NODES)
  copy_term = 0
end

local function send_to_copy(message)
  copy:send(message)
  return drain(slack(0.1))
end

-- Passes a message from n1 to the copy, and its responses back.
local function relay(message)
  local peer = message.dest
  for _, response in ipairs(send_to_copy(vocabulary.swap(message, "n2", peer))) do
    -- In real time, the copy may start a pre-vote of its own at any moment.
    if response.dest == "n1" and not is_pre_vote(response) then
      send(peer, { type = VERBATIM, body = vocabulary.swap(response.body, "n2", peer) })
    end
  end
end

-- Answers as a node that is in n1's term, has an empty log, and knows no leader.
local function answer_pre_vote(message)
  if dialect.is_isolated then return end

  -- A pre-vote carries either the sender's term or the next one.
  local own = message.original
  local term = (own.body[term_name()] or 0) - found.pre_votes[vocabulary.signature(own)]
  prepare_copy(term)
  if copy_term < term then
    found.request.body[term_name()] = term
    send_to_copy(found.request)
    copy_term = term
  end

  -- In real time, the copy's clock advances by itself.
  if found.must_time_out or copy_has_leader then drain(3 - slack(3)) end
  relay(own)
end

-- Answers a message of an unknown type as a follower of n1 in this term.
function dialect.answer_as_follower(message, term)
  if from_scratch then return end
  prepare_copy(term)
  local heartbeat = {
    type = "append_entries", term = term, prev_log_index = 0, prev_log_term = 0, entries = list {},
    leader_commit = 0,
  }
  send_to_copy(to_node { src = "n1", dest = "n2", body = heartbeat })
  copy_term = term
  copy_has_leader = true

  relay(message)
end

-- Functions for rules.

-- Starts the translation. A rule must call this before it starts the node.
function dialect.install()
  if found or from_scratch then return end
  found = surveyed or { pre_votes = {}, forms = {} }
  translate(to_script, to_node)
  on({ body = { type = PRE_VOTE } }, answer_pre_vote)
  if next(found.pre_votes) then prepare_copy(0) end
end

-- Like `reply`, but also repeats the fields that the node's own responses repeat.
function dialect.reply(message, body)
  local latest = requests[message.dest]
  requests[message.dest] = (message.original or message).body
  reply(message, body)
  requests[message.dest] = latest
end

-- Whether the scripted peers send a nonstandard field of this body with its proper value.
function dialect.supplies(body, field)
  if from_scratch then return false end
  local form = form_of(body)
  return form.sources[field] ~= nil or form.constants[field] == false
end

-- Returns a sentence, after a space, about a standard field that the node's messages lack, or "".
function dialect.describe_missing_field()
  for _, required in ipairs(REQUIRED_FIELDS) do
    local form = found and found.forms[required.kind]
    for _, field in ipairs(form and required or {}) do
      if not form.names[field] then
        return (" squall recognized no %s in its %s."):format(field, form.type)
      end
    end
  end
  return ""
end

-- Returns the standard type with which the node confirms a snapshot.
function dialect.snapshot_response()
  return found and found.forms.installed and "installed" or "appended"
end

return dialect
