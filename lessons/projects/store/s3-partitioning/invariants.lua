invariant("Every operation on a key is forwarded to the same server.", function()
  hint [[Does a key's owner depend only on the key and the servers' names? It must not change when a
    server fails or restarts, because no other server has the data.]]
  local owners = {}
  on_send({ path = "/internal/execute", body = {} }, function(message)
    local key = message.body.key
    if not key then
      skip("A forwarded operation has no field `key`. Send its key in that field.")
    end
    owners[key] = owners[key] or message.dest
    check(owners[key] == message.dest, "%s forwarded the key %s to %s, but it went to %s before.",
      message.src, key, message.dest, owners[key])
  end)
end)
