//! Records what the nodes of a saved run send, log and write, so that a finding can be explained.

use serde::Serialize;
use squall_collections::SortedMap;
use squall_history::observations::Observation;
use squall_kernel::{DiskEvent, Frame, SDK_STREAMS, Segment};
use squall_traffic::{SqliteStatement, Transfer};

use super::{Simulation, State};
use crate::attribution::{Attribution, Owner, Tracker};
use crate::source_lines::sqlite;
use crate::source_lines::{CallSource, LineReader, SourceLine, UnsupportedRuntime};

/// The recording ends at this size.
const RECORDED_BYTES_MAX: usize = 128 << 20;
/// Of a *burst*, the bytes that one side sends without a response or a pause, this much is kept.
const BURST_BYTES_MAX: usize = 64 << 10;
const BURST_PAUSE_MS: u64 = 250;
/// A connection that starts with this is kept whole, because its decoder cannot resume after a gap.
const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0";
/// This much is kept of one write to a file or a log.
const WRITE_BYTES_MAX: usize = 8 << 10;
/// Further reads of files are left out, so that they cannot fill the recording.
const READS_MAX: usize = 10_000;

/// Something that a simulated node did.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Activity {
    /// The time since the machines were created.
    pub at_ms: u64,
    /// The node's index.
    pub node: usize,
    /// The details.
    pub kind: ActivityKind,
    /// The action and the file of an [`ActivityKind::FileOperation`].
    pub file: Option<(FileAction, String)>,
    /// The application's lines behind a request or a file operation, innermost first.
    pub lines: Vec<SourceLine>,
    /// The thread that has read the request which it serves, and the time of that read in ns.
    pub handler: Option<(u32, u64)>,
    /// The work that a request or a file operation belongs to, if that was observed.
    pub attribution: Option<Attribution>,
    /// Its number in its machine's [`Tracker`], which provides those two fields in the end.
    pub(crate) call: Option<usize>,
}

/// The kinds of file operation in an [`Activity`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum FileAction {
    /// It created the file.
    Create,
    /// It wrote to the file, and may have synced that write.
    Write,
    /// It synced the file.
    Sync,
    /// A sync of the file failed.
    FailedSync,
    /// It changed the file's length.
    Resize,
    /// It gave a file this name.
    Rename,
    /// It removed the file.
    Remove,
    /// The application began to read the file.
    Read,
    /// SQLite wrote a transaction to this database, or to its journal or log.
    Transaction,
}

/// The kinds of [`Activity`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ActivityKind {
    /// It sent data to another node over TCP.
    Sent(Transfer),
    /// This many bytes arrived at its end of a connection.
    Received(u64, usize),
    /// It wrote to standard output or standard error.
    Logged(Vec<u8>),
    /// It read, changed or synced a file. Holds a description, and the start of any bytes.
    FileOperation(String, Vec<u8>),
    /// It was killed, by a power loss if this is `true`.
    Killed(bool),
    /// A power loss has discarded the change with this description.
    Discarded(String),
    /// A fault has stalled the thread with this description.
    Stalled(String),
    /// A driver or an assertion has failed. It may be listed after later activity.
    Failed(String),
    /// The recording is full.
    Truncated,
    /// A server has exited, and its policy restarts it. Holds a description.
    Exited(String),
    /// A step of a redeploy, or a use of the address that it has retired. Holds a description.
    Redeploy(String),
    /// An [`Interceptor`](super::Interceptor) has delayed the preceding transfer.
    Held,
    /// SQLite has executed a statement.
    Sqlite(Box<SqliteStatement>),
    /// A power loss has discarded the commits to this SQLite database that had these times.
    LostCommits(String, Vec<u64>),
    /// One of its programs has no source lines, because of its runtime. Each is listed once.
    UnsupportedRuntime(UnsupportedRuntime),
}

#[derive(Default)]
struct Burst {
    end: u64,
    last_ms: u64,
    is_http2: bool,
    bytes: usize,
}

#[derive(Default)]
pub(super) struct Recorder {
    pub(super) list: Vec<Activity>,
    bytes: usize,
    /// The current burst of each connection.
    bursts: SortedMap<u64, Burst>,
    /// The path of each node's open files.
    paths: SortedMap<(usize, u64), String>,
    reads: usize,
    is_under_load: bool,
    /// The length of `list` when the load began.
    load_start: usize,
    /// One for each machine.
    pub(super) line_readers: Vec<LineReader>,
}

fn head(bytes: &[u8], length_max: usize) -> Vec<u8> {
    bytes[..bytes.len().min(length_max)].to_vec()
}

pub(crate) fn display(path: &[u8]) -> String {
    if path.is_empty() { "the data directory".into() } else { String::from_utf8_lossy(path).into() }
}

impl Simulation {
    /// Adds an [`ActivityKind::Exited`] to the recording, if there is one.
    pub fn record_exit(&self, node: usize, text: String) {
        self.state().record(node, ActivityKind::Exited(text));
    }

    /// Like [`Simulation::record_failure`], for a node whose message has broken an invariant.
    pub fn record_violation(&self, at_ms: u64, node: usize, text: String) {
        self.record_failure(at_ms, node, text);
        let state = self.state.borrow();
        state.observe_at(at_ms, Observation::Violation(state.machines[node].name.clone()));
    }

    /// Adds an [`ActivityKind::Failed`] to the recording, if there is one.
    pub fn record_failure(&self, at_ms: u64, machine: usize, text: String) {
        if let Some(recorder) = &mut self.state().recorder {
            recorder.add(at_ms, machine, ActivityKind::Failed(text));
        }
    }
}

impl State {
    pub(super) fn record(&mut self, node: usize, kind: ActivityKind) {
        if let Some(recorder) = &mut self.recorder {
            recorder.add(self.now, node, kind);
        }
    }

    pub(super) fn record_arrival(&mut self, node: usize, frame: &Frame) {
        if let Frame::Segment { end, segment: Segment::Data { bytes } } = frame {
            self.record(node, ActivityKind::Received(*end, bytes.len()));
        }
    }

    /// Returns a machine's tracker, if the run observes calls.
    pub(super) fn tracker(&mut self, machine: usize) -> Option<&mut Tracker> {
        let recorder = self.recorder.as_mut().filter(|_| self.environment.reads_lines)?;
        Some(&mut recorder.line_readers[machine].tracker)
    }

    pub(super) fn record_reads(&mut self, node: usize) {
        let Some(recorder) = &mut self.recorder else { return };
        for runtime in recorder.line_readers[node].take_unsupported() {
            recorder.add(self.now, node, ActivityKind::UnsupportedRuntime(runtime));
        }
        for (path, source) in recorder.line_readers[node].take_reads() {
            recorder.add_with_source(source, |it| it.add_read(self.now, node, display(&path)));
        }
        recorder.line_readers[node].place_sqlite_events(recorder.list.len(), self.now);
    }

    pub(super) fn record_frame(&mut self, node: usize, frame: &Frame) {
        self.record_reads(node);
        let Some(recorder) = &mut self.recorder else { return };
        match frame {
            Frame::Segment { end, segment } => {
                let parts = recorder.line_readers[node].match_segment(*end, segment);
                let Some(to) = self.network.peer_at(*end) else { return };
                for (bytes, source) in parts {
                    recorder
                        .add_with_source(source, |it| it.add_data(self.now, node, to, *end, bytes));
                }
            }
            Frame::Log { command: ..SDK_STREAMS, bytes } => recorder.add_log(self.now, node, bytes),
            Frame::Disk { event } => {
                let source = recorder.line_readers[node].match_disk_event(event);
                recorder.add_with_source(source, |it| it.add_disk_event(self.now, node, event));
            }
            Frame::Stalled { what } if self.machines[node].stalled.is_none() => {
                self.record(node, ActivityKind::Stalled(what.clone()));
            }
            _ => {}
        }
    }
}

impl Recorder {
    pub(super) fn new(line_readers: Vec<LineReader>) -> Self {
        Self { line_readers, ..Self::default() }
    }

    pub(super) const fn begin_load(&mut self) {
        self.is_under_load = true;
        self.load_start = self.list.len();
    }

    /// Returns the activity, with SQLite's statements and transactions in place of its files.
    pub(super) fn finish(self) -> Vec<Activity> {
        let (observers, trackers): (_, Vec<Tracker>) =
            self.line_readers.into_iter().map(|reader| (reader.sqlite, reader.tracker)).unzip();
        let mut list = sqlite::fold(self.list, observers, self.load_start);

        // Only now are the responses known that identify the owners of the calls.
        for activity in &mut list {
            let Some(call) = activity.call else { continue };
            let attribution = trackers[activity.node].attribute(call);
            if let Attribution::Whole(Owner::Request(request)) = &attribution {
                activity.handler = Some((request.thread, request.received_ns));
            }
            activity.attribution = Some(attribution);
        }
        list
    }

    /// Gives the source to the activity that `add` records, if it records any.
    fn add_with_source(&mut self, source: CallSource, add: impl FnOnce(&mut Self)) {
        let index = self.list.len();
        add(self);
        if let Some(added) = self.list.get_mut(index) {
            added.lines = source.lines;
            added.call = source.call;
        }
    }

    fn add(&mut self, at_ms: u64, node: usize, kind: ActivityKind) {
        if self.bytes > RECORDED_BYTES_MAX {
            return;
        }
        self.bytes += size_of::<Activity>();
        if let ActivityKind::Sent(Transfer { bytes, .. })
        | ActivityKind::Logged(bytes)
        | ActivityKind::FileOperation(_, bytes) = &kind
        {
            self.bytes += bytes.len();
        }
        let kind = if self.bytes > RECORDED_BYTES_MAX { ActivityKind::Truncated } else { kind };
        self.list.push(Activity {
            at_ms,
            node,
            kind,
            file: None,
            lines: Vec::new(),
            handler: None,
            attribution: None,
            call: None,
        });
    }

    fn add_read(&mut self, at_ms: u64, node: usize, path: String) {
        if !self.is_under_load || self.reads == READS_MAX {
            return;
        }
        self.reads += 1;

        let index = self.list.len();
        self.add(at_ms, node, ActivityKind::FileOperation(format!("read {path}"), Vec::new()));
        if let Some(added) = self.list.get_mut(index) {
            added.file = Some((FileAction::Read, path));
        }
    }

    fn add_log(&mut self, at_ms: u64, node: usize, bytes: &[u8]) {
        let mut kept = head(bytes, WRITE_BYTES_MAX);
        kept.extend((kept.len() < bytes.len()).then_some(b'\n'));
        self.add(at_ms, node, ActivityKind::Logged(kept));
    }

    fn add_data(&mut self, at_ms: u64, node: usize, to: usize, end: u64, data: &[u8]) {
        let burst = self.bursts.entry(end / 2).or_default();
        let starts_burst = burst.end != end || at_ms > burst.last_ms + BURST_PAUSE_MS;
        let kept = if starts_burst { 0 } else { burst.bytes };
        let is_http2 = burst.is_http2 || data.starts_with(HTTP2_PREFACE);
        let bytes = if is_http2 { data.to_vec() } else { head(data, BURST_BYTES_MAX - kept) };
        *burst = Burst { end, last_ms: at_ms, is_http2, bytes: kept + bytes.len() };
        let transfer = Transfer { end, to, starts_burst, length: data.len(), bytes };
        self.add(at_ms, node, ActivityKind::Sent(transfer));
    }

    fn add_disk_event(&mut self, at_ms: u64, node: usize, event: &DiskEvent) {
        let name = |file: &u64| self.paths.get(&(node, *file)).map_or("a file", String::as_str);
        let mut written = Vec::new();
        let mut suffix = String::new();
        let (action, verb, path) = match event {
            DiskEvent::Open { path, file } => {
                return drop(self.paths.insert((node, *file), display(path)));
            }
            DiskEvent::Close { file } => return drop(self.paths.remove(&(node, *file))),
            DiskEvent::Rename { from, to, .. } => {
                let [from, to] = [from, to].map(|path| display(path));
                for (_, path) in self.paths.iter_mut().filter(|((owner, _), _)| *owner == node) {
                    if *path == from {
                        path.clone_from(&to);
                    }
                }
                (FileAction::Rename, format!("rename {from} to"), to)
            }
            DiskEvent::Create { path, .. } => (FileAction::Create, "create".into(), display(path)),
            DiskEvent::Remove { path } => (FileAction::Remove, "remove".into(), display(path)),
            DiskEvent::Resize { file, length } => {
                suffix = format!(" to {length} bytes");
                (FileAction::Resize, "resize".into(), name(file).into())
            }
            DiskEvent::Sync { file } | DiskEvent::SyncPages { file, .. } => {
                (FileAction::Sync, "sync".into(), name(file).into())
            }
            DiskEvent::SyncFailed { file } => {
                (FileAction::FailedSync, "fail to sync".into(), name(file).into())
            }
            DiskEvent::Write { file, bytes, is_synced, .. } => {
                written = head(bytes, WRITE_BYTES_MAX);
                let verb = if *is_synced { "write and sync" } else { "write" };
                (FileAction::Write, verb.into(), name(file).into())
            }
            _ => return,
        };

        // Creating a database alone could fill the recording.
        if self.is_under_load {
            let index = self.list.len();
            self.add(
                at_ms,
                node,
                ActivityKind::FileOperation(format!("{verb} {path}{suffix}"), written),
            );
            if let Some(added) = self.list.get_mut(index) {
                added.file = Some((action, path));
            }
        }
    }
}
