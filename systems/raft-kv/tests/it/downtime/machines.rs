//! Three members on simulated machines that sleep, reboot and have wrong wall clocks.

use std::sync::Arc;

use squall_disk::{MemoryDevice, Store};
use squall_node::{
    ActorId, Cluster, Driver, DriverInput, Duration, Effect, Effects, EventNo, Identity,
    IncomingMessage, Instant, Lineage, MachineClocks, Moment, Outgoing, Roster, Rules, Timers,
    Wire,
};
use squall_raft_kv::message::Command;
use squall_raft_kv::node::{Node, with_options};
use squall_replica::{Message, Options};

pub(super) const TICK_MS: i64 = 10;
const NAMES: [&str; 3] = ["n1", "n2", "n3"];

pub(super) struct Machine {
    boot_id: u64,
    booted_at_ms: i64,
    pub(super) wall_error_ms: i64,
    pub(super) is_asleep: bool,
    disk: Store<MemoryDevice>,
    starts: u32,
    process: Option<Process>,
}

struct Process {
    driver: Driver<Node>,
    client: ActorId,
    timers: Timers,
    /// The monotonic clock, which stops while the machine sleeps.
    now: Instant,
    /// Each machine's clocks at true time 0, as last heard.
    heard: [Option<MachineClocks>; 3],
}

pub(super) struct Machines {
    pub(super) machines: [Machine; 3],
    pub(super) true_ms: i64,
    pub(super) latency_ms: i64,
    pub(super) level: u32,
    events: u64,
    /// Messages with their arrival times and senders.
    in_flight: Vec<(i64, usize, Outgoing)>,
    /// The responses to clients, with the numbers of their requests. Errors are dropped.
    pub(super) responses: Vec<(u64, Command)>,
}

impl Machines {
    pub(super) fn start() -> Self {
        let machine = |boot_id| Machine {
            boot_id,
            booted_at_ms: -1_000_000,
            wall_error_ms: 0,
            is_asleep: false,
            disk: Store::new(MemoryDevice::new()),
            starts: 0,
            process: None,
        };
        let mut cluster = Self {
            machines: [1, 2, 3].map(machine),
            true_ms: 0,
            latency_ms: 0,
            level: squall_node::FEATURE_LEVEL,
            events: 0,
            in_flight: Vec::new(),
            responses: Vec::new(),
        };
        (0..3).for_each(|at| cluster.restart(at));
        cluster
    }

    pub(super) fn kill(&mut self, at: usize) {
        self.machines[at].process = None;
    }

    pub(super) fn reboot(&mut self, at: usize) {
        self.kill(at);
        self.machines[at].boot_id += 3;
        self.machines[at].booted_at_ms = self.true_ms;
    }

    pub(super) fn restart(&mut self, at: usize) {
        let mut roster = Roster::new();
        let members: Vec<ActorId> = NAMES.map(|name| roster.add(name)).into();
        let machine = &mut self.machines[at];
        let identity = Identity {
            me: members[at],
            roster: Arc::new(roster),
            members: members.into(),
            incarnation: machine.starts,
        };

        // Frequent snapshots show that the readings survive them.
        let options = Options { snapshot_entries: 7, ..Options::local(false) };
        let mut driver = Driver::new(with_options(options), identity, Rules::default());
        let client = driver.register_actor(&format!("client-{at}-{}", machine.starts));
        let (timers, now, heard) = (Timers::default(), Instant::ZERO, [None; 3]);
        machine.process = Some(Process { driver, client, timers, now, heard });
        machine.starts += 1;
        machine.is_asleep = false;

        self.exchange_clocks();
        self.step(at, DriverInput::Start);
    }

    pub(super) fn is_running(&self, at: usize) -> bool {
        self.machines[at].process.is_some() && !self.machines[at].is_asleep
    }

    /// Sends a request to a running member, and returns its number.
    pub(super) fn send(&mut self, at: usize, request: Command) -> u64 {
        let (message, mut body) = (Message::Client(request), Vec::new());
        message.encode(&mut body);
        let number = self.events + 1;
        let arrival = IncomingMessage {
            from: self.machines[at].process.as_ref().expect("the member runs").client,
            msg_id: Some(number),
            in_reply_to: None,
            name: &message.name(),
            form: message.form(),
            body: &body,
        };
        self.step(at, DriverInput::Message(arrival));
        number
    }

    /// Repeats a request until it succeeds.
    pub(super) fn call(&mut self, at: usize, request: &Command) -> Command {
        let mut numbers = Vec::new();
        for _ in 0..100 {
            numbers.push(self.send(at, request.clone()));
            self.run_for(100);
            let is_own = |(number, _): &&(u64, Command)| numbers.contains(number);
            if let Some((_, response)) = self.responses.iter().find(is_own) {
                return response.clone();
            }
        }
        panic!("no response to {request:?}");
    }

    pub(super) fn run_for(&mut self, ms: i64) {
        if !(0..3).any(|at| self.is_running(at)) {
            self.true_ms += ms;
            self.in_flight.clear();
            return;
        }
        (0..ms / TICK_MS).for_each(|_| self.tick());
    }

    fn tick(&mut self) {
        self.true_ms += TICK_MS;
        for machine in self.machines.iter_mut().filter(|machine| !machine.is_asleep) {
            if let Some(process) = &mut machine.process {
                process.now = process.now + Duration::from_millis(TICK_MS.cast_unsigned());
            }
        }
        self.exchange_clocks();

        let true_ms = self.true_ms;
        let arrived: Vec<_> = self.in_flight.extract_if(.., |(due, ..)| *due <= true_ms).collect();
        for (_, sender, message) in arrived {
            let Outgoing { to, msg_id, in_reply_to, form, ref name, ref body, .. } = message;
            let from = ActorId(sender.try_into().expect("there are three members"));
            let arrival = IncomingMessage { from, msg_id, in_reply_to, name, form, body };
            self.step(to.index(), DriverInput::Message(arrival));
        }

        for at in 0..3 {
            while self.is_running(at)
                && let Some(process) = &mut self.machines[at].process
                && let Some(token) = process.timers.pop(process.now)
            {
                self.step(at, DriverInput::Timer(token));
            }
        }
    }

    /// Does what the hellos and heartbeats of real members do.
    pub(super) fn exchange_clocks(&mut self) {
        let readings = [0, 1, 2].map(|at| {
            let Machine { boot_id, booted_at_ms, wall_error_ms, .. } = self.machines[at];
            let unix_ms = 1_800_000_000_000 + wall_error_ms;
            let clocks = MachineClocks { boot_id, uptime_ms: -booted_at_ms, unix_ms };
            self.is_running(at).then_some(clocks)
        });

        for machine in self.machines.iter_mut().filter(|machine| !machine.is_asleep) {
            let Some(process) = &mut machine.process else { continue };
            process.heard = [0, 1, 2].map(|at| readings[at].or(process.heard[at]));
            let started_ms =
                self.true_ms - process.now.since(Instant::ZERO).as_millis().cast_signed();
            let clocks = process.heard.map(|clocks| Some(clocks?.advanced_by(started_ms))).into();
            process
                .driver
                .reconfigure(&NAMES, Cluster { clocks, level: self.level, ..Cluster::default() });
        }
    }

    fn step(&mut self, at: usize, input: DriverInput<'_>) {
        let Machine { process: Some(process), disk, is_asleep: false, .. } = &mut self.machines[at]
        else {
            return;
        };
        self.events += 1;
        let (event, lineage) = (EventNo(self.events), Lineage(self.events));
        let mut effects = Effects::default();
        let moment = Moment { now: process.now, wall: 0, event, lineage };
        process.driver.step(moment, input, disk, &mut effects);
        process.driver.flush(&mut effects);

        let mut synced = None;
        for effect in effects.list {
            match effect {
                Effect::Send(message) if message.to.index() < 3 => {
                    self.in_flight.push((self.true_ms + self.latency_ms, at, message));
                }
                Effect::Send(Outgoing { in_reply_to: Some(number), name, form, body, .. }) => {
                    if let Ok(Message::Client(response)) = Message::decode(&name, form, &body) {
                        self.responses.push((number, response));
                    }
                }
                Effect::Arm { token, after, .. } => process.timers.arm(process.now, after, token),
                Effect::Sync { upto, .. } => synced = Some(upto),
                Effect::Halt { reason } => panic!("{reason}"),
                _ => {}
            }
        }
        if let Some(upto) = synced {
            self.step(at, DriverInput::Synced(upto));
        }
    }
}
