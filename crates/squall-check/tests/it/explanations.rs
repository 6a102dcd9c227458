//! Human-readable explanations of anomalies.

use squall_check::checkers::{CheckSettings, find};
use squall_history::formats::edn;

/// Renders the most severe anomaly, with and without its core.
#[test]
fn a_proof_is_drawn() {
    let text = "{:process 0 :type :invoke :f :write :value 1}
        {:process 0 :type :ok :f :write :value 1}
        {:process 1 :type :invoke :f :write :value 2}
        {:process 2 :type :invoke :f :cas :value [2 3]}
        {:process 1 :type :ok :f :write :value 2}
        {:process 3 :type :invoke :f :read :value nil}
        {:process 3 :type :ok :f :read :value 3}
        {:process 3 :type :invoke :f :read :value nil}
        {:process 3 :type :ok :f :read :value 1}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let (checker, reading) = (find("register").expect("a checker"), CheckSettings::standard());
    let mut outcome = (checker.check)(&history, &reading);
    let brief = "broken
  not-linearizable: client 3 read 1, but the value was 3
    client 2   cas [2 3]  ├─────────  (history index 3)
    client 3   read 3       ├─┤       (history index 6)
    client 3   read 1           ├─┤   (history index 8)
    check whether a read can be served from stale state
";
    assert_eq!(outcome.explain(), brief);
    checker.find_cores(&history, &reading, &mut outcome);
    let with_core = "broken
  not-linearizable: client 3 read 1, but the value was 3
    client 0   write 1    ├─┤             (history index 1)
    client 1   write 2        ├───┤       (history index 4)
    client 2   cas [2 3]        ├───────  (history index 3)
    client 3   read 1               ├─┤   (history index 8)
    3 of these operations suffice for a contradiction (5 in total)
    check whether a read can be served from stale state
";
    assert_eq!(outcome.explain(), with_core);
}

/// Operations with an unknown outcome are drawn as open-ended.
#[test]
fn pending_operations_are_drawn_open_ended() {
    let text = "{:process 0 :type :invoke :f :cas :value [0 3]}
        {:process 2 :type :invoke :f :cas :value [3 0]}
        {:process 1 :type :invoke :f :read :value nil} {:process 1 :type :ok :f :read :value 3}";
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let (checker, reading) = (find("register").expect("a checker"), CheckSettings::standard());
    let mut outcome = (checker.check)(&history, &reading);
    checker.find_cores(&history, &reading, &mut outcome);
    let drawn = "
    client 0   cas [0 3]  ├───────  (history index 0)
    client 2   cas [3 0]    ├─────  (history index 1)
    client 1   read 3         ├─┤   (history index 3)";
    let said = outcome.explain();
    assert!(said.contains(drawn), "{said}");
}

/// Client 5 is the first to observe a value that was never written, but the core consists of other
/// operations. The summary must describe the operations that are drawn below it.
#[test]
fn summary_describes_the_operations_drawn_below_it() {
    let swaps = [(5, "[2 4]"), (6, "[0 3]"), (7, "[3 0]"), (8, "[3 2]")];
    let swap = |(process, value): (i64, &str)| {
        ["invoke", "ok"]
            .map(|kind| format!("{{:process {process} :type :{kind} :f :cas :value {value}}}\n"))
            .concat()
    };
    let text = swaps.map(swap).concat();
    let history = edn::read(text.as_bytes()).expect("a history").history;
    let (checker, reading) = (find("register").expect("a checker"), CheckSettings::standard());
    let mut outcome = (checker.check)(&history, &reading);
    assert!(outcome.explain().contains(": client 5 replaced 2, but client 8 did not start"));
    checker.find_cores(&history, &reading, &mut outcome);
    let drawn = "
  future-read: client 6 replaced 0, but client 7 did not start writing it until later
    client 6   cas [0 3]  ├─┤       (history index 3)
    client 7   cas [3 0]      ├─┤   (history index 5)
    these 2 of the 4 operations";
    let said = outcome.explain();
    assert!(said.contains(drawn), "{said}");
}
