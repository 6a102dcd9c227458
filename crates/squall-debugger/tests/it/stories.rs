//! Compares the stories and answers of the recordings in `tests/stories/` with the expected ones.
//!
//! `SQUALL_UPDATE_STORIES=1` rewrites the expected files. Each test also asserts what its case is
//! about, so that an update cannot lose that unnoticed.

use std::fs;
use std::path::Path;

use squall_debugger::{Debugger, Query, Recording, RecordingError, Selection};

const UPDATE_VARIABLE: &str = "SQUALL_UPDATE_STORIES";

struct Told {
    story: String,
    answers: String,
}

/// Returns a recording's story, and the answers to questions about the step at which it opens.
fn tell(name: &str, questions: &[Query]) -> Told {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stories").join(name);
    let recording = Recording::parse(&fs::read(path.with_extension("json")).unwrap()).unwrap();
    let mut debugger = Debugger::new(recording);

    let sequence = debugger.sequence();
    let mut rows = Vec::new();
    for (number, step) in (1..).zip(&sequence.steps) {
        rows.push(format!("{number}. {}  {}", step.actors, step.text));
        for line in &step.code {
            rows.push(format!("    {}:{}  {}", line.file, line.line, line.code));
            rows.extend((!line.effect.is_empty()).then(|| format!("      ↳ {}", line.effect)));
        }
    }
    rows.extend(sequence.notice);
    let story = rows.join("\n") + "\n";

    let mut answers = String::new();
    for question in questions {
        let refuse = |_: &[_]| Err(RecordingError::Diverged);
        let (text, _) = debugger.query(question, &Selection::default(), &refuse).unwrap();
        answers += &format!("\n{text}");
    }

    let expected = path.with_extension("txt");
    let actual = format!("{story}{answers}");
    if std::env::var_os(UPDATE_VARIABLE).is_some() {
        fs::write(&expected, &actual).unwrap();
    }
    let is_equal = fs::read_to_string(&expected).unwrap() == actual;
    assert!(is_equal, "{} differs; {UPDATE_VARIABLE}=1 writes:\n{actual}", expected.display());
    Told { story, answers }
}

fn why(expression: &str) -> [Query; 1] {
    [Query::Why(expression.to_owned())]
}

#[test]
fn a_double_count_shows_both_additions_and_the_lost_acknowledgment() {
    let Told { story, .. } = tell("double-count", &[]);
    assert_eq!(story.matches("node.py:19 ").count(), 2);
    assert!(story.contains("sends replicate_ok to n0 (lost)"));
}

#[test]
fn a_value_is_followed_through_a_queue_past_an_equal_one() {
    let Told { story, answers } = tell("worker-queue", &why("read_ok.value"));
    assert!(answers.contains("received mirror") && !answers.contains("received hits"));
    assert!(answers.contains("received write key=0 value=1"));

    // The worker ignores the second value in a later turn than its delivery.
    assert!(story.contains("mirror key=0 value=2\n    node.py:17 "));
    assert!(!story.contains("inbox") && !story.contains("json."));
}

#[test]
fn a_programs_own_rpc_module_is_hidden() {
    let Told { story, answers } = tell("own-rpc", &why("read_ok.value"));
    assert!(story.contains("node.js:11 ") && !story.contains("wire.js"));
    assert!(answers.contains("received write key=0 value=7 from client"));
}

#[test]
fn the_guard_that_let_a_request_pass_is_shown_under_that_request() {
    let Told { story, answers } = tell("channel", &why("request.Next"));
    assert!(story.contains("cas key=0 from=2 to=3\n    main.go:32 "));
    assert!(answers.contains("received cas") && !answers.contains("unknown"));
}

#[test]
fn an_exception_is_blamed_on_its_origin_and_an_awaited_line_counts_once() {
    let Told { story, answers } = tell("task-group", &[Query::When("node.py:7".to_owned())]);
    assert_eq!(story.matches("raises").count(), 1);
    assert!(story.contains("return table[key]"));
    assert!(answers.contains("ran once") && answers.matches("node.py:7 ").count() == 1);
}

#[test]
fn a_missing_reply_shows_the_condition_that_withheld_it() {
    let Told { story, .. } = tell("no-reply", &[]);
    assert!(story.contains(">= 2:\n      ↳ false"));
}

#[test]
fn a_lesson_names_the_function_that_the_learner_never_calls() {
    let Told { story, .. } = tell("forgotten-call", &[]);
    assert!(story.contains("restarts (values: {0: 14} → {})"));
    assert!(story.contains("The function recover (node.py:43) never ran."));
}

#[test]
fn a_recording_of_d5b41e5_opens_and_its_origins_are_unknown() {
    let Told { story, answers } = tell("d5b41e5", &why("generate_ok.id"));
    assert!(story.contains("node.py:"));
    assert!(answers.contains("an older version made this recording"));
}

#[test]
fn a_servers_value_is_followed_through_its_journal() {
    let Told { story, answers } = tell("server-journal", &why("response.value"));
    assert!(story.contains("restarts (values[\"/key/0\"]: 5 → 2)"));
    assert!(story.contains("server.py:11 "));
    assert!(answers.contains("read it from journal") && answers.contains("wrote it to journal"));
    assert!(answers.contains("received PUT /key/0 value=2 from client 1"));
}

#[test]
fn a_request_between_servers_is_a_step() {
    let Told { story, answers } = tell("server-replica", &why("response.value"));
    let (_, copy) = story.split_once("n1 → n2  PUT /copy/0 value=5\n").unwrap();
    assert!(copy.lines().take_while(|row| row.starts_with(' ')).any(|row| row.contains("js:12 ")));
    assert!(answers.contains("received PUT /key/0 value=2") && !answers.contains("unknown"));

    // The final read has a request for each key, but the failure is about one.
    assert!(!story.contains("GET /key/1"));
}
