//! The lines that squall sends to a program, and the message with which a program ends its turn.

use std::borrow::Cow;
use std::time::Duration;

use serde::Deserialize;
use squall_collections::SortedMap;
use squall_node::{Form, Moment};
use squall_wire::{write_binary, write_line};

use super::ProcessSpec;
use super::program_clock::ProgramClock;
use crate::host::HostInput;

/// The service that receives end-of-turn messages; see `docs/timer.md`.
pub(super) const TIMER_SERVICE: &str = "timer";
pub(super) const TURN_MESSAGE: &str = "turn";
/// Timeout for one turn. A process that computes for longer is killed.
pub(super) const TURN_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of messages in one turn. A process that sends more is killed, and the run ends.
pub(super) const TURN_MESSAGES_MAX: u64 = 200_000;

/// The body of an end-of-turn message.
#[derive(Deserialize)]
pub(super) struct EndOfTurn<'a> {
    pub(super) read: u64,
    /// The process's own source of time besides the service, if it has one.
    #[serde(borrow)]
    pub(super) own: Option<Cow<'a, str>>,
    /// The time of a shim's earliest timer, or -1. A program's own turns lack this field.
    pub(super) wake: Option<i64>,
}

/// Returns `true` for an end-of-turn message.
pub(super) fn is_end_of_turn(name: &str, dest: &str) -> bool {
    name == TURN_MESSAGE && dest == TIMER_SERVICE
}

/// Returns the line with which an incarnation begins in the record of a node's input.
pub(super) fn start_record(spec: &ProcessSpec, variables: &[(&str, String)]) -> String {
    let seed = ("SQUALL_SEED", format!("{:#x}", spec.seed));
    let env: SortedMap<_, _> = [seed].into_iter().chain(variables.iter().cloned()).collect();
    format!("{}\n", serde_json::json!({ "start": env }))
}

/// Replaces `line` with a message to the program `dest`. If the program uses the `timer`
/// service, the envelope also has the time, in ms since the start of the run.
pub(super) fn encode_input(
    line: &mut Vec<u8>,
    (at, clock): (Moment, &mut ProgramClock),
    input: HostInput<'_>,
    dest: &str,
) {
    let HostInput::Message { envelope, name, src, .. } = input else { return };
    let mut encoded = Vec::new();
    let body: &[u8] = match envelope.form {
        Form::Json => &envelope.body,
        Form::Binary => {
            write_binary(&mut encoded, name, envelope.msg_id, envelope.in_reply_to, &envelope.body);
            &encoded
        }
    };
    let skewed = clock.convert_timer_reply(at, (src, name), body);
    line.clear();
    write_line(line, envelope.id, src, dest, skewed.as_deref().unwrap_or(body));
    if clock.is_in_use() {
        line.truncate(line.len() - "}\n".len());
        line.extend_from_slice(clock.envelope_fields(at, envelope.in_reply_to).as_bytes());
        line.extend_from_slice(b"}\n");
    }
}
