//! Parses arbitrary bytes in every history format. The result must be a history or an error with a
//! location, and a history must survive a round trip through JSON lines and EDN.
#![no_main]

use libfuzzer_sys::fuzz_target;
use squall_history::formats::{FORMATS, detect, edn};
use squall_history::{History, Problem, jsonl};

fuzz_target!(|text: &[u8]| {
    for format in FORMATS {
        match (format.read)(text) {
            Ok(read) => {
                drop(read.history.operations());
                assert_round_trip(&read.history, jsonl::write, jsonl::read);
                assert_round_trip(&read.history, edn::write, edn::read);
            }
            Err(problem) => assert_has_location(&problem),
        }
    }
    if let Some(format) = detect(text) {
        drop(format.read_without_bad_lines(text));
    }
});

/// Checks a round trip by comparing the serialized text rather than the events, because formats
/// preserve different details. For example, JSON has no keywords.
fn assert_round_trip(
    history: &History,
    write: fn(&History) -> String,
    read: fn(&[u8]) -> Result<jsonl::ParsedHistory, Problem>,
) {
    let text = write(history);
    let reparsed = match read(text.as_bytes()) {
        Ok(read) => read.history,
        // JSON allows deeper nesting than EDN.
        Err(problem) if problem.hint.starts_with("nested more than") => return,
        Err(problem) => panic!("cannot parse the serialized history: {problem:?}"),
    };
    assert_eq!(history.events.len(), reparsed.events.len(), "{text}");
    assert_eq!(text, write(&reparsed));
}

fn assert_has_location(problem: &Problem) {
    assert!(problem.line > 0 && problem.column > 0, "{problem:?}");
    assert!(problem.raw.len() <= 200, "{problem:?}");
    assert!(!problem.hint.is_empty(), "{problem:?}");
}
