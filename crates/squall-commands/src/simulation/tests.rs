use std::sync::atomic::Ordering;

use clap::Parser;

use super::*;
use crate::cli::{Cli, Verb};
use crate::test::TestRequest;

const SECOND: u64 = 1_000_000;

fn start_run(line: &str) -> InteractiveRun {
    let Ok(Cli { verb: Some(Verb::Play(args)) }) = Cli::try_parse_from(line.split(' ')) else {
        panic!("{line}")
    };
    let settings =
        TestRequest::from_args(&args.into_test_args().0).expect("the arguments are valid").settings;
    InteractiveRun::new(squall_workbench::plan(&settings, 1), PathBuf::from("never"))
        .expect("the plan is valid")
}

fn poll_updates(play: &mut InteractiveRun, request: PollRequest) -> (PollResponse, Vec<Value>) {
    // A single poll advances the run only briefly.
    let mut response = play.look(request);
    while response.end_us < request.until_us {
        response = play.look(request);
    }
    let rows = serde_json::from_str(&response.rows).expect("rows are JSON");
    (response, rows)
}

/// Polls until the verdict satisfies `is_expected`, since not every poll recomputes it.
fn wait_for_verdict(play: &mut InteractiveRun, is_expected: impl Fn(&Value) -> bool) -> Value {
    loop {
        let verdict = poll_updates(play, PollRequest::default()).0.verdict;
        if is_expected(&verdict) {
            return verdict;
        }
        std::thread::yield_now();
    }
}

#[test]
fn a_deed_in_the_past_keeps_the_rows_before_it() {
    for node in ["raft", "abd-async"] {
        let mut play = start_run(&format!("squall play lin-kv --impl {node}"));
        let (first, mut rows) =
            poll_updates(&mut play, PollRequest { until_us: 3 * SECOND, ..PollRequest::default() });
        assert_eq!((first.branch, first.keep), (0, 0));
        let output = play.act(Some(2 * SECOND), "kill n2").expect("n2 is running");
        assert_eq!(output, "n2 was killed.");
        let request = PollRequest { branch: 0, rows: rows.len(), until_us: 3 * SECOND };
        let (second, more) = poll_updates(&mut play, request);
        assert_eq!(second.branch, 1);
        let is_later = |row: &Value| row[1].as_u64().is_some_and(|at_us| at_us > 2 * SECOND);
        let retained = &rows[..second.keep];
        assert!(retained.len() > rows.len() / 3, "{node}: {} of {}", retained.len(), rows.len());
        // Definition rows have no timestamp.
        assert!(!retained.iter().any(is_later), "{node}");
        rows.truncate(second.keep);
        rows.extend(more);
        let (_, whole) = poll_updates(&mut play, PollRequest::default());
        assert_eq!(rows, whole, "{node}");
        assert!(play.act(Some(3 * SECOND), "kill n2").is_err(), "n2 is already down");
        // At an earlier time, n2 was still running.
        play.act(Some(SECOND), "kill n2").expect("n2 is running");
    }
}

#[test]
fn who_types_acts_at_the_moment_that_a_page_shows() {
    let mut play = start_run("squall play lin-kv --impl raft");
    poll_updates(&mut play, PollRequest { until_us: 3 * SECOND, ..PollRequest::default() });
    play.act(None, "kill n2").expect("n2 is running");
    let (_, rows) = poll_updates(&mut play, PollRequest::default());
    let killed = rows.iter().find(|row| row[3] == "n2 was killed.").expect("the kill is reported");
    assert_eq!(killed[1], 2 * SECOND);
    for words in ["back 1s", "wait 1s", "return"] {
        let why = play.act(None, words).expect_err("the page controls time");
        assert!(why.contains("open page"), "{words}: {why}");
    }
}

#[test]
fn the_status_is_that_of_the_moment_which_is_shown() {
    let mut play = start_run("squall play lin-kv --impl raft");
    poll_updates(&mut play, PollRequest { until_us: 3 * SECOND, ..PollRequest::default() });
    let mut status = |at_us| play.act(at_us, "status").expect("nodes");
    assert!(status(Some(3 * SECOND)).contains("leader"));
    assert!(!status(Some(SECOND / 10)).contains("leader"), "no leader has been elected yet");
    // The terminal reports the state that the page displays.
    poll_updates(
        &mut play,
        PollRequest { until_us: SECOND + SECOND / 10, ..PollRequest::default() },
    );
    let typed = play.act(None, "status").expect("nodes");
    assert!(!typed.contains("leader"), "{typed}");
}

#[test]
fn who_asks_is_told_that_time_stands_still() {
    let mut play = start_run("squall play lin-kv --rate 0 --rpc-timeout 20");
    play.act(None, "pause n1").expect("n1 is running");
    let output = play.act(None, "read x at n1").expect("the request is accepted");
    assert_eq!(output, "Sent to n1: read x. Time is paused: type wait 10s.");
}

#[test]
fn a_broken_promise_is_told_while_the_run_goes_on() {
    let mut play = start_run("squall play lin-kv --rate 0 -- --without ask");
    let before = poll_updates(&mut play, PollRequest::default()).0.verdict;
    assert_eq!(before["word"], "nothing broken so far");
    let actions = ["pause n3", "write x 1 at n1", "isolate n5", "write x 2 at n1", "read x at n5"];
    for words in actions {
        play.act(None, words).expect(words);
    }
    let verdict = wait_for_verdict(&mut play, |verdict| verdict["word"] == "broken");
    assert_eq!(verdict["class"], "not-linearizable");
    assert_eq!(verdict["ops"].as_array().map(Vec::len), Some(3), "{verdict}");
    // A background thread finds the actions that caused the violation.
    let verdict = wait_for_verdict(&mut play, |verdict| !verdict["needed"].is_null());
    assert_eq!(verdict["needed"], json!({ "all": ["pause n3", "isolate n5"], "kept": [1] }));
    // Rewinding to before the isolation removes the violation and cancels the search.
    let search = play.verdict.cause_search.as_ref().expect("a search was started");
    let stop = Arc::clone(&search.stop);
    assert!(!stop.load(Ordering::Relaxed), "the violation is still displayed");
    play.act(None, "back 5s").expect("the run can be rewound");
    assert!(stop.load(Ordering::Relaxed), "the search is no longer needed");
    let after = poll_updates(&mut play, PollRequest::default()).0.verdict;
    assert_eq!(after["word"], "nothing broken so far");
}

#[test]
fn a_run_that_could_not_be_kept_is_told_and_can_be_kept_later() {
    let mut play = start_run("squall play echo --time-limit 1");
    play.store = PathBuf::from("/dev/null");
    // The run ends on its own while a page is polling.
    let request = PollRequest { until_us: 60 * SECOND, ..PollRequest::default() };
    while !play.look(request).is_over {}
    let report = play.report().expect("the failure is reported");
    assert!(report.starts_with("cannot create /dev/null/echo: "), "{report}");
    assert_eq!(play.exit(), 73);
    let scratch = tempfile::tempdir().expect("a temporary directory");
    play.store = scratch.path().join("files");
    let saved = play.act(None, "finish");
    std::fs::remove_dir_all(&play.store).expect("the run directory exists");
    assert!(saved.is_ok_and(|said| said.starts_with("The run is over: held.")));
    assert_eq!(play.exit(), 0);
}

#[test]
fn nothing_can_be_done_in_the_last_phase() {
    let mut play = start_run("squall play broadcast --rate 0 --node-count 2 --time-limit 2");
    poll_updates(&mut play, PollRequest { until_us: 3 * SECOND, ..PollRequest::default() });
    for words in ["broadcast 7 at n0", "kill n1"] {
        let why = play
            .act(Some(2 * SECOND + SECOND / 2), words)
            .expect_err("the action would have no effect");
        assert!(why.starts_with("all faults have ended"), "{words}: {why}");
    }
    play.act(Some(SECOND), "broadcast 7 at n0").expect("the request is accepted");
}

#[test]
fn a_load_has_room_until_the_run_is_over() {
    let mut play = start_run("squall play echo");
    play.act(None, "load 100").expect("room");
    assert!(play.stage.plan.ops.to > 100 * 3_600, "{:?}", play.stage.plan.ops);
    let why = play.act(None, "load 1000000").expect_err("an hour is too long");
    assert!(why.contains("at most 5208 requests per second"), "{why}");
    play.act(None, "load 5208").expect("room");
    assert_eq!(poll_updates(&mut play, PollRequest::default()).0.verdict["load"], 5208);
    play.act(None, "load off").expect("less");
    assert_eq!(poll_updates(&mut play, PollRequest::default()).0.verdict["load"], 0);
}

/// Makes a page display this time.
fn display(play: &mut InteractiveRun, at_us: u64) -> PollResponse {
    poll_updates(play, PollRequest { until_us: at_us + SECOND, ..PollRequest::default() }).0
}

fn preview(play: &mut InteractiveRun, at_us: u64, words: &str) -> Value {
    let text = play.act(Some(at_us), &format!("preview {words}")).expect("a preview never fails");
    serde_json::from_str(&text).expect("a preview is JSON")
}

fn action_texts(play: &InteractiveRun) -> Vec<String> {
    play.actions.iter().map(|done| done.action.to_string()).collect()
}

#[test]
fn finish_on_a_rewound_page_keeps_all_actions() {
    for at_us in [Some(SECOND / 2), None] {
        let scratch = tempfile::tempdir().expect("a temporary directory");
        let mut play = start_run("squall play echo --rate 0 --node-count 2");
        play.store = scratch.path().to_owned();
        assert_eq!(play.about()["resume"], Value::Null);
        play.act(Some(2 * SECOND), "kill n1").expect("n1 is running");
        display(&mut play, 3 * SECOND);
        display(&mut play, SECOND / 2);
        assert_eq!(play.about()["resume"], 3 * SECOND, "a new page opens at the end");

        play.act(at_us, "finish").expect("the run is saved");
        assert_eq!(action_texts(&play), ["kill n1", "finish"]);
        assert!(play.stage.to_run_ns(play.actions[1].at_us) >= 3 * SECOND * 1_000);
    }
}

#[test]
fn a_command_on_a_rewound_page_undoes_nothing_unnoticed() {
    let mut play = start_run("squall play lin-kv --rate 0");
    play.act(Some(2 * SECOND), "load 5").expect("the rate is allowed");
    assert_eq!(display(&mut play, 2 * SECOND).verdict["load"], 5);
    assert_eq!(display(&mut play, SECOND).verdict["load"], 0);

    assert_eq!(preview(&mut play, SECOND, "kill n3")["undoes"], json!(["load 5"]));
    assert_eq!(preview(&mut play, SECOND, "status")["undoes"], json!([]));
    let why = play.act(None, "kill n3").expect_err("the terminal cannot ask");
    assert!(why.contains("would undo load 5"), "{why}");
    assert_eq!(action_texts(&play), ["load 5"]);
}

#[test]
fn actions_at_one_displayed_time_are_all_kept() {
    let mut play = start_run("squall play lin-kv --rate 0");
    let commands = ["kill n1", "kill n2", "kill n3", "kill n4"];
    for words in commands {
        display(&mut play, SECOND);
        play.act(None, words).expect(words);
    }
    assert_eq!(action_texts(&play), commands);
}

#[test]
fn a_page_moves_by_any_duration_that_the_terminal_accepts() {
    let mut play = start_run("squall play echo --rate 0");
    for words in ["back 2s", "back 2 s", "/Back 2 seconds", "back 2000 ms"] {
        assert_eq!(preview(&mut play, SECOND, words), json!({ "back": 2 * SECOND }), "{words}");
    }
    assert_eq!(preview(&mut play, SECOND, "wait 1 s"), json!({ "wait": SECOND }));
    assert_eq!(preview(&mut play, SECOND, "/return"), json!({ "return": true }));
}
