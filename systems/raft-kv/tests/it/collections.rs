//! Lists, hashes, sets and sorted sets in the state machine: snapshots and large collections.
//! Compatibility with Redis is tested in `tests/real`.

use std::collections::BTreeSet;

use squall_node::{Form, Wire};
use squall_raft_kv::message::Command;
use squall_raft_kv::operations::{Change, Kind, Query, Reply, Score};
use squall_raft_kv::state::Store;
use squall_replica::State;

use crate::store::{apply_context_at, read_snapshot, write_snapshot};

fn split_args(line: &str) -> Vec<Vec<u8>> {
    line.split(' ').map(|word| word.as_bytes().to_vec()).collect()
}

fn execute_write(store: &mut Store, line: &str) -> Reply {
    match store.apply(apply_context_at(0), &Command::Change(Change::Call(split_args(line)))) {
        Ok(Command::Reply(reply)) => reply,
        other => panic!("{line}: {other:?}"),
    }
}

fn execute_read(store: &Store, line: &str) -> Reply {
    match Store::query(store, &Query::Call(split_args(line))) {
        Ok(Command::Reply(reply)) => reply,
        other => panic!("{line}: {other:?}"),
    }
}

#[test]
fn snapshot_preserves_all_collection_types() {
    let mut store = Store::default();
    for line in [
        "rpush list b c",
        "lpush list a",
        "hset hash name value other 7",
        "sadd set x y z",
        "zadd sorted 2 two -1.5 less 1e3 more",
        "sadd gone x",
        "spop gone",
    ] {
        execute_write(&mut store, line);
    }
    let copy = read_snapshot(&write_snapshot(&store));
    assert_eq!((&copy, copy.digest()), (&store, store.digest()));
    assert_eq!(execute_read(&copy, "lrange list 0 -1"), execute_read(&store, "lrange list 0 -1"));
    let score = |number: f64| Reply::Score(Score::from_f64(number).expect("a number"));
    assert_eq!(execute_read(&copy, "zscore sorted less"), score(-1.5));
    assert_eq!(execute_read(&copy, "hget hash other"), Reply::Value(b"7".to_vec()));
    // The original and the restored copy must behave identically.
    let [mut store, mut copy] = [store, copy];
    for line in ["spop set 2", "sadd new x", "rpop list"] {
        assert_eq!(execute_write(&mut store, line), execute_write(&mut copy, line), "{line}");
    }
    assert_eq!(write_snapshot(&store), write_snapshot(&copy));
}

/// Later commands free its elements incrementally, but they are invisible in the meantime.
#[test]
fn large_collection_disappears_immediately() {
    let mut store = Store::default();
    for n in 0..3_000 {
        execute_write(&mut store, &format!("sadd many {n}"));
    }
    let full = write_snapshot(&store).len();
    store.apply(apply_context_at(0), &Command::Del(vec![b"many".to_vec()])).expect("it is there");
    assert_eq!(execute_read(&store, "scard many"), Reply::Number(0));
    assert!(write_snapshot(&store).len() > full / 2);
    for _ in 0..20 {
        execute_write(&mut store, "sadd many new");
    }
    assert!(write_snapshot(&store).len() < 200, "{}", write_snapshot(&store).len());
    assert_eq!(execute_read(&store, "smembers many"), Reply::Set(vec![b"new".to_vec()]));
}

#[test]
fn hash_scan_finds_every_field_present_throughout() {
    let mut store = Store::default();
    for n in 0..2_000 {
        execute_write(&mut store, &format!("hset many {n} v"));
    }
    let (mut cursor, mut found, mut pages) = (0, BTreeSet::new(), 0);
    loop {
        let page = execute_read(&store, &format!("hscan many {cursor} match *[05] count 10"));
        let Reply::Page(next, names) = page else { panic!("{page:?}") };
        found.extend(names.into_iter().step_by(2));
        (cursor, pages) = (next, pages + 1);
        execute_write(&mut store, &format!("hdel many {}", pages * 10 + 1));
        execute_write(&mut store, &format!("hset many new{pages} v"));
        if next == 0 {
            break;
        }
    }
    assert!((30..80).contains(&pages), "{pages}");
    let is_there = |n: u32| found.contains(n.to_string().as_bytes());
    assert!((0..2_000).step_by(5).all(is_there));
}

#[test]
fn replies_round_trip() {
    let score = Score::from_f64(-0.5).expect("a number");
    let bytes = || b"a\0b".to_vec();
    for reply in [
        Reply::Nothing,
        Reply::NoList,
        Reply::Done,
        Reply::Number(-3),
        Reply::Type(Kind::SortedSet),
        Reply::Score(score),
        Reply::List(vec![Reply::Value(bytes()), Reply::Nothing]),
        Reply::Set(vec![bytes()]),
        Reply::Pairs(vec![(bytes(), Vec::new())]),
        Reply::Scores(vec![(bytes(), score)]),
        Reply::Page(7, vec![bytes(), bytes()]),
    ] {
        let word = Command::Reply(reply);
        let mut body = Vec::new();
        word.encode(&mut body);
        assert_eq!(Command::decode(&word.name(), Form::Binary, &body).as_ref(), Ok(&word));
    }
}

/// A member that has restored a snapshot has its elements in other leaves than the leader.
#[test]
fn random_pops_do_not_depend_on_how_a_set_was_built() {
    let mut store = Store::default();
    for n in 0..3_000 {
        execute_write(&mut store, &format!("sadd many {n}"));
        execute_write(&mut store, &format!("srem many {}", n * 7 % 1_000));
    }
    let mut copy = read_snapshot(&write_snapshot(&store));
    for line in ["spop many", "spop many 3", "spop many 700"].repeat(5) {
        assert_eq!(execute_write(&mut store, line), execute_write(&mut copy, line), "{line}");
    }
    assert_eq!(execute_read(&store, "scard many"), Reply::Number(0));
}
