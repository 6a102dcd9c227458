//! The built-in node, after Akidau et al., "The Dataflow Model" (2015).
//!
//! Every node is a source and an operator.
//!
//! - The source appends its clients' events to a durable log, and rejects those behind its
//!   watermark. A watermark is a record in that log, so it never overtakes an event.
//! - The operator reads every source's log by offset, and closes a window once all sources have
//!   passed it. After a crash, it resumes from its latest checkpoint and reads the rest again.

use squall_collections::SortedMap;
use squall_node::{ActorId, Ctx, Duration, Input, Instant, Never, Node, Sender, View, code};
use squall_workload::messages;
use squall_workload::model::{persist, recover};
use squall_workload::rules::Rules;

use super::operator::{Operator, Record};
use super::rules::{
    self, ATOMIC_CHECKPOINT, IDLE_SOURCES, REJECT_LATE, SAVE_OFFSETS, WAIT_FOR_SOURCES,
};
use super::{WINDOW_MS, closable_windows};

const POLL_INTERVAL: Duration = Duration::from_millis(150);
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(1);
/// Without `wait-for-sources`, a source counts as idle after this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of records in a batch. The rest follow in the next one.
const BATCH_MAX: usize = 1_000;
/// An event that is further ahead of the watermark is refused, since it would close every window up
/// to its own.
const WINDOWS_AHEAD_MAX: u64 = 100_000;
/// The name of the checkpoint on disk.
const CHECKPOINT: &str = "checkpoint";

messages! {
    pub(super) enum Message {
        Event = "event" { time: u64, amount: u64 },
        EventOk = "event_ok" { status: String },
        Windows = "windows" { from: usize },
        WindowsOk = "windows_ok" { totals: Vec<u64> },
        Poll = "poll" { offset: usize },
        Batch = "batch" { offset: usize, records: Vec<Record> },
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    Poll,
    Checkpoint,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Stream {
    rules: Rules,
    log: Vec<Record>,
    /// The source accepts no event for a window below this one.
    watermark: u64,
    operator: Operator,
    /// The state in the latest checkpoint.
    saved: Operator,
    /// When each source last sent records.
    last_received: SortedMap<usize, Instant>,
}

impl Stream {
    pub(super) fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, rules::ALL)?, ..Self::default() })
    }

    fn start(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.log = recover(ctx);
        let watermarks = self.log.iter().filter_map(|record| match record {
            Record::Watermark(window) => Some(*window),
            Record::Event(..) => None,
        });
        self.watermark = watermarks.max().unwrap_or(0);
        // A checkpoint that cannot be read only costs time, because the logs are never trimmed.
        let bytes = ctx.disk().get(CHECKPOINT).ok().flatten().unwrap_or_default();
        self.operator = serde_json::from_slice(&bytes).unwrap_or_default();
        ctx.sometimes(!self.operator.sources.is_empty(), "an operator resumed from a checkpoint");
        if !self.rules.is_enabled(&SAVE_OFFSETS) {
            self.operator.sources.clear();
        }
        self.operator.sources.resize_with(ctx.members().len(), Default::default);
        self.saved = self.operator.clone();
        self.last_received = (0..ctx.members().len()).map(|source| (source, ctx.now())).collect();
        ctx.arm(POLL_INTERVAL, Timer::Poll);
        ctx.arm(CHECKPOINT_INTERVAL, Timer::Checkpoint);
    }

    fn append(&mut self, ctx: &mut Ctx<'_, Self>, record: Record) {
        persist(ctx, &record);
        self.log.push(record);
    }

    fn advance_watermark(&mut self, ctx: &mut Ctx<'_, Self>, window: u64) {
        if window > self.watermark {
            self.watermark = window;
            self.append(ctx, Record::Watermark(window));
        }
    }

    fn ingest(&mut self, ctx: &mut Ctx<'_, Self>, client: Sender, time_ms: u64, amount: u64) {
        if closable_windows(time_ms) > self.watermark + WINDOWS_AHEAD_MAX {
            return ctx.refuse(
                client,
                code::MALFORMED_REQUEST,
                "the time is too far in the future",
            );
        }
        let is_late = time_ms / WINDOW_MS < self.watermark && self.rules.is_enabled(&REJECT_LATE);
        ctx.sometimes(is_late, "an event was late");
        if !is_late {
            self.append(ctx, Record::Event(time_ms, amount));
            self.advance_watermark(ctx, closable_windows(time_ms));
        }
        let status = if is_late { "late" } else { "accepted" }.to_owned();
        ctx.reply(client, &Message::EventOk { status });
    }

    fn poll_sources(&self, ctx: &mut Ctx<'_, Self>) {
        // The node polls its own log with a message too. Messages wait for the disk, so a
        // checkpoint never includes a record that a power failure could still remove from the log.
        for (member, position) in ctx.members().to_vec().into_iter().zip(&self.operator.sources) {
            ctx.send(member, &Message::Poll { offset: position.offset });
        }
        ctx.arm(POLL_INTERVAL, Timer::Poll);
    }

    fn consume(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: ActorId,
        offset: usize,
        records: &[Record],
    ) {
        let Some(source) = ctx.members().iter().position(|member| *member == from) else { return };
        let now = ctx.now();
        self.last_received.insert(source, now);
        self.operator.apply(self.rules, source, offset, records);
        let is_awaited = |source: &usize| {
            self.rules.is_enabled(&WAIT_FOR_SOURCES)
                || now.since(self.last_received[source]) < IDLE_TIMEOUT
        };
        let awaited = (0..self.operator.sources.len()).filter(is_awaited);
        let watermark = awaited.map(|source| self.operator.sources[source].watermark).min();
        self.operator.close_windows(watermark.unwrap_or(0));
        // A source without events would hold every window open. It can safely adopt another's
        // watermark, because it then rejects the events behind it.
        if self.rules.is_enabled(&IDLE_SOURCES) {
            self.advance_watermark(ctx, self.operator.sources[source].watermark);
        }
        if !self.rules.is_enabled(&ATOMIC_CHECKPOINT) {
            self.saved.sources.clone_from(&self.operator.sources);
            self.save_checkpoint(ctx);
        }
    }

    fn take_checkpoint(&mut self, ctx: &mut Ctx<'_, Self>) {
        self.saved.clone_from(&self.operator);
        self.save_checkpoint(ctx);
        ctx.arm(CHECKPOINT_INTERVAL, Timer::Checkpoint);
    }

    /// Replaces the checkpoint atomically. If the disk is full, the previous one remains valid.
    fn save_checkpoint(&self, ctx: &mut Ctx<'_, Self>) {
        let bytes = serde_json::to_vec(&self.saved).expect("a checkpoint is plain data");
        ctx.disk().put(CHECKPOINT, &bytes).ok();
    }
}

impl Node for Stream {
    type Message = Message;
    type Timer = Timer;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.start(ctx),
            Input::Timer(Timer::Poll) => self.poll_sources(ctx),
            Input::Timer(Timer::Checkpoint) => self.take_checkpoint(ctx),
            Input::Message { from, body } => match body {
                Message::Event { time, amount } => self.ingest(ctx, from, time, amount),
                Message::Windows { from: first } => {
                    let totals = self.operator.closed.get(first..).unwrap_or_default().to_vec();
                    ctx.reply(from, &Message::WindowsOk { totals });
                }
                Message::Poll { offset } if offset < self.log.len() => {
                    let records = self.log[offset..].iter().take(BATCH_MAX).copied().collect();
                    ctx.send(from.actor, &Message::Batch { offset, records });
                }
                Message::Batch { offset, records } => {
                    self.consume(ctx, from.actor, offset, &records);
                }
                _ => {}
            },
            _ => {}
        }
    }

    fn view(&self, out: &mut View) {
        out.set("log", self.log.len() as u64);
        out.set("watermark", self.watermark * WINDOW_MS);
        out.set("closed windows", self.operator.closed.len() as u64);
        out.set("in checkpoint", self.saved.closed.len() as u64);
    }
}
