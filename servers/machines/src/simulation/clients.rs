//! The streams between squall's own tasks and a simulated machine.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::rc::{Rc, Weak};
use std::time::Duration;

use squall_kernel::{Frame, Segment};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::spawn_local;
use tokio::time::sleep;

use super::commands::Purpose;
use super::{Simulation, State};
use crate::protocol::CHUNK_BYTES;
use crate::{LaunchSpec, Stream};

/// The size of a client's reads. Requests are small, and the buffer is cleared for each connection.
const READ_BYTES: usize = 4 << 10;
/// The source ports of clients lie above the machines' own ephemeral ones.
const FIRST_PORT: u16 = 61_000;
const PORTS: u64 = 4_000;
const FIRST_LISTENING_PORT: u16 = 7_001;

/// A connection to squall: the machine that has opened it, squall's end, and its segments.
pub(super) type Incoming = (usize, u64, UnboundedReceiver<Segment>);

/// squall's end of a stream. Dropping it closes the stream.
struct End {
    simulation: Weak<Simulation>,
    machine: usize,
    /// The end that receives, and the machine's end to which segments are sent.
    own: u64,
    peer: u64,
}

impl End {
    fn send(&self, segment: Segment) {
        let Some(simulation) = self.simulation.upgrade() else { return };
        simulation.change(|state| {
            let now = state.now;
            if let (Segment::Data { .. }, Some(tracker)) = (&segment, state.tracker(self.machine)) {
                tracker.note_client_data(self.peer, now);
            }
            state.machines[self.machine].inbox.push(Frame::Segment { end: self.peer, segment });
        });
    }

    fn draw_split(&self, length: usize) -> Option<usize> {
        let simulation = self.simulation.upgrade()?;
        let mut state = simulation.state();
        let is_node = self.machine + 1 < state.machines.len();
        is_node.then(|| state.network.variations.draw_split(length))?
    }

    /// Returns a stream whose bytes travel through this end.
    fn into_stream(self, mut segments: UnboundedReceiver<Segment>) -> DuplexStream {
        let (ours, theirs) = tokio::io::duplex(CHUNK_BYTES);
        let ((mut reader, mut writer), end) = (tokio::io::split(ours), Rc::new(self));
        let receiving = Rc::downgrade(&end);
        spawn_local(async move {
            let mut unacknowledged = 0;
            while let Some(segment) = segments.recv().await {
                match segment {
                    Segment::Data { bytes } => {
                        writer.write_all(&bytes).await?;
                        unacknowledged += bytes.len();
                    }
                    Segment::Window { .. } | Segment::Probe => {}
                    _ => break,
                }
                if unacknowledged >= CHUNK_BYTES {
                    let bytes = std::mem::take(&mut unacknowledged) as u64;
                    receiving.upgrade().inspect(|end| end.send(Segment::Window { bytes }));
                }
            }
            writer.shutdown().await
        });
        spawn_local(async move {
            let mut buffer = vec![0; READ_BYTES];
            while let Ok(count @ 1..) = reader.read(&mut buffer).await {
                let mut bytes = buffer[..count].to_vec();
                if let Some(first) = end.draw_split(count) {
                    end.send(Segment::Data { bytes: bytes.drain(..first).collect() });
                    sleep(Duration::from_millis(1)).await;
                }
                end.send(Segment::Data { bytes });
            }
        });
        theirs
    }
}

impl Drop for End {
    fn drop(&mut self) {
        self.send(Segment::Finish);
        self.simulation.upgrade().inspect(|it| it.state().network.remove_client(self.own));
    }
}

impl State {
    /// Returns whether the segment opens a connection to a port of squall's, which then gets it.
    pub(super) fn accept_connection(
        &mut self,
        machine: usize,
        end: u64,
        segment: &Segment,
    ) -> bool {
        let Segment::Connect { dest, .. } = segment else { return false };
        let Some((_, listener)) = self.listeners.iter().find(|(address, _)| address == dest) else {
            return false;
        };
        let (sender, segments) = unbounded_channel();
        self.network.add_client(machine, end, sender);
        listener.send((machine, end, segments)).is_ok()
    }
}

impl Simulation {
    /// Opens a port that the machines can connect to, and that no fault affects. Returns its
    /// address, and the queue of its connections.
    #[must_use]
    pub fn listen(self: &Rc<Self>) -> (SocketAddr, UnboundedReceiver<Stream>) {
        let mut state = self.state();
        let port = state.listeners.last().map_or(FIRST_LISTENING_PORT, |(it, _)| it.port() + 1);
        let address = SocketAddrV4::new(state.network.guest_address(), port);
        let (listener, mut incoming) = unbounded_channel();
        state.listeners.push((address, listener));
        let (sender, streams) = unbounded_channel::<Stream>();
        let simulation = Rc::downgrade(self);
        spawn_local(async move {
            while let Some((machine, own, segments)) = incoming.recv().await {
                let end = End { simulation: simulation.clone(), machine, own, peer: own ^ 1 };
                end.send(Segment::Accept);
                sender.send(Box::new(end.into_stream(segments))).ok();
            }
        });
        (address.into(), streams)
    }

    /// Returns a new end, which sends to its own number plus `distance`.
    fn new_end(
        self: &Rc<Self>,
        machine: usize,
        distance: u64,
    ) -> (End, UnboundedReceiver<Segment>) {
        let (mut state, (sender, segments)) = (self.state(), unbounded_channel());
        state.last_end += 4;
        let own = state.last_end;
        state.network.add_client(machine, own, sender);
        (End { simulation: Rc::downgrade(self), machine, own, peer: own + distance }, segments)
    }

    /// Connects from a machine to one of its own addresses.
    pub(crate) async fn connect(
        self: &Rc<Self>,
        machine: usize,
        ip: Ipv4Addr,
        port: u16,
    ) -> io::Result<DuplexStream> {
        let (end, mut segments) = self.new_end(machine, 1);
        let ip = self.state().network.addresses.follow(ip);
        let own_port = FIRST_PORT + u16::try_from(end.own / 4 % PORTS).unwrap_or(0);
        let (src, dest) = (SocketAddrV4::new(ip, own_port), SocketAddrV4::new(ip, port));
        let client = self.state().next_client.clone();
        if let (Some(name), Some(tracker)) = (&client, self.state().tracker(machine)) {
            tracker.add_client(end.peer, name.clone());
        }
        self.state().observe_client(src);
        end.send(Segment::Connect { src, dest });
        match segments.recv().await {
            Some(Segment::Accept) => Ok(end.into_stream(segments)),
            _ => {
                // Keep the client's identity for its retry on the loopback address.
                self.state().next_client = client.filter(|_| !ip.is_loopback());
                Err(io::Error::other("connection refused"))
            }
        }
    }

    /// Starts a process, and returns its stdin and stdout.
    pub(crate) fn spawn_attached(
        self: &Rc<Self>,
        machine: usize,
        launch: &LaunchSpec,
    ) -> DuplexStream {
        let (end, segments) = self.new_end(machine, 3);
        let purpose = Purpose::Attached { stdin: end.peer, stdout: end.own + 1 };
        self.change(|state| state.spawn(machine, launch, purpose));
        end.into_stream(segments)
    }
}
