-- n1 receives the messages that the program itself sent as n2, so gossip may have any form.

local NODES, USER, STEP = { "n1", "n2" }, "user-7", 0.5
-- The user leaves for long enough to time out, and then returns for a shorter visit.
local HEARTBEATS, END = { 1, 3, 5, 7, 9, 11, 32, 34 }, 46
-- A third visit follows a long absence, and takes the count past 9.
if is_virtual then
  for time = 200, 210, 2 do HEARTBEATS[#HEARTBEATS + 1] = time end
  END = 222
end

local function is_shown(name)
  for _, user in ipairs(call("c1", { type = "online" }).users) do
    if user == (name or USER) then return true end
  end
  return false
end

local function verify(name, time)
  local silence = math.huge
  for _, beat in ipairs(HEARTBEATS) do
    local age = time - beat
    if age >= 0 then silence = age end
    if age > 2 and age < 4 then
      check(is_shown(), "%s does not show %s, %s s after a heartbeat.", name, USER, age)
    end
  end
  if silence > 8 and time > HEARTBEATS[1] then
    check(not is_shown(), "%s still shows %s after %s s without a heartbeat.", name, USER, silence)
  end
end

-- Runs n2 with the user's heartbeats. Returns the messages to n1, by the time of their sending.
local function record()
  start { empty = true, nodes = NODES, name = "n2" }
  local sent, batch, mentions_user = {}, nil, false
  local stop = on({ dest = "n1" }, function(message)
    batch[#batch + 1] = message.body
    mentions_user = mentions_user or show(message.body):find(USER, 1, true)
    if message.body.msg_id then reply(message, { type = message.body.type .. "_ok" }) end
  end)
  for time = 0, END, STEP do
    batch = {}
    sent[time] = batch
    for _, beat in ipairs(HEARTBEATS) do
      if beat == time then call("c1", { type = "alive", user = USER }) end
    end
    sleep(STEP)
  end
  stop()
  if not mentions_user then skip("The node sends no updates unless a peer asks for them.") end
  return sent
end

local function replay(sent, offset)
  note("n1 starts, " .. offset .. " s before the first of n2's messages")
  start { empty = true, nodes = NODES }
  sleep(offset)
  for time = 0, END, STEP do
    for _, body in ipairs(sent[time]) do send("n2", body) end
    verify("n1", time)
    sleep(STEP)
  end
end

rule("A user is shown for at least 4 s after a heartbeat, and for less than 8 s.", function()
  hint [[Is your timeout between 4 and 8 seconds, counted from each user's latest heartbeat? A user
    may have any name, and may return after leaving.]]
  start { empty = true, nodes = { "n1" } }
  local users = { USER, unpack(edge_texts(function(it) return it ~= "" end)) }
  for _ = 1, 2 do
    for _, user in ipairs(users) do call("c1", { type = "alive", user = user }) end
    sleep(3.9)
    for _, user in ipairs(users) do
      check(is_shown(user), "The node does not show %s, 3.9 s after a heartbeat.", show(user))
    end
    sleep(4.2)
    for _, user in ipairs(users) do
      check(not is_shown(user), "The node still shows %s after 8.1 s without a heartbeat.",
        show(user))
    end
  end
end)

rule("A node follows a user on another node, although their clocks differ.", function()
  hint [[Do you record a higher count, and only a higher one, by your own clock? Does a user's count
    keep increasing when they return after a long absence?]]
  replay(record(), 20)
end)

-- Runs one of three nodes with an active user, and passes it the messages `incoming` from `peer`.
-- Returns the node's messages, by their recipient and then by the second of their sending.
local function run_among_three(name, peer, incoming)
  note(name .. " starts, and receives messages from " .. (peer or "no other node"))
  highlight()
  start { empty = true, name = name }
  local sent = {}
  for second = 1, 20 do
    request("c1", { type = "alive", user = "user-" .. name })
    request("c1", { type = "online" })
    for _, body in ipairs(incoming and incoming[second] or {}) do send(peer, body) end
    for _, message in ipairs(receive_all({}, 1)) do
      local batches = sent[message.dest] or {}
      sent[message.dest], batches[second] = batches, batches[second] or {}
      table.insert(batches[second], message.body)
    end
  end
  return sent
end

rule("Any two nodes exchange updates while the third is isolated.", function()
  hint [[Do updates have to pass through one particular node, as in a star or a ring? Does a silent
    peer hold up the updates for the others?]]
  if not is_virtual then return end
  local names, sent = { "n1", "n2", "n3" }, {}
  for _, name in ipairs(names) do sent[name] = run_among_three(name) end
  for _, name in ipairs(names) do
    for _, peer in ipairs(names) do
      if peer ~= name and not sent[name][peer] then
        check(run_among_three(name, peer, sent[peer][name])[peer],
          "%s sent nothing to %s for 20 s, so %s cannot show its users.", name, peer, peer)
      end
    end
  end
end)

rule("A late duplicate does not bring back a user who has left.", function()
  hint [[Do you keep a user's count for good after they leave? Only a higher count is new
    information.]]
  local sent = record()
  replay(sent, 0)
  sleep(is_virtual and 600 or 30)
  for time = 0, HEARTBEATS[3], STEP do
    for _, body in ipairs(sent[time]) do send("n2", body) end
  end
  check(not is_shown(), "Old messages from n2 brought %s back online.", USER)
end, 3)
