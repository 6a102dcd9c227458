-- A follower receives the messages that the program itself sent as the leader, so a copy may have
-- any fields.

local COPY = { body = { type = "copy" } }
local OUTAGE_SECONDS = is_virtual and 200 or 10

local function is_success(kind)
  return kind ~= "error"
end

local function acknowledge(copy)
  local body = {}
  for field, value in pairs(copy.body) do body[field] = value end
  body.type, body.msg_id = "copy_ok", nil
  reply(copy, body)
end

local function read()
  return call("c1", { type = "read", key = 0 }).value or null
end

-- Each change is sent twice, because the second changes nothing in the leader's table.
local function expect_no_acknowledgement(why)
  for index, kind in ipairs { "write", "write", "delete", "delete" } do
    request("c1", { type = kind, key = 1, value = kind == "write" and 5 or nil })
    highlight()
    local seconds = index == 1 and OUTAGE_SECONDS or OUTAGE_SECONDS / 20
    local response = receive({ dest = "c1", body = { type = is_success } }, seconds)
    check(not response, "A change succeeded although %s.", why)
  end
end

rule("The leader does not acknowledge a change that no follower has.", function()
  hint [[Only a follower's response shows that it has a change: a timer, a timeout error or the
    leader's own table does not. What makes your leader reply?]]
  start { empty = true }
  expect_no_acknowledgement("no follower responded")
end)

rule("A follower does not acknowledge a change without the leader.", function()
  hint [[Does a follower wait for the leader's response, and pass it on unchanged? A timeout is
    neither a success nor a reason to take over.]]
  start { empty = true, name = "n2" }
  expect_no_acknowledgement("the leader never responded")
end)

for silent, other in pairs { n2 = "n3", n3 = "n2" } do
  rule("The leader waits for every follower, including " .. silent .. ".", function()
    hint [[Do you wait for each follower by name, for writes and deletes alike? A repeated response
      does not count twice, and a silent follower still serves reads.]]
    start { empty = true }
    on({ dest = other, body = COPY.body }, function(copy)
      acknowledge(copy)
      acknowledge(copy)
    end)
    request("c1", { type = "write", key = 1, value = 4 })
    if not receive({ dest = silent, body = COPY.body }, 1) then
      skip("The leader sent no copy to " .. silent .. ".")
    end
    highlight()
    expect_no_acknowledgement(("%s never responded. %s responded twice"):format(silent, other))
  end)
end

-- Has the leader write 5, then `age` other values, and then `value`. Returns the copies for one
-- follower, and its name.
local function record_copies(age, value)
  start { empty = true }
  local copies, follower = {}, nil
  local stop = on(COPY, function(copy)
    follower = follower or copy.dest
    if copy.dest == follower then copies[#copies + 1] = copy.body end
    acknowledge(copy)
  end)
  for step = 0, age + 1 do
    local count = #copies
    local body = { type = "write", key = 0, value = step <= age and 5 + step or value }
    if body.value == null then body = { type = "delete", key = 0 } end
    request("c1", body)
    sleep(1)
    if #copies == count then skip("The leader sent no copy for each change.") end
  end
  stop()
  return copies, follower
end

local function check_late_copy(age, value, kind)
  local copies, follower = record_copies(age, value)
  note(follower .. " starts, and receives the copies")
  start { empty = true, name = follower }
  local function deliver(copy)
    send("n1", copy)
    return #receive_all({ dest = "n1", body = { type = "copy_ok" } }, 1) > 0
  end
  local acknowledges = deliver(copies[1])
  if read() ~= 5 then skip("A copy alone does not change the follower.") end
  for index = 2, #copies do deliver(copies[index]) end
  local found = read()
  check(found == value, "The follower has all copies, but returns %s instead of %s.", found, value)
  sleep(is_virtual and 600 or 0)
  for _, copy in ipairs(copies) do
    local acknowledges_again = deliver(copy)
    found = call("c1", { type = "read", key = 0 })
    check(found.type == "error" and found.code ~= 20 or (found.value or null) == value,
      "A late copy of an earlier write undid the %s.", kind)
    if acknowledges and not acknowledges_again then
      hint "The first acknowledgement may have been lost. Do you respond to a copy that you ignore?"
      fail("The follower did not acknowledge a late copy.")
    end
  end
end

for kind, value in pairs { write = 0, delete = null } do
  rule("A follower acknowledges a late copy, but does not let it undo a " .. kind .. ".", function()
    hint [[Does a follower compare sequence numbers, and keep a key's number for good, even after a
      delete? The value 0 is not a delete.]]
    for _, age in ipairs(retry_ages(is_virtual and 11 or 0)) do
      check_late_copy(age, value, kind)
    end
  end)
end
