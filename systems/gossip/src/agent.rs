//! One agent: the protocol core on a UDP socket and the real clock.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::net::{SocketAddr, ToSocketAddrs, UdpSocket};
use std::sync::{Arc, Mutex};
use std::time::{self, Duration};
use std::{io, thread};

use squall_cluster::out::print_stderr;
use squall_cluster::{Failure, lock, stop};
use squall_node::Instant;
use squall_swim::{Claim, Config, Identity, Output, State, Swim};
use tokio::sync::broadcast;

use crate::name_conflict::NameConflictResolver;
use crate::wire::{DropReason, Endpoint, Keyring};

/// Maximum size of a datagram. A longer one is cut off, and so fails authentication.
const DATAGRAM_BYTES_MAX: usize = 2_048;
/// Waiting packets are handled before timers, so that a paused agent accuses nobody. This many are
/// handled at most, so that a flood cannot stop the timers.
const PACKET_BURST_MAX: u32 = 256;
/// Maximum number of changes that a subscriber may lag behind. Its stream then ends.
const SUBSCRIBER_LAG_MAX: usize = 1_024;
/// Maximum number of addresses that the names in `--join` resolve to. Further ones are ignored.
const SEEDS_MAX: usize = 256;
const RESOLVE_INTERVAL: Duration = Duration::from_secs(5);
/// How often a request to stop is noticed.
const STOP_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long an agent gossips after it has announced its departure.
const LEAVE_GOSSIP_TIME: Duration = Duration::from_millis(500);
/// Minimum time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct Agent {
    pub(crate) identity: Identity,
    pub(crate) state: Mutex<AgentState>,
    /// Every change of the view. Sent only while `state` is locked.
    pub(crate) changes: broadcast::Sender<Claim>,
    socket: UdpSocket,
    keys: Keyring,
    started: time::Instant,
    /// Whether the agent shares its terminal with others. It then logs only its own accusations.
    is_local: bool,
}

#[derive(Debug)]
pub(crate) struct AgentState {
    pub(crate) swim: Swim,
    /// The members whose packets are dropped, to simulate a partition.
    pub(crate) blocked_members: Vec<String>,
    /// The number of packets sent to each address. Only a local agent counts them.
    pub(crate) sent: BTreeMap<Arc<str>, u64>,
    last_warning: Option<time::Instant>,
    name_conflicts: NameConflictResolver,
}

impl AgentState {
    fn warn(&mut self, text: &str) {
        if self.last_warning.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            self.last_warning = Some(time::Instant::now());
            print_stderr(&format!("squall: {text}"));
        }
    }
}

impl Agent {
    pub(crate) fn new(
        identity: Identity,
        socket: UdpSocket,
        keys: Keyring,
        is_local: bool,
    ) -> Self {
        let seed = RandomState::new().hash_one(identity.name());
        let swim = Swim::new(identity.clone(), Config::default(), seed, Instant(0));
        let (blocked_members, sent, last_warning, name_conflicts) = Default::default();
        let state = AgentState { swim, blocked_members, sent, last_warning, name_conflicts };
        let (changes, started) = (broadcast::Sender::new(SUBSCRIBER_LAG_MAX), time::Instant::now());
        Self { identity, state: Mutex::new(state), changes, socket, keys, started, is_local }
    }

    /// Resolves the seeds repeatedly, since hosts may appear later or change their address.
    pub(crate) fn spawn_seed_resolver(self: &Arc<Self>, seeds: Vec<String>) {
        let own = Endpoint::parse(self.identity.address()).map(|endpoint| endpoint.gossip);
        let (agent, mut known) = (Arc::clone(self), Vec::from_iter(own));
        thread::spawn(move || {
            loop {
                for seed in &seeds {
                    let found = seed.to_socket_addrs().inspect_err(|error| {
                        lock(&agent.state).warn(&format!("cannot resolve {seed} yet: {error}"));
                    });
                    for address in found.into_iter().flatten() {
                        let is_usable = own.is_some_and(|own| own.is_ipv4() == address.is_ipv4());
                        if is_usable && known.len() <= SEEDS_MAX && !known.contains(&address) {
                            known.push(address);
                            lock(&agent.state).swim.join(&address.to_string());
                        }
                    }
                }
                thread::sleep(RESOLVE_INTERVAL);
                let mut state = lock(&agent.state);
                if known.len() > 1 && state.swim.members().all(|it| it.member == agent.identity) {
                    let seeds = seeds.join(", ");
                    state.warn(&format!("no response from {seeds} yet; check --join and --key"));
                }
            }
        });
    }

    /// Runs until a stop is requested, and then leaves the group. Fails if another agent keeps the
    /// name.
    pub(crate) fn run(&self) -> Result<(), Failure> {
        self.run_until(|| {
            stop::is_requested() || lock(&self.state).name_conflicts.winner_address().is_some()
        })?;
        // Announcing a departure would remove the other agent too.
        if let Some(other) = lock(&self.state).name_conflicts.winner_address() {
            return Err(Failure::configuration(format!(
                "the agent at {other} is also named {}; give this one another --me",
                self.identity.name()
            )));
        }
        // A local group stops as a whole, so nobody would be left to tell.
        if !self.is_local {
            lock(&self.state).swim.leave();
            let left = time::Instant::now();
            self.run_until(|| left.elapsed() >= LEAVE_GOSSIP_TIME)?;
        }
        Ok(())
    }

    fn run_until(&self, is_over: impl Fn() -> bool) -> io::Result<()> {
        let (mut datagram, mut burst) = ([0; DATAGRAM_BYTES_MAX], 0);
        while !is_over() {
            let wait = Duration::from_nanos(lock(&self.state).swim.next_tick().since(self.now()).0);
            self.socket
                .set_read_timeout(Some(wait.clamp(Duration::from_millis(1), STOP_POLL_INTERVAL)))?;
            let received = self.socket.recv_from(&mut datagram);
            let state = &mut *lock(&self.state);
            match received {
                Ok((length, from)) => self.receive(state, &datagram[..length], from),
                // The process was paused, and packets may be waiting.
                Err(ref error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(_) => {}
            }
            burst += 1;
            if received.is_err() || burst >= PACKET_BURST_MAX {
                state.swim.tick(self.now());
                burst = 0;
            }
            state
                .swim
                .take_output()
                .into_iter()
                .for_each(|output| self.execute_output(state, output));
        }
        Ok(())
    }

    fn receive(&self, state: &mut AgentState, datagram: &[u8], from: SocketAddr) {
        match self.keys.open(datagram) {
            Ok(packet)
                if state.blocked_members.iter().any(|it| it == packet.sender.member.name()) => {}
            Ok(packet) => state.swim.receive(packet, self.now()),
            Err(DropReason::Unauthenticated) => {
                state.warn(&format!(
                    "dropped a packet from {from}: it is corrupt, or --key differs"
                ));
            }
            Err(DropReason::Malformed) => {
                state.warn(&format!("dropped a packet from {from}: its format is unknown"));
            }
        }
    }

    fn execute_output(&self, state: &mut AgentState, output: Output) {
        let me = self.identity.name();
        match output {
            Output::Send(address, packet) => {
                let Some(to) = Endpoint::parse(&address).map(|it| it.gossip) else { return };
                if let Err(error) = self.socket.send_to(&self.keys.seal(&packet), to) {
                    state.warn(&format!("cannot send to {to}: {error}"));
                } else if self.is_local {
                    *state.sent.entry(address).or_default() += 1;
                }
            }
            Output::Changed(claim) => {
                let (name, accuser) = (claim.member.name(), claim.accuser.as_deref());
                if !self.is_local || accuser == Some(me) {
                    print_stderr(&match (claim.state, accuser) {
                        (State::Suspect, Some(accuser)) => format!("{accuser} suspects {name}."),
                        (State::Dead, Some(accuser)) => format!("{accuser} declared {name} dead."),
                        (State::Left, _) => format!("{name} has left."),
                        (state, _) => format!("{name} is {}.", state.name()),
                    });
                }
                // This fails if there is no subscriber.
                self.changes.send(claim).ok();
            }
            Output::Refuted(Claim { member, state: State::Alive, incarnation, .. })
                if member != self.identity =>
            {
                state.name_conflicts.record_refutation(
                    &self.identity,
                    &member,
                    incarnation,
                    self.started.elapsed(),
                );
                let other = member.address().split('/').next().unwrap_or_default();
                state
                    .warn(&format!("{me} was last seen at {other}; do two agents have this name?"));
            }
            Output::Refuted(Claim { accuser: Some(accuser), .. }) => {
                print_stderr(&format!("{me} refuted the accusation of {accuser}."));
            }
            _ => {}
        }
    }

    fn now(&self) -> Instant {
        Instant(u64::try_from(self.started.elapsed().as_nanos()).unwrap_or(u64::MAX))
    }
}
