//! The trace writer and the rolling hash of a run.

use std::fmt;
use std::io::{self, Write};
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use squall_history::trace::{Header, Line};
use squall_node::{Form, to_json_string};
use xxhash_rust::xxh3::xxh3_64;

use crate::host::{Op, Stage};

/// The buffer is written to the sink once it reaches this size.
const BUFFER_BYTES: usize = 1 << 16;

/// Writes the trace, line by line. Without a sink it only numbers the lines.
#[derive(Default)]
pub(crate) struct TraceWriter {
    sink: Option<Box<dyn Write>>,
    buffer: Vec<u8>,
    /// The cached, formatted `t` field of the previous line.
    time: Vec<u8>,
    time_ns: u64,
    lines: u64,
    error: Option<io::Error>,
}

impl TraceWriter {
    pub(crate) fn new(sink: Box<dyn Write>, header: &Header) -> Self {
        let mut journal = Self { sink: Some(sink), ..Self::default() };
        journal.write_json(header);
        journal.buffer.push(b'\n');
        journal
    }

    /// Continues the trace in another sink, starting with the next line.
    pub(crate) fn switch_sink(&mut self, sink: Box<dyn Write>) {
        self.sink = Some(sink);
    }

    /// Returns a journal with the same line count but no sink.
    pub(crate) fn without_sink(&self) -> Self {
        Self { lines: self.lines, ..Self::default() }
    }

    pub(crate) const fn is_enabled(&self) -> bool {
        self.sink.is_some()
    }

    /// Returns the number of the next line.
    pub(crate) const fn next_line_number(&self) -> u64 {
        self.lines
    }

    /// Writes a line, which must have the next line number.
    pub(crate) fn write_line(&mut self, line: &Line<'_>) {
        assert_eq!(line.e, self.lines, "lines are numbered without gaps");
        self.lines += 1;
        if self.sink.is_some() {
            self.write_json(line);
            self.end_line();
        }
    }

    /// Advances the line number without writing a line.
    pub(crate) const fn skip_line(&mut self) {
        self.lines += 1;
    }

    /// Writes the line for a sent message. Messages make up most of a trace, so their lines are
    /// assembled from precomputed parts. A test checks that the result matches the serialization of
    /// [`Line`].
    pub(crate) fn write_send(&mut self, sent: &SendRecord<'_>) {
        self.begin_line(sent.line_number, sent.time_ns);
        let out = &mut self.buffer;
        out.extend_from_slice(&sent.src.send);
        if let Some(cause) = sent.cause {
            write_number_field(out, b",\"c\":", cause);
        }
        write_number_field(out, &sent.dest.to, sent.id);
        write_number_field(out, b",\"link\":", sent.link);
        out.extend_from_slice(sent.name.0.as_bytes());
        if let Some(id) = sent.msg_id {
            write_number_field(out, b",\"msg_id\":", id);
        }
        if let Some(id) = sent.in_reply_to {
            write_number_field(out, b",\"re\":", id);
        }
        if let Some(due) = sent.due {
            write_number_field(out, b",\"due\":", due);
        }
        if let Some(fate) = sent.fate {
            out.extend_from_slice(b",\"fate\":\"");
            out.extend_from_slice(fate.as_bytes());
            out.push(b'"');
        }
        if let Some(why) = sent.why {
            out.extend_from_slice(b",\"why\":\"");
            out.extend_from_slice(why.as_bytes());
            out.push(b'"');
        }
        if let Some(copy) = sent.copy {
            write_number_field(out, b",\"copy\":", copy);
        }
        if let Some(held) = sent.held_from {
            write_number_field(out, b",\"held_from\":", held);
        }
        if let Some(text) = &sent.text {
            out.extend_from_slice(b",\"text\":");
            out.extend_from_slice(to_json_string(text).as_bytes());
        }
        write_body(out, sent.body);
        self.end_line();
    }

    /// Writes the line for a delivered message: its line number, time and recipient, and the line
    /// number of the send.
    pub(crate) fn write_receive(&mut self, (e, t): (u64, u64), dest: &ActorFragments, of: u64) {
        self.begin_line(e, t);
        write_number_field(&mut self.buffer, &dest.recv, of);
        self.buffer.push(b'}');
        self.end_line();
    }

    /// Writes the line for a timer that fired, with its name and the number of the event that armed
    /// it.
    pub(crate) fn write_timer(
        &mut self,
        (e, t): (u64, u64),
        actor: &ActorFragments,
        (name, armed): (Option<&str>, Option<u64>),
    ) {
        self.begin_line(e, t);
        let out = &mut self.buffer;
        out.extend_from_slice(b",\"k\":\"timer\",\"a\":");
        out.extend_from_slice(actor.name());
        if let Some(name) = name {
            out.extend_from_slice(b",\"name\":");
            out.extend_from_slice(to_json_string(name).as_bytes());
        }
        if let Some(armed) = armed {
            write_number_field(out, b",\"armed\":", armed);
        }
        out.push(b'}');
        self.end_line();
    }

    /// Writes the line for the invocation or completion of an operation. These lines are as
    /// frequent as messages.
    pub(crate) fn write_operation(&mut self, (e, t): (u64, u64), done: &OperationRecord<'_>) {
        self.begin_line(e, t);
        let (out, op) = (&mut self.buffer, done.op);
        out.extend_from_slice(b",\"k\":\"op\",\"a\":");
        out.extend_from_slice(done.client.name());
        if let Some(cause) = done.cause {
            write_number_field(out, b",\"c\":", cause);
        }
        if let Some(node) = done.node {
            out.extend_from_slice(b",\"to\":");
            out.extend_from_slice(node.name());
        }
        out.extend_from_slice(match op.stage {
            Stage::Invoke => b",\"do\":\"invoke\",\"process\":",
            Stage::Ok => b",\"do\":\"ok\",\"process\":",
            Stage::Fail => b",\"do\":\"fail\",\"process\":",
            Stage::Info => b",\"do\":\"info\",\"process\":",
        });
        out.extend_from_slice(itoa::Buffer::new().format(op.process).as_bytes());
        for (key, text) in [
            (&b",\"f\":"[..], Some(&*to_json_string(&op.f))),
            (b",\"value\":", Some(&*op.value)),
            (b",\"error\":", op.error.as_deref()),
            (b",\"final?\":", op.is_final.then_some("true")),
        ] {
            if let Some(text) = text {
                out.extend_from_slice(key);
                out.extend_from_slice(text.as_bytes());
            }
        }
        write_number_field(out, b",\"index\":", done.index);
        if let Some(fields) = &op.fields {
            out.extend_from_slice(b",\"fields\":");
            out.extend_from_slice(fields.as_bytes());
        }
        out.push(b'}');
        self.end_line();
    }

    /// Writes a line's number and time. The formatted time is cached, because consecutive lines
    /// often share it.
    fn begin_line(&mut self, e: u64, t: u64) {
        self.lines += 1;
        if self.time.is_empty() || self.time_ns != t {
            self.time_ns = t;
            self.time.clear();
            write_number_field(&mut self.time, b",\"t\":", t);
        }
        write_number_field(&mut self.buffer, b"{\"e\":", e);
        self.buffer.extend_from_slice(&self.time);
    }

    fn end_line(&mut self) {
        self.buffer.push(b'\n');
        if self.buffer.len() >= BUFFER_BYTES {
            self.write_buffer();
        }
    }

    /// Flushes the remaining output and returns the first write error, if any.
    pub(crate) fn close(&mut self) -> Option<io::Error> {
        self.write_buffer();
        if let Some(sink) = &mut self.sink
            && let Err(error) = sink.flush()
        {
            self.error.get_or_insert(error);
        }
        self.error.take()
    }

    /// Returns `true` if a write has failed. The error itself is reported at the end of the run.
    pub(crate) const fn has_failed(&self) -> bool {
        self.error.is_some()
    }

    fn write_json(&mut self, value: &impl serde::Serialize) {
        serde_json::to_writer(&mut self.buffer, value).expect("writing to memory cannot fail");
    }

    /// Writes the buffered output to the sink.
    pub(crate) fn write_buffer(&mut self) {
        if let Some(sink) = &mut self.sink
            && self.error.is_none()
            && let Err(error) = sink.write_all(&self.buffer)
        {
            self.error = Some(error);
        }
        self.buffer.clear();
    }
}

impl fmt::Debug for TraceWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Journal of {} lines", self.lines)
    }
}

/// Precomputed line fragments that contain an actor's name.
#[derive(Clone, Debug)]
pub(crate) struct ActorFragments {
    send: Box<[u8]>,
    to: Box<[u8]>,
    recv: Box<[u8]>,
}

impl ActorFragments {
    pub(crate) fn new(name: &str) -> Self {
        let name = to_json_string(name);
        let part = |text: String| text.into_bytes().into_boxed_slice();
        Self {
            send: part(format!(",\"k\":\"send\",\"a\":{name}")),
            to: part(format!(",\"to\":{name},\"id\":")),
            recv: part(format!(",\"k\":\"recv\",\"a\":{name},\"of\":")),
        }
    }

    /// Returns the name as a JSON string.
    fn name(&self) -> &[u8] {
        &self.to[b",\"to\":".len()..self.to.len() - b",\"id\":".len()]
    }
}

/// A precomputed line fragment that contains a message name.
#[derive(Clone, Debug)]
pub(crate) struct NameFragment(Arc<str>);

impl NameFragment {
    pub(crate) fn new(name: &str) -> Self {
        Self(format!(",\"name\":{}", to_json_string(name)).into())
    }
}

/// The fields of the line for a sent message.
#[derive(Debug)]
pub(crate) struct SendRecord<'a> {
    pub(crate) line_number: u64,
    pub(crate) time_ns: u64,
    pub(crate) src: &'a ActorFragments,
    pub(crate) cause: Option<u64>,
    pub(crate) dest: &'a ActorFragments,
    pub(crate) id: u64,
    pub(crate) link: u64,
    pub(crate) name: &'a NameFragment,
    pub(crate) msg_id: Option<u64>,
    pub(crate) in_reply_to: Option<u64>,
    pub(crate) due: Option<u64>,
    pub(crate) fate: Option<&'static str>,
    /// `edit` or `fault`, if one has delayed or dropped the message.
    pub(crate) why: Option<&'static str>,
    pub(crate) copy: Option<u64>,
    pub(crate) held_from: Option<u64>,
    /// A human-readable description of a binary body.
    pub(crate) text: Option<String>,
    pub(crate) body: (Form, &'a [u8]),
}

/// The fields of the line for an operation's invocation or completion.
#[derive(Debug)]
pub(crate) struct OperationRecord<'a> {
    pub(crate) client: &'a ActorFragments,
    pub(crate) cause: Option<u64>,
    pub(crate) node: Option<&'a ActorFragments>,
    pub(crate) op: &'a Op,
    pub(crate) index: u64,
}

fn write_number_field(out: &mut Vec<u8>, key: &[u8], n: u64) {
    let mut digits = itoa::Buffer::new();
    out.extend_from_slice(key);
    out.extend_from_slice(digits.format(n).as_bytes());
}

/// Ends a line with a message body, either verbatim or as `{"b64":…}`.
fn write_body(out: &mut Vec<u8>, (form, bytes): (Form, &[u8])) {
    match form {
        Form::Json => {
            out.extend_from_slice(b",\"body\":");
            out.extend_from_slice(bytes);
            out.push(b'}');
        }
        Form::Binary => {
            out.extend_from_slice(b",\"body\":{\"b64\":\"");
            let from = out.len();
            out.resize(from + bytes.len().div_ceil(3) * 4, 0);
            let written = STANDARD.encode_slice(bytes, &mut out[from..]);
            assert!(written.is_ok(), "base64 needs four characters for every three bytes");
            out.extend_from_slice(b"\"}}");
        }
    }
}

/// A 64-bit hash of all events, in order. It covers neither line numbers nor causes, so observing a
/// run does not change it.
#[derive(Clone, Debug, Default)]
pub(crate) struct RollingHash(u64);

impl RollingHash {
    pub(crate) const fn update(&mut self, word: u64) {
        self.0 =
            folded_multiply(self.0.rotate_left(5) ^ word ^ HASH_CONSTANTS[0], HASH_CONSTANTS[1]);
    }

    /// Folds in three words at once. Only the last step depends on the previous hash value.
    pub(crate) const fn update_three_words(&mut self, [a, b, c]: [u64; 3]) {
        self.update(folded_multiply(a ^ HASH_CONSTANTS[2], b ^ HASH_CONSTANTS[1]) ^ c);
    }

    pub(crate) fn update_bytes(&mut self, bytes: &[u8]) {
        self.update(xxh3_64(bytes));
    }

    pub(crate) const fn value(&self) -> u64 {
        self.0
    }
}

const HASH_CONSTANTS: [u64; 3] =
    [0x9E37_79B9_7F4A_7C15, 0xC2B2_AE3D_27D4_EB4F, 0x1656_67B1_9E37_79F9];

/// Returns the XOR of the two halves of the 128-bit product.
#[allow(clippy::cast_possible_truncation, reason = "the two halves of a 64 by 64 bit product")]
const fn folded_multiply(a: u64, b: u64) -> u64 {
    let product = a as u128 * b as u128;
    product as u64 ^ (product >> 64) as u64
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::rc::Rc;

    use squall_history::trace::Kind;
    use squall_node::ActorId;

    use super::*;

    #[derive(Clone, Default)]
    struct SharedBuffer(Rc<RefCell<Vec<u8>>>);

    impl Write for SharedBuffer {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.borrow_mut().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn lines_of_operations_are_those_of_the_format() {
        let output = SharedBuffer::default();
        let mut journal =
            TraceWriter { sink: Some(Box::new(output.clone())), ..TraceWriter::default() };
        let (client, node) = (ActorFragments::new("c\"1"), ActorFragments::new("n1"));
        let op = |stage, error: Option<&str>| Op {
            actor: ActorId(0),
            stage,
            process: -3,
            f: "read \"all\"".into(),
            value: r#"[1,{"a":null}]"#.into(),
            error: error.map(Into::into),
            fields: error.map(|_| r#"{"seen":[1]}"#.into()),
            is_final: error.is_some(),
            node: None,
        };
        let stages = [Stage::Invoke, Stage::Ok, Stage::Fail, Stage::Info];
        for (e, stage) in (0..).zip(stages) {
            let op = op(stage, (e > 1).then_some("[\"abort\"]"));
            let (cause, node) = ((e > 0).then_some(7), (e > 0).then_some(&node));
            journal.write_operation(
                (e, 5),
                &OperationRecord { client: &client, cause, node, op: &op, index: 9 },
            );
        }
        journal.close();
        let text = String::from_utf8(output.0.borrow().clone()).unwrap();
        for (line, stage) in text.lines().zip(["invoke", "ok", "fail", "info"]) {
            let parsed: Line<'_> = serde_json::from_str(line).unwrap();
            assert_eq!((parsed.k, parsed.what_is_done.as_deref()), (Kind::Op, Some(stage)));
            assert_eq!((&*parsed.a, parsed.f.as_deref()), ("c\"1", Some("read \"all\"")));
            assert_eq!(serde_json::to_string(&parsed).unwrap(), line);
        }
        assert_eq!(text.lines().count(), stages.len());
    }

    /// The fast path writes the same bytes as serializing a `Line`.
    #[test]
    fn lines_of_messages_are_those_of_the_format() {
        let output = SharedBuffer::default();
        let mut journal =
            TraceWriter { sink: Some(Box::new(output.clone())), ..TraceWriter::default() };
        let odd = "n\"0\u{1}";
        let body = br#"{"type":"echo","echo":1}"#;
        for (at, form) in [(0, Form::Json), (1, Form::Binary)] {
            journal.write_send(&SendRecord {
                why: None,
                line_number: at,
                time_ns: u64::MAX,
                src: &ActorFragments::new(odd),
                cause: (at == 0).then_some(9),
                dest: &ActorFragments::new("n1"),
                id: 3,
                link: 4,
                name: &NameFragment::new("echo"),
                msg_id: Some(5),
                in_reply_to: (at == 1).then_some(6),
                due: (at == 0).then_some(7),
                fate: (at == 1).then_some("nowhere"),
                copy: (at == 1).then_some(2),
                held_from: Some(8),
                text: (at == 1).then_some("echo, \"1\"".to_owned()),
                body: (form, body),
            });
        }
        journal.write_receive((2, 17), &ActorFragments::new(odd), 1);
        journal.write_timer((3, 17), &ActorFragments::new(odd), (Some("slot \"1\""), Some(2)));
        journal.write_timer((4, 17), &ActorFragments::new(odd), (None, None));
        journal.close();
        let text = String::from_utf8(output.0.borrow().clone()).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        for (at, line) in lines.iter().enumerate() {
            let mut parsed: Line<'_> = serde_json::from_str(line).unwrap();
            assert_eq!(parsed.e, at as u64);
            assert_eq!(parsed.a, odd);
            let body = parsed.body.take();
            let mut again = serde_json::to_string(&parsed).unwrap();
            if let Some(body) = body {
                assert_eq!(again.pop(), Some('}'));
                again.push_str(&format!(",\"body\":{}}}", body.get()));
            }
            assert_eq!(again, **line, "the keys come in the order of the format");
        }
        let last: Line<'_> = serde_json::from_str(lines[2]).unwrap();
        assert_eq!((last.k, last.of, last.t), (Kind::Recv, Some(1), 17));
        let timer: Line<'_> = serde_json::from_str(lines[3]).unwrap();
        assert_eq!((timer.k, timer.name.as_deref()), (Kind::Timer, Some("slot \"1\"")));
        let second: Line<'_> = serde_json::from_str(lines[1]).unwrap();
        assert!(second.body.unwrap().get().starts_with("{\"b64\":"));
    }
}
