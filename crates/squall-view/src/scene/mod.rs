//! The data that the page displays for a run, as append-only rows. This lets the page follow a live
//! run, and a run that was rewound and changed shares a prefix of rows with the original.
//!
//! Each row is a JSON array on its own line: a letter, usually a time in µs since the start, and
//! the fields below. Actors, names, messages and operations are numbered from 0 in row order.
//!
//! | row | | meaning |
//! |---|---|---|
//! | `a` | `name, role` | an actor: a `node`, a `service`, or a `client` named as in reports |
//! | `n` | `name` | a message name |
//! | `m` | `t, took, from, to, name, link, body` | a message; `took` is -1 if its arrival time is unknown. `link` counts earlier messages with this name on this link. `body` is its JSON text, or a summary if it is binary |
//! | `r` | `t, message` | a message arrives at a different time than `took` predicted |
//! | `l` | `t, message, why` | a message is lost: `drop`, `cut`, `down`, `queue`, `end`, `nowhere` |
//! | `t` | `t, from, to, count` | the number of messages on this link since its last such row; used for real members, whose messages are only counted |
//! | `w` | `t, message, what` | a manual edit of a message in flight: `hold`, `deliver`, `repeat`, `lose` |
//! | `o` | `t, process, node, f, value, index` | a client request; `index` is its position in the history. Manual requests have a negative process |
//! | `d` | `t, operation, result, value, error, index` | a request completes: `ok`, `fail` or `info`; `value` is `null` if it equals the request's |
//! | `v` | `t, node, fields` | changes to a node's view; `null` removes a field |
//! | `x` | `t, node, life` | `start`, `kill`, `pause`, `resume` or `exit` |
//! | `f` | `t, id, begins, what, whom, nodes` | a fault begins or ends |
//! | `c` | `t, [from, to, from, to, …]` | all directed links that are cut from now on |
//! | `p` | `t, name` | a phase begins |
//! | `h` | `t, kind, text` | a sentence that describes an event |

mod cuts;
mod sentences;

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write;
use std::io::BufRead;

use squall_history::trace::{Header, Kind, Line, Role};

use self::cuts::Cuts;
use crate::run::{ReadError, whom};

pub use self::sentences::Tone;

/// Number of messages whose bodies are included; later bodies are omitted.
const BODIES_MAX: u32 = 200_000;
/// Maximum size of a displayed body; for a larger one, only the size is shown.
const BODY_BYTES_MAX: usize = 2_000;
/// The row separator. Rows contain no other line breaks, so the page can parse them incrementally.
const ROW_END: &str = ",\n";
/// Length at which a node's output line is truncated.
const LINE_CHARS_MAX: usize = 300;

/// An operation that has not completed yet.
#[derive(Clone, Debug)]
struct Open {
    /// The request's value, as JSON.
    value: String,
    /// The operation's number.
    operation: u32,
    /// Whether the request names a key, in which case a read returns a key-value pair.
    has_key: bool,
}

/// The rows of a run.
#[derive(Clone, Debug, Default)]
pub struct Scene {
    text: String,
    /// The offset of each row in `text`.
    starts: Vec<usize>,
    /// Each actor's number, by name.
    actors: HashMap<String, u32>,
    actors_count: u32,
    names: HashMap<String, u32>,
    /// Messages in flight, each with its number and expected arrival time.
    in_flight: HashMap<u64, (u32, Option<u64>)>,
    messages_count: u32,
    /// Pending operations, by process.
    open: HashMap<i64, Open>,
    operations_count: u32,
    cuts: Cuts,
    /// The role and term of each node that reports them.
    roles: BTreeMap<String, (String, u64)>,
    /// The latest term and its candidates, or `None` once one of them has won.
    votes: (u64, Option<Vec<String>>),
    end_us: u64,
    wording: Option<crate::Wording>,
    is_real_time: bool,
}

impl Scene {
    /// Creates a scene that contains only the actors in `header`.
    #[must_use]
    pub fn new(header: &Header) -> Self {
        let mut scene = Self { is_real_time: header.clock == "wall", ..Self::default() };
        for member in &header.actors {
            if member.role != Role::Fault {
                scene.actor(&member.name, member.role);
            }
        }
        scene
    }

    /// Reads a whole trace.
    ///
    /// # Errors
    /// Fails if the trace is unreadable or invalid.
    pub fn read(mut trace: impl BufRead) -> Result<(Header, Self), ReadError> {
        Self::read_with(&mut trace, |_| |_, _| None)
    }

    /// Describes operations with a workload's or a system's own wording.
    #[must_use]
    pub fn with_wording(self, wording: crate::Wording) -> Self {
        Self { wording: Some(wording), ..self }
    }

    /// Reads a whole trace, with the wording that its header selects.
    ///
    /// # Errors
    /// Fails if the trace is unreadable or invalid.
    pub fn read_with(
        trace: &mut dyn BufRead,
        wording: fn(&Header) -> crate::Wording,
    ) -> Result<(Header, Self), ReadError> {
        let (mut text, mut number) = (Vec::new(), 1);
        let mut next = |text: &mut Vec<u8>| {
            text.clear();
            trace.read_until(b'\n', text).map_err(ReadError::Read)
        };
        next(&mut text)?;
        let header = serde_json::from_slice(&text).map_err(|error| ReadError::Line(1, error))?;
        let mut scene = Self::new(&header).with_wording(wording(&header));
        while next(&mut text)? > 0 {
            number += 1;
            let line = serde_json::from_slice(&text);
            scene.add(&line.map_err(|error| ReadError::Line(number, error))?);
        }
        Ok((header, scene))
    }

    /// Returns the number of rows.
    #[must_use]
    pub fn len(&self) -> usize {
        self.starts.len()
    }

    /// Returns whether there are no rows.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.starts.is_empty()
    }

    /// Returns the time of the last event, in µs since the start.
    #[must_use]
    pub const fn end_us(&self) -> u64 {
        self.end_us
    }

    /// Returns the rows starting at `row` as a JSON array.
    #[must_use]
    pub fn json_from(&self, row: usize) -> String {
        let start = self.starts.get(row).copied().unwrap_or(self.text.len());
        let rows = &self.text[start..];
        ["[", rows.strip_suffix(ROW_END).unwrap_or(rows), "]"].concat()
    }

    /// Returns the sentences starting at `row`, each with its time in µs since the start.
    #[must_use]
    pub fn sentences_from(&self, row: usize) -> Vec<(u64, String)> {
        let starts = self.starts.get(row..).unwrap_or_default();
        let ends = starts.iter().skip(1).copied().chain([self.text.len()]);
        let rows = starts.iter().zip(ends).map(|(&start, end)| &self.text[start..end]);
        let said = rows.filter(|row| row.starts_with("[\"h\","));
        let read = |row: &str| {
            let row: (String, u64, String, String) =
                serde_json::from_str(row.strip_suffix(ROW_END)?).ok()?;
            Some((row.1, row.3))
        };
        said.filter_map(read).collect()
    }

    /// Returns the number of leading rows that are identical in `other`.
    #[must_use]
    pub fn shared_with(&self, other: &Self) -> usize {
        let (ours, theirs) = (self.text.as_bytes(), other.text.as_bytes());
        let differs = ours.iter().zip(theirs).position(|(a, b)| a != b);
        let same = differs.unwrap_or(ours.len().min(theirs.len()));
        let ends = self.starts.iter().skip(1).copied().chain([self.text.len()]);
        ends.take_while(|&end| end <= same).count()
    }

    /// Adds a line of the trace.
    pub fn add(&mut self, line: &Line<'_>) {
        self.end_us = self.end_us.max(us(line.t));
        match line.k {
            Kind::Send => self.send(line),
            Kind::Recv => self.receive(line),
            Kind::Lost => {
                let message = line.of.and_then(|of| self.in_flight.remove(&of));
                if let Some((message, _)) = message {
                    self.lose(line.t, message, line.why.as_deref().unwrap_or("lost"));
                }
            }
            Kind::Op => self.operation(line),
            Kind::View => self.view(line),
            Kind::Life => self.life(line),
            Kind::Fault => self.fault(line),
            Kind::Phase => {
                let name = line.name.as_deref().unwrap_or_default();
                self.row('p', line.t, |out| quote(name, out));
                self.narrate_phase(line.t, name);
            }
            Kind::Line => self.line(line),
            Kind::Note if line.of.is_some() => self.touch(line),
            Kind::Timer | Kind::Disk | Kind::Note | Kind::Verdict => {}
        }
    }

    /// Adds a sentence that describes an event at time `t`, in ns.
    pub fn say(&mut self, t: u64, tone: Tone, text: &str) {
        self.end_us = self.end_us.max(us(t));
        self.row('h', t, |out| {
            quote(tone.as_str(), out);
            out.push(',');
            quote(text, out);
        });
    }

    /// Adds the number of messages sent on a link since its previous count, at time `t` in ns.
    pub fn count(&mut self, t: u64, from: &str, to: &str, count: u64) {
        self.end_us = self.end_us.max(us(t));
        let (from, to) = (self.actor(from, Role::Node), self.actor(to, Role::Node));
        self.row('t', t, |out| {
            write!(out, "{from},{to},{count}").expect("writing to a string cannot fail");
        });
    }

    /// Adds a timestamped row.
    fn row(&mut self, letter: char, t: u64, rest: impl FnOnce(&mut String)) {
        self.starts.push(self.text.len());
        write!(self.text, "[\"{letter}\",{},", us(t)).expect("writing to a string cannot fail");
        rest(&mut self.text);
        self.text.push(']');
        self.text.push_str(ROW_END);
    }

    /// Adds a row that defines an actor or a message name.
    fn definition(&mut self, letter: char, rest: impl FnOnce(&mut String)) {
        self.starts.push(self.text.len());
        write!(self.text, "[\"{letter}\",").expect("writing to a string cannot fail");
        rest(&mut self.text);
        self.text.push(']');
        self.text.push_str(ROW_END);
    }

    fn actor(&mut self, name: &str, role: Role) -> u32 {
        if let Some(&known) = self.actors.get(name) {
            return known;
        }
        self.named_actor(name, name, role)
    }

    /// Adds an actor whose display name may differ from its name in the trace.
    fn named_actor(&mut self, name: &str, shown: &str, role: Role) -> u32 {
        let number = self.actors_count;
        self.actors_count += 1;
        self.actors.insert(name.to_owned(), number);
        let role = match role {
            Role::Node => "node",
            Role::Service => "service",
            Role::Client | Role::Fault => "client",
        };
        self.definition('a', |out| {
            quote(shown, out);
            write!(out, ",\"{role}\"").expect("writing to a string cannot fail");
        });
        number
    }

    fn send(&mut self, line: &Line<'_>) {
        let name = line.name.as_deref().unwrap_or_default();
        let to = line.to.as_deref().unwrap_or_default();
        // Skip initialization, which is the same in every run.
        if matches!(name, "init" | "init_ok") {
            return;
        }
        let (from, to) = (self.actor(&line.a, Role::Client), self.actor(to, Role::Client));
        let known = self.names.get(name).copied();
        let name = known.unwrap_or_else(|| {
            let number = u32::try_from(self.names.len()).unwrap_or(u32::MAX);
            self.names.insert(name.to_owned(), number);
            self.definition('n', |out| quote(name, out));
            number
        });
        let message = self.messages_count;
        self.messages_count += 1;
        let took = line.due.map(|due| us(due) - us(line.t));
        let link = line.link.unwrap_or(0);
        self.row('m', line.t, |out| {
            match took {
                Some(took) => write!(out, "{took}"),
                None => write!(out, "-1"),
            }
            .and_then(|()| write!(out, ",{from},{to},{name},{link}"))
            .expect("writing to a string cannot fail");
            if message < BODIES_MAX {
                body(line, out);
            }
        });
        match line.fate.as_deref() {
            Some(why) => self.lose(line.t, message, why),
            None => {
                self.in_flight.insert(line.e, (message, line.due));
            }
        }
    }

    fn receive(&mut self, line: &Line<'_>) {
        let Some((message, due)) = line.of.and_then(|of| self.in_flight.remove(&of)) else {
            return;
        };
        if due.map(us) != Some(us(line.t)) {
            self.row('r', line.t, |out| {
                write!(out, "{message}").expect("writing to a string cannot fail");
            });
        }
    }

    fn lose(&mut self, t: u64, message: u32, why: &str) {
        self.row('l', t, |out| {
            write!(out, "{message},").expect("writing to a string cannot fail");
            quote(why, out);
        });
    }

    /// Records a manual edit of a message in flight.
    fn touch(&mut self, line: &Line<'_>) {
        let in_flight = line.of.and_then(|of| self.in_flight.get(&of));
        let Some(message) = in_flight.map(|(message, _)| *message) else { return };
        self.row('w', line.t, |out| {
            write!(out, "{message},").expect("writing to a string cannot fail");
            quote(line.what_is_done.as_deref().unwrap_or_default(), out);
        });
        self.narrate_edit(line);
    }

    fn operation(&mut self, line: &Line<'_>) {
        let process = line.process.unwrap_or(-1);
        let value = line.value.map_or("null", |value| value.get());
        let done = line.what_is_done.as_deref().unwrap_or_default();
        if done == "invoke" {
            if !self.actors.contains_key(&*line.a) {
                let name = if process < 0 { "you".to_owned() } else { format!("client {process}") };
                self.named_actor(&line.a, &name, Role::Client);
            }
            let node = line.to.as_deref().map(|node| self.actor(node, Role::Node));
            let has_key = value.starts_with('[');
            let operation = self.operations_count;
            self.open.insert(process, Open { value: value.to_owned(), operation, has_key });
            self.operations_count += 1;
            self.row('o', line.t, |out| {
                let node = node.map_or(-1, i64::from);
                write!(out, "{process},{node},").expect("writing to a string cannot fail");
                quote(line.f.as_deref().unwrap_or_default(), out);
                let index = line.index.unwrap_or(0);
                write!(out, ",{value},{index}").expect("writing to a string cannot fail");
            });
            return;
        }
        let Some(open) = self.open.remove(&process) else { return };
        let Open { value: asked, operation, has_key } = open;
        // Most responses to writes repeat the request's value.
        let value = if value == asked { "null" } else { value };
        let error = line.error.map_or("null", |error| error.get());
        self.row('d', line.t, |out| {
            let index = line.index.unwrap_or(0);
            write!(out, "{operation},\"{done}\",{value},{error},{index}")
                .expect("writing to a string cannot fail");
        });
        self.narrate_completion(line, has_key);
    }

    fn view(&mut self, line: &Line<'_>) {
        let node = self.actor(&line.a, Role::Node);
        let fields = line.fields.map_or("{}", |fields| fields.get());
        self.row('v', line.t, |out| {
            write!(out, "{node},{fields}").expect("writing to a string cannot fail");
        });
        self.narrate_role(line.t, &line.a, fields);
    }

    fn life(&mut self, line: &Line<'_>) {
        let node = self.actor(&line.a, Role::Node);
        let life = line.what_is_done.as_deref().unwrap_or_default();
        self.row('x', line.t, |out| {
            write!(out, "{node},").expect("writing to a string cannot fail");
            quote(life, out);
        });
        self.narrate_lifecycle(line);
        if life != "resume" && life != "pause" {
            self.roles.remove(&*line.a);
        }
    }

    fn fault(&mut self, line: &Line<'_>) {
        let begins = line.what_is_done.as_deref() == Some("begin");
        let what = line.what.as_deref().unwrap_or("fault");
        let targets = line.targets.map_or("{}", |targets| targets.get());
        let id = line.id.unwrap_or(0);
        self.row('f', line.t, |out| {
            write!(out, "{id},{},", u8::from(begins)).expect("writing to a string cannot fail");
            quote(what, out);
            out.push(',');
            quote(&whom(targets), out);
        });
        if self.cuts.change(id, begins.then_some(targets)) {
            let cut: Vec<_> = self.cuts.all().collect();
            let numbers = cut.iter().flat_map(|(from, to)| [from, to]);
            let numbers: Vec<_> = numbers.filter_map(|name| self.actors.get(name)).collect();
            let list = serde_json::to_string(&numbers).unwrap_or_default();
            self.row('c', line.t, |out| out.push_str(&list));
        }
        self.narrate_fault(line.t, what, targets, begins);
    }
}

/// Converts nanoseconds to microseconds.
const fn us(ns: u64) -> u64 {
    ns / 1_000
}

/// Appends `text` as a JSON string.
fn quote(text: &str, out: &mut String) {
    // Most names need no escaping.
    if text.bytes().all(|b| b.is_ascii_graphic() && b != b'"' && b != b'\\' || b == b' ') {
        out.push('"');
        out.push_str(text);
        out.push('"');
    } else {
        out.push_str(&serde_json::to_string(text).unwrap_or_default());
    }
}

/// Appends a human-readable form of a message's body.
fn body(line: &Line<'_>, out: &mut String) {
    out.push(',');
    let json = line.body.map_or("", |body| body.get());
    match &line.text {
        Some(text) => quote(text, out),
        None if json.len() <= BODY_BYTES_MAX => quote(json, out),
        None => {
            let size = squall_history::grouped(json.len() as u64);
            write!(out, "\"{size} bytes\"").expect("writing to a string cannot fail");
        }
    }
}
