//! Records a member's events in the format described in `docs/trace.md`.

use std::borrow::Cow;
use std::fs::{self, File};
use std::io::{self, BufWriter, Read, Write};
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::value::RawValue;
use squall_collections::SortedMap;
use squall_history::trace::{self, Header, Kind, Line, Role, Stamp, TRACE_VERSION};
use squall_node::clock::Hybrid;
use squall_node::{
    Check, DriverInput, Effect, Form, Instant, Outgoing, PeerHint, Position, Token, View,
};

/// The start of the header line of a trace.
const TRACE_START: &[u8] = br#"{"v":1,"type":"trace","squall":"#;

/// The timestamps of a trace line.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timestamps {
    pub(crate) now: Instant,
    pub(crate) stamp: Hybrid,
}

/// The sender of a message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MessageSource<'a> {
    pub(crate) name: &'a str,
    /// The send timestamp, if the sender is another member.
    pub(crate) sent: Option<Hybrid>,
}

/// Writes the trace of one incarnation of a member.
#[derive(Debug)]
pub(crate) struct Recorder {
    out: BufWriter<File>,
    me: String,
    incarnation: u32,
    /// Number of lines written.
    lines: u64,
    /// The name of each pending timer, and the event that set it.
    timers: SortedMap<Token, (String, u64)>,
    error: Option<io::Error>,
}

/// Creates a file, or empties an earlier trace. Any other file is kept.
fn create_trace(path: &Path) -> io::Result<File> {
    if path.is_file() {
        let mut head = Vec::new();
        File::open(path)?.take(TRACE_START.len() as u64).read_to_end(&mut head)?;
        if !TRACE_START.starts_with(&head) {
            return Err(io::Error::other("--trace would overwrite a file that is not a trace"));
        }
    }
    File::create(path)
}

impl Recorder {
    /// Creates the trace file for this incarnation in `dir`.
    pub(crate) fn create(
        dir: &Path,
        names: &[&str],
        me: usize,
        incarnation: u32,
    ) -> io::Result<Self> {
        let path = dir.join(format!("{}-{incarnation}.jsonl", names[me]));
        let file = fs::create_dir_all(dir).and_then(|()| create_trace(&path));
        let file = file.map_err(|error| {
            io::Error::new(error.kind(), format!("{}: {error}", path.display()))
        })?;
        let actor = |name: &&str| trace::Member { name: (*name).to_owned(), role: Role::Node };
        let header = Header {
            v: TRACE_VERSION,
            kind: "trace".into(),
            squall: env!("CARGO_PKG_VERSION").to_owned(),
            workload: String::new(),
            seed: String::new(),
            plan: String::new(),
            generator: 0,
            clock: "wall".into(),
            actors: names.iter().map(actor).collect(),
        };
        let mut out = BufWriter::new(file);
        serde_json::to_writer(&mut out, &header)?;
        out.write_all(b"\n")?;
        let (me, timers) = (names[me].to_owned(), SortedMap::new());
        Ok(Self { out, me, incarnation, lines: 0, timers, error: None })
    }

    /// Flushes the trace, or returns the first write error since the last flush.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.error.take().map_or_else(|| self.out.flush(), Err)
    }

    fn write_line<'l>(
        &mut self,
        at: Timestamps,
        kind: Kind,
        fill: impl FnOnce(&mut Line<'l>),
    ) -> u64 {
        self.write_line_for_actor(self.me.clone().into(), at, kind, fill)
    }

    fn write_line_for_actor<'l>(
        &mut self,
        a: Cow<'l, str>,
        at: Timestamps,
        kind: Kind,
        fill: impl FnOnce(&mut Line<'l>),
    ) -> u64 {
        let e = self.lines;
        self.lines += 1;
        let mut line = Line::new(e, at.now.0, kind, "");
        (line.a, line.hlc) = (a, Some(to_trace_stamp(at.stamp)));
        fill(&mut line);
        let written = serde_json::to_writer(&mut self.out, &line).map_err(io::Error::from);
        if let Err(error) = written.and_then(|()| self.out.write_all(b"\n")) {
            self.error.get_or_insert(error);
        }
        e
    }

    /// Records an input to the node. Returns the event number that its effects cite as their cause.
    pub(crate) fn record_input(
        &mut self,
        at: Timestamps,
        input: &DriverInput<'_>,
        from: Option<MessageSource<'_>>,
    ) -> u64 {
        match input {
            DriverInput::Message(arrival) => {
                let Some(from) = from else { return self.lines };
                let Some(sent) = from.sent else {
                    // Clients have no trace of their own, so record their sends here.
                    let me = self.me.clone();
                    let of = self.write_line_for_actor(from.name.into(), at, Kind::Send, |line| {
                        line.to = Some(me.into());
                        line.name = Some(arrival.name.into());
                        line.msg_id = arrival.msg_id;
                    });
                    return self.write_line(at, Kind::Recv, |line| line.of = Some(of));
                };
                self.write_line(at, Kind::Recv, |line| {
                    (line.from, line.sent) = (Some(from.name.into()), Some(to_trace_stamp(sent)));
                })
            }
            DriverInput::Timer(token) => {
                let (name, armed) = self.timers.remove(token).unwrap_or_default();
                self.write_line(at, Kind::Timer, |line| {
                    (line.name, line.armed) = (Some(name.into()), Some(armed));
                })
            }
            DriverInput::Synced(position) => {
                self.record_disk_event(at, "synced", None, Some(*position))
            }
            DriverInput::SyncFailed | DriverInput::Disk(_) => {
                self.record_disk_event(at, "error", None, None)
            }
            DriverInput::Start => self.record_lifecycle_event(at, "start", None),
            DriverInput::Stop => self.record_lifecycle_event(at, "exit", Some("it was asked to")),
            DriverInput::PeerGone { peer: _, hint } => {
                let name = match hint {
                    PeerHint::Refused => "a member refuses connections",
                    PeerHint::Left => "a client has left",
                    PeerHint::Disconnected => "a connection has broken",
                };
                self.write_line(at, Kind::Note, |line| line.name = Some(name.into()))
            }
        }
    }

    /// Records the effects of the step for event `cause`. Messages are recorded by [`Self::sent`]
    /// when they are actually sent.
    pub(crate) fn record_effects(&mut self, at: Timestamps, cause: u64, effects: &[Effect]) {
        for effect in effects {
            match effect {
                Effect::Arm { token, name, .. } => {
                    self.timers.insert(*token, (name.clone().unwrap_or_default(), cause));
                }
                Effect::Sync { upto, .. } => {
                    self.record_disk_event(at, "sync", Some(cause), Some(*upto));
                }
                Effect::Wrote { file, bytes, position } => {
                    self.write_line(at, Kind::Disk, |line| {
                        (line.c, line.what_is_done) = (Some(cause), Some("write".into()));
                        line.file = Some(file.as_str().into());
                        (line.bytes, line.position) = (Some(*bytes as u64), Some(position.0));
                    });
                }
                Effect::Note { name, fields } => {
                    self.record_view(at, cause, (Kind::Note, Some(name)), fields);
                }
                Effect::View(view) => self.record_view(at, cause, (Kind::View, None), view),
                Effect::Check { check: Check::Violated, name } => {
                    self.write_line(at, Kind::Line, |line| {
                        (line.c, line.code) = (Some(cause), Some("always".into()));
                        line.text = Some((*name).into());
                    });
                }
                Effect::Halt { reason } => {
                    self.record_lifecycle_event(at, "exit", Some(reason));
                }
                _ => {}
            }
        }
    }

    /// Records an outgoing message. `fate` gives the reason if it was dropped.
    pub(crate) fn record_send(
        &mut self,
        at: Timestamps,
        to: &str,
        message: &Outgoing,
        fate: Option<&str>,
    ) {
        let body = match message.form {
            Form::Json => String::from_utf8_lossy(&message.body).into_owned(),
            Form::Binary => format!("{{\"b64\":\"{}\"}}", STANDARD.encode(&*message.body)),
        };
        let body = RawValue::from_string(body).ok();
        self.write_line(at, Kind::Send, |line| {
            line.c = Some(message.cause.0);
            line.to = Some(to.into());
            line.name = Some(message.name.as_ref().into());
            (line.msg_id, line.re) = (message.msg_id, message.in_reply_to);
            line.body = body.as_deref();
            line.fate = fate.map(Into::into);
            line.held_from = message.held_from.map(|held| held.0);
        });
    }

    fn record_disk_event(
        &mut self,
        at: Timestamps,
        what: &str,
        cause: Option<u64>,
        position: Option<Position>,
    ) -> u64 {
        self.write_line(at, Kind::Disk, |line| {
            (line.c, line.what_is_done) = (cause, Some(what.into()));
            line.position = position.map(|it| it.0);
        })
    }

    fn record_lifecycle_event(&mut self, at: Timestamps, what: &str, status: Option<&str>) -> u64 {
        let incarnation = u64::from(self.incarnation);
        self.write_line(at, Kind::Life, |line| {
            (line.what_is_done, line.incarnation) = (Some(what.into()), Some(incarnation));
            line.status = status.map(Into::into);
        })
    }

    fn record_view(
        &mut self,
        at: Timestamps,
        cause: u64,
        (kind, name): (Kind, Option<&str>),
        view: &View,
    ) {
        let mut text = String::from("{");
        view.write_json(&mut text);
        text.push('}');
        let fields = RawValue::from_string(text).ok();
        self.write_line(at, kind, |line| {
            (line.c, line.name) = (Some(cause), name.map(Into::into));
            line.fields = fields.as_deref();
        });
    }
}

/// Converts a hybrid timestamp to the trace format.
#[allow(clippy::cast_possible_truncation, reason = "the remainder is below 10^9")]
const fn to_trace_stamp(stamp: Hybrid) -> Stamp {
    const SECOND: u64 = 1_000_000_000;
    Stamp(stamp.wall_ns / SECOND, (stamp.wall_ns % SECOND) as u32, stamp.count)
}
