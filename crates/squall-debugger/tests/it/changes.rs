//! The changes that variables show, and the limits that a recording names.

use serde_json::{Value, json};
use squall_debugger::{Capture, Debugger, Recording, RecordingError};

use crate::counter::{ask, start_events};

/// Adds a turn with these events, which responds to a client.
fn add_turn(capture: &mut Capture, process: usize, name: &str, events: &[Value]) {
    capture.add_input(process, 0, None, "c1", json!({ "type": name }).to_string().as_bytes());
    let batch = json!({ "type": "recording", "events": events }).to_string();
    capture.add_output(process, "timer", "recording", batch.as_bytes());
    let reply = json!({ "type": format!("{name}_ok") }).to_string();
    capture.add_output(process, "c1", "", reply.as_bytes());
}

fn start(capture: &mut Capture, events: &[Value]) -> usize {
    let process = capture.start_process("n1", "/data/n1".as_ref());
    add_turn(capture, process, "init", &[&start_events(), events].concat());
    process
}

fn open(capture: Capture) -> Debugger {
    Debugger::new(Recording::from_script(capture, "The state is wrong.").unwrap())
}

/// Returns the events that assign a new list to `state`. It is long, and only its start varies.
fn assign_list(frame: u64, id: u64, first: u64) -> [Value; 2] {
    let items: Vec<_> = [first].into_iter().chain(100..150).collect();
    [json!(["new", id, "list", "", items]), json!(["set", frame, 1, "state", [id]])]
}

/// Returns the variable `state` after a handler with the frame 50 has caused these events.
fn state_after(initial: &[Value], events: &[Value]) -> (Debugger, Value) {
    let mut capture = Capture::new(u64::MAX);
    let process = start(&mut capture, initial);
    let call = [json!(["call", 50, 1, 1, 0, 1]), json!(["line", 50, 1])];
    add_turn(&mut capture, process, "add", &[&call, events, &[json!(["return", 50])]].concat());

    let mut debugger = open(capture);
    let scopes = ask(&mut debugger, &json!({ "ask": "variables", "step": 1 }));
    let mut variables = scopes[0]["variables"].as_array().unwrap().iter();
    let state = variables.find(|variable| variable["name"] == "state").unwrap().clone();
    (debugger, state)
}

#[test]
fn an_undone_write_or_an_equal_copy_is_not_a_change() {
    let undone = [json!(["set", 50, 2, 0, 8]), json!(["set", 50, 2, 0, 7])];
    for events in [undone, assign_list(50, 3, 7)] {
        let (_, state) = state_after(&assign_list(1, 2, 7), &events);
        assert_eq!((&state["isChanged"], &state["before"]), (&json!(false), &Value::Null));
    }
}

#[test]
fn a_change_that_abbreviation_would_hide_shows_the_part_that_differs() {
    for events in [&[json!(["set", 50, 2, 0, 8])][..], &assign_list(50, 3, 8)] {
        let (mut debugger, state) = state_after(&assign_list(1, 2, 7), events);
        assert_eq!([&state["before"], &state["text"]], ["[…, 0: 7]", "[…, 0: 8]"]);

        let question = json!({ "ask": "entries", "value": state["value"], "from": 0 });
        let entries = ask(&mut debugger, &question);
        let changed = entries.as_array().unwrap().iter().filter(|entry| entry["isChanged"] == true);
        assert_eq!(changed.map(|entry| &entry["name"]).collect::<Vec<_>>(), ["0"]);
    }

    let assign = |frame, middle| {
        [json!(["set", frame, 1, "state", format!("{0}{middle}{0}", "-".repeat(100))])]
    };
    let (_, state) = state_after(&assign(1, "old"), &assign(50, "new"));
    assert!(state["before"].as_str().unwrap().starts_with("…--------old-"), "{state}");
    assert!(state["text"].as_str().unwrap().starts_with("…--------new-"), "{state}");
}

#[test]
fn a_restart_shows_the_part_of_a_long_value_that_it_has_lost() {
    let note_after_restart = |first| {
        let mut capture = Capture::new(u64::MAX);
        let process = start(&mut capture, &assign_list(1, 2, 7));
        capture.stop_process(process);
        start(&mut capture, &assign_list(1, 2, first));
        ask(&mut open(capture), &json!({ "ask": "step", "step": 1 }))["step"]["note"].take()
    };
    assert_eq!(note_after_restart(8), "state: […, 0: 7] → […, 0: 8]");
    assert_eq!(note_after_restart(7), Value::Null);
}

#[test]
fn a_limit_of_the_recorder_is_named_once() {
    let limited = || {
        let mut capture = Capture::new(u64::MAX);
        for _ in 0..2 {
            start(&mut capture, &[json!(["limit", "omits a large list"])]);
        }
        capture
    };
    let overview = ask(&mut open(limited()), &json!({ "ask": "open" }));
    assert_eq!(overview["notice"], "The recorder omits a large list.");

    // The program is blamed only if a plain replay differs too.
    assert_eq!(
        limited().explain_difference(None, &|| Ok(true)).to_string(),
        "the run repeats only without the recorder, which omits a large list"
    );
    assert_eq!(limited().explain_difference(None, &|| Ok(false)), RecordingError::Diverged);
    let interrupted = || Err("the replay was interrupted".to_owned());
    assert_eq!(
        limited().explain_difference(None, &interrupted).to_string(),
        "the replay was interrupted"
    );
}
