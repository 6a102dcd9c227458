//! The connections between a rule and a service, on loopback or in a simulation.
//!
//! Clients and peers are tasks of one runtime, which runs only while the rule waits. In a
//! simulation, that runtime's clock is the virtual time.

use std::cell::{Cell, RefCell};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use squall_machines::{
    Backend, Exit, Links, Machine, Machines, MachinesConfig, Simulation, SimulationConfig, Stream,
};
use squall_terminal::stop;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::{LocalSet, yield_now};
use tokio::time::{Instant, timeout};

use crate::rules::fast_clock::FastClock;

/// The real time that a service gets for an HTTP request, or to start a program without a port.
pub(super) const REQUEST_TIME: Duration = Duration::from_secs(1);
/// The real time that a service gets for a frame or for bytes, which may need no response.
pub(super) const FRAME_TIME: Duration = Duration::from_millis(100);

const SIMULATED_PORT: u16 = 3001;
/// The real time between two steps of the fast clock, in which the service's output arrives.
const SETTLE_TIME: Duration = Duration::from_millis(1);
/// The polls of the runtime that it takes to accept a connection and read its request.
const SETTLE_POLLS: usize = 4;
/// The longest first step of a wait. Each later step may be as long as all earlier ones together,
/// so work that the hooks cannot see appears only a little slower than it is.
const FIRST_STEP: Duration = Duration::from_millis(20);

/// The port of the service.
#[derive(Clone)]
pub(super) struct Endpoint {
    pub(super) address: SocketAddr,
    /// Only in a simulation, whose single node is the service.
    pub(super) machines: Option<Rc<Machines>>,
}

impl Endpoint {
    pub(super) async fn connect(&self) -> io::Result<Stream> {
        match &self.machines {
            Some(machines) => machines.connect(0, self.address.port()).await,
            None => TcpStream::connect(self.address).await.map(into_stream),
        }
    }
}

pub(super) struct Network {
    pub(super) service: Endpoint,
    /// The exits of a simulated service.
    pub(super) exits: RefCell<UnboundedReceiver<Exit>>,
    /// Only in real time.
    pub(super) fast_clock: Option<RefCell<FastClock>>,
    /// No time is skipped before this, unless the service sends something.
    busy_until: Cell<Duration>,
    origin: Instant,
    tasks: LocalSet,
    runtime: Runtime,
}

impl Network {
    /// A simulation keeps its files below `dir`.
    pub(super) fn new(is_simulated: bool, dir: &Path) -> io::Result<Self> {
        let runtime =
            Builder::new_current_thread().enable_all().start_paused(is_simulated).build()?;
        let tasks = LocalSet::new();
        let (sender, exits) = unbounded_channel();
        let service = tasks.block_on(&runtime, async {
            if !is_simulated {
                // If another program takes the port first, the rule fails and is repeated.
                let address = bind().await?.local_addr()?;
                return io::Result::Ok(Endpoint { address, machines: None });
            }
            let node = Machine { name: "n1".into(), port: Some(SIMULATED_PORT), peer_port: None };
            let config = MachinesConfig {
                backend: Backend::Namespaces,
                nodes: vec![node],
                compose: None,
                can_lose_power: false,
                preferred_ports: vec![None],
                links: Links::new(1, Duration::ZERO, 0),
                logs: dir.to_owned(),
            };
            let simulation = SimulationConfig::new(0, dir.to_owned(), stop::is_requested);
            let machines = Machines::simulate(config, simulation, sender)?;
            // The machine and its data directory exist only after its first turn.
            machines.sync().await;
            let address = (machines.nodes()[0].ip, SIMULATED_PORT).into();
            Ok(Endpoint { address, machines: Some(machines) })
        })?;
        let origin = runtime.block_on(async { Instant::now() });
        // The path may be too long for a socket. The rules then report what they leave out.
        let fast_clock = if is_simulated { None } else { FastClock::listen(dir).ok() };
        Ok(Self {
            service,
            exits: exits.into(),
            fast_clock: fast_clock.map(RefCell::new),
            busy_until: Cell::default(),
            origin,
            tasks,
            runtime,
        })
    }

    pub(super) fn simulation(&self) -> Option<&Rc<Simulation>> {
        self.service.machines.as_ref()?.simulation()
    }

    pub(super) fn now(&self) -> Duration {
        let _context = self.runtime.enter();
        let skipped = self.fast_clock.as_ref().map(|clock| clock.borrow().skipped());
        self.origin.elapsed() + skipped.unwrap_or_default()
    }

    pub(super) fn skips_time(&self) -> bool {
        self.fast_clock.as_ref().is_some_and(|clock| clock.borrow().is_on())
    }

    /// Gives the service real time to respond, since it may do so on a thread that no hook sees.
    pub(super) fn expect_response(&self, within: Duration) {
        self.busy_until.set(self.now() + within);
    }

    pub(super) fn block_on<T>(&self, task: impl Future<Output = T>) -> T {
        self.tasks.block_on(&self.runtime, task)
    }

    /// Returns `None` if the task does not complete in time.
    pub(super) fn wait<T>(&self, limit: Duration, task: impl Future<Output = T>) -> Option<T> {
        self.block_on(async { timeout(limit, task).await.ok() })
    }

    /// Like [`Self::wait`], but skips the time in which the service is idle, if the rule allows it.
    pub(super) fn wait_for_output<T>(
        &self,
        limit: Duration,
        task: impl Future<Output = T>,
    ) -> Option<T> {
        let Some(clock) = self.fast_clock.as_ref().filter(|_| self.skips_time()) else {
            return self.wait(limit, task).inspect(|_| self.busy_until.set(Duration::ZERO));
        };

        let mut task = pin!(task);
        let begun = self.now();
        let deadline = begun + limit;
        let mut idle_until = Duration::ZERO;
        loop {
            self.block_on(async {
                for _ in 0..SETTLE_POLLS {
                    yield_now().await;
                }
            });
            let busy = self.busy_until.get().min(deadline).saturating_sub(self.now());
            if let Some(output) = self.wait(busy.max(SETTLE_TIME), &mut task) {
                self.busy_until.set(Duration::ZERO);
                return Some(output);
            }

            let now = self.now();
            if now >= deadline || !self.skips_time() || stop::is_requested() {
                return None;
            }
            let longest = FIRST_STEP.max(now.saturating_sub(begun));
            let step = idle_until.min(deadline).saturating_sub(now).min(longest);
            let idle = clock.borrow_mut().advance(step);
            idle_until = self.now().saturating_add(idle);
        }
    }

    pub(super) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.tasks.spawn_local(task);
    }

    /// Opens a peer's port. Returns its address, and the queue of its connections.
    pub(super) fn listen(&self) -> io::Result<(SocketAddr, UnboundedReceiver<Stream>)> {
        if let Some(simulation) = self.simulation() {
            return Ok(self.block_on(async { simulation.listen() }));
        }
        let listener = self.block_on(bind())?;
        let address = listener.local_addr()?;
        let (sender, streams) = unbounded_channel();
        self.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                sender.send(into_stream(stream)).ok();
            }
        });
        Ok((address, streams))
    }
}

async fn bind() -> io::Result<TcpListener> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await
}

fn into_stream(stream: TcpStream) -> Stream {
    // Each write must be a packet of its own, so that a rule can split a frame.
    stream.set_nodelay(true).ok();
    Box::new(stream)
}
