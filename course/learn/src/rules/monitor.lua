-- The functions that an invariants.lua file uses. contributing/write-lessons.md describes them.

local watchers = { send = {}, receive = {}, kill = {}, ["end"] = {} }
local time_ns, send_probe, culprit = 0, nil, nil
local to_script

local function explain_error(problem)
  return malformed.explain(problem) .. " Use the types and fields that the lesson describes."
end

invariant = rule

function translate(from_node) to_script = from_node end

function stop_watching() error({}, 0) end

local function watch(kind, pattern, handler)
  table.insert(watchers[kind], { rule = rules.current, pattern = pattern, handler = handler })
end

function on_send(pattern, handler) watch("send", pattern, handler) end

function on_receive(pattern, handler) watch("receive", pattern, handler) end

function on_kill(handler) watch("kill", nil, handler) end

function on_end(handler) watch("end", nil, handler) end

local function is_client(name)
  return name:match("^c%d") ~= nil
end

function on_request(kind, handler)
  local pending = {}
  on_receive({ body = { type = kind }, src = is_client }, function(request)
    local id = request.src .. " " .. tostring(request.body.msg_id)
    pending[id] = pending[id] or handler(request.body, request.dest)
  end)
  on_send({ body = { type = kind .. "_ok" } }, function(response)
    local id = response.dest .. " " .. tostring(response.body.in_reply_to)
    local finish = pending[id]
    pending[id] = nil
    if finish then finish(response.body, response.src) end
  end)
end

function now() return time_ns / 1e9 end

function blame(node) culprit = node end

function probe(node, body)
  local response = send_probe(node, body)
  if response then malformed.remember { body = response } end
  return response
end

function is_node(name)
  for _, node in ipairs(nodes) do
    if node == name then return true end
  end
  return false
end

local function notify(watcher, subject)
  if not watcher.pattern or matches(subject, watcher.pattern) then watcher.handler(subject) end
end

local function actor_of(kind, subject)
  if kind == "send" then return subject.src end
  if kind == "receive" then return subject.dest end
  return subject or nodes[1]
end

-- Starts the invariants up to a star, and returns the function that checks an event.
return function(star, is_author, report_skipped)
  for _, each in ipairs(rules) do
    rules.current = each
    if each.star <= star then each.body() end
  end
  return function(kind, subject, time, probe_function)
    time_ns, send_probe = time, probe_function
    if type(subject) == "table" then malformed.remember(subject) end
    if to_script and type(subject) == "table" then
      local is_ok, translated = pcall(to_script, subject)
      if not is_ok then
        local why = type(translated) == "table" and translated.skipped or explain_error(translated)
        for _, each in ipairs(rules) do
          if each.star <= star and not each.is_off then report_skipped(each.title, why) end
          each.is_off = true
        end
      end
      if not (is_ok and translated) then return end
      subject = translated
    end

    for _, watcher in ipairs(watchers[kind]) do
      local current = watcher.rule
      if not current.is_off then
        rules.current, culprit = current, nil
        local is_ok, problem = pcall(notify, watcher, subject)
        -- An error in the script means that the program has messages of its own design.
        current.is_off = not is_ok
        local text = type(problem) == "table" and problem.failure
        if is_author and not is_ok and type(problem) ~= "table" then
          text = "The invariant itself failed: " .. tostring(problem)
        elseif not is_ok and type(problem) ~= "table" then
          report_skipped(current.title, explain_error(problem))
        elseif not is_ok and problem.skipped then
          report_skipped(current.title, problem.skipped)
        end
        if text then
          local node = tostring(culprit or actor_of(kind, subject))
          return { node = node, title = current.title, text = text, hint = current.hint or "" }
        end
      end
    end
  end
end
