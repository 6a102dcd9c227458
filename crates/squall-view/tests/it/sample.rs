//! Sample runs for the diagram tests.

use squall_history::{Event, History, Kind, Process, Value};
use squall_view::{PICTURES, Run};

/// A trace with a request and its response, a message dropped by a cut link, and a message lost on
/// sending.
pub(crate) const SMALL_TRACE: &str = include_str!("small.jsonl");

/// An operation: its process, function, value, start and end times in ms, and outcome.
pub(crate) type SampleOperation<'a> = (i64, &'a str, &'a str, [u64; 2], Kind);

/// Builds a history with its events sorted by time.
pub(crate) fn build_history(asked: &[SampleOperation<'_>]) -> History {
    let mut events = Vec::new();
    for (process, f, value, [begin, end], outcome) in asked {
        for (at, kind) in [(begin, Kind::Invoke), (end, *outcome)] {
            let value = Value::from_json(value).unwrap();
            let mut event = Event::new(kind, Process::Client(*process), (*f).to_owned(), value);
            event.time = at * 1_000_000;
            event.node = Some("n0".into());
            event.error = (kind == Kind::Info).then(|| Value::str("net-timeout"));
            events.push(event);
        }
    }
    events.sort_by_key(|event| event.time);
    History::new(events)
}

/// Builds a trace by numbering `lines` and prepending the header of `SMALL_TRACE`.
pub(crate) fn build_trace(lines: &[String]) -> String {
    let header = SMALL_TRACE.lines().next().unwrap();
    let mut trace = format!("{header}\n");
    for (e, line) in lines.iter().enumerate() {
        trace.push_str(&format!("{{\"e\":{e},{line}}}\n"));
    }
    trace
}

/// Renders the diagram named `file` and returns its bytes.
pub(crate) fn draw(file: &str, history: &History, trace: &str) -> Vec<u8> {
    let run = Run::read(history, trace.as_bytes(), drop).unwrap();
    PICTURES.iter().find(|picture| picture.file == file).unwrap().draw(&run).unwrap()
}
