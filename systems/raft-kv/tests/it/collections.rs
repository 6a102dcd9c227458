//! Lists, hashes, sets and sorted sets in the state machine: snapshots and large collections.
//! Compatibility with Redis is tested in `tests/real`.

use std::collections::BTreeSet;

use squall_node::{Form, Wire};
use squall_raft_kv::message::Word;
use squall_raft_kv::state::Store;
use squall_raft_kv::words::{Change, Kind, Question, Reply, Score};
use squall_replica::State;

use crate::store::{at, read, written};

fn words(line: &str) -> Vec<Vec<u8>> {
    line.split(' ').map(|word| word.as_bytes().to_vec()).collect()
}

fn change(store: &mut Store, line: &str) -> Reply {
    match store.apply(at(0), &Word::Change(Change::Call(words(line)))) {
        Ok(Word::Reply(reply)) => reply,
        other => panic!("{line}: {other:?}"),
    }
}

fn look(store: &Store, line: &str) -> Reply {
    match Store::query(store, &Question::Call(words(line))) {
        Ok(Word::Reply(reply)) => reply,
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
        change(&mut store, line);
    }
    let copy = read(&written(&store));
    assert_eq!((&copy, copy.digest()), (&store, store.digest()));
    assert_eq!(look(&copy, "lrange list 0 -1"), look(&store, "lrange list 0 -1"));
    let score = |number: f64| Reply::Score(Score::of(number).expect("a number"));
    assert_eq!(look(&copy, "zscore sorted less"), score(-1.5));
    assert_eq!(look(&copy, "hget hash other"), Reply::Value(b"7".to_vec()));
    // The original and the restored copy must behave identically.
    let [mut store, mut copy] = [store, copy];
    for line in ["spop set 2", "sadd new x", "rpop list"] {
        assert_eq!(change(&mut store, line), change(&mut copy, line), "{line}");
    }
    assert_eq!(written(&store), written(&copy));
}

/// Later commands free its elements incrementally, but they are invisible in the meantime.
#[test]
fn large_collection_disappears_immediately() {
    let mut store = Store::default();
    for n in 0..3_000 {
        change(&mut store, &format!("sadd many {n}"));
    }
    let full = written(&store).len();
    store.apply(at(0), &Word::Del(vec![b"many".to_vec()])).expect("it is there");
    assert_eq!(look(&store, "scard many"), Reply::Number(0));
    assert!(written(&store).len() > full / 2);
    for _ in 0..20 {
        change(&mut store, "sadd many new");
    }
    assert!(written(&store).len() < 200, "{}", written(&store).len());
    assert_eq!(look(&store, "smembers many"), Reply::Set(vec![b"new".to_vec()]));
}

#[test]
fn hash_scan_finds_every_field_present_throughout() {
    let mut store = Store::default();
    for n in 0..2_000 {
        change(&mut store, &format!("hset many {n} v"));
    }
    let (mut cursor, mut found, mut pages) = (0, BTreeSet::new(), 0);
    loop {
        let page = look(&store, &format!("hscan many {cursor} match *[05] count 10"));
        let Reply::Page(next, names) = page else { panic!("{page:?}") };
        found.extend(names.into_iter().step_by(2));
        (cursor, pages) = (next, pages + 1);
        change(&mut store, &format!("hdel many {}", pages * 10 + 1));
        change(&mut store, &format!("hset many new{pages} v"));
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
    let score = Score::of(-0.5).expect("a number");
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
        let word = Word::Reply(reply);
        let mut body = Vec::new();
        word.encode(&mut body);
        assert_eq!(Word::decode(&word.name(), Form::Binary, &body).as_ref(), Ok(&word));
    }
}

/// A member that has restored a snapshot has its elements in other leaves than the leader.
#[test]
fn random_pops_do_not_depend_on_how_a_set_was_built() {
    let mut store = Store::default();
    for n in 0..3_000 {
        change(&mut store, &format!("sadd many {n}"));
        change(&mut store, &format!("srem many {}", n * 7 % 1_000));
    }
    let mut copy = read(&written(&store));
    for line in ["spop many", "spop many 3", "spop many 700"].repeat(5) {
        assert_eq!(change(&mut store, line), change(&mut copy, line), "{line}");
    }
    assert_eq!(look(&store, "scard many"), Reply::Number(0));
}
