//! Inputs large enough to be parsed in parallel chunks.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use squall_history::jsonl::{self, Line};
use squall_history::{Event, JsonReader, Name, ProblemCode, Value};

/// Number of lines. At about 1 kB each, they total 12 MB.
const LINES: usize = 12_000;

fn large_history_text() -> String {
    let filler = "x".repeat(900);
    let mut text = String::from("{\"type\":\"history\",\"workload\":\"early\"}\n");
    for at in 0..LINES {
        let kind = if at % 2 == 0 { "invoke" } else { "ok" };
        let line =
            format!(r#"{{"type":"{kind}","process":3,"f":"write","value":[{at},"{filler}"]}}"#);
        writeln!(text, "{line}").expect("a string takes it");
    }
    text
}

#[test]
fn chunked_parsing_matches_sequential_parsing() {
    let text = large_history_text() + "{\"type\":\"history\",\"workload\":\"late\"}";
    let read = jsonl::read(text.as_bytes()).expect("a history");
    assert!(read.problems.is_empty());
    assert_eq!(read.history.header.workload, Some(Name::from("late")));
    let alone = (1..).zip(text.lines()).filter_map(|(number, line)| {
        match jsonl::parse_line(line.as_bytes(), number).expect("an event") {
            Line::Header(_) => None,
            Line::Event(event) => Some(*event),
        }
    });
    let alone: Vec<Event> = (0..).zip(alone).map(|(index, e)| Event { index, ..e }).collect();
    assert_eq!(alone.len(), LINES);
    assert!(read.history.events == alone, "an event is another one in its part");
}

#[test]
fn bad_line_is_located_relative_to_the_whole_input() {
    let text = large_history_text();
    let bad = LINES - 100;
    let at = text.split_inclusive('\n').take(bad - 1).map(str::len).sum();
    let mut broken = text.clone();
    broken.insert_str(at, "{\"type\":]\n");
    let problem = jsonl::read(broken.as_bytes()).expect_err("a bad line");
    assert_eq!((problem.code, problem.line, problem.column), (ProblemCode::E01, bad, 9));
    // Truncating the input affects only the last line.
    let read = jsonl::read(&text.as_bytes()[..text.len() - 9]).expect("a history");
    assert_eq!(read.history.events.len(), LINES - 1);
    let problems: Vec<_> = read.problems.iter().map(|p| (p.code, p.line)).collect();
    assert_eq!(problems, [(ProblemCode::E09, LINES + 1)]);
}

/// Repeated lists share one allocation, with few exceptions.
#[test]
fn repeated_lists_are_shared() {
    const LISTS: usize = 20_000;
    let mut reader = JsonReader::default();
    let mut read = || -> Vec<Value> {
        (0..LISTS).map(|at| reader.read(format!("[{at},1]")).expect("a list")).collect()
    };
    // The first pass warms up the reader's cache.
    read();
    let lists: Vec<Value> = (0..4).flat_map(|_| read()).collect();
    let places: BTreeSet<_> = lists.iter().map(|list| list.as_list().map(<[_]>::as_ptr)).collect();
    assert!(places.len() < LISTS + LISTS / 20, "{}", places.len());
}
