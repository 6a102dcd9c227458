-- The workload's checker orders the events in the diaries, but cannot see which letters arrived.

invariant("A node records every letter that reaches it.", function()
  hint [[An arrival is an event even if the letter is late, or its clock is behind. In which cases
    does your node not record a letter?]]
  local recipients, arrivals = {}, {}
  on_receive({ body = { letter = is_number } }, function(message)
    local body = message.body
    if body.type == "post" then recipients[body.letter] = body.to end
    if body.type == "letter" and recipients[body.letter] == message.dest then
      table.insert(arrivals, body.letter)
    end
  end)

  local function check_diary(node, events)
    local recorded = {}
    for _, event in ipairs(events) do
      if event[1] == "got" then recorded[event[2]] = true end
    end
    if next(recorded) and #arrivals == 0 then
      skip("A diary lists letters, but no message of the type letter delivered them. "
        .. "Keep that type and its field letter, as in the starter.")
    end

    blame(node)
    for _, letter in ipairs(arrivals) do
      check(recipients[letter] ~= node or recorded[letter],
        "Letter %s reached %s, but is not in its diary.", letter, node)
    end
  end

  on_end(function()
    for _, node in ipairs(nodes) do
      local diary = probe(node, { type = "diary" })
      if not diary then
        skip("A node runs in real time, or did not respond to diary at once. "
          .. "Use squall's library without threads, and reply in the handler itself.")
      end
      if type(diary.events) == "table" then check_diary(node, diary.events) end
    end
  end)
end)
