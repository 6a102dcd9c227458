//! Tests the presence checker: when a user must be listed, must not be listed, or may be either.

use squall_check::{FaultSpan, presence};
use squall_history::{Event, History, Kind, Process, Value};

use crate::simulated_objects::SplitMix64;

/// Appends a client operation that takes 100 ms.
fn push_operation(
    history: &mut History,
    client: i64,
    seconds: u64,
    f: &'static str,
    told: &[&str],
) {
    let asked = if f == "alive" { Value::record([("user", told[0].into())]) } else { Value::Nil };
    let answer = match f {
        "alive" => asked.clone(),
        _ => Value::list(told.iter().map(|user| Value::from(*user)).collect::<Vec<_>>()),
    };
    for (kind, value, tenths) in [(Kind::Invoke, asked, 0), (Kind::Ok, answer, 1)] {
        let mut event = Event::new(kind, Process::Client(client), f, value);
        event.time = seconds * 1_000_000_000 + tenths * 100_000_000;
        history.push(event);
    }
}

/// Generates a history in which a user is online for a few seconds and then leaves. With an odd
/// seed, the user's status may be reported incorrectly.
pub(crate) fn random_history(seed: u64) -> History {
    let chance = &mut SplitMix64(seed);
    let mut history = History::default();
    for second in 0..24 {
        if second < 10 && second % 2 == 0 {
            push_operation(&mut history, 0, second, "alive", &["ann"]);
        } else {
            let lies = seed % 2 == 1 && chance.random_below(6) == 0;
            let is_there = (second < 16) != lies;
            push_operation(
                &mut history,
                1,
                second,
                "online",
                if is_there { &["ann"] } else { &[] },
            );
        }
    }
    history
}

#[test]
fn only_present_users_are_listed() {
    for (asked_at, shown, says) in [
        // Updates may take a while to propagate.
        (1, &[][..], "not exercised "),
        (3, &["ann"], "not exercised "),
        (3, &[], "broken not-shown"),
        (6, &[], "not exercised "),
        (6, &["ann"], "not exercised "),
        (9, &[], "not exercised "),
        (9, &["ann"], "broken ghost"),
    ] {
        let mut history = History::default();
        push_operation(&mut history, 0, 0, "alive", &["ann"]);
        push_operation(&mut history, 1, asked_at, "online", shown);
        let outcome = presence::check(&history, &presence::Options::default());
        let class = outcome.anomalies.first().map_or("", |it| it.class.name);
        assert_eq!(format!("{} {class}", outcome.verdict.as_str()), says, "{asked_at} {shown:?}");
    }
}

#[test]
fn reads_affected_by_a_fault_are_not_checked() {
    let checked = |begin: u64, end: u64| {
        let faults =
            vec![FaultSpan { begin_ns: begin * 1_000_000_000, end_ns: end * 1_000_000_000 }];
        let options = presence::Options { faults, ..presence::Options::default() };
        let mut history = History::default();
        push_operation(&mut history, 0, 10, "alive", &["ann"]);
        push_operation(&mut history, 1, 13, "online", &[]);
        push_operation(&mut history, 1, 30, "online", &["ann"]);
        let found = presence::check(&history, &options).anomalies;
        found.iter().map(|it| it.class.name).collect::<Vec<_>>()
    };
    assert_eq!(checked(0, 1), ["ghost", "not-shown"]);
    assert_eq!(checked(11, 12), ["ghost"]);
    assert_eq!(checked(25, 26), ["not-shown"]);
}
