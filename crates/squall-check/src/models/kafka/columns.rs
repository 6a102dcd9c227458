//! Converts sends and polls to a columnar form, in which keys and messages are identified by
//! number.
//!
//! A micro-operation is `["send", key, value]`, completed as `["send", key, [offset, value]]` (the
//! offset may be nil), or `["poll"]`, completed as `["poll", {key: [[offset, value], …]}]`. The
//! completion is used regardless of the outcome: even a failed poll returns valid messages, because
//! consumers receive only committed ones.

use squall_history::{Kind, Operation, PROBLEMS_MAX, Problem, Value};

use crate::base::intern::{DeterministicMap, Interner};
use crate::engines::isolation::{NO_ID, TxnOutcome, to_u32};

/// The kind of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OpKind {
    /// Sends or polls messages.
    SendOrPoll,
    /// Sets the keys that the process polls from now on: `assign` or `subscribe`.
    Assign,
    /// Any other operation.
    Other,
}

/// One message that an operation sent or polled.
#[derive(Clone, Copy, Debug)]
pub(super) struct MessageAccess {
    pub message: u32,
    pub offset: Option<u64>,
    pub is_send: bool,
    /// Index of the micro-operation within its operation.
    pub mop: u32,
}

/// A value that was sent to or polled from a key.
pub(super) struct Message<'h> {
    pub key: u32,
    pub value: &'h Value,
    /// The operation that sent this message, preferring one that did not fail.
    pub writer: u32,
    /// The first successful operation that polled this message.
    pub reader: u32,
    /// The first operation that polled this message, regardless of its outcome.
    pub poller: u32,
}

/// A message that was sent twice by operations that did not fail.
pub(super) struct DuplicateSend {
    pub message: u32,
    pub first: u32,
    pub second: u32,
}

/// All operations of a history. `ops`, `acts` and `fates` are indexed by operation number.
#[derive(Default)]
pub(super) struct OpColumns<'h> {
    /// In order of invocation.
    pub ops: Vec<Operation<'h>>,
    pub acts: Vec<OpKind>,
    pub fates: Vec<TxnOutcome>,
    /// Offset of each operation's first step, followed by the total count.
    first_step: Vec<u32>,
    pub steps: Vec<MessageAccess>,
    pub messages: Vec<Message<'h>>,
    keys: Interner<'h>,
    /// Operations whose completion does not match their invocation.
    pub mismatches: Vec<u32>,
    /// The first message that was sent twice.
    pub twice: Option<DuplicateSend>,
    /// Whether any operation is so malformed that its sends are unknown.
    pub is_unreadable: bool,
    pub problems: Vec<Problem>,
    by_value: DeterministicMap<(u32, &'h Value), u32>,
}

/// The syntactic form of a micro-operation in the history.
enum MicroOpShape<'h> {
    Send { key: &'h Value, value: &'h Value },
    Poll(Vec<(&'h Value, &'h [Value])>),
    Malformed,
}

impl<'h> MicroOpShape<'h> {
    fn parse(mop: &'h Value) -> Self {
        match mop.as_list() {
            Some([f, key, value]) if f.as_text() == Some("send") => Self::Send { key, value },
            Some([f]) if f.as_text() == Some("poll") => Self::Poll(Vec::new()),
            Some([f, polled]) if f.as_text() == Some("poll") => {
                parse_poll_result(polled).map_or(Self::Malformed, Self::Poll)
            }
            _ => Self::Malformed,
        }
    }
}

/// Validates the offset-value pairs polled from one key.
fn validate_polled_pairs<'h>(key: &'h Value, list: &'h Value) -> Option<(&'h Value, &'h [Value])> {
    let list = list.as_list()?;
    list.iter().all(|pair| parse_offset_and_value(pair).is_some()).then_some((key, list))
}

/// Parses the result of a poll, preserving the order of keys.
fn parse_poll_result(polled: &Value) -> Option<Vec<(&Value, &[Value])>> {
    if polled.is_nil() {
        return Some(Vec::new());
    }
    polled.as_pairs()?.into_iter().map(|(key, list)| validate_polled_pairs(key, list)).collect()
}

/// Parses an `[offset, value]` pair. The offset may be nil.
fn parse_offset_and_value(pair: &Value) -> Option<(Option<u64>, &Value)> {
    let (offset, value) = pair.as_pair()?;
    match offset {
        Value::Nil => Some((None, value)),
        offset => Some((Some(u64::try_from(offset.as_int()?).ok()?), value)),
    }
}

impl<'h> OpColumns<'h> {
    /// Builds the columns from the clients' operations.
    pub(super) fn from_operations(operations: &[Operation<'h>]) -> Self {
        let mut all = Self { first_step: vec![0], ..Self::default() };
        for operation in operations {
            match operation.f() {
                "send" | "poll" | "txn" => all.add(operation),
                "assign" | "subscribe" => all.add_without_accesses(operation, OpKind::Assign),
                _ => all.add_without_accesses(operation, OpKind::Other),
            }
        }
        all
    }

    /// Returns the steps of an operation.
    pub(super) fn op_accesses(&self, op: u32) -> &[MessageAccess] {
        let (from, to) = (self.first_step[op as usize], self.first_step[op as usize + 1]);
        &self.steps[from as usize..to as usize]
    }

    /// Returns every step, paired with its operation.
    pub(super) fn all_accesses(&self) -> impl Iterator<Item = (u32, MessageAccess)> {
        (0..to_u32(self.ops.len()))
            .flat_map(|op| self.op_accesses(op).iter().map(move |s| (op, *s)))
    }

    pub(super) fn key_count(&self) -> usize {
        self.keys.len()
    }

    pub(super) fn key_name(&self, key: u32) -> &'h Value {
        self.keys.value(key)
    }

    /// Returns the number of a key, if it appears in any send or poll.
    pub(super) fn key_id(&self, name: &Value) -> Option<u32> {
        self.keys.get(name)
    }

    /// Returns the outcome of the operation that sent a message, if there is one.
    pub(super) fn sender_outcome(&self, message: u32) -> Option<TxnOutcome> {
        let writer = self.messages[message as usize].writer;
        (writer != NO_ID).then(|| self.fates[writer as usize])
    }

    /// Returns whether an operation definitely took effect: either it succeeded, or a successful
    /// operation polled one of its messages.
    pub(super) fn has_taken_effect(&self, op: u32) -> bool {
        let is_read = |step: &MessageAccess| {
            let message = &self.messages[step.message as usize];
            step.is_send && message.writer == op && message.reader != NO_ID
        };
        match self.fates[op as usize] {
            TxnOutcome::Ok => true,
            TxnOutcome::Unknown => self.op_accesses(op).iter().any(is_read),
            TxnOutcome::Failed => false,
        }
    }

    fn add_without_accesses(&mut self, operation: &Operation<'h>, act: OpKind) {
        self.ops.push(*operation);
        self.acts.push(act);
        self.fates.push(op_outcome(operation));
        self.first_step.push(to_u32(self.steps.len()));
    }

    fn add(&mut self, operation: &Operation<'h>) {
        let op = to_u32(self.ops.len());
        let begun = operation.invocation.value.as_list();
        let answered = operation.completion.and_then(|completion| completion.value.as_list());
        // Without an invocation, the only event holds the response.
        let (invoked, answered) =
            if operation.has_invocation() { (begun, answered) } else { (None, begun) };
        let mut fate = op_outcome(operation);
        let shapes: Vec<MicroOpShape<'h>> =
            answered.or(invoked).unwrap_or_default().iter().map(MicroOpShape::parse).collect();
        let is_strange = |shape: &MicroOpShape<'_>| matches!(shape, MicroOpShape::Malformed);
        let has_none = answered.or(invoked).is_none() || shapes.iter().any(is_strange);
        self.is_unreadable |= has_none;
        if has_none || (fate == TxnOutcome::Ok && answered.is_none()) {
            self.report_malformed(operation);
            fate = if fate == TxnOutcome::Ok { TxnOutcome::Unknown } else { fate };
        }
        self.ops.push(*operation);
        self.acts.push(OpKind::SendOrPoll);
        self.fates.push(fate);
        let mut agrees = invoked.is_none_or(|invoked| invoked.len() == shapes.len());
        for (shape, mop) in shapes.into_iter().zip(0..) {
            let invoked = invoked.and_then(|invoked| invoked.get(mop)).map(MicroOpShape::parse);
            let mop = to_u32(mop);
            match (shape, invoked) {
                (MicroOpShape::Send { key, value }, invoked) => {
                    let (offset, value) = match invoked {
                        Some(MicroOpShape::Send { key: asked_key, value: invoked })
                            if asked_key == key =>
                        {
                            match parse_offset_and_value(value) {
                                _ if value == invoked => (None, value),
                                Some((offset, value)) if value == invoked => (offset, value),
                                _ => {
                                    agrees = false;
                                    (None, invoked)
                                }
                            }
                        }
                        invoked => {
                            agrees &= invoked.is_none();
                            parse_offset_and_value(value).unwrap_or((None, value))
                        }
                    };
                    self.record_send(op, key, value, offset, mop);
                }
                (MicroOpShape::Poll(polled), invoked) => {
                    agrees &= matches!(invoked, None | Some(MicroOpShape::Poll(_)));
                    for (key, list) in polled {
                        self.record_poll(op, key, list, mop);
                    }
                }
                (MicroOpShape::Malformed, _) => {}
            }
        }
        if fate == TxnOutcome::Ok && !agrees {
            self.mismatches.push(op);
        }
        self.first_step.push(to_u32(self.steps.len()));
    }

    fn record_send(
        &mut self,
        op: u32,
        key: &'h Value,
        value: &'h Value,
        offset: Option<u64>,
        mop: u32,
    ) {
        let key = self.keys.intern(key);
        let message = self.intern_message(key, value);
        let has_failed = |op: u32| self.fates[op as usize] == TxnOutcome::Failed;
        let known = self.messages[message as usize].writer;
        if known == NO_ID || has_failed(known) && !has_failed(op) {
            self.messages[message as usize].writer = op;
        } else if !has_failed(known) && !has_failed(op) {
            self.twice.get_or_insert(DuplicateSend { message, first: known, second: op });
        }
        self.steps.push(MessageAccess { message, offset, is_send: true, mop });
    }

    fn record_poll(&mut self, op: u32, key: &'h Value, list: &'h [Value], mop: u32) {
        let key = self.keys.intern(key);
        let is_ok = self.fates[op as usize] == TxnOutcome::Ok;
        for (offset, value) in list.iter().filter_map(parse_offset_and_value) {
            let message = self.intern_message(key, value);
            let known = &mut self.messages[message as usize];
            known.poller = known.poller.min(op);
            if is_ok {
                known.reader = known.reader.min(op);
            }
            self.steps.push(MessageAccess { message, offset, is_send: false, mop });
        }
    }

    fn intern_message(&mut self, key: u32, value: &'h Value) -> u32 {
        let next = to_u32(self.messages.len());
        let message = *self.by_value.entry((key, value)).or_insert(next);
        if message == next {
            let message = Message { key, value, writer: NO_ID, reader: NO_ID, poller: NO_ID };
            self.messages.push(message);
        }
        message
    }

    fn report_malformed(&mut self, operation: &Operation<'h>) {
        if self.problems.len() < PROBLEMS_MAX {
            let hint = "expected a list of steps, such as [[\"send\",\"k\",5]] with the response \
                 [[\"send\",\"k\",[0,5]]], or [[\"poll\"]] with the response \
                 [[\"poll\",{\"k\":[[0,5]]}]], where 0 is the offset";
            self.problems.push(operation.malformed_value_problem(hint));
        }
    }
}

fn op_outcome(operation: &Operation<'_>) -> TxnOutcome {
    match operation.outcome() {
        Kind::Ok => TxnOutcome::Ok,
        Kind::Fail => TxnOutcome::Failed,
        Kind::Info | Kind::Invoke => TxnOutcome::Unknown,
    }
}
