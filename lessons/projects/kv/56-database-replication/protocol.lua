-- The bodies of those rules of "A key-value server" that apply to a cluster of one node. Including
-- this file adds no rule.

local settings = include "key-value-server"

-- These need values of 1 MiB, the format of commands.log, hours with a running node, or a cluster
-- of their own.
exclude "Keys and values may contain any bytes, and be empty or large."
exclude "A client that stalls in the middle of a command does not affect others."
exclude "A client may disconnect at any time, and its incomplete command has no effect."
exclude "A client that does not read its replies is paused, and others are not."
exclude "Every acknowledged change survives repeated restarts."
exclude "A change that a restarted server has revealed survives a power loss."
exclude "Recovery keeps every complete record, and removes a torn one."
exclude "On real threads, concurrent commands are atomic and logged in order."

return {
  settings = settings,
  replies = exclude "Each command has the specified reply, whatever the case of its name.",
  errors = exclude "An invalid command gets one error, changes nothing, and keeps its connection.",
  splitting = exclude "A command may be split after any byte.",
  pipelining = exclude "Pipelined commands take effect, and get their replies, in order.",
  many_clients = exclude "Many clients can be connected at once, and share the same keys.",
  malformed_input = exclude "Malformed input closes its connection, and no other.",
  atomicity = exclude "Commands from different clients are atomic.",
}
