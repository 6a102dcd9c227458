//! Tests the embedded host natively, with a fake interpreter.

use std::time::Duration;

use squall_node::{ActorId, Bytes, EventNo, Form, Instant, Lineage, Moment};

use super::*;
use crate::envelope::SymbolTable;
use crate::{Envelope, HostInput, LifecycleChange, Line, LoopWaker, Output, Outputs};

const START: Moment =
    Moment { now: Instant::ZERO, wall: 0, event: EventNo(0), lineage: Lineage(0) };

/// A program without a library, which does what the type of each message says.
#[derive(Debug)]
struct Fake;

impl EmbeddedProgram for Fake {
    fn turn(&mut self, input: &[u8], stdout: &mut Vec<u8>, stderr: &mut Vec<u8>) -> ProgramStatus {
        for message in serde_json::Deserializer::from_slice(input).into_iter::<Value>() {
            let message = message.unwrap();
            let kind = message["body"]["type"].as_str().unwrap();
            let reply = json!({ "src": "n1", "dest": "c1", "body": { "type": kind } });
            match kind {
                "hang" => return ProgramStatus::TimedOut,
                "crash" => {
                    stderr.extend(b"last words");
                    return ProgramStatus::Exited(3);
                }
                "no_newline" => write!(stdout, "{reply}").unwrap(),
                _ => writeln!(stdout, "{reply}").unwrap(),
            }
        }
        ProgramStatus::Waiting
    }
}

fn spec_in(dir: &Path) -> ProcessSpec {
    set_program_factory(|_| Box::new(Fake));
    ProcessSpec {
        program: "node.py".into(),
        args: Vec::new(),
        directory: None,
        data: dir.join("n1"),
        seed: 1,
        env: Vec::new(),
    }
}

/// Sends messages of these types to a new node, and summarizes the outputs.
fn run(types: &[&str]) -> Vec<String> {
    let dir = tempfile::tempdir().unwrap();
    let actor = ActorId(0);
    let identity =
        HostIdentity { actor, name: "n1".into(), doorbell: LoopWaker::disconnected(), place: 0 };
    let mut host = ProcessPool.create_host(spec_in(dir.path()), &identity);

    let mut out = Outputs::default();
    host.life(START, actor, LifecycleChange::Start { incarnation: 0, key: 0 }, &mut out);
    for name in types {
        let envelope = &Envelope {
            id: 0,
            src: actor,
            dest: actor,
            lineage: Lineage(0),
            msg_id: None,
            in_reply_to: None,
            name: SymbolTable::default().intern(name),
            form: Form::Json,
            body: Bytes::from(json!({ "type": name }).to_string().as_bytes()),
        };
        host.step(START, HostInput::Message { to: actor, envelope, name, src: "c1" }, &mut out);
    }

    let summarize = |output| match output {
        Output::Spoken(message) => message.name.to_string(),
        Output::Line(Line { finding: Some(finding), .. }) => finding.code.to_owned(),
        Output::Exit { status, .. } => status,
        other => format!("{other:?}"),
    };
    out.list.into_iter().map(summarize).collect()
}

#[test]
fn messages_wait_for_init_and_a_turn_needs_no_report() {
    assert_eq!(run(&["early", "init", "echo"]), ["init", "early", "echo"]);
    assert!(run(&["init", "no_newline"]).contains(&"no_newline".to_owned()));
}

#[test]
fn an_exit_ends_the_node_and_a_hang_ends_the_run() {
    assert_eq!(run(&["init", "crash", "echo"]), ["init", "SQ06", "exit status 3"]);
    assert_eq!(
        run(&["init", "hang"]),
        ["init", "SQ07", "killed in a handler that never returned", "Done"]
    );
}

#[test]
fn a_channel_ends_the_turns_of_a_program_without_a_library() {
    let dir = tempfile::tempdir().unwrap();
    let log = tempfile::tempfile().unwrap();
    let variables = [("SQUALL_TURNS", "1".to_owned())];
    let mut channel = LineChannel::open(&spec_in(dir.path()), &variables, log, None).unwrap();
    for kind in ["init", "crash"] {
        channel.write_line(json!({ "body": { "type": kind } }).to_string());
    }

    for expected in ["init", "turn"] {
        let line = channel.read_line(Duration::ZERO).unwrap().unwrap();
        assert_eq!(serde_json::from_slice::<Value>(&line).unwrap()["body"]["type"], expected);
    }
    assert!(channel.read_line(Duration::ZERO).is_err());
    assert_eq!(channel.exit_status().unwrap(), "exit status: 3");
}
