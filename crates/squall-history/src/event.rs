//! Events and histories: the clients' observations of a run, in one total order.

use std::borrow::Cow;

use crate::edn::{is_keyword_name, write_name};
use crate::problem::{Problem, ProblemCode};
use crate::value::Value;

/// The name of a function, node or field.
pub type Name = Cow<'static, str>;

/// Converts a string to a [`Name`]. Common names need no allocation.
#[must_use]
pub fn to_name(text: &str) -> Name {
    const COMMON_NAMES: &[&str] = &[
        "read",
        "write",
        "cas",
        "broadcast",
        "generate",
        "echo",
        "add",
        "txn",
        "send",
        "poll",
        "n0",
        "n1",
        "n2",
        "n3",
        "n4",
        "n5",
        "n6",
        "n7",
        "n8",
        "n9",
    ];
    match COMMON_NAMES.iter().find(|usual| **usual == text) {
        Some(usual) => Cow::Borrowed(usual),
        None => Cow::Owned(text.to_owned()),
    }
}

/// The type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// A client started the operation. Any effect happens after this event.
    Invoke,
    /// The operation took effect once, between its invocation and completion, and its result is
    /// valid.
    Ok,
    /// The operation definitely had no effect.
    Fail,
    /// The outcome is unknown: the operation may take effect once, at any time after its
    /// invocation, or never.
    Info,
}

impl Kind {
    /// Returns the type's name, which is the same in every format.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Invoke => "invoke",
            Self::Ok => "ok",
            Self::Fail => "fail",
            Self::Info => "info",
        }
    }

    /// Parses a type's name.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        [Self::Invoke, Self::Ok, Self::Fail, Self::Info].into_iter().find(|k| k.as_str() == text)
    }
}

/// The originator of an event: a sequential client or the fault injector.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Process {
    /// A client with a number; the usual case.
    Client(i64),
    /// A client with a name.
    Named(Name),
    /// The fault injector: `nemesis`, or any name with that prefix. Its events appear only in
    /// reports.
    Nemesis(Name),
    /// The only client of a history that does not identify its clients.
    Missing,
}

impl Process {
    /// The nemesis of a run.
    pub const NEMESIS: Self = Self::Nemesis(Cow::Borrowed("nemesis"));

    /// Returns whether this is a client, whose operations are checked.
    #[must_use]
    pub fn is_client(&self) -> bool {
        !matches!(self, Self::Nemesis(_))
    }

    /// Returns the process with the given name.
    #[must_use]
    pub fn from_name(text: &str) -> Self {
        if text.starts_with("nemesis") {
            Self::Nemesis(if text == "nemesis" { "nemesis".into() } else { text.to_owned().into() })
        } else {
            Self::Named(to_name(text))
        }
    }

    /// Converts a `process` field to a process. Returns `None` if the value has the wrong type.
    #[must_use]
    pub fn from_value(value: &Value) -> Option<Self> {
        match value {
            Value::Nil => Some(Self::Missing),
            Value::Int(int) => Some(Self::Client(*int)),
            value => value.as_text().map(Self::from_name),
        }
    }

    /// Returns a derived name such as `0/2`, for when the process continues as a separate client.
    #[must_use]
    pub fn with_incarnation(&self, mark: char, number: u32) -> Self {
        let name = self.to_value();
        let name = name.as_text().map_or_else(|| name.to_edn(), str::to_owned);
        Self::Named(format!("{name}{mark}{number}").into())
    }

    /// Converts the process to a field value: an integer, a string, a keyword for the nemesis, or
    /// nil.
    #[must_use]
    pub fn to_value(&self) -> Value {
        match self {
            Self::Client(int) => Value::Int(*int),
            Self::Named(name) => Value::str(&**name),
            Self::Nemesis(name) => Value::keyword(&**name),
            Self::Missing => Value::Nil,
        }
    }
}

/// One line of a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// The event's ID: its position in the history, unless the source specifies one. It does not
    /// determine the order.
    pub index: u64,
    /// Nanoseconds since the start of the run, or 0 if the source has no times. It does not
    /// determine the order.
    pub time: u64,
    /// The type of the event.
    pub kind: Kind,
    /// The process that performed the operation.
    pub process: Process,
    /// The function: `read`, `cas`, …
    pub f: Name,
    /// The argument. In an `ok` event it also includes the result.
    pub value: Value,
    /// The reason for a failure or an unknown outcome.
    pub error: Option<Value>,
    /// An exception raised in the client itself. Boxed because few events have one.
    pub exception: Option<Box<Value>>,
    /// Whether the event belongs to the final phase of a run.
    pub is_final: bool,
    /// The node that the request was sent to.
    pub node: Option<Name>,
    /// All other fields of the source.
    pub other: Vec<(Name, Value)>,
}

impl Event {
    /// Creates an event with only the required fields. Its index and time are 0; [`History::push`]
    /// sets the index.
    #[must_use]
    pub fn new(kind: Kind, process: Process, f: impl Into<Name>, value: Value) -> Self {
        Self {
            index: 0,
            time: 0,
            kind,
            process,
            f: f.into(),
            value,
            error: None,
            exception: None,
            is_final: false,
            node: None,
            other: Vec::new(),
        }
    }

    /// Converts the event to an EDN map with Jepsen's keys: `{:index 0, :time 12, :type :ok,
    /// :process 0, :f :read, …}`.
    #[must_use]
    pub fn to_value(&self) -> Value {
        let mut pairs = Vec::new();
        self.for_each_field(|name, field| pairs.push((name, field.into_value())));
        Value::record(pairs)
    }

    /// Calls `take` for each entry of the map that [`Event::to_value`] returns.
    pub(crate) fn for_each_field<'e>(&'e self, mut take: impl FnMut(&'e str, FieldValue<'_>)) {
        take("index", FieldValue::Value(Value::uint(self.index)));
        take("time", FieldValue::Value(Value::uint(self.time)));
        take("type", FieldValue::Name(self.kind.as_str()));
        take("process", FieldValue::Value(self.process.to_value()));
        take("f", FieldValue::Name(&self.f));
        take("value", FieldValue::Value(self.value.clone()));
        if let Some(error) = &self.error {
            take("error", FieldValue::Value(keywordize_error(error)));
        }
        if let Some(exception) = self.exception.as_deref() {
            take("exception", FieldValue::Value(exception.clone()));
        }
        if self.is_final {
            take("final?", FieldValue::Value(Value::Bool(true)));
        }
        for (name, value) in self.other.iter().filter(|(name, _)| is_keyword_name(name)) {
            take(name, FieldValue::Value(value.clone()));
        }
    }

    /// Describes the event in at most 120 characters, such as `write 3`. A long value is shortened
    /// in the middle.
    #[must_use]
    pub fn summary(&self) -> String {
        let mut text = self.f.to_string();
        if !self.value.is_nil() || self.kind == Kind::Ok {
            text.push(' ');
            self.value.write_edn(&mut text);
        }
        shorten(text, SUMMARY_CHARS_MAX)
    }
}

/// The value of an event's field. Names have their own variant so that they can be written without
/// conversion.
pub(crate) enum FieldValue<'e> {
    Name(&'e str),
    Value(Value),
}

impl FieldValue<'_> {
    fn into_value(self) -> Value {
        match self {
            Self::Name(name) => Value::keyword(name),
            Self::Value(value) => value,
        }
    }

    pub(crate) fn write_edn(&self, out: &mut String) {
        match self {
            Self::Name(name) => write_name(name, out),
            Self::Value(value) => value.write_edn(out),
        }
    }
}

/// Converts an error's name to a keyword, as Maelstrom writes it: `:net-timeout`, `[:abort
/// "text"]`.
#[must_use]
pub fn keywordize_error(error: &Value) -> Value {
    match error {
        Value::Str(text) => Value::Keyword(text.clone()),
        Value::List(items) => match items.split_first() {
            Some((Value::Str(name), rest)) => {
                Value::list([Value::Keyword(name.clone())].into_iter().chain(rest.iter().cloned()))
            }
            _ => error.clone(),
        },
        _ => error.clone(),
    }
}

/// Maximum length of an event's description, in characters.
const SUMMARY_CHARS_MAX: usize = 120;

/// Shortens `text` to `chars_max` characters by replacing its middle with its full length.
/// `chars_max` must be at least 20.
#[must_use]
pub fn shorten(text: String, chars_max: usize) -> String {
    let count = text.chars().count();
    if count <= chars_max {
        return text;
    }
    let mark = format!("…({count})…");
    let side = chars_max.saturating_sub(mark.chars().count()) / 2;
    let head = text.chars().take(side);
    let tail = text.chars().skip(count - side);
    head.chain(mark.chars()).chain(tail).collect()
}

/// Metadata about a run. Every field is optional.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Header {
    /// Name of the workload.
    pub workload: Option<Name>,
    /// Number of the run.
    pub run: Option<u64>,
    /// Number of workers.
    pub concurrency: Option<u64>,
    /// Names of the nodes.
    pub nodes: Vec<Name>,
    /// The checker options, as a map, or nil. `squall check` writes them when it saves part of a
    /// history.
    pub check: Value,
}

/// A list of events in one total order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// Metadata about the run.
    pub header: Header,
    /// The events; their order in the list is the order of the history.
    pub events: Vec<Event>,
}

/// The function of the nemesis event that marks an interrupted run.
const INTERRUPTED: &str = "cut-off";

impl History {
    /// Creates a history from events, and numbers them from 0.
    #[must_use]
    pub fn new(events: impl IntoIterator<Item = Event>) -> Self {
        let mut history = Self::default();
        for event in events {
            history.push(event);
        }
        history
    }

    /// Marks the run as interrupted, so that checkers do not treat missing events as errors.
    pub fn mark_interrupted(&mut self) {
        let mut event = Event::new(Kind::Info, Process::NEMESIS, INTERRUPTED, Value::Nil);
        event.time = self.events.last().map_or(0, |last| last.time);
        self.push(event);
    }

    /// Returns whether the history lacks the mark of an interrupted run; see
    /// [`History::mark_interrupted`].
    #[must_use]
    pub fn is_complete(&self) -> bool {
        let mut last = self.events.last().into_iter();
        !last.any(|event| event.process == Process::NEMESIS && event.f == INTERRUPTED)
    }

    /// Sets each event's index to its position.
    pub(crate) fn assign_event_indices(&mut self) {
        for (place, event) in self.events.iter_mut().enumerate() {
            event.index = place as u64;
        }
    }

    /// Renumbers the events by position if their indices are out of order, since checkers use the
    /// list order and indices must identify events. Returns a problem (E06) for the first event
    /// that is out of order.
    pub fn reindex_by_position(&mut self) -> Option<Problem> {
        let is_late = |pair: &[Event]| pair[1].index <= pair[0].index;
        let place = self.events.windows(2).position(is_late)? + 1;
        self.assign_event_indices();
        let event = &self.events[place];
        let hint = "`index` contradicts the order of the lines; the line order was used, and the \
             events were renumbered from 0";
        Some(Problem::for_event(ProblemCode::E06, event.index, &event.summary(), hint))
    }

    /// Appends an event, sets its index to its position, and returns that index.
    pub fn push(&mut self, mut event: Event) -> u64 {
        event.index = self.events.len() as u64;
        self.events.push(event);
        self.events.len() as u64 - 1
    }
}
