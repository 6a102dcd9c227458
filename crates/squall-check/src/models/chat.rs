//! Checks a chat: all clients see the same messages in the same order, without gaps or duplicates.
//!
//! | operation | value | additional fields in the `ok` value |
//! |---|---|---|
//! | `record_send` | `room`, `user`, `text`, `id` | `sequence` |
//! | `history` | `room`, `since`, `limit` | `messages`: each `[sequence, user, text]` |
//!
//! A message is identified by its room and text, so sending the same text again is a retry. Each
//! room numbers its messages from 1, and `history` requests those after `since`.
//!
//! | class | rule |
//! |---|---|
//! | `inconsistent-offsets` | two messages share a sequence number, or an acknowledgement has another message's number or one below 1 |
//! | `skipped-message` | a reader received a message but not the one before it |
//! | `duplicate` | a message has two sequence numbers, in reads or in acknowledgements |
//! | `repeated-message` | a reader received a message twice |
//! | `phantom` | a reader received a message that was never sent |
//! | `wrong-sender` | a message is attributed to the wrong user |
//! | `order` | a message sent after another was acknowledged has a lower sequence number |
//! | `unseen` | an acknowledged message is missing from a final read |
//!
//! Servers may lag behind each other until the final phase. Sound; takes `n log n` steps. Result:
//! `:record_send-count` (acknowledged), `:room-count`, `:read-count` (messages).

use squall_collections::{SortedMap, sort};
use squall_history::{History, Kind, Operation, PROBLEMS_MAX, Value};

use crate::base::anomaly::{
    Anomalies, Anomaly, Class, DUPLICATE, INCONSISTENT_OFFSETS, ORDER, PHANTOM, REPEATED_MESSAGE,
    SKIPPED_MESSAGE, UNSEEN, WRONG_SENDER, format_client,
};
use crate::base::describe;
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::engines::dependencies::{DataFlow, DependencyOptions};

/// The hint for a malformed value.
const FORMAT_HINT: &str = "expected {\"room\":\"r\",\"user\":\"u\",\"text\":\"hi\"}, plus \
     \"sequence\":1 in the response; or {\"room\":\"r\",\"since\":0}, plus \
     \"messages\":[[1,\"u\",\"hi\"]] in the response";

/// A message that a client sent.
struct SentMessage<'h> {
    op: &'h Operation<'h>,
    user: &'h Value,
    /// The sequence number, if the message was acknowledged.
    sequence: Option<i64>,
}

/// A message that a reader received.
struct ReceivedMessage<'h> {
    op: &'h Operation<'h>,
    user: &'h Value,
    text: &'h Value,
}

#[derive(Default)]
struct Room<'h> {
    /// Sent messages, by text.
    sent: SortedMap<&'h Value, Vec<SentMessage<'h>>>,
    /// The first read of each sequence number.
    received: SortedMap<i64, ReceivedMessage<'h>>,
    /// Final reads that returned no messages, each with its `since`.
    empty_final_reads: Vec<(i64, &'h Operation<'h>)>,
}

/// Checks a chat history.
#[must_use]
pub fn check(history: &History) -> Outcome {
    let mut outcome = find_anomalies(history);
    describe::shorten_descriptions(&mut outcome, history, DISPLAY_FIELDS);
    outcome
}

/// The fields by which reports describe each function.
pub(crate) const DISPLAY_FIELDS: describe::DisplayFields =
    &[("say", &["text", "room", "sequence"]), ("history", &["room", "messages"])];

fn find_anomalies(history: &History) -> Outcome {
    let operations = history.operations();
    let (mut found, mut problems) = (Anomalies::default(), Vec::new());
    let (mut rooms, mut read_count) = (SortedMap::<&Value, Room<'_>>::new(), 0_u64);
    for op in &operations.list {
        let is_read = match op.f() {
            "say" => record_send(op, &mut rooms),
            "history" => record_read(op, &mut rooms, &mut read_count, &mut found),
            _ => Some(()),
        };
        if is_read.is_none() {
            problems.push(op.malformed_value_problem(FORMAT_HINT));
        }
    }
    let (mut say_count, mut undecided) = (0_u64, 0_u64);
    for (name, room) in &rooms {
        check_message_integrity(name, room, &mut found);
        check_sequence_numbers(name, room, &mut found);
        check_acknowledgements(name, room, &mut found);
        check_order(name, room, &mut found);
        undecided += check_final_reads(name, room, &mut found);
        let is_acknowledged =
            |sends: &&Vec<SentMessage<'_>>| sends.iter().any(|it| it.sequence.is_some());
        say_count += room.sent.values().filter(is_acknowledged).count() as u64;
    }
    let (verdict, reason) = if !found.is_empty() {
        (Verdict::Broken, None)
    } else if say_count == 0 || read_count == 0 {
        let text = "no message was both acknowledged and read";
        let reason = Reason::new(ReasonCode::Empty, text, Remedy::MoreSuccesses);
        (Verdict::NotExercised, Some(reason))
    } else if undecided > 0 {
        let text = match undecided {
            1 => "no final read shows whether the last message was stored".to_owned(),
            _ => format!("no final read shows whether the last {undecided} messages were stored"),
        };
        (Verdict::Unknown, Some(Reason::new(ReasonCode::NoFinalRead, text, Remedy::MoreRecovery)))
    } else {
        (Verdict::Held, None)
    };
    let counts = [("say-count", say_count), ("room-count", rooms.len() as u64)];
    let counts = counts.into_iter().chain([("read-count", read_count)]);
    let mut outcome = Outcome::new(verdict, counts.map(|(name, count)| (name, Value::uint(count))));
    outcome.anomalies = found.into_vec();
    outcome.reason = reason;
    problems.truncate(PROBLEMS_MAX);
    problems.extend(operations.problems);
    outcome.with_problems(problems)
}

/// Records a `record_send` operation. Returns `None` if a required field is missing.
fn record_send<'h>(
    op: &'h Operation<'h>,
    rooms: &mut SortedMap<&'h Value, Room<'h>>,
) -> Option<()> {
    if op.outcome() == Kind::Fail {
        return Some(());
    }
    let value = op.value();
    let sequence = match op.outcome() {
        Kind::Ok => Some(value.get("sequence")?.as_int()?),
        _ => None,
    };
    let room = rooms.entry(value.get("room")?).or_default();
    let message = SentMessage { op, user: value.get("user")?, sequence };
    room.sent.entry(value.get("text")?).or_default().push(message);
    Some(())
}

fn record_read<'h>(
    op: &'h Operation<'h>,
    rooms: &mut SortedMap<&'h Value, Room<'h>>,
    read_count: &mut u64,
    found: &mut Anomalies,
) -> Option<()> {
    if op.outcome() != Kind::Ok {
        return Some(());
    }
    let value = op.value();
    let (name, since) = (value.get("room")?, value.get("since")?.as_int()?);
    let room = rooms.entry(name).or_default();
    let messages = value.get("messages")?.as_list()?;
    if op.is_final() && messages.is_empty() {
        room.empty_final_reads.push((since, op));
    }
    let mut last = since;
    for message in messages {
        let [sequence, user, text] = message.as_list()? else { return None };
        let sequence = sequence.as_int()?;
        *read_count += 1;
        if sequence <= last {
            found.add(&REPEATED_MESSAGE, || {
                let title = format!(
                    "{} asked room {} for messages after {last}, but received message {sequence}",
                    format_client(op),
                    name.to_edn()
                );
                build_anomaly(&REPEATED_MESSAGE, title, name, [op])
            });
        } else if sequence > last + 1 {
            found.add(&SKIPPED_MESSAGE, || {
                let title = format!(
                    "{} received message {sequence} in room {} directly after message {last}",
                    format_client(op),
                    name.to_edn()
                );
                build_anomaly(&SKIPPED_MESSAGE, title, name, [op])
            });
        }
        last = last.max(sequence);
        let got = room.received.entry(sequence).or_insert(ReceivedMessage { op, user, text });
        if got.text != text {
            let (other, first) = (got.op, got.text);
            found.add(&INCONSISTENT_OFFSETS, || {
                let title = format!(
                    "message {sequence} in room {} was read as {} by {} but as {} by {}",
                    name.to_edn(),
                    first.to_edn(),
                    format_client(other),
                    text.to_edn(),
                    format_client(op)
                );
                build_anomaly(&INCONSISTENT_OFFSETS, title, name, [other, op])
            });
        } else if got.user != user {
            let (other, first) = (got.op, got.user);
            found.add(&WRONG_SENDER, || {
                let title = format!(
                    "message {sequence} in room {} shows the sender {} to {} but {} to {}",
                    name.to_edn(),
                    first.to_edn(),
                    format_client(other),
                    user.to_edn(),
                    format_client(op)
                );
                build_anomaly(&WRONG_SENDER, title, name, [other, op])
            });
        }
    }
    Some(())
}

/// Finds messages that were never sent, have the wrong sender, or were read under two numbers.
fn check_message_integrity(name: &Value, room: &Room<'_>, found: &mut Anomalies) {
    let mut places: SortedMap<&Value, (i64, &ReceivedMessage<'_>)> = SortedMap::new();
    for (&sequence, got) in &room.received {
        let text = got.text.to_edn();
        let send = room.sent.get(got.text);
        let send = send.and_then(|send| send.iter().find(|it| Some(it.op.start) < got.op.end));
        let Some(send) = send else {
            found.add(&PHANTOM, || {
                let title = format!(
                    "{} received the message {text}, which was never sent",
                    format_client(got.op)
                );
                build_anomaly(&PHANTOM, title, name, [got.op])
            });
            continue;
        };
        if send.user != got.user {
            found.add(&WRONG_SENDER, || {
                let title = format!(
                    "{} sent the message {text}, but {} received it as a message from {}",
                    send.user.to_edn(),
                    format_client(got.op),
                    got.user.to_edn()
                );
                build_anomaly(&WRONG_SENDER, title, name, [send.op, got.op])
            });
        }
        if let Some((other, first)) = places.insert(got.text, (sequence, got)) {
            found.add(&DUPLICATE, || {
                let title = format!(
                    "the message {text} was sent once, but appears as both number {other} and \
                         number {sequence}"
                );
                build_anomaly(&DUPLICATE, title, name, [send.op, first.op, got.op])
            });
        }
    }
}

/// Finds acknowledgements whose sequence number belongs to another message.
fn check_sequence_numbers(name: &Value, room: &Room<'_>, found: &mut Anomalies) {
    for (text, send) in &room.sent {
        for send in send {
            let Some(sequence) = send.sequence else { continue };
            let Some(got) = room.received.get(&sequence).filter(|got| got.text != *text) else {
                continue;
            };
            found.add(&INCONSISTENT_OFFSETS, || {
                let title = format!(
                    "{} sent {}, acknowledged as message {sequence}, but {} read {} at that \
                     position",
                    format_client(send.op),
                    text.to_edn(),
                    format_client(got.op),
                    got.text.to_edn()
                );
                build_anomaly(&INCONSISTENT_OFFSETS, title, name, [send.op, got.op])
            });
        }
    }
}

/// Finds acknowledgements that are invalid regardless of any read.
fn check_acknowledgements(name: &Value, room: &Room<'_>, found: &mut Anomalies) {
    for (text, sends) in &room.sent {
        let mut numbered = sends.iter().filter_map(|it| Some((it.sequence?, it.op)));
        let Some((first, op)) = numbered.next() else { continue };
        let text = text.to_edn();
        if first < 1 {
            found.add(&INCONSISTENT_OFFSETS, || {
                let title = format!(
                    "the text {text} was acknowledged as message {first}, but numbers start at 1"
                );
                build_anomaly(&INCONSISTENT_OFFSETS, title, name, [op])
            });
        } else if let Some((second, again)) = numbered.find(|(sequence, _)| *sequence != first) {
            // If both numbers were read, `check_message_integrity` has already reported them.
            let is_read = |sequence| room.received.contains_key(&sequence);
            if !is_read(first) || !is_read(second) {
                found.add(&DUPLICATE, || {
                    let title = format!(
                        "the text {text} was acknowledged as both message {first} and message \
                             {second}"
                    );
                    build_anomaly(&DUPLICATE, title, name, [op, again])
                });
            }
        }
    }
}

/// Finds messages that precede one that was acknowledged before they were sent.
fn check_order(name: &Value, room: &Room<'_>, found: &mut Anomalies) {
    let numbered = |sends: &'_ Vec<SentMessage<'_>>| -> Option<(usize, Option<usize>, i64)> {
        // A retry may be acknowledged late, so the first attempt counts.
        let (start, end) = (sends.first()?.op.start, sends.iter().filter_map(|it| it.op.end).min());
        Some((start, end, sends.iter().find_map(|it| it.sequence)?))
    };
    let all: Vec<_> = room.sent.values().filter_map(|it| Some((numbered(it)?, it))).collect();
    // Invocations and acknowledgements, in history order.
    let mut moments: Vec<(usize, bool, usize)> = Vec::new();
    for (at, ((start, _, _), sends)) in all.iter().enumerate() {
        moments.push((*start, false, at));
        let acknowledged = sends.iter().filter(|it| it.sequence.is_some());
        moments.extend(acknowledged.filter_map(|it| it.op.end).min().map(|end| (end, true, at)));
    }
    sort::ascending(&mut moments);
    let mut highest: Option<usize> = None;
    for (_, is_end, at) in moments {
        let sequence = |at: usize| all[at].0.2;
        if is_end {
            if highest.is_none_or(|other| sequence(other) < sequence(at)) {
                highest = Some(at);
            }
        } else if let Some(other) = highest.filter(|&other| sequence(at) < sequence(other)) {
            let (first, second) = (&all[other].1[0], &all[at].1[0]);
            found.add(&ORDER, || {
                let title = format!(
                    "message {} was sent after message {} had been acknowledged",
                    sequence(at),
                    sequence(other)
                );
                build_anomaly(&ORDER, title, name, [first.op, second.op])
            });
        }
    }
}

/// Finds acknowledged messages that final reads lack. Returns the number of messages that no read
/// covers.
fn check_final_reads(name: &Value, room: &Room<'_>, found: &mut Anomalies) -> u64 {
    let mut undecided = 0;
    for (text, send) in &room.sent {
        let Some((send, sequence)) = send.iter().find_map(|it| Some((it, it.sequence?))) else {
            continue;
        };
        let missed = |(since, op): &&(i64, &Operation<'_>)| {
            *since < sequence && send.op.end < Some(op.start)
        };
        let Some((_, end)) = room.empty_final_reads.iter().find(missed) else {
            if room.received.get(&sequence).is_some_and(|got| got.text == *text) {
                continue;
            }
            // If a later message was read, the gap has already been reported.
            undecided +=
                u64::from(room.received.keys().next_back().is_none_or(|last| *last < sequence));
            continue;
        };
        found.add(&UNSEEN, || {
            let title = format!(
                "{} was acknowledged as message {sequence}, but the final read by {} did not \
                 return it",
                text.to_edn(),
                format_client(end)
            );
            build_anomaly(&UNSEEN, title, name, [send.op, end])
        });
    }
    undecided
}

/// Returns the dependencies for minimization: all operations that involve a message are kept or
/// removed together.
pub(crate) fn data_flow(operations: &[Operation<'_>], _: DependencyOptions) -> Vec<DataFlow> {
    let all = Value::Nil;
    let traffic = |op: &Operation<'_>| {
        let mut traffic = DataFlow::default();
        traffic.add_observed_value(&all, &all);
        if let Some(text) = op.value().get("text") {
            traffic.link_by_value(&all, &Value::list([text.clone()]));
        }
        for message in op.value().get("messages").and_then(Value::as_list).unwrap_or_default() {
            if let Some([_, _, text]) = message.as_list() {
                traffic.link_by_value(&all, &Value::list([text.clone()]));
            }
        }
        traffic
    };
    operations.iter().map(traffic).collect()
}

fn build_anomaly<'h>(
    class: &'static Class,
    title: String,
    room: &Value,
    ops: impl IntoIterator<Item = &'h Operation<'h>>,
) -> Anomaly {
    Anomaly::with_subject(class, title, ("room", room), ops)
}
