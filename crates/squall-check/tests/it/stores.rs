//! Compares each store guarantee with the next weaker one and with its definition.

use squall_check::Verdict;
use squall_check::checkers::CheckSettings;
use squall_check::linear::Options;
use squall_check::store::{self, StoreGuarantee};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Operation, Process, Value};

use crate::external_histories;
use crate::simulated_objects::SplitMix64;

/// Generates a history of three clients on two keys, with two final reads per key. With an odd
/// seed, a read may be stale and a key may revert to an older value.
pub(crate) fn random_history(seed: u64) -> History {
    let chance = &mut SplitMix64(seed);
    let mut history = History::default();
    let mut versions = [vec![Value::Nil], vec![Value::Nil]];
    let mut open: [Option<Event>; 3] = [None, None, None];
    for number in 0..14_usize {
        let (client, is_final) = (chance.random_below(3), number >= 10);
        for (other, end) in open.iter_mut().enumerate() {
            if let Some(end) =
                end.take_if(|_| other == client || is_final || chance.random_below(2) == 0)
            {
                history.push(end);
            }
        }
        let key = if is_final { number % 2 } else { chance.random_below(2) };
        let (f, value) = match chance.random_below(6) {
            _ if is_final => ("read", Value::Nil),
            0 | 1 => ("write", Value::uint(number as u64 + 10)),
            2 => ("delete", Value::Nil),
            _ => ("read", Value::Nil),
        };
        let versions = &mut versions[key];
        if f != "read" {
            versions.push(value.clone());
        }
        let is_old =
            f == "read" && seed % 2 == 1 && versions.len() > 1 && chance.random_below(4) == 0;
        let told = versions[versions.len() - 1 - usize::from(is_old)].clone();
        if is_old && chance.random_below(2) == 0 {
            versions.pop();
        }
        let [begin, end] = [(Kind::Invoke, value), (Kind::Ok, told)].map(|(kind, value)| {
            let process = Process::Client(i64::try_from(client).expect("small"));
            let mut event =
                Event::new(kind, process, f, Value::list([Value::uint(key as u64), value]));
            event.is_final = is_final;
            event
        });
        history.push(begin);
        open[client] = Some(end);
    }
    for end in open.into_iter().flatten() {
        history.push(end);
    }
    history
}

/// Returns whether any read is stale by definition, comparing all pairs of operations.
fn has_stale_read(history: &History) -> bool {
    let operations = history.operations();
    let pair = |op: &Operation<'_>| op.value().as_pair().map(|(k, v)| (k.clone(), v.clone()));
    operations.list.iter().filter(|op| op.f() == "read").any(|read| {
        let (key, value) = pair(read).expect("a pair");
        let of_key = operations.list.iter().filter(|op| pair(op).is_some_and(|it| it.0 == key));
        let writes: Vec<_> = of_key.filter(|op| op.f() != "read").collect();
        let is_replaced = |end: Option<usize>| {
            writes.iter().any(|newer| end < Some(newer.start) && newer.end < Some(read.start))
        };
        let is_source = |write: &Operation<'_>| {
            pair(write).is_some_and(|it| it.1 == value) && Some(write.start) < read.end
        };
        let is_initial = value.is_nil() && !is_replaced(None);
        !is_initial && !writes.iter().any(|write| is_source(write) && !is_replaced(write.end))
    })
}

#[test]
fn guarantees_imply_weaker_ones_and_fresh_matches_its_definition() {
    let mut strongest = [0; 5];
    for seed in 0..4_000 {
        let history = random_history(seed);
        let is_broken = StoreGuarantee::ALL
            .map(|it| store::check(&history, it, &Options::lin_kv()).verdict == Verdict::Broken);
        let text = || format!("seed {seed}: {is_broken:?}\n{}", edn::write(&history));
        assert!(is_broken.is_sorted_by(|stronger, weaker| stronger >= weaker), "{}", text());
        assert!(seed % 2 == 1 || !is_broken[0], "{}", text());
        assert_eq!(is_broken[1], has_stale_read(&history) || is_broken[3], "{}", text());
        strongest[is_broken.iter().filter(|it| **it).count()] += 1;
    }
    assert!(strongest.iter().all(|count| *count > 0), "each step is seen: {strongest:?}");
}

#[test]
fn each_store_guarantee_allows_exactly_what_it_specifies() {
    let [stale, lost] = ["broken stale-read", "broken forgotten-write"];
    let untested = "not exercised";
    for (told, verdicts) in [
        ("write 1, read 1, delete nil, read! nil", ["held"; 4]),
        ("write 1, write 2, read 1, read! 2", [stale, stale, "held", "held"]),
        ("write 1, delete nil, read! 1, read! 1", [lost, lost, lost, "held"]),
        ("write 1, write 2, read! 2, read! 1", ["broken diverged"; 4]),
        ("write 1, read 7, read! 1", ["broken thin-air-read"; 4]),
        ("write 1, fail 2, read! 2", ["broken aborted-read"; 4]),
        // An unacknowledged write may take effect late, but cannot appear and then disappear.
        ("write 1, info 2, read! 1, read! 2", ["held"; 4]),
        ("write 1, info 2, read 2, read! 1", ["broken not-linearizable", "held", "held", "held"]),
        ("write 1, read 1", ["held", "held", "not exercised", "not exercised"]),
        // Without an acknowledged write, a history cannot pass, but it can be broken.
        ("info 1, read 1, read nil", ["broken not-linearizable", untested, untested, untested]),
        ("info 1, read nil, read 1", [untested; 4]),
    ] {
        let mut lines = Vec::new();
        for (client, action) in told.split(", ").enumerate() {
            let (f, value) = action.split_once(' ').expect("two words");
            let (end, f) = if ["fail", "info"].contains(&f) { (f, "write") } else { ("ok", f) };
            let asked = if f == "write" { value } else { "nil" };
            lines.push(format!("{client} invoke {f} [0 {asked}]"));
            lines.push(format!("{client} {end} {f} [0 {value}]"));
        }
        let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        for (name, verdict) in
            StoreGuarantee::ALL.map(StoreGuarantee::checker).into_iter().zip(verdicts)
        {
            let checked = external_histories::check_history(
                Some(name),
                external_histories::parse_history(&lines),
                CheckSettings::standard(),
            );
            assert_eq!(checked.0, format!("{name} {verdict}"), "{told}");
        }
    }
}
