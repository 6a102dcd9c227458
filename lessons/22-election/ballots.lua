-- Recognizes vote requests and granted votes for the invariants: by their standard form, or else by
-- when they are sent. A violation that rests on a guess is reported as a skipped invariant.

-- luacheck: read globals is_node on_receive on_send probe

local vocabulary = include("22", "vocabulary.lua")

local ADVICE = "Request votes with request_vote, and respond with vote, with the fields term and "
  .. "granted. Give a trial election a type or a flag named pre_vote."

local ballots = {
  infers_types = true, -- whether nodes answer the `leader` request, which inference needs
  has_votes = false, -- whether a granted vote has been recognized
}
local request_signature, grant_signature -- of the first such messages
local is_inferred = {} -- for "request" and "grant", whether only the signature identifies it
local has_several_requests -- whether vote requests differ in their flags
local doubt -- the type or field whose meaning is a guess

local function signature(message)
  return vocabulary.signature(message.original or message)
end

local function is_between_nodes(message)
  return is_number(message.body.term) and is_node(message.dest)
end

function ballots.is_request(message)
  if is_inferred.request then
    return is_between_nodes(message) and signature(message) == request_signature
  end
  return message.body.type == "request_vote" and is_number(message.body.term)
end

function ballots.is_grant(message)
  if is_inferred.grant then
    return is_between_nodes(message) and signature(message) == grant_signature
  end
  local body = message.body
  return body.type == "vote" and body.granted == true and is_number(body.term)
end

-- Notes any field that may mark a trial election, or address a vote to a third node.
local function inspect_fields(message)
  for name, value in pairs(message.body) do
    local is_known = name == "type" or name == "granted" or vocabulary.names_pre_vote(name)
    local names_third = is_node(value) and value ~= message.src and value ~= message.dest
    if not is_known and (names_third or vocabulary.is_flag(name, value) or name == "round") then
      doubt = name
    end
  end
end

-- The first message that any node sends after it has left term 0 is a vote request.
local function infer_request(message)
  local status = probe(message.src, { type = "leader" })
  return message.body.term > 0 and (not status or status.term == message.body.term)
end

-- Registers the handlers that learn the messages. They must precede all other handlers.
function ballots.watch()
  -- A node grants the first request that it sees, unless it is a candidate itself.
  local first_requests = {}
  on_receive(ballots.is_request, function(request)
    first_requests[request.dest] = first_requests[request.dest] or request
  end)

  local function infer_grant(message)
    local request = first_requests[message.src]
    return request and request.src == message.dest and request.body.term == message.body.term
  end

  on_send(nil, function(message)
    local may_infer = ballots.infers_types and not grant_signature and is_between_nodes(message)
    if may_infer and not (ballots.is_request(message) or ballots.is_grant(message)) then
      if not request_signature and infer_request(message) then
        request_signature, is_inferred.request = signature(message), true
        doubt = message.body.type
      elseif message.body.granted ~= false and infer_grant(message) then
        grant_signature, is_inferred.grant = signature(message), true
        doubt = message.body.type
      end
    end

    if ballots.is_request(message) then
      first_requests[message.src] = first_requests[message.src] or message
      request_signature = request_signature or signature(message)
      inspect_fields(message)
      if doubt and signature(message) ~= request_signature then has_several_requests = true end
    elseif ballots.is_grant(message) then
      grant_signature = grant_signature or signature(message)
      ballots.has_votes = true
      inspect_fields(message)
    end
  end)
end

-- Skips the current invariant if the meaning of the votes is a guess.
function ballots.require_certain()
  if doubt then
    skip("squall cannot judge an election without the meaning of " .. show(doubt) .. ". " .. ADVICE)
  end
end

-- Skips the current invariant unless one kind of request, and its votes, were recognized.
function ballots.require_recognized()
  if has_several_requests then ballots.require_certain() end
  if not (request_signature and ballots.has_votes) then
    skip("A node became the leader, but squall recognized no election. " .. ADVICE)
  end
end

-- Like `check`, for a conclusion about votes.
function ballots.check(condition, ...)
  if not condition then ballots.require_certain() end
  check(condition, ...)
end

return ballots
