-- Reads Raft's messages, however a program spells them. The rules and invariants of lessons 22 to
-- 25 see the *standard form*, which has the names of the lessons' specifications.

local vocabulary = {}

-- Synonyms are listed without case and separators, in order of preference.
local TERM = "term currentterm candidateterm leaderterm epoch"
local SUCCESS = "success ok accepted succeeded"
local INDEX = "index matchindex matchidx matchedindex match matched ackindex lastindex lastlogindex"
local REQUEST_SUFFIXES = "request req args rpc"
local RESPONSE_SUFFIXES = "ok reply response resp res result ack"

-- For each standard type: the synonyms of the type and of its fields, and the type of its response.
local KINDS = {
  request_vote = {
    types = "requestvote requestvotes voterequest votereq askvote",
    response = "vote",
    fields = {
      term = TERM,
      last_log_index = "lastlogindex lastlogidx lastindex lastidx logindex",
      last_log_term = "lastlogterm lastterm logterm",
    },
  },
  vote = {
    types = "vote voteok votereply voteresponse voteresp voteresult",
    fields = { term = TERM, granted = "granted votegranted grant " .. SUCCESS },
  },
  append_entries = {
    types = "appendentries appendentry append replicate",
    response = "appended",
    fields = {
      term = TERM,
      entries = "entries logentries",
      prev_log_index = [[prevlogindex prevlogidx previndex previdx previouslogindex previousindex
        prev]],
      prev_log_term = "prevlogterm prevterm previouslogterm previousterm",
      leader_commit = "leadercommit leadercommitindex commitindex commitidx commit committed",
    },
  },
  appended = {
    types = "appended",
    fields = { term = TERM, success = SUCCESS, index = INDEX, next_index = "nextindex nextidx" },
  },
  install_snapshot = {
    types = "installsnapshot snapshot",
    response = "installed",
    fields = {
      term = TERM,
      last_index = "lastindex lastincludedindex snapshotindex lastlogindex index",
      last_term = "lastterm lastincludedterm snapshotterm lastlogterm",
      total = "total sum counter value data state snapshot",
    },
  },
  -- The specification confirms a snapshot with `appended`, but the paper has a separate response.
  installed = {
    types = "installed snapshotinstalled",
    fields = { term = TERM, success = SUCCESS, index = INDEX .. " lastincludedindex" },
  },
  -- Any other message, or a log entry.
  other = { types = "", fields = { term = TERM } },
}

local function words(text)
  return text:gmatch("%S+")
end

function vocabulary.set(text)
  local members = {}
  for word in words(text) do members[word] = true end
  return members
end

local ENVELOPE = vocabulary.set "type msg_id in_reply_to"
local PRE_VOTE_NAMES = vocabulary.set "pre ispre dryrun"
local PRE_VOTE_STEMS = { "prevot", "preelect", "prerequest", "precandidate", "trial", "straw" }
vocabulary.ENVELOPE = ENVELOPE

-- Invariants look up the same few names in every message.
local function memoize(compute)
  local results = {}
  return function(name)
    if results[name] == nil then results[name] = compute(name) end
    return results[name]
  end
end

local simplify = memoize(function(name) return (tostring(name):lower():gsub("%W", "")) end)
vocabulary.simplify = simplify

vocabulary.names_pre_vote = memoize(function(name)
  for _, stem in ipairs(PRE_VOTE_STEMS) do
    if simplify(name):find(stem) then return true end
  end
  return PRE_VOTE_NAMES[simplify(name)] or false
end)

local kinds_by_type = {}
for kind, definition in pairs(KINDS) do
  for name in words(definition.types) do
    kinds_by_type[name] = kind
    if definition.response then
      for suffix in words(REQUEST_SUFFIXES) do kinds_by_type[name .. suffix] = kind end
      for suffix in words(RESPONSE_SUFFIXES) do
        kinds_by_type[name .. suffix] = definition.response
      end
    end
  end

  definition.synonyms = {}
  for field, synonyms in pairs(definition.fields) do
    local rank = 0
    for name in words(synonyms) do
      rank = rank + 1
      definition.synonyms[name] = { field = field, rank = rank }
    end
  end
end

-- Returns the body's own name for each standard field that it has.
function vocabulary.spellings(kind, body)
  local names, ranks = {}, {}
  for name in pairs(body) do
    local synonym = KINDS[kind].synonyms[simplify(name)]
    if synonym and synonym.rank < (ranks[synonym.field] or math.huge) then
      names[synonym.field], ranks[synonym.field] = name, synonym.rank
    end
  end
  return names
end

-- Returns the standard type of a body, or "other". Only the log's messages are also recognized by
-- their fields, because those of a vote and of a pre-vote are the same.
function vocabulary.kind_of(body)
  local kind = kinds_by_type[simplify(body.type or "")]
  if kind then return kind end

  local request = vocabulary.spellings("append_entries", body)
  if not request.term then return "other" end
  if request.entries and request.prev_log_index then return "append_entries" end

  local response = vocabulary.spellings("appended", body)
  return response.success and response.index and "appended" or "other"
end

-- Whether the type or a flag identifies a pre-vote: a trial election, which promises nothing.
function vocabulary.is_pre_vote(body)
  for name, value in pairs(body) do
    local label = (value == true or value == 1) and name or type(value) == "string" and value
    if label and vocabulary.names_pre_vote(label) then return true end
  end
  return false
end

-- Whether a field may select the meaning of a message, as opposed to carrying data.
function vocabulary.is_flag(name, value)
  return type(value) == "boolean" or type(value) == "string" and value:find("^[%a_-]+$") ~= nil
    or simplify(name) == "phase" or vocabulary.names_pre_vote(name)
end

-- Returns a text that is the same for messages with the same type and flags.
function vocabulary.signature(message)
  local flags = { type = message.body.type }
  for name, value in pairs(message.body) do
    if value == message.dest then
      flags[name] = "the recipient"
    elseif vocabulary.is_flag(name, value) then
      flags[name] = value
    end
  end
  return show(flags)
end

-- Returns a copy of a value in which each leaf is the result of `change`.
function vocabulary.map(value, change)
  if type(value) ~= "table" then return change(value) end
  local copy = is_list(value) and list {} or {}
  for key, part in pairs(value) do copy[key] = vocabulary.map(part, change) end
  return copy
end

-- Returns a copy of a value in which the names of two nodes are exchanged.
function vocabulary.swap(value, first, second)
  return vocabulary.map(value, function(leaf)
    return leaf == first and second or leaf == second and first or leaf
  end)
end

-- Returns a copy of a body with the standard names of its fields.
function vocabulary.respell(kind, body)
  local standard = {}
  for name, value in pairs(body) do standard[name] = value end
  for field, name in pairs(vocabulary.spellings(kind, body)) do
    standard[name] = nil
    standard[field] = body[name]
  end
  return standard
end

-- Returns the key of an entry's term. An entry may be a list that begins with its term.
function vocabulary.term_key(entry)
  return is_list(entry) and 1 or vocabulary.spellings("other", entry).term
end

-- Scripts read only the term of an entry.
local function read_entries(entries)
  if entries == nil or entries == null then return list {} end
  if type(entries) ~= "table" or type(entries[1]) ~= "table" or entries[1].term then
    return entries
  end

  local standard, key = list {}, vocabulary.term_key(entries[1])
  for index, entry in ipairs(entries) do standard[index] = { term = entry[key] } end
  return standard
end

-- Whether a body needs neither translation nor matching with a request or response.
function vocabulary.is_standard(body)
  local definition = KINDS[body.type]
  if not definition then return false end
  for name in pairs(body) do
    if name ~= "type" and not definition.fields[name] then return false end
  end
  return not body.next_index
    and (body.type ~= "append_entries" or read_entries(body.entries) == body.entries)
end

local function last_index(request)
  if is_number(request.prev_log_index) and type(request.entries) == "table" then
    return request.prev_log_index + #request.entries
  end
  return request.last_index
end

-- What each request with a `msg_id` implies about its response.
local calls = {}

local function call_key(caller, callee, id)
  return caller .. " " .. callee .. " " .. show(id)
end

-- Returns a message between nodes in standard form, with the argument as `original`, or nil for a
-- pre-vote. Requests must be read before their responses.
function vocabulary.read(message)
  local src, dest, own = message.src, message.dest, message.body
  local kind = vocabulary.kind_of(own)
  local body = vocabulary.respell(kind, own)
  if kind ~= "other" then body.type = kind end
  if kind == "append_entries" then body.entries = read_entries(body.entries) end

  -- A response need not repeat the flag of a pre-vote.
  local call = own.in_reply_to and calls[call_key(dest, src, own.in_reply_to)] or {}
  local is_pre_vote = call.is_pre_vote or vocabulary.is_pre_vote(own)
  if own.msg_id then
    calls[call_key(src, dest, own.msg_id)] = { is_pre_vote = is_pre_vote, index = last_index(body) }
  end
  if is_pre_vote then return nil end

  -- In the paper, a response has no index, because the leader knows which request it answers.
  if kind == "installed" and body.success == nil then body.success = true end
  if kind ~= "other" and body.success == true and not body.index then
    body.index = call.index or is_number(body.next_index) and body.next_index - 1 or nil
  end
  return { src = src, dest = dest, body = body, original = message }
end

return vocabulary
