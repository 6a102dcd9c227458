//! Inline attempts, and the limits that must not stop a script halfway.

use squall_node::Random;
use squall_raft_kv::state::Store;
use squall_replica::State;

use super::{AT, below, call, execute, parse_words};

/// Each of these continues a script that has read the list `jobs` and deleted its key.
const ENDINGS: &[&str] = &[
    "return redis.call('RPUSH', 'to', unpack(jobs))",
    "return {pcall(function() return redis.call('RPUSH', 'to', unpack(jobs)) end)}",
    "if not pcall(string.byte, jobs[1], 1, -1) then error({err = 'MINE'}) end",
    "return {xpcall(function() return select('#', unpack(jobs)) end, function() return 0 end)}",
    "local function sum(n) return n > 0 and n + sum(n - 1) or 0 end return sum(#jobs)",
    "return {pcall(cjson.encode, {jobs[1], #jobs, -0, 1e14, 1e14 - 1})}",
    "return #cmsgpack.unpack(cmsgpack.pack({unpack(jobs, 1, 9)}))",
    "local t = {} for i = 1, 9 do table.insert(t, jobs[i]) end return table.concat(t)",
    "return {['dou' .. 'ble'] = #jobs}",
];

fn eval(store: &mut Store, source: &str) -> String {
    let mut command = parse_words(&["EVAL", source, "0"]);
    store.evaluate(AT, &mut command);
    String::from_utf8_lossy(&execute(store, &command)).into_owned()
}

#[test]
fn a_script_that_fills_its_inline_memory_does_not_stop_halfway() {
    let mut random = Random::new(1);
    let mut completed = 0;
    let mut discarded = 0;
    for round in 0..600 {
        let count = 20 + below(&mut random, 200);
        let total = if round % 10 == 0 { 1_000 } else { 105_000 + below(&mut random, 35_000) };
        let jobs = (0..count).map(|job| format!(" {round}:{job:x<0$}", total / count));
        let mut store = Store::default();
        call(&mut store, &format!("RPUSH from{}", jobs.collect::<String>()));

        let ending = ENDINGS[round % ENDINGS.len()];
        let source = format!(
            "local jobs = redis.call('LRANGE', 'from', 0, -1) redis.call('DEL', 'from') {ending}"
        );
        let mut command = parse_words(&["EVAL", &source, "0"]);

        // A new thread has a new interpreter, whose stack has yet to grow.
        let mut fork = store.clone();
        let attempt = || {
            Store::default().evaluate_in_place(AT, &parse_words(&["EVAL", "return 1", "0"]));
            fork.evaluate_in_place(AT, &command)
        };
        let Some((effects, _)) = std::thread::scope(|it| it.spawn(attempt).join().unwrap()) else {
            discarded += 1;
            continue;
        };

        store.evaluate(AT, &mut command);
        execute(&mut store, &command);
        assert!(effects == command && fork == store, "{count} jobs, {total} bytes: {ending}");
        completed += 1;
    }
    assert!(completed > 0 && discarded > 0, "the sizes are on both sides of the limit");
}

#[test]
fn a_limit_that_redis_lacks_undoes_the_script_even_if_it_is_caught() {
    for step in [
        "cmsgpack.unpack(('\\145'):rep(200) .. '\\1')",
        "cmsgpack.unpack(('\\1'):rep(7950))",
        "struct.unpack(('b'):rep(7950), ('x'):rep(7950))",
        "local s = ('x'):rep(1e6) local t = {} for i = 1, 40 do t[i] = s end cmsgpack.pack(t)",
    ] {
        let mut store = Store::default();
        let reply =
            eval(&mut store, &format!("redis.call('SET', 'k', 1) pcall(function() {step} end)"));
        assert!(reply.contains("had no effect"), "{step}: {reply}");
        assert_eq!(store.keys_count(), 0);
    }
}

#[test]
fn libraries_can_be_listed_but_not_changed() {
    let mut store = Store::default();
    let find = "for name, it in pairs(math) do if it == math.floor then return name end end";
    assert_eq!(eval(&mut store, find), "$5\r\nfloor\r\n");
    assert_eq!(eval(&mut store, "return next(bit) and rawget(_G, 'redis') == redis"), ":1\r\n");

    let change = "local _, library = pairs(math) library.floor = nil";
    assert!(eval(&mut store, change).contains("readonly table"));
    assert!(eval(&mut store, "pairs(nil)").contains("user_script:1: bad argument #1 to 'pairs'"));
}
