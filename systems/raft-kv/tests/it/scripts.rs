//! Lua scripts: their limits, and recognition of those that release or extend a lock.

use squall_raft::Index;
use squall_raft_kv::message::{Command, Dialect, Redis};
use squall_raft_kv::script::{LockAction, infer_lock_action, load, lookup};
use squall_raft_kv::state::Store;
use squall_replica::{ApplyContext, Message, State};
use squall_tcp::{DecodeStep, Protocol};

/// Scripts that delete the key if it holds the caller's token, and return the number of deleted
/// keys.
const UNLOCK_SCRIPTS: &[&str] = &[
    "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0",
    "-- give the lock back\nlocal held = redis.call(\"get\", KEYS[1]) -- by whom\n\
     if held and held == ARGV[1] then redis.call(\"unlink\", KEYS[1]); return 1 else return 0 end",
    "local a = ARGV[1]; local v = redis.pcall('get', KEYS[1]);\n\
     if not (v == a) then return 0 elseif v then redis.call('del', KEYS[1]) end; return 1",
];

/// Scripts that must not be recognized: they behave differently in at least one state of the key,
/// or use unsupported features.
const UNRECOGNIZED_SCRIPTS: &[&str] = &[
    "",
    "return 1",
    "return redis.call('del', KEYS[1])",
    "if redis.call('get', KEYS[1]) ~= ARGV[1] then return redis.call('del', KEYS[1]) end return 0",
    "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end return 1",
    "if redis.call('get', KEYS[1]) == ARGV[1] then return 1 else return 0 end",
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[2]) end return 0",
    "if redis.call('get', KEYS[1]) == 'x' then return redis.call('del', KEYS[1]) end return 0",
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], 9) end",
    "redis.call('pexpire', KEYS[1], ARGV[2]) return 1",
    "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('pexpire', KEYS[1], ARGV[2]) end \
     return 1",
    "if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('pexpire', KEYS[1], ARGV[2] + 1) \
     return 1 end return 0",
    "local v = redis.call('get', KEYS[1]) if v == ARGV[1] or v == 'free' then \
     return redis.call('del', KEYS[1]) end return 0",
    "if ARGV[1] ~= '' and redis.call('get', KEYS[1]) == ARGV[1] then \
     return redis.call('del', KEYS[1]) end return 0",
    "if KEYS[1] ~= 'config' and redis.call('get', KEYS[1]) == ARGV[1] then \
     return redis.call('del', KEYS[1]) end return 0",
    "while true do end",
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1])",
    "return 'unfinished",
];

#[test]
fn lock_scripts_are_recognized_by_behavior() {
    for script in UNLOCK_SCRIPTS {
        assert_eq!(
            infer_lock_action(script.as_bytes(), None),
            Some(LockAction::Release),
            "{script}"
        );
    }
    for script in UNRECOGNIZED_SCRIPTS {
        assert_eq!(infer_lock_action(script.as_bytes(), None), None, "{script}");
    }
    let deep = format!("return {}1{}", "(".repeat(1_000), ")".repeat(1_000));
    assert_eq!(infer_lock_action(deep.as_bytes(), None), None);
    assert_eq!(infer_lock_action(&[0xff, 0xfe], None), None);
}

#[test]
fn extend_scripts_add_to_or_replace_the_ttl() {
    let extend = |adds, only_volatile| Some(LockAction::Extend { adds, only_volatile });
    let plain = b"if redis.call('GET', KEYS[1]) == ARGV[1] then \
                  return redis.call('PEXPIRE', KEYS[1], ARGV[2]) else return 0 end";
    assert_eq!(infer_lock_action(plain, None), extend(false, false));
    let checked =
        b"local it = redis.call('get', KEYS[1]) if not it or it ~= ARGV[1] then return 0 \
                    end if tonumber(ARGV[2]) > 0 then redis.call('pexpire', KEYS[1], ARGV[2]) end \
                    return 1";
    assert_eq!(infer_lock_action(checked, None), extend(false, false));
    // The third argument determines whether the time is added to the TTL or replaces it.
    let both = b"if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end \
                 local left = redis.call('pttl', KEYS[1]) if left < 0 then return 0 end \
                 local time = ARGV[2] if ARGV[3] == '0' then time = ARGV[2] + left end \
                 redis.call('pexpire', KEYS[1], time) return 1";
    assert_eq!(infer_lock_action(both, Some(b"0")), extend(true, true));
    assert_eq!(infer_lock_action(both, Some(b"1")), extend(false, true));
}

#[test]
fn a_loaded_script_is_found_by_its_hash() {
    // The output of `printf 'return 71' | sha1sum`. No other test loads this script.
    let hash = "06b555ee214f71a214c48a849fe0110dabba4a4d";
    assert_eq!(lookup(hash.as_bytes()), None);
    assert_eq!(load(b"return 71"), hash);
    assert_eq!(lookup(hash.to_uppercase().as_bytes()), Some(b"return 71".to_vec()));
}

/// A trial has a short time limit. Without the guards, these would hang or crash.
#[test]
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
        assert_eq!(infer_lock_action(script.as_bytes(), None), None, "{script}");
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
