//! Nodes nested inside another node.
//!
//! A node may consist of several inner nodes, such as the groups across which a store shards its
//! keys. They share the host's incarnation, files and connections, and get the same guarantees as a
//! standalone node.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::{Drain, Vec};
use core::any::Any;
use core::fmt;
use core::mem;

use super::{Driver, Identity, IncomingMessage, Moment, StepOutcome, Token};
use crate::{
    ActorId, Bounds, Ctx, Disk, DiskError, DriverInput, Effect, Effects, Node, Outgoing, PeerHint,
    Position, Record, Rules, Sender, View,
};

/// A node that hosts inner nodes.
pub trait NestingHost: Node {
    /// Returns the host timer that represents a timer of inner node `number`.
    fn timer(number: u16, token: Token) -> Self::Timer;

    /// Wraps a message for delivery to inner node `number` on another member.
    fn between(number: u16, message: &Outgoing) -> Self::Message;
}

/// A node hosted inside another node.
pub struct Nested<N: Node> {
    driver: Driver<N>,
    number: u16,
    /// The prefix of the inner node's file names.
    prefix: String,
    /// A buffer for the name of the file being written.
    path: String,
    /// The number of steps so far. It gives each step different draws, even within one step of the
    /// host.
    steps: u64,
    /// The pending sync: the host position that must become durable, and the corresponding inner
    /// position.
    syncing: Option<(Position, Position)>,
    /// The inner node's replies to its host.
    responses: Vec<Outgoing>,
    fx: Effects,
}

impl<N: Node> Nested<N> {
    /// Creates inner node `number`. Its members are the nodes that host an inner node with the same
    /// number, and may differ from the host's members. It shares the host's roster of names.
    #[must_use]
    pub fn new(node: N, number: u16, identity: Identity) -> Self {
        let driver = Driver::new(node, identity, Rules::default());
        let (prefix, fx) = (format!("g{number}-"), Effects::default());
        let (path, responses) = (String::new(), Vec::new());
        Self { driver, number, prefix, path, steps: 0, syncing: None, responses, fx }
    }

    /// Takes the replies that the inner node has sent to its host since the last call.
    pub fn take_responses(&mut self) -> Vec<Outgoing> {
        mem::take(&mut self.responses)
    }

    /// Returns the inner node, for inspection.
    #[must_use]
    pub fn node(&self) -> &N {
        self.driver.node()
    }

    /// Returns the inner node mutably, for changes that need no effects.
    pub fn node_mut(&mut self) -> &mut N {
        self.driver.node_mut()
    }

    /// Returns the inner node's named values.
    #[must_use]
    pub fn view(&self) -> View {
        self.driver.view()
    }
}

/// Inner nodes.
impl<O: NestingHost> Ctx<'_, O> {
    /// Starts an inner node.
    pub fn start_inner<N: Node>(&mut self, inner: &mut Nested<N>) {
        self.step_inner(inner, DriverInput::Start);
    }

    /// Stops an inner node.
    pub fn stop_inner<N: Node>(&mut self, inner: &mut Nested<N>) {
        self.step_inner(inner, DriverInput::Stop);
    }

    /// Delivers to an inner node a message that was wrapped by [`NestingHost::between`].
    pub fn deliver_to_inner<N: Node>(
        &mut self,
        inner: &mut Nested<N>,
        arrival: IncomingMessage<'_>,
    ) {
        self.step_inner(inner, DriverInput::Message(arrival));
    }

    /// Passes a request to an inner node, which replies directly to the sender.
    pub fn deliver_request_to_inner<N: Node>(
        &mut self,
        inner: &mut Nested<N>,
        from: Sender,
        body: N::Message,
    ) {
        self.run_inner(inner, |driver, at, disk, fx| {
            driver.step_decoded(at, (from, body), disk, fx)
        });
    }

    /// Passes several requests to an inner node in one step; see [`Node::handle_batch`].
    pub fn deliver_batch_to_inner<N: Node>(
        &mut self,
        inner: &mut Nested<N>,
        requests: Drain<'_, (Sender, N::Message)>,
    ) {
        self.run_inner(inner, |driver, at, disk, fx| {
            driver.step_decoded_batch(at, requests, disk, fx)
        });
    }

    /// Passes an operator's request to an inner node; see [`Node::control`].
    pub fn control_inner<N: Node>(&mut self, inner: &mut Nested<N>, request: &mut dyn Any) {
        self.run_inner(inner, |driver, at, disk, fx| driver.control(at, request, disk, fx));
    }

    /// Fires a timer of an inner node.
    pub fn fire_inner_timer<N: Node>(&mut self, inner: &mut Nested<N>, token: Token) {
        self.step_inner(inner, DriverInput::Timer(token));
    }

    /// Notifies an inner node that a peer or client seems to be gone.
    pub fn notify_inner_peer_gone<N: Node>(
        &mut self,
        inner: &mut Nested<N>,
        peer: ActorId,
        hint: PeerHint,
    ) {
        self.step_inner(inner, DriverInput::PeerGone { peer, hint });
    }

    /// Notifies an inner node of the writes that are now durable. Call this for every inner node on
    /// each [`Input::Synced`](crate::Input::Synced).
    pub fn notify_inner_synced<N: Node>(&mut self, inner: &mut Nested<N>) {
        if let Some((_, upto)) = inner.syncing.take_if(|(host, _)| *host <= self.core.durable) {
            self.step_inner(inner, DriverInput::Synced(upto));
        }
    }

    fn step_inner<N: Node>(&mut self, inner: &mut Nested<N>, input: DriverInput<'_>) {
        self.run_inner(inner, |driver, at, disk, fx| driver.step(at, input, disk, fx));
    }

    fn run_inner<N: Node>(
        &mut self,
        inner: &mut Nested<N>,
        act: impl FnOnce(&mut Driver<N>, Moment, &mut dyn Disk, &mut Effects) -> StepOutcome,
    ) {
        let Nested { driver, number, prefix, path, steps, syncing, responses, fx } = inner;
        *steps += 1;
        let lineage = self.core.moment.lineage.child(u64::from(*number) << 48 ^ *steps);
        let at = Moment { lineage, ..self.core.moment };
        fx.clear();
        (fx.observing, fx.agreeing) = (self.fx.observing, self.fx.agreeing);
        driver.core.derives_lineage = self.core.derives_lineage;
        let mut disk = PrefixedDisk { disk: self.disk, prefix, path, writes: 0 };
        if !Arc::ptr_eq(&driver.core.cluster, &self.core.cluster) {
            driver.core.cluster = Arc::clone(&self.core.cluster);
            if self.core.cluster.version > 0 {
                driver.core.members = Arc::clone(&self.core.members);
            }
        }
        // Lend the host's roster and spare buffers to the inner node.
        mem::swap(&mut self.core.roster, &mut driver.core.roster);
        mem::swap(&mut self.fx.spare, &mut fx.spare);
        act(driver, at, &mut disk, fx);
        driver.flush(fx);
        mem::swap(&mut self.fx.spare, &mut fx.spare);
        mem::swap(&mut self.core.roster, &mut driver.core.roster);
        self.core.written.0 += disk.writes;
        self.fx.reads.calls = self.fx.reads.calls.saturating_add(fx.reads.calls);
        self.fx.reads.bytes += fx.reads.bytes;
        let members = Arc::clone(&self.core.members);
        for effect in fx.list.drain(..) {
            match effect {
                Effect::Send(message) if message.to == self.core.me => match message.in_reply_to {
                    Some(_) => responses.push(message),
                    None => self.core.forward_inner_message(message, self.fx),
                },
                // The inner driver has already applied the release rule.
                Effect::Send(message) if members.contains(&message.to) => {
                    let carrier = O::between(*number, &message);
                    self.send_after(Position(0), message.to, &carrier);
                }
                Effect::Send(message) => self.core.forward_inner_message(message, self.fx),
                Effect::Arm { token, after, .. } => self.arm(after, O::timer(*number, token)),
                Effect::Sync { upto, .. } => {
                    *syncing = Some((self.core.written, upto));
                    self.core.notify_when_durable();
                }
                Effect::Halt { reason } => self.halt(reason),
                // The host decides which of the inner node's values to expose.
                Effect::View(_) => {}
                Effect::Wrote { file, bytes, .. } => {
                    let (file, position) = (format!("{prefix}{file}"), self.core.written);
                    self.fx.list.push(Effect::Wrote { file, bytes, position });
                }
                Effect::Agree { name, key, value } => {
                    let key = key ^ u64::from(*number) << 48;
                    self.fx.list.push(Effect::Agree { name, key, value });
                }
                other => self.fx.list.push(other),
            }
        }
        // Writes left by a previous incarnation may already be durable.
        self.notify_inner_synced(inner);
    }
}

/// An inner node's share of its host's disk.
struct PrefixedDisk<'d> {
    disk: &'d mut dyn Disk,
    prefix: &'d str,
    path: &'d mut String,
    /// The number of successful writes.
    writes: u64,
}

impl PrefixedDisk<'_> {
    fn write<T>(
        &mut self,
        name: &str,
        act: impl FnOnce(&mut dyn Disk, &str) -> Result<T, DiskError>,
    ) -> Result<T, DiskError> {
        self.path.clear();
        self.path.extend([self.prefix, name]);
        let done = act(self.disk, self.path);
        self.writes += u64::from(done.is_ok());
        done
    }
}

impl Disk for PrefixedDisk<'_> {
    fn put(&mut self, cell: &str, value: &[u8]) -> Result<(), DiskError> {
        self.write(cell, |disk, cell| disk.put(cell, value))
    }

    fn get(&mut self, cell: &str) -> Result<Option<Vec<u8>>, DiskError> {
        self.disk.get(&format!("{}{cell}", self.prefix))
    }

    fn append(&mut self, log: &str, term: u64, kind: u8, payload: &[u8]) -> Result<u64, DiskError> {
        self.write(log, |disk, log| disk.append(log, term, kind, payload))
    }

    fn truncate_from(&mut self, log: &str, index: u64) -> Result<(), DiskError> {
        self.write(log, |disk, log| disk.truncate_from(log, index))
    }

    fn compact(&mut self, log: &str, index: u64) -> Result<(), DiskError> {
        self.write(log, |disk, log| disk.compact(log, index))
    }

    fn bounds(&mut self, log: &str) -> Result<Bounds, DiskError> {
        self.disk.bounds(&format!("{}{log}", self.prefix))
    }

    fn read(
        &mut self,
        log: &str,
        from: u64,
        upto: u64,
        sink: &mut dyn FnMut(Record<'_>),
    ) -> Result<u64, DiskError> {
        self.disk.read(&format!("{}{log}", self.prefix), from, upto, sink)
    }

    fn is_dirty(&self) -> bool {
        self.disk.is_dirty()
    }

    fn is_nearly_full(&mut self) -> bool {
        self.disk.is_nearly_full()
    }

    fn set_headroom(&mut self, log: &str, bytes: u64) {
        self.disk.set_headroom(&format!("{}{log}", self.prefix), bytes);
    }

    fn free_bytes(&mut self) -> Option<u64> {
        self.disk.free_bytes()
    }

    fn prepare_compaction(&mut self, log: &str) {
        self.disk.prepare_compaction(&format!("{}{log}", self.prefix));
    }
}

impl<N: Node + Clone> Clone for Nested<N>
where
    N::Message: Clone,
{
    fn clone(&self) -> Self {
        let Self { number, steps, syncing, .. } = *self;
        let (driver, prefix) = (self.driver.clone(), self.prefix.clone());
        let (responses, fx) = (self.responses.clone(), Effects::default());
        Self { driver, number, prefix, path: String::new(), steps, syncing, responses, fx }
    }
}

impl<N: Node> fmt::Debug for Nested<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Nested")
            .field("number", &self.number)
            .field("driver", &self.driver)
            .finish_non_exhaustive()
    }
}
