//! Histories with one object per key, including events that omit the key or the value.

use squall_check::checkers::{self, CheckSettings};
use squall_check::linear::{Options, check};
use squall_check::{Outcome, Verdict};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Process, Value};

/// Checks a history the way `squall check` does. Events have the form `process type function value`
/// and are separated by `;`.
fn check_events(events: &str) -> (&'static str, Outcome) {
    let event = |event: &str| {
        let [process, kind, f, value] = event.trim().splitn(4, ' ').collect::<Vec<_>>()[..] else {
            panic!("{event}");
        };
        let (f, last) = f.strip_suffix('!').map_or((f, ""), |f| (f, " :final? true"));
        format!("{{:process {process} :type :{kind} :f :{f} :value {value}{last}}}")
    };
    let text: String = events.split(';').map(event).collect();
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let checker = checkers::guess(&history).expect("a checker");
    (checker.name, (checker.check)(&history, &CheckSettings::standard()))
}

fn assert_verdict(events: &str, name: &str, verdict: Verdict) {
    let (found, outcome) = check_events(events);
    assert_eq!((found, outcome.verdict), (name, verdict), "{events}: {outcome:#?}");
}

#[test]
fn keys_are_detected_even_if_some_events_omit_them() {
    let two = "0 invoke write [1 5]; 0 ok write [1 5]; 0 invoke write [2 6]; 0 ok write [2 6];
               1 invoke read [1 nil]; 1 ok read [1 5]";
    for last in [
        "2 invoke read [2 nil]; 2 info read nil",
        "2 invoke read [2 nil]; 2 fail read nil",
        "2 invoke read nil; 2 fail read nil",
        "2 invoke write [2 7]; 2 ok write nil",
    ] {
        assert_verdict(&format!("{two}; {last}"), "register", Verdict::Held);
    }
    // A single register whose values are pairs, since its reads have no key.
    let pairs = "0 invoke write [1 5]; 0 ok write [1 5]; 0 invoke write [2 6]; 0 ok write [2 6];
                 1 invoke read nil; 1 ok read [1 5]";
    assert_verdict(pairs, "register", Verdict::Broken);
    let locks = "0 invoke acquire [a nil]; 0 ok acquire nil; 1 invoke acquire [b nil];
                 1 ok acquire [b nil]; 1 invoke release [b nil]; 1 ok release nil";
    assert_verdict(locks, "owner-mutex", Verdict::Held);
}

#[test]
fn a_lock_may_be_named_by_the_whole_value() {
    let take = |name| format!("0 invoke acquire a; 0 ok acquire a; 1 invoke acquire {name}");
    assert_verdict(&format!("{}; 1 ok acquire b", take("b")), "owner-mutex", Verdict::Held);
    assert_verdict(&format!("{}; 1 ok acquire nil", take("b")), "owner-mutex", Verdict::Held);
    assert_verdict(&format!("{}; 1 ok acquire a", take("a")), "owner-mutex", Verdict::Broken);
}

#[test]
fn each_key_has_its_own_set_counter_or_bank() {
    let set = |last| {
        format!(
            "0 invoke add [1 5]; 0 ok add [1 5]; 0 invoke add [2 6]; 0 ok add [2 6];
             0 invoke read [1 nil]; 0 ok read [1 #{{5}}];
             0 invoke read [2 nil]; 0 ok read [2 #{{{last}}}]"
        )
    };
    assert_verdict(&set("6"), "set-full", Verdict::Held);
    let (_, outcome) = check_events(&set(""));
    assert_eq!(
        outcome.anomalies[0].title,
        "key 2: client 0 added 6, but no later read contains it"
    );
    let counter = |last| {
        format!(
            "0 invoke add [1 5]; 0 ok add [1 5]; 0 invoke add [2 6]; 0 ok add [2 6];
             0 invoke read! [1 nil]; 0 ok read! [1 5];
             0 invoke read! [2 nil]; 0 ok read! [2 {last}]"
        )
    };
    assert_verdict(&counter(6), "counter", Verdict::Held);
    assert_verdict(&counter(11), "counter", Verdict::Broken);
    let bank = |other| {
        format!(
            "0 invoke transfer [1 {{}}]; 0 ok transfer [1 {{}}];
             0 invoke read [1 nil]; 0 ok read [1 {{0 50, 1 50}}];
             0 invoke read [1 nil]; 0 ok read [1 {{0 {other}, 1 51}}];
             0 invoke read [2 nil]; 0 ok read [2 {{0 3}}]"
        )
    };
    assert_verdict(&bank(49), "bank", Verdict::Held);
    assert_verdict(&bank(50), "bank", Verdict::Broken);
}

#[test]
fn empty_keyed_history_gives_a_reason() {
    let keyed = CheckSettings { is_keyed: Some(true), ..CheckSettings::standard() };
    for name in ["set-full", "counter", "g-counter", "bank"] {
        let checker = checkers::find(name).expect("a name");
        let outcome = (checker.check)(&History::default(), &keyed);
        assert!(outcome.verdict != Verdict::Held && outcome.reason.is_some(), "{outcome:?}");
    }
}

#[test]
fn completion_without_a_value_inherits_the_argument() {
    for (f, asked, reads, name) in [
        ("write", "5", "1 invoke read nil; 1 ok read 5", "register"),
        ("cas", "[nil 5]", "1 invoke read nil; 1 ok read 5", "register"),
        ("enqueue", "5", "1 invoke dequeue nil; 1 ok dequeue 5", "fifo"),
        ("add", "5", "1 invoke read! nil; 1 ok read! 5", "counter"),
        ("add", "5", "1 invoke read nil; 1 ok read #{5}", "set-full"),
        ("put", "[x \"5\"]", "1 invoke get [x nil]; 1 ok get [x \"5\"]", "kv"),
        ("put", "[x 5]", "1 invoke get [x nil]; 1 ok get [x 5]", "kv-delete"),
    ] {
        assert_verdict(
            &format!("0 invoke {f} {asked}; 0 ok {f} nil; {reads}"),
            name,
            Verdict::Held,
        );
    }
}

#[test]
fn add_concurrent_with_final_reads_may_follow_them() {
    let reads = |first, second| {
        format!(
            "0 invoke add 5; 1 invoke read! nil; 1 ok read! {first}; 2 invoke read! nil;
             2 ok read! {second}; 0 ok add 5"
        )
    };
    assert_verdict(&reads(0, 5), "counter", Verdict::Held);
    assert_verdict(&reads(0, 4), "counter", Verdict::Broken);
}

#[test]
fn single_bank_read_is_not_exercised() {
    let read = "0 invoke transfer {}; 0 ok transfer {}; 0 invoke read nil; 0 ok read {0 10, 1 90}";
    assert_verdict(read, "bank", Verdict::NotExercised);
}

#[test]
fn every_object_is_recognised_by_its_unique_functions() {
    for (events, name) in [
        ("0 invoke remove 1; 0 ok remove [1 false]", "set"),
        ("0 invoke delete [x nil]; 0 ok delete [x false]", "kv-delete"),
        ("0 invoke add-and-get 2; 0 ok add-and-get [2 2]", "pn-counter"),
        ("0 invoke next nil; 0 ok next 7", "id-gen"),
        ("0 invoke ts nil; 0 ok ts 7", "tso"),
    ] {
        assert_verdict(events, name, Verdict::Held);
    }
}

/// Uses enough operations to be checked on several threads.
#[test]
fn multi_key_result_does_not_depend_on_threads() {
    let mut history = History::default();
    for round in 0..600 {
        for key in 0..80 {
            let is_stale = round == 500 && [7, 33].contains(&key);
            for (f, asked, answered) in [
                ("write", Value::Int(round), Value::Int(round)),
                ("read", Value::Nil, Value::Int(if is_stale { round - 1 } else { round })),
            ] {
                for (kind, value) in [(Kind::Invoke, asked), (Kind::Ok, answered)] {
                    let value = Value::list([key.into(), value]);
                    history.push(Event::new(kind, Process::Client(key), f, value));
                }
            }
        }
    }
    let outcome = check(&history, &Options::lin_kv());
    assert_eq!(outcome.result.get("failures"), Some(&Value::list([7.into(), 33.into()])));
    let titles: Vec<_> = outcome.anomalies.iter().map(|anomaly| &*anomaly.title).collect();
    let title = |key| {
        format!(
            "client {key} read 499 from key {key}, but after all other operations the value is 500"
        )
    };
    assert_eq!(titles, [title(7), title(33)]);
    for _ in 0..5 {
        assert_eq!(check(&history, &Options::lin_kv()), outcome);
        // If only the verdict is requested, keys after the first broken one are not reported.
        let brief = check(&history, &Options { explains: false, ..Options::lin_kv() });
        assert_eq!(brief.result.get("failures"), Some(&Value::list([7.into()])));
        assert_eq!(
            brief.result.get("results").and_then(Value::as_pairs).map(|all| all.len()),
            Some(8)
        );
    }
}
