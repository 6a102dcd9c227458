//! Checks the output of a process for given input, line by line.

use squall_stdio::Options;

use crate::process_io::{INIT, ScriptStep, line_steps, options, run, run_with_harness_clock};

const INIT_OK: &str = r#"{"src":"n2","dest":"c0","body":{"in_reply_to":1,"type":"init_ok"}}"#;
const BYE: &str = r#"{"src":"n2","dest":"n1","body":{"text":"","type":"bye"}}"#;

/// Returns an input line for the process.
fn input_line(src: &str, body: &str) -> String {
    format!(r#"{{"src":"{src}","dest":"n2","body":{body}}}"#)
}

/// Returns an expected output line of the process.
fn output_line(dest: &str, body: &str) -> String {
    format!(r#"{{"src":"n2","dest":"{dest}","body":{body}}}"#)
}

/// Returns the output of a process for each input line, omitting the `init_ok` and `bye` messages.
fn run_script(script: &[&str]) -> Vec<String> {
    let said = run(&options(), line_steps(&[&[INIT], script].concat())).output;
    assert_eq!(said[0].trim_end(), INIT_OK);
    assert_eq!(said.last().unwrap().trim_end(), BYE);
    said[1..said.len() - 1].iter().map(|it| it.trim_end().to_owned()).collect()
}

#[test]
fn response_goes_to_the_sender() {
    let said = run_script(&[
        &input_line("c9", r#"{"type":"echo","msg_id":4,"text":"hi\n"}"#),
        &input_line("n3", r#"{"type":"echo","text":"no id"}"#),
        &input_line("c9", r#"{"type":"who","msg_id":0}"#),
    ]);
    assert_eq!(
        said,
        [
            output_line("c9", r#"{"in_reply_to":4,"text":"hi\n","type":"echoed"}"#),
            output_line("n3", r#"{"text":"no id","type":"echoed"}"#),
            output_line("c9", r#"{"in_reply_to":0,"text":"n2 of n1,n2,n3 life 0","type":"i-am"}"#),
        ]
    );
}

#[test]
fn services_are_addressed_by_name() {
    let said = run_script(&[
        &input_line("c9", r#"{"type":"ask","msg_id":4,"text":"lin-kv"}"#),
        &input_line("lin-kv", r#"{"type":"read_ok","in_reply_to":1,"text":"5"}"#),
        &input_line("c9", r#"{"type":"ask","msg_id":5,"text":"seq-kv"}"#),
        &input_line("seq-kv", r#"{"type":"error","in_reply_to":2,"code":20,"text":"none"}"#),
        &input_line("seq-kv", r#"{"type":"read_ok","in_reply_to":2,"text":"late"}"#),
    ]);
    assert_eq!(
        said,
        [
            output_line("lin-kv", r#"{"msg_id":1,"text":"x","type":"read"}"#),
            output_line("c9", r#"{"in_reply_to":4,"text":"5","type":"asked"}"#),
            output_line("seq-kv", r#"{"msg_id":2,"text":"x","type":"read"}"#),
            output_line("c9", r#"{"in_reply_to":5,"text":"error 20: none","type":"asked"}"#),
            String::new(),
        ]
    );
}

#[test]
fn binary_messages_are_base64_encoded() {
    let said = run_script(&[
        &input_line("n1", r#"{"type":"squall","msg_id":3,"name":"echo","b":"AAECA3s="}"#),
        &input_line("n1", r#"{"type":"squall","msg_id":4,"name":"echo","b":"!"}"#),
    ]);
    assert_eq!(
        said[0],
        output_line("n1", r#"{"in_reply_to":3,"type":"squall","name":"echoed","b":"AAECA3s="}"#)
    );
    assert!(said[1].contains(r#""in_reply_to":4,"type":"error","code":10"#), "{}", said[1]);
}

#[test]
fn invalid_lines_and_messages_are_not_fatal() {
    let echo =
        |id: u32| input_line("c9", &format!(r#"{{"type":"echo","msg_id":{id},"text":"a"}}"#));
    let script = run(
        &options(),
        line_steps(&[
            "",
            "not json",
            INIT,
            INIT,
            &input_line("c9", r#"{"msg_id":1}"#),
            &input_line("c9", "[]"),
            &format!("{} {}junk", echo(2), echo(3)),
        ]),
    );
    assert!(script.output[3].contains(r#""in_reply_to":1,"type":"error","code":22"#));
    assert!(script.output[4].contains(r#""in_reply_to":1,"type":"error","code":10"#));
    assert_eq!(script.output[5], "");
    assert_eq!(script.output[6].lines().count(), 2);
    assert_eq!(script.logs[0], "SQ01: the line is not JSON at column 2: expected ident");
    assert_eq!(
        script.logs.last().unwrap(),
        "SQ01: the line is not JSON at column 1: expected value"
    );
}

#[test]
fn malformed_init_is_rejected_and_a_later_one_is_accepted() {
    let bad = r#"{"src":"c0","dest":"n2","body":{"type":"init","node_id":7,"msg_id":1}}"#;
    let said = run(&options(), line_steps(&[bad, INIT])).output;
    assert!(said[0].contains(r#""in_reply_to":1,"type":"error","code":12"#), "{}", said[0]);
    assert_eq!(said[1].trim_end(), INIT_OK);
}

#[test]
fn member_list_may_be_unordered_and_contain_duplicates() {
    let init =
        r#"{"src":"c0","dest":"a","body":{"type":"init","node_id":"z","node_ids":["b","a","b"]}}"#;
    let who = r#"{"src":"c0","dest":"a","body":{"type":"who","msg_id":2}}"#;
    let said = run(&options(), line_steps(&[init, who])).output;
    assert!(said[1].contains("z of b,a life 0"), "{}", said[1]);
}

#[test]
fn messages_before_init_are_deferred() {
    let early = r#"{"src":"n1","dest":"n2","body":{"type":"echo","msg_id":9,"text":"early"}}"#;
    let script = run(&options(), line_steps(&[early, INIT]));
    let expected =
        r#"{"src":"n2","dest":"n1","body":{"in_reply_to":9,"text":"early","type":"echoed"}}"#;
    assert_eq!(script.output[..2], [String::new(), format!("{INIT_OK}\n{expected}\n")]);
}

#[test]
fn all_waiting_lines_are_answered_in_one_write() {
    let keep = |n: u32| {
        format!(r#"{{"src":"c1","dest":"n2","body":{{"type":"keep","msg_id":{n},"text":"x"}}}}"#)
    };
    let many: String = (1..=5).map(|n| keep(n) + "\n").collect();
    // A line may arrive in fragments.
    let (head, tail) = many.split_at(many.len() - 10);
    let script = run(
        &options(),
        vec![
            ScriptStep::Bytes(format!("{INIT}\n")),
            ScriptStep::Bytes(head.to_owned()),
            ScriptStep::Bytes(tail.to_owned()),
        ],
    );
    assert_eq!(script.output[1].lines().count(), 4);
    assert_eq!(script.output[2].lines().count(), 1);
    assert!(script.output[2].contains(r#""in_reply_to":5,"text":"5""#));
    let warnings = script.logs.iter().filter(|it| it.contains("SQUALL_DATA")).count();
    assert_eq!(warnings, 1, "once: {:?}", script.logs);
    assert!(script.logs.contains(&r#"{"note":"kept","text":"x"}"#.to_owned()));
}

#[test]
fn the_last_line_needs_no_newline() {
    let echo = r#"{"src":"c1","dest":"n2","body":{"type":"echo","msg_id":5,"text":"x"}}"#;
    let turns = vec![ScriptStep::Bytes(format!("{INIT}\n{echo}"))];
    let said = run(&options(), turns).output;
    assert!(said[1].contains("echoed") && said[1].contains("bye"), "{said:?}");
}

#[test]
fn timers_fire_on_time_and_in_order() {
    let ring = |ms: u64| {
        let line = format!(r#"{{"src":"c1","dest":"n2","body":{{"type":"ring","text":"{ms}"}}}}"#);
        ScriptStep::Bytes(line + "\n")
    };
    let script = run(
        &options(),
        vec![
            ScriptStep::Bytes(format!("{INIT}\n")),
            ring(30),
            ring(10),
            ScriptStep::Wait(10),
            ScriptStep::Wait(5),
            ring(10),
            ScriptStep::Wait(50),
        ],
    );
    let rang = |n: u64| {
        format!(r#"{{"src":"n2","dest":"n1","body":{{"text":"{n}","type":"rang"}}}}"#) + "\n"
    };
    assert_eq!(script.output[3..7], [rang(10), String::new(), String::new(), rang(10) + &rang(30)]);
    assert_eq!(script.waits, [None, None, Some(30), Some(10), Some(30), Some(30), Some(25), None]);
}

#[test]
fn seed_determines_random_draws() {
    let draw = r#"{"src":"c1","dest":"n2","body":{"type":"draw","msg_id":5}}"#;
    let drawn =
        |seed| run(&Options { seed, ..options() }, line_steps(&[INIT, draw])).output.remove(1);
    assert_eq!(drawn(1), drawn(1));
    assert_ne!(drawn(1), drawn(2));
}

#[test]
fn end_of_input_before_init_is_not_an_error() {
    assert_eq!(run(&options(), Vec::new()).output, [""]);
}

#[test]
fn timers_use_the_timer_service_if_the_harness_supplies_the_time() {
    let told = |now: u64, src: &str, body: &str| {
        format!(r#"{{"id":9,"src":"{src}","dest":"n2","body":{body},"now":{now}}}"#) + "\n"
    };
    let woken = told(131, "timer", r#"{"type":"sleep_ok","now":131,"in_reply_to":2}"#);
    let (begin, end) = woken.split_at(40);
    let script = run_with_harness_clock(vec![
        ScriptStep::Bytes(format!("{INIT}\n")),
        ScriptStep::Bytes(told(100, "timer", r#"{"type":"hello_ok","in_reply_to":0}"#)),
        ScriptStep::Bytes(told(101, "c1", r#"{"type":"ring","text":"90"}"#)),
        ScriptStep::Bytes(told(101, "c1", r#"{"type":"ring","text":"30"}"#)),
        ScriptStep::Bytes(begin.to_owned()),
        ScriptStep::Bytes(end.to_owned()),
    ]);
    let said = script.output.concat();
    let said: Vec<&str> = said.lines().collect();
    let sleep = |ms: u64, id: u64| {
        output_line("timer", &format!(r#"{{"type":"sleep","ms":{ms},"msg_id":{id}}}"#))
    };
    assert_eq!(said[0], output_line("timer", r#"{"type":"hello","v":1,"msg_id":0}"#));
    assert_eq!(said[1], INIT_OK);
    // The earlier timer replaces the later one, which is requested again afterwards.
    let rang = output_line("n1", r#"{"text":"30","type":"rang"}"#);
    assert_eq!(said[2..6], [sleep(90, 1), sleep(30, 2), rang, sleep(60, 3)]);
    assert!(script.waits.iter().all(Option::is_none), "no other clock: {:?}", script.waits);
}

#[test]
fn harness_time_may_start_at_zero() {
    let told = |now: u64, src: &str, body: &str| {
        ScriptStep::Bytes(
            format!(r#"{{"src":"{src}","dest":"n2","body":{body},"now":{now}}}"#) + "\n",
        )
    };
    let script = run_with_harness_clock(vec![
        ScriptStep::Bytes(format!("{INIT}\n")),
        told(0, "c1", r#"{"type":"ring","text":"30"}"#),
        told(30, "timer", r#"{"type":"sleep_ok","now":30,"in_reply_to":1}"#),
    ]);
    assert!(script.output.concat().contains("rang"), "{:?}", script.output);
}
