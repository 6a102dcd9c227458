//! The event log: rows for pages, and sentences for the terminal.

use std::time::Instant;

use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Map, Value};
use squall_history::trace::{Header, Kind, Line, Member, Role, TRACE_VERSION};
use squall_view::{Scene, SentenceKind, Wording};

use super::cuts::CutChange;
use squall_page::{PollRequest, PollResponse};

/// Maximum number of rows. Beyond this, the log restarts from the current state.
const ROWS_MAX: usize = 1_000_000;

/// All events recorded since the start, or since the log was last truncated.
#[derive(Debug)]
pub(super) struct EventLog {
    names: Vec<String>,
    scene: Scene,
    wording: Wording,
    /// The number of times that the log has been truncated.
    truncation_count: u64,
    started_at: Instant,
    /// Sentences that have not been printed in the terminal yet.
    pending_messages: Vec<String>,
}

impl EventLog {
    /// Creates an empty log for the named members.
    pub(super) fn new(names: &[String], wording: Wording) -> Self {
        let (names, scene) = (names.to_vec(), empty_scene(names).with_wording(wording));
        Self {
            names,
            scene,
            wording,
            truncation_count: 0,
            started_at: Instant::now(),
            pending_messages: Vec::new(),
        }
    }

    /// Returns the nanoseconds since the start.
    pub(super) fn now_ns(&self) -> u64 {
        u64::try_from(self.started_at.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    /// Records a start, kill, pause, resume or exit of a member's incarnation `number`.
    pub(super) fn record_lifecycle(
        &mut self,
        name: &str,
        number: u64,
        what: &str,
        status: Option<&str>,
    ) {
        let mut line = Line::new(0, self.now_ns(), Kind::Life, name);
        (line.what_is_done, line.incarnation) = (Some(what.into()), Some(number));
        line.status = status.map(Into::into);
        self.add_trace_line(&line);
    }

    /// Records that links were cut or healed.
    pub(super) fn record_cut(&mut self, change: &CutChange) {
        let targets = RawValue::from_string(change.targets.to_string()).ok();
        let mut line = Line::new(0, self.now_ns(), Kind::Fault, "nemesis");
        (line.id, line.what) = (Some(change.id), Some("partition".into()));
        line.what_is_done = Some(if change.is_start { "begin" } else { "end" }.into());
        line.targets = targets.as_deref();
        self.add_trace_line(&line);
    }

    /// Records changes to a member's view.
    pub(super) fn record_view(&mut self, name: &str, changed: &Map<String, Value>) {
        let Ok(fields) = to_raw_value(changed) else { return };
        let mut line = Line::new(0, self.now_ns(), Kind::View, name);
        line.fields = Some(&fields);
        self.add_trace_line(&line);
    }

    /// Records that `from` has sent `count` messages to `to` since it was last polled.
    pub(super) fn record_message_count(&mut self, from: &str, to: &str, count: u64) {
        self.scene.add_message_count(self.now_ns(), from, to, count);
    }

    /// Adds a trace line and returns the sentences that describe it.
    pub(super) fn add_trace_line(&mut self, line: &Line<'_>) -> String {
        let row = self.scene.len();
        self.scene.add(line);
        let sentences = self.scene.sentences_from(row).into_iter().map(|(_, text)| text);
        let sentences: Vec<_> = sentences.collect();
        let text = sentences.join(" ");
        // The outcome of an operation is reported only to its client.
        if line.k != Kind::Op {
            self.pending_messages.extend(sentences);
        }
        text
    }

    /// Adds a sentence that has no corresponding trace line.
    pub(super) fn add_sentence(&mut self, tone: SentenceKind, text: &str) {
        self.scene.add_narration(self.now_ns(), tone, text);
        self.pending_messages.push(text.to_owned());
    }

    /// Takes the sentences that have not been printed yet.
    pub(super) fn take_pending(&mut self) -> Vec<String> {
        std::mem::take(&mut self.pending_messages)
    }

    /// Returns the number of unprinted sentences.
    pub(super) const fn pending_count(&self) -> usize {
        self.pending_messages.len()
    }

    /// Joins the unprinted sentences, skipping the first `count`.
    pub(super) fn pending_text_from(&self, count: usize) -> String {
        self.pending_messages[count..].join(" ")
    }

    /// Returns everything that has happened since the page last polled.
    pub(super) fn poll_updates(&self, request: PollRequest, verdict: Value) -> PollResponse {
        let keep = if request.branch == self.truncation_count {
            request.rows.min(self.scene.len())
        } else {
            0
        };
        PollResponse {
            branch: self.truncation_count,
            keep,
            rows: self.scene.json_from(keep),
            end_us: self.now_ns() / 1_000,
            is_over: false,
            verdict,
        }
    }

    /// Returns whether the log should be truncated.
    pub(super) fn needs_truncation(&self) -> bool {
        self.scene.len() > ROWS_MAX
    }

    /// Clears the log. `record_state` then records the current state, which is not printed in the
    /// terminal.
    pub(super) fn reset(&mut self, record_state: impl FnOnce(&mut Self)) {
        self.scene = empty_scene(&self.names).with_wording(self.wording);
        self.truncation_count += 1;
        let news = self.take_pending();
        record_state(self);
        self.pending_messages = news;
    }
}

/// Creates an empty scene.
fn empty_scene(names: &[String]) -> Scene {
    let actor = |name: &String| Member { name: name.clone(), role: Role::Node };
    Scene::new(&Header {
        v: TRACE_VERSION,
        kind: "trace".into(),
        squall: env!("CARGO_PKG_VERSION").to_owned(),
        workload: String::new(),
        seed: String::new(),
        plan: String::new(),
        generator: 0,
        clock: "wall".into(),
        actors: names.iter().map(actor).collect(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_page_that_knows_a_former_scene_gets_the_new_one_whole() {
        let mut log = EventLog::new(&["n1".to_owned()], |_, _| None);
        let rows = |poll: PollResponse| {
            serde_json::from_str::<Vec<Value>>(&poll.rows).expect("rows").len()
        };
        log.record_lifecycle("n1", 0, "kill", None);
        assert_eq!(log.pending_text_from(0), "n1 was killed.");
        let poll = |log: &EventLog, rows| {
            log.poll_updates(PollRequest { rows, ..PollRequest::default() }, json!({}))
        };
        // The three rows are the member, the kill and its sentence.
        assert_eq!((poll(&log, 1).keep, rows(poll(&log, 1))), (1, 2));
        log.reset(|log| log.record_lifecycle("n1", 0, "kill", None));
        assert_eq!(log.take_pending().len(), 1, "the restored state is not reported again");
        let all = poll(&log, 3);
        assert_eq!((all.branch, all.keep, rows(all)), (1, 0, 3));
    }
}
