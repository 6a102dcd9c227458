//! Strategies for placing keys on servers, and the verdict for each.

use squall_check::checkers::CheckSettings;
use squall_history::{Event, History, Kind, Process, Value};

use crate::external_histories;
use crate::simulated_objects::SplitMix64;

/// Places `keys` keys on three servers, then four, then three again. `place` maps a key and a
/// server count to a server.
fn placement_history(keys: u64, mut place: impl FnMut(u64, usize) -> usize) -> History {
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
fn rendezvous_server(key: u64, count: usize) -> usize {
    let score = |server: &usize| SplitMix64(key * 1_000 + *server as u64).random_below(1 << 30);
    (0..count).max_by_key(score).expect("there are servers")
}

/// Generates a placement history. With an odd seed, some keys may be placed at random.
pub(crate) fn random_history(seed: u64) -> History {
    let mut chance = SplitMix64(seed);
    placement_history(3, |key, count| match seed % 2 == 1 && chance.random_below(4) == 0 {
        true => chance.random_below(count),
        false => rendezvous_server(seed + key, count),
    })
}

fn check_placement(history: History) -> String {
    external_histories::check_history(Some("placement"), history, CheckSettings::standard()).0
}

#[test]
fn each_placement_guarantee_is_checked() {
    let mut chance = SplitMix64(1);
    let remainder = |key, count| SplitMix64(key).random_below(count);
    assert_eq!(
        check_placement(placement_history(400, remainder)),
        "placement broken too-many-moved"
    );
    assert_eq!(check_placement(placement_history(400, |_, _| 0)), "placement broken unbalanced");
    assert_eq!(
        check_placement(placement_history(9, |_, count| chance.random_below(count))),
        "placement broken two-places"
    );
    assert_eq!(check_placement(placement_history(0, rendezvous_server)), "placement not exercised");
}

#[test]
fn small_sample_of_a_correct_placement_is_never_broken() {
    for seed in 0..500 {
        let checked = check_placement(placement_history(1 + seed % 40, |key, count| {
            rendezvous_server(seed * 40 + key, count)
        }));
        assert_eq!(checked, "placement held", "seed {seed}");
    }
}
