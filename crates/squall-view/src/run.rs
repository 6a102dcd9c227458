//! [`Run`]: the data from which the diagrams are drawn.

use std::collections::VecDeque;
use std::fmt;
use std::io::{self, BufRead};
use std::ops::RangeInclusive;

use squall_collections::{SortedMap, SortedSet, sort};
use squall_history::trace::{Header, Kind, Line, Role};
use squall_history::{History, Operation, Value};

/// Number of messages from each end of a run that the main diagram shows. A browser opens a diagram
/// of that size in about a second.
const MESSAGES_PER_END_MAX: usize = 5_000;
/// Number of messages on each additional page.
pub(crate) const PAGE_MESSAGES_MAX: usize = 2 * MESSAGES_PER_END_MAX;
/// Maximum size of a displayed body; for a larger one, only the size is shown.
const BODY_BYTES_MAX: usize = 2_000;
/// Maximum number of faults shown; later ones are ignored.
const FAULTS_MAX: usize = 10_000;
const TIMER: &str = "timer";

/// A run that can be drawn.
#[derive(Debug)]
pub struct Run<'h> {
    pub(crate) workload: String,
    /// Whether the times come from the World's virtual clock.
    pub(crate) is_virtual: bool,
    /// The time of the last trace line, in ns.
    pub(crate) end_ns: u64,
    pub(crate) operations: Vec<Operation<'h>>,
    pub(crate) faults: Vec<Fault>,
    pub(crate) actors: Actors,
    /// The first messages, ordered by event number.
    pub(crate) first: Vec<Message>,
    /// The last messages, excluding any in `first`.
    pub(crate) last: VecDeque<Message>,
    /// Number of messages between `first` and `last`.
    pub(crate) messages_between: u64,
    /// Messages between `first` and `last` that have not been put on a page yet.
    between: Vec<Message>,
    /// For a page, the range of trace events that it covers.
    pub(crate) span: Option<RangeInclusive<u64>>,
}

/// A page of messages from the middle of a long run.
#[derive(Debug)]
pub struct Page {
    /// The part of the run that this page shows.
    pub(crate) run: Run<'static>,
    /// The page number, starting at 1.
    pub(crate) number: u64,
    pub(crate) is_last: bool,
}

/// A fault that occurred during the run.
#[derive(Clone, Debug)]
pub(crate) struct Fault {
    /// The kind of fault.
    pub(crate) kind: String,
    /// A description of the fault's targets.
    pub(crate) targets: String,
    id: Option<u64>,
    /// The event number and time of its start.
    pub(crate) begin: (u64, u64),
    /// The event number and time of its end, or `None` if it lasted until the end of the run.
    pub(crate) end: Option<(u64, u64)>,
}

/// A message in the diagram.
#[derive(Clone, Debug)]
pub(crate) struct Message {
    /// The event number and time of its `send`.
    pub(crate) sent: (u64, u64),
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) name: String,
    /// A human-readable summary of a binary message, including its name.
    pub(crate) text: Option<String>,
    /// The JSON body, or its size if it is too large.
    pub(crate) body: String,
    pub(crate) outcome: DeliveryOutcome,
}

/// Returns a readable substitute for a binary body: the trace's summary, or else its size.
fn describe_binary_body(line: &Line<'_>, body: &str) -> Option<String> {
    let letters = body.strip_prefix("{\"b64\":\"")?.strip_suffix("\"}")?.trim_end_matches('=');
    let summary = line.text.as_deref().map(str::to_owned);
    let name = line.name.as_deref().unwrap_or_default();
    Some(summary.unwrap_or_else(|| format!("{name}, {} bytes", letters.len() * 3 / 4)))
}

/// The outcome of sending a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DeliveryOutcome {
    /// The message was still in flight when the trace ended.
    InFlight,
    /// The message was received, with the event number and time.
    Received((u64, u64)),
    /// The message was lost, with the event number, time and reason.
    Lost((u64, u64), String),
}

/// The actors, in order of their first appearance in the trace.
#[derive(Clone, Debug, Default)]
pub(crate) struct Actors {
    pub(crate) list: Vec<(String, Role)>,
    index_by_name: SortedMap<String, usize>,
}

impl Actors {
    fn intern(&mut self, name: &str, role: Role) -> usize {
        if let Some(place) = self.index_by_name.get(name) {
            return *place;
        }
        self.list.push((name.to_owned(), role));
        self.index_by_name.insert(name.to_owned(), self.list.len() - 1);
        self.list.len() - 1
    }

    /// Gives a client the name that reports use, when it makes its first request.
    fn name_client(&mut self, actor: &str, process: i64) {
        let place = self.intern(actor, Role::Client);
        if self.list[place].0 == actor {
            let name = if process < 0 { "you".to_owned() } else { format!("client {process}") };
            self.list[place].0 = name;
        }
    }
}

/// An error from reading a trace.
#[derive(Debug)]
pub enum ReadError {
    /// An I/O error occurred.
    Read(io::Error),
    /// The line with this 1-based number is not a valid trace line.
    Line(usize, serde_json::Error),
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read(error) => write!(f, "cannot read the trace: {error}"),
            Self::Line(number, error) => write!(f, "line {number} of the trace: {error}"),
        }
    }
}

impl std::error::Error for ReadError {}

impl<'h> Run<'h> {
    /// Builds a run from its history and trace. For a long trace, keeps the first and last
    /// messages, and passes the rest to `each` as pages.
    ///
    /// # Errors
    /// Fails if the trace is unreadable or invalid.
    pub fn read(
        history: &'h History,
        mut trace: impl BufRead,
        mut each: impl FnMut(Page),
    ) -> Result<Self, ReadError> {
        let (mut text, mut number) = (Vec::new(), 1);
        let mut next = |text: &mut Vec<u8>| {
            text.clear();
            trace.read_until(b'\n', text).map_err(ReadError::Read)
        };
        next(&mut text)?;
        let header = serde_json::from_slice(&text).map_err(|error| ReadError::Line(1, error))?;
        let mut run = Self::new(history, header);
        while next(&mut text)? > 0 {
            number += 1;
            if is_drawable_event(&text) {
                let line = serde_json::from_slice(&text);
                run.add_line(&line.map_err(|error| ReadError::Line(number, error))?);
                if run.between.len() > PAGE_MESSAGES_MAX {
                    each(run.take_page());
                }
            }
        }
        if !run.between.is_empty() {
            each(run.take_page());
        }
        Ok(run)
    }

    /// Returns a copy of this run with only the operations in `part`, and no messages.
    #[must_use]
    pub fn with_history<'p>(&self, part: &'p History) -> Run<'p> {
        self.with_operations(part.operations().list)
    }

    /// Copies the run's duration and faults, with the given operations and no messages.
    fn with_operations<'p>(&self, operations: Vec<Operation<'p>>) -> Run<'p> {
        Run {
            workload: self.workload.clone(),
            is_virtual: self.is_virtual,
            end_ns: self.end_ns,
            operations,
            faults: self.faults.clone(),
            actors: Actors::default(),
            first: Vec::new(),
            last: VecDeque::new(),
            messages_between: 0,
            between: Vec::new(),
            span: None,
        }
    }

    /// Builds the next page from the pending messages and the faults of that period.
    fn take_page(&mut self) -> Page {
        let count = self.between.len().min(PAGE_MESSAGES_MAX);
        let rest = self.between.split_off(count);
        let messages = std::mem::replace(&mut self.between, rest);
        let paged = self.messages_between - self.between.len() as u64;
        let line = |message: Option<&Message>| message.map_or(0, |it| it.sent.0);
        let span = Some(line(messages.first())..=line(messages.last()));
        let actors = self.actors.clone();
        let run = Run { actors, first: messages, span, ..self.with_operations(Vec::new()) };
        let number = paged.div_ceil(PAGE_MESSAGES_MAX as u64);
        Page { run, number, is_last: self.between.is_empty() }
    }

    fn new(history: &'h History, header: Header) -> Self {
        let mut actors = Actors::default();
        for member in header.actors {
            actors.intern(&member.name, member.role);
        }
        Self {
            workload: header.workload,
            is_virtual: header.clock == "virtual",
            end_ns: history.events.iter().map(|event| event.time).max().unwrap_or(0),
            operations: history.operations().list,
            faults: Vec::new(),
            actors,
            first: Vec::new(),
            last: VecDeque::new(),
            messages_between: 0,
            between: Vec::new(),
            span: None,
        }
    }

    fn add_line(&mut self, line: &Line<'_>) {
        let at = (line.e, line.t);
        self.end_ns = self.end_ns.max(line.t);
        match line.k {
            Kind::Send => self.record_send(line),
            Kind::Op => {
                let process =
                    line.process.filter(|_| line.what_is_done.as_deref() == Some("invoke"));
                process.inspect(|it| self.actors.name_client(&line.a, *it));
            }
            Kind::Recv => self.record_outcome(line.of, DeliveryOutcome::Received(at)),
            Kind::Lost => {
                let why = line.why.as_deref().unwrap_or("lost");
                self.record_outcome(line.of, DeliveryOutcome::Lost(at, why.to_owned()));
            }
            Kind::Fault if line.what_is_done.as_deref() == Some("end") => {
                let mut open = self.faults.iter_mut().rev();
                if let Some(fault) = open.find(|it| it.id == line.id && it.end.is_none()) {
                    fault.end = Some(at);
                }
            }
            Kind::Fault if self.faults.len() < FAULTS_MAX => self.faults.push(Fault {
                kind: line.what.as_deref().unwrap_or("fault").to_owned(),
                targets: line.targets.map(|it| format_targets(it.get())).unwrap_or_default(),
                id: line.id,
                begin: at,
                end: None,
            }),
            _ => {}
        }
    }

    /// Records a sent message. As in Maelstrom, `init` messages are omitted, since they never vary.
    /// So are those of the timer, which only wake nodes.
    fn record_send(&mut self, line: &Line<'_>) {
        let name = line.name.as_deref().unwrap_or_default();
        if matches!(name, "init" | "init_ok")
            || line.a == TIMER
            || line.to.as_deref() == Some(TIMER)
        {
            return;
        }
        let body = line.body.map_or("", |body| body.get());
        let message = Message {
            sent: (line.e, line.t),
            from: self.actors.intern(&line.a, Role::Client),
            to: self.actors.intern(line.to.as_deref().unwrap_or_default(), Role::Client),
            name: name.to_owned(),
            text: describe_binary_body(line, body),
            body: if body.len() <= BODY_BYTES_MAX {
                body.to_owned()
            } else {
                format!("{} bytes", squall_history::format_thousands(body.len() as u64))
            },
            outcome: match &line.fate {
                Some(fate) => DeliveryOutcome::Lost((line.e, line.t), fate.to_string()),
                None => DeliveryOutcome::InFlight,
            },
        };
        if self.first.len() < MESSAGES_PER_END_MAX {
            return self.first.push(message);
        }
        if self.last.len() == MESSAGES_PER_END_MAX {
            self.between.extend(self.last.pop_front());
            self.messages_between += 1;
        }
        self.last.push_back(message);
    }

    fn record_outcome(&mut self, sent: Option<u64>, end: DeliveryOutcome) {
        let Some(sent) = sent else { return };
        if let Ok(place) = self.first.binary_search_by_key(&sent, |message| message.sent.0) {
            self.first[place].outcome = end;
        } else if let Ok(place) = self.last.binary_search_by_key(&sent, |message| message.sent.0) {
            self.last[place].outcome = end;
        } else if let Ok(place) = self.between.binary_search_by_key(&sent, |it| it.sent.0) {
            self.between[place].outcome = end;
        }
    }
}

/// Returns whether a line is of a kind that is drawn, so that most of a long trace need not be
/// parsed. Only numbers precede the kind, so the first match is the right one.
fn is_drawable_event(line: &[u8]) -> bool {
    let key = br#""k":""#;
    let Some(at) = line.windows(key.len()).position(|part| part == key) else { return true };
    let kind = &line[at + key.len()..];
    [&b"send"[..], b"recv", b"lost", b"fault", b"op"].iter().any(|known| kind.starts_with(known))
}

/// Formats a fault's targets from the plan for display, such as `n2 | n0 n1 n3 n4`.
#[must_use]
pub fn format_targets(targets: &str) -> String {
    let targets = Value::from_json(targets).unwrap_or_default();
    let names = |value: &Value| {
        let names = value.as_list().unwrap_or_default().iter().filter_map(Value::as_text);
        let mut names: Vec<_> = names.collect();
        sort::by_key(&mut names, |name| natural_sort_key(name));
        names.join(" ")
    };
    if let Some(nodes) = targets.get("nodes") {
        return names(nodes);
    }
    if let Some(groups) = targets.get("groups").and_then(Value::as_list) {
        return groups.iter().map(names).collect::<Vec<_>>().join(" | ");
    }
    let blocked = targets.get("blocked").and_then(Value::as_pairs).unwrap_or_default();
    let cuts = blocked.iter().flat_map(|(deaf, silent)| {
        let silent = silent.as_list().unwrap_or_default().iter().filter_map(Value::as_text);
        silent.filter_map(move |silent| {
            Some((natural_sort_key(deaf.as_text()?), natural_sort_key(silent)))
        })
    });
    let cuts: SortedSet<_> = cuts.collect();
    if cuts.iter().all(|&(one, other)| cuts.contains(&(other, one))) {
        // All cuts are symmetric, so list each pair once.
        let pairs = cuts.iter().filter(|(one, other)| one < other);
        let pairs: Vec<_> = pairs.map(|((_, one), (_, other))| (one, other)).collect();
        if let [(one, other)] = &pairs[..] {
            return format!("between {one} and {other}");
        }
        let pairs: Vec<_> = pairs.iter().map(|(one, other)| format!("{one}–{other}")).collect();
        return pairs.join(" ");
    }
    // Group the nodes that are cut off from the same senders.
    let mut groups: Vec<(String, Vec<&str>)> = Vec::new();
    for (deaf, silent) in blocked {
        let silent = names(silent);
        match groups.iter_mut().find(|(known, _)| *known == silent) {
            Some((_, nodes)) => nodes.push(deaf.as_text().unwrap_or_default()),
            None => groups.push((silent, vec![deaf.as_text().unwrap_or_default()])),
        }
    }
    let deaf =
        groups.iter().map(|(silent, nodes)| format!("{} cannot hear {silent}", nodes.join(" ")));
    deaf.collect::<Vec<_>>().join(", ")
}

/// Orders `n2` before `n10`.
fn natural_sort_key(name: &str) -> (usize, &str) {
    (name.len(), name)
}
