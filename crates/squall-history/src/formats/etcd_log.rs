//! The Jepsen etcd logs in Porcupine's tests: one event per line, on a single register that starts
//! as nil.
//!
//! ```text
//! INFO  jepsen.util - 0   :invoke :cas   [1 2]
//! INFO  jepsen.util - 0   :info   :cas   :timed-out
//! ```
//!
//! Each line may start with a timestamp. `:timed-out` becomes the error, and the value is copied
//! from the invocation. A nil read means that nothing has been written yet, and a failed cas means
//! that the comparison failed.

use squall_collections::SortedMap;

use super::jepsen_log;
use crate::event::Kind;
use crate::jsonl::ParsedHistory;
use crate::problem::Problem;
use crate::value::Value;

/// Returns whether one of the first lines of `text` is an event in this format.
#[must_use]
pub(crate) fn matches_format(text: &[u8]) -> bool {
    jepsen_log::has_event(text, event_offset)
}

/// The words that precede an event.
const EVENT_PREFIX: [&str; 3] = ["INFO", "jepsen.util", "-"];
/// Maximum number of words in a leading timestamp.
const TIME_WORDS_MAX: usize = 3;

/// Returns the offset of the event in a line, if it has one.
fn event_offset(line: &str) -> Option<usize> {
    let mut words = line.split_ascii_whitespace().enumerate().skip_while(|(at, word)| {
        *at < TIME_WORDS_MAX && word.starts_with(|c: char| c.is_ascii_digit())
    });
    let is_marked =
        EVENT_PREFIX.iter().all(|mark| words.next().is_some_and(|(_, word)| word == *mark));
    is_marked.then(|| jepsen_log::event_offset(line)).flatten()
}

/// Parses a log. Lines that do not start like an event are skipped and counted.
///
/// # Errors
/// Fails on a line that starts like an event but is invalid (E01, E02).
pub fn read(text: &[u8]) -> Result<ParsedHistory, Problem> {
    let mut read = jepsen_log::read_lines(text, event_offset)?;
    // The argument of the last invocation of each process.
    let mut arguments = SortedMap::new();
    for event in read.history.events.iter_mut().filter(|event| event.process.is_client()) {
        if event.kind == Kind::Invoke {
            arguments.insert(event.process.clone(), event.value.clone());
        } else if event.kind != Kind::Ok
            && matches!(event.value, Value::Keyword(_))
            && event.error.is_none()
        {
            let argument = arguments.get(&event.process).cloned().unwrap_or_default();
            event.error = Some(std::mem::replace(&mut event.value, argument));
        }
    }
    Ok(read)
}
