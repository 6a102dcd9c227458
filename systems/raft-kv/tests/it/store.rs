//! Tests the state machine in isolation: expiry and snapshots.

use squall_node::{Bytes, Refusal, Wire};
use squall_raft::Index;
use squall_raft_kv::message::Command;
use squall_raft_kv::operations::{Change, ExpireCondition, Expiry, Query, Transaction, TypeFilter};
use squall_raft_kv::state::Store;
use squall_replica::{ApplyContext, SnapshotSource, State};

pub(crate) fn apply_context_at(time_ms: u64) -> ApplyContext {
    ApplyContext { index: Index(1), time_ms }
}

fn set_command(key: &str, value: &str, ms: Option<u64>) -> Command {
    let (key, value) = (key.into(), value.into());
    let expiry = ms.map_or(Expiry::Never, |ms| Expiry::After { ms, unix_ms: 7_000 + ms });
    Command::Change(Change::Set { key, value, only_if: None, expiry, gives_old: false })
}

fn get(store: &Store, key: &str) -> Option<Vec<u8>> {
    match Store::query(&store.view(), &Query::Get(key.into())) {
        Ok(Command::Value(value)) => value,
        other => panic!("{other:?} is no value"),
    }
}

pub(crate) fn write_snapshot(store: &Store) -> Vec<u8> {
    let mut bytes = Vec::new();
    Store::snapshot(&store.view(), &mut |piece| bytes.extend(piece));
    bytes
}

pub(crate) fn read_snapshot(bytes: &[u8]) -> Store {
    let mut pieces = bytes.chunks(5).map(Bytes::from);
    Store::restore(&mut SnapshotSource::new(&mut || pieces.next())).expect("a snapshot")
}

#[test]
fn expired_key_is_invisible_before_it_is_removed() {
    let mut store = Store::default();
    store.apply(apply_context_at(100), &set_command("k", "v", Some(50))).unwrap();
    store.apply(apply_context_at(100), &set_command("other", "v", None)).unwrap();
    assert_eq!(store.deadline(), Some(150));
    store.apply(apply_context_at(149), &set_command("other", "v", None)).unwrap();
    assert_eq!(get(&store, "k"), Some(b"v".to_vec()));
    // Another command advances the time, without a tick to remove the key.
    store.apply(apply_context_at(150), &set_command("other", "v", None)).unwrap();
    assert_eq!(get(&store, "k"), None);
    assert_eq!(Store::query(&store, &Query::DbSize), Ok(Command::Changed(1)));
    let is_new = Command::Set { key: b"k".to_vec(), value: b"new".to_vec(), only_if: Some(false) };
    assert_eq!(store.apply(apply_context_at(150), &is_new), Ok(Command::Done(true)));
    assert_eq!((store.deadline(), get(&store, "k")), (None, Some(b"new".to_vec())));
}

#[test]
fn recreated_counter_does_not_inherit_the_expiry() {
    let mut store = Store::default();
    store.apply(apply_context_at(0), &set_command("n", "5", Some(10))).unwrap();
    let add = Command::Change(Change::IncrBy { key: b"n".to_vec(), by: 1 });
    assert_eq!(store.apply(apply_context_at(9), &add), Ok(Command::Number(6)));
    assert_eq!(store.deadline(), Some(10));
    assert_eq!(store.apply(apply_context_at(10), &add), Ok(Command::Number(1)));
    assert_eq!(store.deadline(), None);
}

#[test]
fn mass_expiry_is_incremental_but_immediately_visible() {
    let mut store = Store::default();
    for n in 0..12_000 {
        store.apply(apply_context_at(0), &set_command(&n.to_string(), "v", Some(10))).unwrap();
    }
    let mut ticks = 0;
    while store.deadline().is_some_and(|due| due <= 10) {
        store.tick(apply_context_at(10));
        assert_eq!(Store::query(&store, &Query::DbSize), Ok(Command::Changed(0)));
        assert_eq!(get(&read_snapshot(&write_snapshot(&store)), "11999"), None);
        ticks += 1;
    }
    assert_eq!((ticks, write_snapshot(&store)), (3, vec![0; 8]));
}

/// The snapshot format must match that of all earlier versions.
#[test]
fn snapshot_format_without_deadlines_is_unchanged() {
    let mut store = Store::default();
    store.apply(apply_context_at(3), &set_command("key", "value", None)).unwrap();
    let bytes = b"\x01\0\0\0\0\0\0\0\x03\0\0\0key\x05\0\0\0value";
    assert_eq!(write_snapshot(&store), bytes);
    assert_eq!(read_snapshot(bytes), store);
}

#[test]
fn a_snapshot_keeps_deadlines() {
    let mut store = Store::default();
    for n in 0..300_u64 {
        let ms = (n % 3 == 0).then_some(1_000 + n);
        store.apply(apply_context_at(n), &set_command(&n.to_string(), "v", ms)).unwrap();
    }
    let mut restored = read_snapshot(&write_snapshot(&store));
    assert_eq!(restored, store);
    assert_eq!((restored.digest(), restored.deadline()), (store.digest(), store.deadline()));
    let left = Command::Change(Change::Ttl { key: b"3".to_vec(), in_ms: true });
    assert_eq!(restored.apply(apply_context_at(300), &left), Ok(Command::Number(1_003 + 3 - 300)));
}

#[test]
fn scan_finds_every_key_present_throughout() {
    let mut store = Store::default();
    for n in 0..2_000 {
        store.apply(apply_context_at(0), &set_command(&format!("k{n}"), "v", None)).unwrap();
    }
    let (mut cursor, mut found, mut pages) = (0, Vec::new(), 0);
    loop {
        let pattern = Some(b"k*0".to_vec());
        let scan = Query::Scan { cursor, pattern, count: 100, kind: TypeFilter::All };
        let Ok(Command::Page { next, keys }) = Store::query(&store, &scan) else {
            panic!("no page")
        };
        found.extend(keys);
        pages += 1;
        // Add and delete other keys during the scan.
        store.apply(apply_context_at(0), &set_command(&format!("new{pages}"), "v", None)).unwrap();
        store
            .apply(apply_context_at(0), &Command::Del(vec![format!("k{}", pages * 10 + 1).into()]))
            .unwrap();
        assert!(next < 1 << 53);
        cursor = next;
        if cursor == 0 {
            break;
        }
    }
    found.sort();
    let mut all: Vec<Vec<u8>> = (0..200).map(|n| format!("k{}", n * 10).into()).collect();
    all.sort();
    assert_eq!(found, all);
    assert!((19..=22).contains(&pages), "{pages}");
}

#[test]
fn oversized_results_are_refused_without_effect() {
    let mut store = Store::default();
    store.apply(apply_context_at(0), &set_command("k", "v", None)).unwrap();
    let part = Change::SetRange { key: b"k".to_vec(), offset: 8 << 20, part: b"x".to_vec() };
    let refused = store.apply(apply_context_at(0), &Command::Change(part));
    assert!(refused.is_err_and(|refusal: Refusal| refusal.is_state_error()));
    assert_eq!(get(&store, "k"), Some(b"v".to_vec()));
    store.apply(apply_context_at(0), &set_command("long", &"x".repeat(1 << 20), None)).unwrap();
    let many = Query::MGet(vec![b"long".to_vec(); 13]);
    assert!(Store::query(&store, &many).is_err());
    assert!(Store::query(&store, &Query::Keys(vec![b'*'; 2_000])).is_err());
}

#[test]
fn new_messages_round_trip() {
    let (key, expiry) = (b"k".to_vec(), Expiry::After { ms: 5, unix_ms: 6 });
    let pairs = vec![key.clone(), b"v".to_vec()];
    let changes = [
        Change::MSet { pairs, only_new: true },
        Change::IncrBy { key: key.clone(), by: -7 },
        Change::IncrByFloat { key: key.clone(), by: b"1.5".to_vec() },
        Change::Append { key: key.clone(), tail: b"t".to_vec() },
        Change::SetRange { key: key.clone(), offset: 3, part: b"p".to_vec() },
        Change::GetDel(key.clone()),
        Change::GetEx { key: key.clone(), expiry },
        Change::Rename { key: key.clone(), to: b"to".to_vec(), only_new: true },
        Change::FlushAll,
        Change::Expire { key: key.clone(), expiry, when: ExpireCondition::IsVolatileAndSooner },
        Change::Ttl { key: key.clone(), in_ms: true },
        Change::Watch,
    ];
    let questions = [
        Query::Get(key.clone()),
        Query::MGet(vec![key.clone(); 2]),
        Query::Exists(vec![key.clone(); 3]),
        Query::StrLen(key.clone()),
        Query::GetRange { key: key.clone(), first: -2, last: 9 },
        Query::DbSize,
        Query::Type(key.clone()),
        Query::Keys(key.clone()),
        Query::Scan { cursor: 4, pattern: Some(key.clone()), count: 5, kind: TypeFilter::All },
        Query::ExpireTime(key.clone()),
        Query::PExpireTime(key.clone()),
    ];
    let refusal = Refusal { code: 22, text: "no".to_owned() };
    let answers = [
        set_command("k", "v", Some(1)),
        Command::Number(-3),
        Command::Values(vec![None, Some(key.clone())]),
        Command::Type(true),
        Command::Exec(Transaction {
            watched: vec![(key.clone(), 4)],
            words: vec![Command::Get(key.clone()), set_command("k", "v", None)],
        }),
        Command::Refuse("no".to_owned()),
        Command::Results(None),
        Command::Results(Some(vec![Ok(Command::Done(true)), Err(refusal)])),
        Command::Watched(9),
        Command::Page { next: 1, keys: vec![key] },
    ];
    let words = changes.map(Command::Change).into_iter().chain(questions.map(Command::Ask));
    for word in words.chain(answers) {
        let mut body = Vec::new();
        word.encode(&mut body);
        assert_eq!(Command::decode(&word.name(), word.form(), &body), Ok(word));
    }
}

/// Applies `command` between a `WATCH` and its transaction, and checks whether the transaction
/// runs.
#[track_caller]
fn assert_watch_outcome(command: &Command, is_done: bool) {
    let mut store = Store::default();
    assert_eq!(
        store.apply(apply_context_at(0), &set_command("k", "v", Some(100))),
        Ok(Command::Done(true))
    );
    assert_eq!(
        store.apply(apply_context_at(1), &Command::Change(Change::Watch)),
        Ok(Command::Watched(1))
    );
    let later = |index: u64, time_ms: u64| ApplyContext { index: Index(index), time_ms };
    store.apply(later(2, 50), command).expect("it is not refused");
    // A member restored from a snapshot must reach the same result.
    let mut other = read_snapshot(&write_snapshot(&store));
    let words = vec![set_command("k", "mine", None), Command::Get(b"k".to_vec())];
    let exec = Command::Exec(Transaction { watched: vec![(b"k".to_vec(), 1)], words });
    let results =
        is_done.then(|| vec![Ok(Command::Done(true)), Ok(Command::Value(Some(b"mine".to_vec())))]);
    for store in [&mut store, &mut other] {
        assert_eq!(store.apply(later(3, 60), &exec), Ok(Command::Results(results.clone())));
    }
    assert_eq!(store, other);
}

#[test]
fn transaction_runs_only_if_no_watched_key_changed() {
    assert_watch_outcome(&set_command("other", "x", None), true);
    assert_watch_outcome(&Command::Del(vec![b"other".to_vec()]), true);
    // Writing the same value still counts as a change.
    assert_watch_outcome(&set_command("k", "v", None), false);
    assert_watch_outcome(&Command::Del(vec![b"k".to_vec()]), false);
    assert_watch_outcome(&Command::Change(Change::FlushAll), false);
    let (key, expiry) = (b"k".to_vec(), Expiry::After { ms: 5, unix_ms: 0 });
    // The key expires before the transaction runs.
    assert_watch_outcome(
        &Command::Change(Change::Expire { key, expiry, when: ExpireCondition::Always }),
        false,
    );
}

#[test]
fn transaction_with_oversized_replies_has_no_effect() {
    let mut store = Store::default();
    store.apply(apply_context_at(0), &set_command("long", &"x".repeat(7 << 20), None)).unwrap();
    let mut words = vec![set_command("k", "v", None)];
    words.extend(vec![Command::Get(b"long".to_vec()); 2]);
    let refused =
        store.apply(apply_context_at(0), &Command::Exec(Transaction { watched: vec![], words }));
    assert!(refused.is_err_and(|refusal| refusal.is_definite()));
    assert_eq!(get(&store, "k"), None);
}

fn call(words: &[&str]) -> Command {
    Command::Change(Change::Call(words.iter().map(|word| word.as_bytes().to_vec()).collect()))
}

fn apply_transaction(store: &mut Store, words: Vec<Command>) -> Result<Command, Refusal> {
    store.apply(apply_context_at(0), &Command::Exec(Transaction { watched: vec![], words }))
}

#[test]
fn writes_that_return_values_are_rolled_back_if_the_replies_are_oversized() {
    let long = "x".repeat(7 << 20);
    let swap = Command::Change(Change::Set {
        key: b"long".to_vec(),
        value: long.clone().into(),
        only_if: None,
        expiry: Expiry::Never,
        gives_old: true,
    });
    for write in [swap, call(&["lpop", "list"])] {
        let mut store = Store::default();
        let data = vec![set_command("long", &long, None), call(&["rpush", "list", &long, &long])];
        apply_transaction(&mut store, data).unwrap();
        let words = vec![set_command("k", "v", None), write.clone(), write];
        assert!(apply_transaction(&mut store, words).is_err());
        assert_eq!(get(&store, "k"), None);
    }
}

#[test]
fn a_failed_plain_write_does_not_undo_the_others_in_its_transaction() {
    let mut store = Store::default();
    let words = vec![set_command("k", "v", None), call(&["sadd", "k", "member"])];
    let Ok(Command::Results(Some(results))) = apply_transaction(&mut store, words) else {
        panic!("the transaction was refused")
    };
    assert!(matches!(results[..], [Ok(Command::Done(true)), Err(_)]), "{results:?}");
    assert_eq!(get(&store, "k"), Some(b"v".to_vec()));
}

/// The expected sums come from Redis on a typical machine.
#[test]
fn floats_are_added_or_rejected() {
    let add = |a: &str, b: &str| {
        let mut store = Store::default();
        store.apply(apply_context_at(0), &set_command("n", a, None)).expect("a value");
        let by = Change::IncrByFloat { key: b"n".to_vec(), by: b.into() };
        let sum = store.apply(apply_context_at(0), &Command::Change(by));
        match sum {
            Ok(Command::Value(Some(sum))) => String::from_utf8(sum).expect("digits"),
            Ok(other) => panic!("{other:?} is no sum"),
            Err(refusal) => refusal.text,
        }
    };
    assert_eq!(add("10.50", "0.1"), "10.6");
    assert_eq!(add("5.0e3", "2.0e2"), "5200");
    assert_eq!(add("45.406335", "6531.608084869"), "6577.0144198689999997");
    assert_eq!(add("-0.1", "0.1"), "0");
    assert_eq!(add(".0", "-1."), "-1");
    assert_eq!(add("1", "1e"), "value is not a valid float");
    let zeros = format!("0.{}1", "0".repeat(36));
    let long = [
        &*zeros,
        "1e-37",
        "1e-99",
        "1180591620717411303423",
        "-1180591620717411303423.99999999999999999",
        "18446744073709551615.5",
        "99999999999999999999999999999999999999999",
        "1e20",
        "1e2147483647",
        "0e99",
    ];
    for (a, b) in long.iter().flat_map(|a| long.iter().map(move |b| (a, b))) {
        assert_eq!(add(a, b), add(b, a), "{a} {b}");
    }
}
