-- Inspects the disks with the starter's `get_piece`, so any node may repair a piece, in any way.

local SETTLE = 1 -- seconds for a write to store all pieces of a chunk
local DEADLINE = 10.5 -- seconds for a repair, including its messages
local ADVICE = "Keep the starter's disk, with its put_piece and get_piece messages."

local has_found_piece = false

-- Returns a node's piece as JSON, or nil if it has none.
local function piece_of(node, chunk)
  local response = probe(node, { type = "get_piece", name = chunk.name })
  if not matches(response, { type = "get_piece_ok" }) then
    skip("squall could not inspect a disk. Respond to get_piece at once, and run in virtual time, "
      .. "as the starter does.")
  end

  local piece = response.hex or response.piece or null
  has_found_piece = has_found_piece or piece ~= null
  return piece ~= null and show(piece) or nil
end

-- Returns a chunk's pieces by node, and their number, without the one that is known to be corrupt.
local function intact_pieces(chunk)
  local pieces, count = {}, 0
  for _, node in ipairs(nodes) do
    local piece = piece_of(node, chunk)
    if piece and not (node == chunk.damaged_node and piece == chunk.damaged_piece) then
      pieces[node] = piece
      count = count + 1
    end
  end
  return pieces, count
end

invariant("Every node's pieces are repaired within ten seconds.", function()
  hint [[Does every pass of the repair verify every chunk, on every node? Does it replace corrupt
    pieces as well as missing ones?]]
  local chunks, is_known, is_removed = {}, {}, {}
  local damage -- the latest one, until its repair has been checked

  local function for_live_chunks(visit)
    for _, chunk in ipairs(chunks) do
      if not is_removed[chunk.name] then visit(chunk) end
    end
  end

  on_send({ body = { type = "put_piece" } }, function(message)
    local name = message.body.name or skip("A put_piece request has no name. " .. ADVICE)
    if not is_known[name] then chunks[#chunks + 1] = { name = name, created = now() } end
    is_known[name] = true
  end)

  on_send({ body = { type = "remove_pieces", names = {} } }, function(message)
    for _, name in ipairs(message.body.names) do is_removed[name] = true end
  end)

  -- A probe runs after the node has handled the message, so it sees the damage.
  on_receive({ body = { type = "damage" } }, function(message)
    damage = { node = message.dest, how = message.body.how, time = now() }
    for_live_chunks(function(chunk)
      local piece = piece_of(damage.node, chunk)
      chunk.is_unverified = not chunk.pieces
      chunk.damaged_node = chunk.pieces and piece ~= chunk.pieces[damage.node] and damage.node
      chunk.damaged_piece = piece
    end)
  end)

  on_send(function(message) return not is_node(message.dest) end, function()
    local is_due = damage and now() - damage.time > DEADLINE
    for_live_chunks(function(chunk)
      if is_due and chunk.damaged_node then
        local _, count = intact_pieces(chunk)
        blame(damage.node)
        check(count >= chunk.count, "10 s after a %s on %s, chunk %s has only %s of its %s pieces.",
          damage.how, damage.node, chunk.name, count, chunk.count)
      elseif not chunk.pieces and not chunk.is_unverified and now() - chunk.created > SETTLE then
        chunk.pieces, chunk.count = intact_pieces(chunk)
      end
    end)
    if is_due then damage = nil end
  end)

  on_end(function()
    if not has_found_piece then skip("squall found no piece on any disk. " .. ADVICE) end
  end)
end)
