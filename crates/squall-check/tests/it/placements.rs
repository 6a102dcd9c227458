//! Strategies for placing keys on servers, and the verdict for each.

use squall_check::checkers::Reading;
use squall_history::{Event, History, Kind, Process, Value};

use crate::external_histories;
use crate::simulated::Chance;

/// Places `keys` keys on three servers, then four, then three again. `place` maps a key and a
/// server count to a server.
fn history(keys: u64, mut place: impl FnMut(u64, usize) -> usize) -> History {
    let mut history = History::default();
    let name = |server: usize| Value::from(format!("s{server}"));
    for count in [3, 4, 3] {
        for key in 0..keys {
            let servers = Value::list((0..count).map(name));
            let asked = [("key", Value::uint(key)), ("servers", servers)];
            let told = asked.iter().cloned().chain([("server", name(place(key, count)))]);
            let ends = [Value::record(asked.clone()), Value::record(told)];
            for (kind, value) in [Kind::Invoke, Kind::Ok].into_iter().zip(ends) {
                let process = Process::Client(i64::try_from(key % 2).expect("small"));
                history.push(Event::new(kind, process, "place", value));
            }
        }
    }
    history
}

/// Rendezvous hashing: returns the server with the highest score for the key.
fn highest(key: u64, count: usize) -> usize {
    let score = |server: &usize| Chance(key * 1_000 + *server as u64).below(1 << 30);
    (0..count).max_by_key(score).expect("there are servers")
}

/// Generates a placement history. With an odd seed, some keys may be placed at random.
pub(crate) fn any(seed: u64) -> History {
    let mut chance = Chance(seed);
    history(3, |key, count| match seed % 2 == 1 && chance.below(4) == 0 {
        true => chance.below(count),
        false => highest(seed + key, count),
    })
}

fn said(history: History) -> String {
    external_histories::judged(Some("placement"), history, Reading::usual()).0
}

#[test]
fn each_placement_guarantee_is_checked() {
    let mut chance = Chance(1);
    let remainder = |key, count| Chance(key).below(count);
    assert_eq!(said(history(400, remainder)), "placement broken too-many-moved");
    assert_eq!(said(history(400, |_, _| 0)), "placement broken unbalanced");
    assert_eq!(said(history(9, |_, count| chance.below(count))), "placement broken two-places");
    assert_eq!(said(history(0, highest)), "placement not exercised");
}

#[test]
fn small_sample_of_a_correct_placement_is_never_broken() {
    for seed in 0..500 {
        let judged = said(history(1 + seed % 40, |key, count| highest(seed * 40 + key, count)));
        assert_eq!(judged, "placement held", "seed {seed}");
    }
}
