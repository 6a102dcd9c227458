-- squall plays the clients of one chat server.

local BATCH = 25

-- The frames that each client has received.
local frames = {}

on({ path = function(path) return not path end }, function(message)
  local frame = message.closed and { type = "closed" } or message.body
  table.insert(frames[message.dest] or {}, frame)
end)

-- Starts the server, after killing the previous one.
local function boot(program)
  start { program = program, listens = true }
  sleep(0) -- Takes in the end of the earlier connections.
  for client in pairs(frames) do frames[client] = nil end
end

-- Sends a frame, if there is one. The first call for a client opens its connection.
local function transmit(client, frame)
  if not frames[client] then connect(client, "/ws") end
  frames[client] = frames[client] or {}
  if frame then send(client, frame) end
end

-- Removes the client's oldest frame of this type, and returns its data.
local function take(client, kind, seconds)
  local deadline = now() + (seconds or 3)
  repeat
    for index, frame in ipairs(frames[client]) do
      if frame.type == kind then return table.remove(frames[client], index).data or {} end
    end
    sleep(0.002)
  until now() > deadline
end

local function exchange(client, frame, kind)
  transmit(client, frame)
  return check(take(client, kind), "%s sent `%s`, but got no `%s`.", client, frame.type, kind)
end

local function join(client, room, user)
  transmit(client, { type = "hello", user = user or client })
  return exchange(client, { type = "join", room = room }, "history").messages
end

local function message_frame(room, id, content)
  return { type = "message", data = { room = room, clientMsgId = id, content = content or "yes" } }
end

local function post(client, room, id, sequence, subject, content)
  local ack = exchange(client, message_frame(room, id, content), "ack")
  check(matches(ack, { room = room, clientMsgId = id, sequence = sequence }),
    "The ack for %s should have the number %s, but is %s.", subject, sequence, ack)
end

-- Posts in batches, because a server may disconnect a client that has many unread frames.
local function post_many(client, room, first, last)
  for from = first, last, BATCH do
    local to = math.min(from + BATCH - 1, last)
    for number = from, to do transmit(client, message_frame(room, "m" .. number)) end
    for _ = from, to do check(take(client, "ack", 10), "A message got no ack.") end
  end
end

local function history(client, since)
  return exchange(client, { type = "history", room = "lobby", since = since }, "history").messages
end

-- Removes and returns the messages that the server has pushed to the client. Waits for `count` of
-- them, since a push may follow the ack, and then for a round trip, which reveals any others.
local function pushed(client, count)
  local messages = list {}
  local function collect(seconds)
    local message = take(client, "message", seconds)
    messages[#messages + 1] = message
    return message
  end
  -- Limit: A message must reach its subscribers within 1 s of its ack.
  while #messages < count and collect(1) do end
  exchange(client, { type = "ping" }, "heartbeat")
  while collect(0) do end
  return messages
end

-- Checks that the messages have exactly the numbers `first` to `last`.
local function expect_range(messages, first, last, subject)
  local numbers, is_right = list {}, #messages == last - first + 1
  for index, message in ipairs(messages) do
    numbers[index], is_right = message.sequence, is_right and message.sequence == first + index - 1
  end
  local found = #numbers <= 8 and show(numbers)
    or ("%d, from %s to %s"):format(#numbers, show(numbers[1]), show(numbers[#numbers]))
  check(is_right, "%s should have %s, but has %s.", subject,
    first > last and "no messages" or ("messages %d to %d"):format(first, last), found)
end

rule("Each room numbers one user's messages, and keeps each of them once.", function()
  hint "Does each room count its own messages from 1? Does a retry get its original's number?"
  boot()
  for _, room in ipairs { "garden", "lobby" } do
    join("ada", room)
    post("ada", room, room .. 1, 1, "the first message in the " .. room)
    post("ada", room, room .. 1, 1, "a retry")
    post("ada", room, room .. 2, 2, "the second message in the " .. room)
  end

  hint "Do both `join` and `history` return the room's messages, oldest first?"
  expect_range(join("ada's phone", "lobby", "ada"), 1, 2, "The response to join")
  expect_range(history("ada's phone", 0), 1, 2, "A history since 0")
end, 1)

rule("A retry has the same room, sender and ID as its original, and only gets an ack.", function()
  hint [[Do exactly the room, the user's name and the ID identify a message, as separate values?
    Does a retry get the original's number, with no other effect?]]
  boot()
  join("a", "lobby")
  join("a1", "lobby")
  post("a", "lobby", "12", 1, "the first message")
  post("a1", "lobby", "12", 2, "another user's message with the same ID")
  post("a1", "lobby", "2", 3, "user a1's ID 2 (user a has sent ID 12)")
  post("a", "lobby", "13", 4, "a message with the same text and a new ID")
  post("a", "lobby", "12", 1, "a retry of the first message")
  join("a's phone", "lobby", "a")
  post("a's phone", "lobby", "13", 4, "a retry on a new connection")
  post("a", "lobby", "14", 5, "the first new message after two retries")
  expect_range(pushed("a1", 5), 1, 5, "After two retries, a subscriber")
  expect_range(join("a", "garden"), 1, 0, "A new room")
  post("a", "garden", "13", 1, "the first message in another room")
  post("a", "lobby", "12", 1, "a retry with another text", "changed")
  check(matches(history("a", 0)[1], { content = "yes" }), "A retry changed its original.")
  hint [[Can two different pairs of user and ID produce the same key? Both are case-sensitive, and
    may contain the character that you put between them.]]
  local count = 0
  local function post_new(user, id)
    count = count + 1
    join("client " .. count, "hall", user)
    post("client " .. count, "hall", id, count, ("user %s's new ID %s"):format(user, id))
  end
  for _, separator in ipairs { ":", "-", "_", "|", "/", ",", "#" } do
    post_new("x" .. separator .. "x", "x")
    post_new("x", "x" .. separator .. "x")
  end
  for _, pair in ipairs { { "y", "z" }, { "Y", "z" }, { "y", "Z" }, { "z", "y" } } do
    post_new(unpack(pair))
  end
  for _, user in ipairs(edge_names(function(name) return name:find("^[!-~]+$") end)) do
    post_new(user, "m1")
  end
end)

long_rule("A room keeps its messages and recognizes their retries, however old.", function()
  hint [[A retry or a reader can arrive at any time. Does a room ever drop a message or an ID,
    because of its age or a limit on their number?]]
  boot()
  join("ada", "lobby")
  local newest = 0
  for _, age in ipairs(retry_ages()) do
    local original = newest + 1
    newest = original + age
    post_many("ada", "lobby", original, newest)
    expect_range(pushed("ada", age + 1), original, newest, "The sender")
    post("ada", "lobby", "m" .. original, original, ("a retry after %d other messages"):format(age))
  end
  if fast_forward() then
    note("two hours pass")
    sleep(7300)
  end
  join("ada's phone", "lobby", "ada")
  post("ada's phone", "lobby", "later", newest + 1, "a new message")
  for _, number in ipairs { newest, 1, 1 } do
    post("ada's phone", "lobby", "m" .. number, number, "a late retry")
  end
  expect_range(history("ada's phone", 0), 1, 100, "A history since 0")
end)

rule("Any text can be an ID or a content, and any word the name of a user or a room.", function()
  hint [[Do you store and compare names, IDs and contents unchanged, and for each room separately?
    Can one collide with a built-in property of an object?]]
  boot()
  local texts = edge_texts(function(text) return text ~= "" end)
  for _, name in ipairs(edge_texts(function(text) return text:find("^[%w_]+$") end)) do
    expect_range(join(name, name), 1, 0, "The new room " .. name)
    local wanted = {}
    for number, text in ipairs(texts) do
      wanted[number] = { room = name, user = name, clientMsgId = text, content = text }
      post(name, name, text, number, "the new ID " .. show(text), text)
      post(name, name, text, number, "a retry of the ID " .. show(text), text)
    end
    for number, message in ipairs(pushed(name, #texts)) do
      check(matches(message, wanted[number]), "Message %s should be %s, but is %s.",
        number, wanted[number], message)
    end
  end

  hint "Do you keep rooms apart, even if one name begins with another or differs only in case?"
  for _, name in ipairs(edge_names(function(name) return name:find("^[%w_-]+$") end)) do
    local room = "room-" .. name
    expect_range(join("visitor", room), 1, 0, "The new room " .. room)
    post("visitor", room, "m1", 1, "the first message in " .. room)
  end
end)

rule("A message reaches every subscriber of its room, and no other connection.", function()
  hint [[Does each connection in the room get the message once, even if it shares the sender's name
    or has joined twice? Does each room have its own subscribers?]]
  boot()
  join("ada", "lobby")
  join("ada's phone", "lobby", "ada")
  join("bob", "lobby")
  join("bob", "lobby")
  join("bob", "garden")
  join("eve", "garden")
  post("ada", "lobby", "m1", 1, "the first message", "hi")
  local message = { room = "lobby", sequence = 1, user = "ada", content = "hi", clientMsgId = "m1" }
  for _, client in ipairs { "ada", "ada's phone", "bob" } do
    local messages = pushed(client, 1)
    check(matches(messages, { message }), "%s should get ada's message once, but got %s.",
      client, messages)
  end
  expect_range(pushed("eve", 0), 1, 0, "A subscriber of another room")
  hint "Does an ack go only to the connection that sent the message?"
  check(not take("bob", "ack", 0), "bob got the ack for ada's message.")
end)

rule("join returns the newest 50 messages, and history returns up to 100.", function()
  hint [[Which end of the list does each response need, and what if the list is shorter than the
    limit? `since` excludes its own number, and 0 is not the same as none.]]
  boot()
  join("ada", "lobby")
  post_many("ada", "lobby", 1, 30)
  expect_range(join("bob", "lobby"), 1, 30, "The response to join")
  expect_range(history("bob"), 1, 30, "A history without `since`")
  post_many("ada", "lobby", 31, 70)
  expect_range(history("bob"), 1, 70, "A history without `since`")
  post_many("ada", "lobby", 71, 130)
  expect_range(pushed("bob", 100), 31, 130, "Apart from its history, a client that joined at 30")
  expect_range(join("eve", "lobby"), 81, 130, "The response to join")
  expect_range(history("bob"), 31, 130, "A history without `since`")
  for _, since in ipairs { 0, 1, 20, 30, 129, 130, 131, 500 } do
    local last = math.max(since, math.min(since + 100, 130))
    expect_range(history("bob", since), since + 1, last, "A history since " .. since)
  end
end)

-- Makes two users post at the same time for a second, each from two connections with the same IDs.
-- Returns the number of messages in the room.
local function compete()
  local clients, count = { "ada", "bob", "ada again", "bob again" }, 0
  local MESSAGES_PER_USER = 5
  for _, client in ipairs(clients) do join(client, "lobby", client:sub(1, 3)) end

  for round in rounds_within(1) do
    for number = 1, MESSAGES_PER_USER do
      for _, client in ipairs(clients) do
        transmit(client, message_frame("lobby", round .. "-" .. number))
      end
    end

    local sequences, owners = {}, {}
    for _, client in ipairs(clients) do
      for _ = 1, MESSAGES_PER_USER do
        local ack = check(take(client, "ack", 10), "A message got no ack.")
        local name = client:sub(1, 3) .. "'s " .. ack.clientMsgId
        sequences[name] = sequences[name] or ack.sequence
        owners[ack.sequence] = owners[ack.sequence] or name
        check_safety(sequences[name] == ack.sequence, "%s and its retry got the numbers %s and %s.",
          name, sequences[name], ack.sequence)
        check_safety(owners[ack.sequence] == name, "%s and %s both got the number %s.",
          owners[ack.sequence], name, ack.sequence)
      end
    end

    for _, client in ipairs(clients) do
      for sequence = count + 1, count + 2 * MESSAGES_PER_USER do
        local message = check(take(client, "message", 10), "A message did not reach %s.", client)
        check_safety(message.sequence == sequence, "%s received message %s instead of %s.",
          client, message.sequence, sequence)
      end
    end
    count = count + 2 * MESSAGES_PER_USER
  end
  return count
end

locking_rule("On real threads, each message gets one number, and arrives in order.", function()
  hint [[Does a post hold its room's lock from the search for a retry until the message is queued
    for every subscriber? Can two threads write to one connection at the same time?]]
  boot()
  compete()
end)

return {
  boot = boot, exchange = exchange, expect_range = expect_range, frames = frames, join = join,
  message_frame = message_frame, post = post, post_many = post_many, pushed = pushed, take = take,
  transmit = transmit, compete = compete,
}
