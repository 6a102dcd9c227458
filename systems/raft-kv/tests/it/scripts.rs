//! Lua scripts: their cache, their limits and their effects.

use squall_raft::Index;
use squall_raft_kv::message::{Command, Dialect, Redis};
use squall_raft_kv::script::{load, lookup};
use squall_raft_kv::state::Store;
use squall_replica::{ApplyContext, Message, State};
use squall_tcp::{DecodeStep, Protocol};

#[test]
fn a_loaded_script_is_found_by_its_hash() {
    // The output of `printf 'return 71' | sha1sum`. No other test loads this script.
    let hash = "06b555ee214f71a214c48a849fe0110dabba4a4d";
    assert_eq!(lookup(hash.as_bytes()), None);
    assert_eq!(load(b"return 71"), hash);
    assert_eq!(lookup(hash.to_uppercase().as_bytes()), Some(b"return 71".to_vec()));
}

/// Without the guards, these would hang or crash.
#[test]
#[ignore = "slow: most of the scripts use their whole time limit"]
fn neither_error_handlers_nor_library_functions_escape_the_time_limit() {
    for script in [
        "while true do pcall(function() while true do end end) end",
        "while true do xpcall(error, function() while true do end end) end",
        "while true do string.rep('', 2^31 - 1) end",
        "while true do pcall(table.insert, {}, -2^31, 1) end",
        "local t = setmetatable({}, { __index = table.maxn }) for i = 1, 1e4 do t[i] = i end \
         string.gsub(('x'):rep(1e5), '.', t)",
        "return unpack({}, -2, 2^31 - 1)",
        "local t, s = {}, ('x'):rep(1e6) for i = 1, 1e5 do t[i] = s end table.sort(t)",
    ] {
        let request = script_command(script);
        let mut effects = request.clone();
        Store::default().evaluate(AT, &mut effects);
        assert_ne!(effects, request, "{script}");
    }
}

const AT: ApplyContext = ApplyContext { index: Index(1), time_ms: 0 };

fn script_command(source: &str) -> Command {
    let line = format!("EVALSHA {} 0\r\n", load(source.as_bytes()));
    match Redis.decode(&mut Dialect::default(), line.as_bytes()) {
        DecodeStep::Ask { request: Message::Client(command), .. } => command,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_short_script_leaves_the_fork_as_its_effects_leave_a_replica() {
    let command = script_command("redis.call('incr', 'n') redis.call('expire', 'n', 60)");
    let mut fork = Store::default();
    let mut replica = Store::default();
    for _ in 0..3 {
        // An attempt can run out of CPU time, and its fork is then discarded.
        let before = fork.clone();
        let attempt = |_| {
            fork = before.clone();
            fork.evaluate_in_place(AT, &command)
        };
        let (effects, _) = (0..100).find_map(attempt).unwrap();
        replica.apply(AT, &effects).unwrap();
        assert_eq!(fork, replica);
    }
    assert_eq!(replica.expiring_keys_count(), 1);
}

#[test]
fn a_runaway_script_leaves_the_thread_of_its_member() {
    for source in [
        "while true do pcall(function() while true do end end) end",
        "local s = 'x' while true do s = s .. s end",
        "pcall(string.find, 'a', 'a*')",
        "return ('a'):match('a*')",
        "table.insert({}, -2^24, 1)",
        "redis.pcall('setrange', 'k', 1e6, 'x')",
    ] {
        let result = Store::default().evaluate_in_place(AT, &script_command(source));
        assert_eq!(result, None, "{source}");
    }
}
