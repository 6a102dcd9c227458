//! Tests the election checker on the leaders and terms reported to clients.

use squall_check::checkers::CheckSettings;
use squall_history::{Event, History, Kind, Process, Value};

use crate::external_histories;
use crate::simulated_objects::SplitMix64;

/// Generates a history in which two nodes follow a series of leaders. With an odd seed, some
/// responses may be wrong.
pub(crate) fn random_history(seed: u64) -> History {
    let chance = &mut SplitMix64(seed);
    let mut history = History::default();
    let mut terms = [1_i64; 2];
    for number in 0..10 {
        let node = if number < 8 { chance.random_below(2) } else { number % 2 };
        let is_final = number >= 8;
        terms[node] =
            if is_final { 9 } else { terms[node] + i64::from(chance.random_below(3) == 0) };
        let lie = i64::from(seed % 2 == 1 && chance.random_below(8) == 0);
        let leader = Value::from(format!("n{}", (terms[node] + lie) % 2));
        let told = Value::record([("term", terms[node].into()), ("leader", leader)]);
        let process = Process::Client(i64::try_from(node).expect("small"));
        for (kind, value) in [(Kind::Invoke, Value::Nil), (Kind::Ok, told)] {
            let mut event = Event::new(kind, process.clone(), "leader", value);
            event.is_final = is_final;
            history.push(event);
        }
    }
    history
}

#[test]
fn each_election_guarantee_is_checked() {
    for (told, verdict) in [
        ("0 3 a, 1 3 a, 0! 3 a, 1! 3 a", "held"),
        // A lagging node may still follow the previous leader.
        ("0 3 a, 1 4 b, 0 3 a, 0! 4 b, 1! 4 b", "held"),
        ("0 3 a, 1 3 b, 0! 4 b, 1! 4 b", "broken two-leaders"),
        ("0 3 a, 0 2 nil, 0! 4 b, 1! 4 b", "broken term-went-back"),
        ("0 3 a, 0! 4 b, 1! 3 a", "broken no-leader"),
        ("0 3 a, 0! 4 nil, 1! 4 nil", "broken no-leader"),
        ("0 3 nil", "not exercised"),
    ] {
        let mut lines = Vec::new();
        for answer in told.split(", ") {
            let [who, term, leader] = answer.split(' ').collect::<Vec<_>>()[..] else { panic!() };
            let (client, f) = match who.strip_suffix('!') {
                Some(client) => (client, "leader!"),
                None => (who, "leader"),
            };
            let leader = if leader == "nil" { leader.to_owned() } else { format!("{leader:?}") };
            lines.push(format!("{client} invoke {f} nil"));
            lines.push(format!("{client} ok {f} {{:term {term} :leader {leader}}}"));
        }
        let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        let checked = external_histories::check_history(
            Some("election"),
            external_histories::parse_history(&lines),
            CheckSettings::standard(),
        );
        assert_eq!(checked.0, format!("election {verdict}"), "{told}");
    }
}
