-- The rules play lin-kv and the disks of n2 and n3. The peers never repair anything.

local SIZES = { 127, 128, 129, 301 }
-- For each peer and chunk name, the `put_piece` request. Its piece is in `hex` or in `piece`.
local disks, store, files = { n2 = {}, n3 = {} }, {}, {}

local function serve_index(message)
  local body, old = message.body, store[message.body.key]
  if body.type == "write" then
    store[body.key] = body.value
  elseif old == nil and not body.create_if_not_exists then
    return reply(message, { type = "error", code = 20 })
  elseif body.type == "cas" then
    if old ~= nil and not equal(old, body.from) then
      return reply(message, { type = "error", code = 22 })
    end
    store[body.key] = body.to
  end
  reply(message, { type = body.type .. "_ok", value = body.type == "read" and old or nil })
end

local function serve_disk(message)
  local body, disk = message.body, disks[message.dest]
  if body.type == "put_piece" then
    disk[body.name] = body
    reply(message, { type = "put_piece_ok" })
  elseif body.type == "get_piece" then
    local found = disk[body.name] or {}
    reply(message, { type = "get_piece_ok", hex = found.hex or null, piece = found.piece or null })
  else
    skip("The node sends its peers messages other than put_piece and get_piece.")
  end
end

local function begin()
  on({ dest = "lin-kv" }, serve_index)
  on(function(message) return disks[message.dest] and not message.body.in_reply_to end, serve_disk)
  start()
  files = edge_texts(function(text) return #text <= 2 end)
  for _, size in ipairs(SIZES) do
    files[#files + 1] = ("The quick brown fox " .. size):rep(20):sub(-size)
  end
  -- These bytes look like padding.
  files[#files + 1] = "\0a \0\0"
  for key in ipairs(files) do
    local response = call("c1", { type = "write", key = key, tag = key, data = files[key] })
    if response.type ~= "write_ok" then skip("The node needs more than the starter's disks.") end
  end
end

-- Flips a bit in the first or the last byte of a piece.
local function flipped(stored, is_last)
  local function flip(byte) return byte + 1 - byte % 2 * 2 end
  if stored.hex then
    local function flip_hex(byte) return ("%02x"):format(flip(tonumber(byte, 16))) end
    return { hex = (stored.hex:gsub(is_last and "..$" or "^..", flip_hex)) }
  end
  if type(stored.piece) ~= "table" then skip("A piece has another form than in the starter.") end
  local piece = list { unpack(stored.piece) }
  local index = is_last and #piece or 1
  piece[index] = piece[index] and flip(piece[index])
  return { piece = piece }
end

local function damage(name, how)
  note(("the disk of %s is damaged: %s"):format(name, how))
  highlight()
  if name == "n1" then return call("c1", { type = "damage", how = how }) end
  local damaged = {}
  for chunk, stored in pairs(how == "flip" and disks[name] or {}) do
    damaged[chunk] = flipped(stored, name == "n2")
  end
  disks[name] = damaged
end

local function own_piece(chunk)
  local response = call("n2", { type = "get_piece", name = chunk })
  return show(response.hex or response.piece)
end

for _, name in ipairs { "n1", "n2", "n3" } do
  rule("Every file survives damage to the disk of " .. name .. ".", function()
    hint [[Can a load do without any one piece, whether it is missing or corrupt? Does it return
      exactly the stored bytes, for any length and content?]]
    begin()
    for _, how in ipairs { "flip", "wipe" } do
      damage(name, how)
      for key, data in ipairs(files) do
        local response = call("c1", { type = "read", key = key })
        check(response.type == "read_ok", "After a %s on %s, file %s is lost.", how, name, key)
        check(response.data == data, "After a %s on %s, file %s is corrupt.", how, name, key)
      end
    end
  end)
end

rule("A read fails rather than return corrupt data.", function()
  hint [[Is every byte that a load uses covered by a checksum? What does it do if too few pieces are
    intact?]]
  begin()
  for _, name in ipairs { "n3", "n2", "n1" } do
    damage(name, "flip")
    for key, data in ipairs(files) do
      local response = receive(request("c1", { type = "read", key = key }))
      check(not response or response.body.type == "error" or response.body.data == data,
        "A read of file %s returned bytes that no client wrote.", key)
    end
  end
end)

rule("A piece is repaired within ten seconds, however often it is damaged.", function()
  hint [[Does every pass of the repair read and verify the piece again, even if it was intact or
    repaired before?]]
  begin()
  local originals, chunks = {}, {}
  for chunk in pairs(disks.n2) do originals[chunk] = own_piece(chunk) end
  -- Another design may leave the repair of this node's pieces to its peers.
  damage("n1", "wipe")
  sleep(30)
  for chunk, piece in pairs(originals) do
    if piece ~= "null" and own_piece(chunk) == piece then chunks[#chunks + 1] = chunk end
  end
  table.sort(chunks)
  for round, how in ipairs { "wipe", "flip", "flip", "wipe" } do
    damage("n1", how)
    sleep(10)
    for _, chunk in ipairs(chunks) do
      check(own_piece(chunk) == originals[chunk],
        "10 s after damage number %s, a %s, the node has not repaired its piece of chunk %s.",
        round + 1, how, chunk)
    end
  end
end)

rule("A write succeeds only once another disk has its pieces.", function()
  hint "Do you wait for the pieces to be stored? What happens to the write if that fails?"
  begin()
  note("n2 and n3 stop responding")
  on(function(message) return disks[message.dest] end, function() end)
  local pending = request("c1", { type = "write", key = 99, tag = 99, data = "only one copy" })
  check(not matches(receive(pending, is_virtual and 20 or 2), { body = { type = "write_ok" } }),
    "The write succeeded, although the file would not survive the loss of n1's disk.")
end)
