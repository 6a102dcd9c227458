-- Settings for `.ci/run lua-style`.

-- Both interpreters are Lua 5.1 with only the base, string, table and math libraries.
std = "lua51"
not_globals = { "arg", "debug", "io", "module", "os", "package", "require" }
max_line_length = 100

-- Defined by the Rust code in crates/squall-learn/src/rules.
stds.values = { read_globals = { "include", "is_list", "list", "null", "parse_json", "show" } }
stds.native = {
  read_globals = { "address", "append_file", "from_scratch", "is_virtual", "now", "peer" },
}

local common = {
  "check", "equal", "exclude", "fail", "hint", "is_number", "matches", "rule", "skip",
}
local prelude = {
  "call", "clear", "connect", "crash_during_recovery", "highlight", "kill", "note", "on", "receive",
  "receive_all", "reply", "request", "restart", "send", "sleep", "start",
}
local monitor = {
  "blame", "invariant", "is_node", "now", "on_end", "on_kill", "on_receive", "on_request",
  "on_send", "probe",
}
local generators = {
  "edge_integers", "edge_pairs", "edge_texts", "edge_values", "lose_replies", "retry_ages",
}
local sockets = { "show_bytes", "tcp_connect", "tcp_listen" }
stds.common = { read_globals = common }
stds.monitor = { read_globals = { "arguments", "nodes", unpack(monitor) } }
stds.prelude = { read_globals = prelude }
stds.generators = { read_globals = generators }
stds.sockets = { read_globals = sockets }

-- `host` and `rules` connect the prelude to the Rust code, and are not part of the lessons' API.
files["crates/squall-learn/src/rules/common.lua"] = {
  std = "+values",
  globals = { "rules", unpack(common) },
}
files["crates/squall-learn/src/rules/monitor.lua"] = {
  std = "+values+common",
  globals = { "rules", unpack(monitor) },
  read_globals = { "nodes" },
}
files["crates/squall-learn/src/rules/prelude.lua"] = {
  std = "+values+common+native",
  globals = prelude,
  read_globals = {
    host = {
      fields = {
        "connect", "erase", "is_service", "kill", "receive", "record", "request", "respond", "send",
        "highlight", "snapshot", "start", "tear",
      },
    },
  },
}

files["crates/squall-learn/src/rules/generators.lua"] = {
  std = "+values+common+native+prelude",
  globals = generators,
}
files["crates/squall-learn/src/rules/sockets.lua"] = {
  std = "+values+common+native+prelude",
  globals = sockets,
  read_globals = { "host.record", "host.tcp_connect", "host.tcp_listen" },
}

files["lessons/**/invariants.lua"] = { std = "+values+common+monitor" }
files["lessons/**/rules.lua"] = { std = "+values+common+native+prelude+generators+sockets" }

-- The peers acknowledge votes with `host.send`, because `reply` would record each as a step.
files["lessons/32-byzantine-faults"] = { read_globals = { "host.send" } }

-- The sandbox removes `string.dump` and guards `table.insert` before any script runs.
files["systems/raft-kv/src/script/sandbox.lua"] = { globals = { "string.dump", "table.insert" } }
files["systems/raft-kv/src/script/guards.lua"] = { globals = { "string", "table" } }
