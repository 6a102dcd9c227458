-- squall runs the collector and plays its agents, clients and archive, or runs an agent and plays
-- its collector.

local SEGMENTS_PER_PAGE_MAX = 8

-- With a `segment_bytes` of 1, each batch has a segment of its own.
local function start_collector(segment_bytes)
  local env = { S3_URL = "http://" .. peer("archive"), SEGMENT_BYTES = tostring(segment_bytes) }
  start { name = "collector", env = env }
end

local function time(second)
  return ("2026-01-01T00:00:%02d.000Z"):format(second)
end

-- Returns the batch that follows `position`. Each line is a pair of a second and a text.
local function batch(host, position, lines)
  local texts, offset = {}, position and position.offset or 0
  for index, line in ipairs(lines) do
    texts[index] = time(line[1]) .. " " .. line[2]
    offset = offset + #texts[index] + 1
  end
  local last = { file = "f", offset = offset }
  return { host = host, start = position or null, ["end"] = last, lines = texts }
end

local function post(sent)
  local status, body = call("POST", "/batch", sent)
  check(status == 200, "POST /batch returned %s.", status)
  if not matches(body.position, sent["end"]) then
    hint [[Does accept return the end of the host's last stored batch, also for a repeated batch and
      after a restart?]]
    fail("The log is stored up to %s, but the response has %s.",
      show(sent["end"]), show(body.position))
  end
  return sent["end"]
end

-- Follows `next` to the end, and compares the lines' texts with `wanted`.
local function expect(query, wanted, page_lines_max)
  local found, after = {}, ""
  for _ = 1, 40 do
    local status, page = call("GET", "/search?" .. query .. after)
    check(status == 200, "The search %s returned %s.", query, status)
    check(#page.lines <= (page_lines_max or 100), "A page of the search %s has %s lines.",
      query, #page.lines)
    for _, line in ipairs(page.lines) do found[#found + 1] = line.text end
    if page.next == null then
      found = table.concat(found, " ")
      return check(found == wanted, 'The search %s found "%s", not "%s".', query, found, wanted)
    end
    after = "&after=" .. page.next
  end
  fail("The search %s has no last page.", query)
end

rule("A search returns exactly the matching lines, once each, in the order of arrival.", function()
  hint [[Check each bound in matches and may_match: which are inclusive? Times need not be in order,
    and a full page must continue just after its last line.]]
  start_collector(1)
  local position = post(batch("h1", nil, { { 20, "a" }, { 10, "b" }, { 30, "A" } }))
  post(batch("h10", nil, { { 30, "c" }, { 40, "ca" } }))
  position = post(batch("h1", position, { { 5, "d" } }))
  post(batch("h1", position, { { 20, "e" }, { 21, "f" } }))
  for limit = 1, 4 do expect("limit=" .. limit, "a b A c ca d e f", limit) end
  expect("host=h1", "a b A d e f")
  expect("host=h10&limit=1", "c ca", 1)
  expect("text=a", "a ca")
  expect("since=" .. time(30), "A c ca")
  expect("until=" .. time(20), "b d")
  expect("since=" .. time(10) .. "&until=" .. time(21), "a b e")
end, 1)

rule("Any text can be a host's name, a line, or the text of a search.", function()
  hint "Can a host's name collide with a built-in property of your table of positions?"
  start_collector(100000)
  local function escape(text)
    return (text:gsub("%W", function(byte) return ("%%%02X"):format(byte:byte()) end))
  end
  local texts = edge_texts(function(text) return text ~= "" and not text:find("\n") end)
  for _, text in ipairs(texts) do post(batch(text, nil, { { 1, text } })) end

  hint [[Does recovery split the records only at a line feed? JSON may contain other line
    separators, such as U+2028.]]
  restart()

  hint "Do you compare hosts exactly, and search for the text literally?"
  for _, text in ipairs(texts) do
    local wanted = {}
    for _, line in ipairs(texts) do
      if line:find(text, 1, true) then wanted[#wanted + 1] = line end
    end
    expect("host=" .. escape(text), text)
    expect("text=" .. escape(text), table.concat(wanted, " "))
  end
  for _, name in ipairs(edge_names()) do post(batch("host-" .. name, nil, { { 1, name } })) end
  for _, name in ipairs(edge_names()) do expect("host=host-" .. escape(name), name) end
end, 1)

rule("A page reads a limited number of segments, and the next page continues there.", function()
  hint [[Do you count the segments that a page reads? If it stops at that limit, even without a
    match, where does next point?]]
  start_collector(1)
  local position, texts = nil, {}
  for number = 1, 2 * SEGMENTS_PER_PAGE_MAX + 2 do
    texts[number] = "x" .. number
    position = post(batch("h1", position, { { number, texts[number] } }))
  end
  local _, page = call("GET", "/search?limit=500")
  check(#page.lines <= SEGMENTS_PER_PAGE_MAX, "One page has lines from %s segments.", #page.lines)
  expect("limit=500", table.concat(texts, " "), SEGMENTS_PER_PAGE_MAX)
  expect("text=x18", "x18")
end, 1)

rule("A search reads no segment whose summary rules out a match.", function()
  hint [[Does may_match use the summary's hosts, both of its times and its last number, with the
    same bounds as matches? Do you call it before you read the segment?]]
  start_collector(1)
  on({ dest = "archive" }, function(message)
    check(message.method ~= "GET", "The search downloaded a segment that cannot match.")
    reply(message, 200, {})
  end)
  post(batch("h1", nil, { { 20, "a" }, { 30, "b" } }))
  post(batch("h2", nil, { { 10, "c" }, { 40, "d" } }))
  local deadline = now() + 3 + slack(5)
  while select(2, call("GET", "/stats")).archived == 0 do
    if now() > deadline then
      -- Limit: A sealed segment must be archived within 3 s.
      skip("/stats showed no archived segment after 3 s. Upload each segment once it is sealed.")
    end
    sleep(0.2)
  end
  expect("host=h2", "c d")
  expect("since=" .. time(31), "d")
  expect("until=" .. time(20), "c")
  expect("after=2", "c d")
end, 1)

rule("A repeated batch is stored once, even after a restart, and for each host.", function()
  hint [[Does accept recognize a repeated batch by its host's position, rather than by its text? Is
    each host's latest position restored after a restart?]]
  start_collector(150)
  local position, sent = nil, nil
  for _ = 1, 3 do
    sent = batch("h1", position, { { 1, "a" }, { 1, "a" } })
    post(sent)
    position = post(sent)
  end
  local other = batch("h2", nil, { { 1, "a" }, { 1, "a" } })
  post(other)
  restart()
  post(sent)
  post(other)
  post(batch("h1", position, { { 2, "b" } }))
  expect("host=h1", "a a a a a a b")
  expect("host=h2", "a a")
end)

rule("A delayed copy of a batch is not stored, however many batches have followed it.", function()
  hint [[Does accept store only a batch that continues the host's log? A copy may be much older than
    the last batch, and offsets in different files are not comparable.]]
  start_collector(100000)
  local position
  for _, age in ipairs(retry_ages(130)) do
    local text = "<" .. age .. ">"
    local original = batch("h1", position, { { 1, text } })
    position = post(original)
    for _ = 1, age do position = post(batch("h1", position, { { 1, "a" } })) end
    call("POST", "/batch", original)
    expect("text=%3C" .. age .. "%3E", text)
  end
  note("the log is rotated")
  local old = batch("h1", position, { { 1, "file-1" } })
  local new = batch("h1", nil, { { 1, "file-2" } })
  new.start, new["end"].file = post(old), "e"
  post(new)
  for _, copy in ipairs { old, new } do call("POST", "/batch", copy) end
  expect("text=file", "file-1 file-2")
end)

local function start_agent(file)
  local env = { COLLECTOR = peer("collector"), HOST_NAME = "h1", LOG_FILE = file }
  start { name = "agent", program = "agent", env = env }
end

rule("An agent retries with a random delay, whose limit doubles from 100 ms up to 1 s.", function()
  hint [[After every failure, does ship retry the same lines after a random delay? Does the limit of
    that delay double, and stop at 1 s?]]
  start_agent(append_file("app.log", "first\nsecond\n"))
  local sent = check(receive({ path = "/batch" }, 10), "The agent sent no batch within 10 s.")
  local first, capped = sent.body.lines[1], {}
  for failure = 1, fast_forward() and 400 or 12 do
    local failed, limit = now(), math.min(1, 0.1 * 2 ^ (failure - 1))
    reply(sent, 503, { error = "Unavailable" })
    sent = check(receive({ path = "/batch" }, limit + 0.4),
      "After failure %s, the agent did not retry within %s ms.", failure, limit * 1000)
    check(sent.body.lines[1] == first, "The agent skipped lines that were not acknowledged.")
    if limit == 1 then capped[#capped + 1] = (now() - failed) * 1000 end
  end
  local shortest, longest = math.min(unpack(capped)), math.max(unpack(capped))
  check(longest > 250, "Even after many failures, the agent waited at most %d ms.", longest)
  check(longest - shortest > 100, "The agent always waited about %d ms.", longest)
  hint [[Does ship continue at the position that the collector returns? Where does next_batch begin
    if no file has that ID?]]
  -- The agent begins again with the oldest file, since no file has this ID.
  reply(sent, 200, { position = { file = "deleted", offset = 5 } })
  sent = check(receive { path = "/batch" }, "The agent stopped when its position's file was gone.")
  check(sent.body.lines[1] == first, "Its file is gone, but the agent did not begin at the oldest.")
  hint "Does a success reset the limit of the delay?"
  local failed = now()
  for _ = 1, 2 do
    reply(sent, 503, { error = "Unavailable" })
    sent = check(receive { path = "/batch" }, "The agent did not retry.")
  end
  check(now() - failed < 0.45, "A success did not reset the agent's backoff.")
end, 1)

long_rule("An agent keeps its lines through an outage of any length.", function()
  hint [[Does ship keep retrying the same lines, without a limit on the attempts or on their time?
    Can the calculation of the delay overflow after a thousand failures?]]
  start_agent(append_file("app.log", "first\nsecond\n"))
  local sent = check(receive({ path = "/batch" }, 10), "The agent sent no batch within 10 s.")
  if not fast_forward() then return end

  note("for two hours, the collector does not respond")
  highlight()
  local began, first = now(), sent.body.lines[1]
  while now() < began + 7300 do
    sent = check(receive({ path = "/batch" }, 60),
      "The agent fell silent after %s s without a collector.", math.floor(now() - began))
    check(sent.body.lines[1] == first, "The agent skipped lines that were not acknowledged.")
  end
end, 1)

rule("An agent ships whole lines, and no line can block the log.", function()
  hint [[Does next_batch count bytes, split only at a line feed, and leave an unfinished line for
    later? What does it do with invalid UTF-8, or a full read without a line feed?]]
  local wanted, shipped = {}, {}
  for index = 1, 400 do wanted[index] = ("%04d"):format(index):rep(250) end
  local texts = edge_texts(function(text) return text ~= "" and not text:find("\n") end)
  for index, text in ipairs(texts) do wanted[index + 1] = text end
  local file = append_file("app.log", table.concat(wanted, "\n") .. "\na\fb\r\nhalf")
  wanted[401], wanted[402] = "a\fb\r", "half a line"
  on({ path = "/batch" }, function(sent)
    for _, line in ipairs(sent.body.lines) do shipped[#shipped + 1] = line end
    reply(sent, 200, { position = sent.body["end"] }, true)
  end)
  local function await(is_done, text)
    local deadline = now() + 10
    repeat sleep(0.1) until is_done() or now() > deadline
    check(is_done(), text)
  end
  start_agent(file)
  -- Limit: The agent must ship a backlog of about 400 lines within 10 s.
  await(function() return #shipped >= 401 end, "The agent did not ship 401 lines within 10 s.")
  sleep(0.3)
  append_file("app.log", " a line\n\255\n" .. ("x"):rep(300000) .. "\nlast\n")
  await(function() return shipped[#shipped] == "last" end,
    "The agent stopped at invalid UTF-8, or at a line of 300,000 bytes.")
  for index, line in ipairs(wanted) do
    check(shipped[index] == line, "Line %s has %s bytes, but was shipped with %s.",
      index, #line, #shipped[index])
  end
end, 1)

rule("A failure to read the log does not end the agent.", function()
  hint "Listing and reading the files can fail too. Does ship handle that like a failure to send?"
  start_agent("missing/app.log")
  sleep(2)
end, 1)
