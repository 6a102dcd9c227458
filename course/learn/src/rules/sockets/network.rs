//! The connections between a rule and a service, on loopback or in a simulation.
//!
//! Clients and peers are tasks of one runtime, which runs only while the rule waits. In a
//! simulation, that runtime's clock is the virtual time.

use std::cell::RefCell;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use squall_commands::Shims;
use squall_history::observations::ObservationLog;
use squall_machines::{
    Environment, Exit, Links, Machine, Machines, MachinesConfig, Simulation, SimulationConfig,
    Stream,
};
use squall_terminal::stop;
use squall_world::ProcessPool;
use squall_world::knobs::Backend;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::LocalSet;
use tokio::time::{Instant, timeout};

use crate::project::Engine;

const SIMULATED_PORT: u16 = 3001;
const SIMULATED_PEER_PORT: u16 = 7001;

/// The port of the service, or of one node of a cluster.
#[derive(Clone)]
pub(super) struct Endpoint {
    pub(super) address: SocketAddr,
    /// The index of its machine.
    pub(super) node: usize,
    /// `None` for a single service in real time, which is an ordinary process.
    pub(super) machines: Option<Rc<Machines>>,
}

impl Endpoint {
    pub(super) async fn connect(&self) -> io::Result<Stream> {
        match &self.machines {
            Some(machines) => machines.connect(self.node, self.address.port()).await,
            None => TcpStream::connect(self.address).await.map(into_stream),
        }
    }
}

pub(super) struct Network {
    /// In a cluster, this is the first node.
    pub(super) service: Endpoint,
    /// The exits of the programs that run on machines.
    pub(super) exits: RefCell<UnboundedReceiver<Exit>>,
    origin: Instant,
    tasks: LocalSet,
    runtime: Runtime,
}

impl Network {
    /// Creates the network of a single service. A simulation keeps its files below `dir`.
    pub(super) fn new(
        engine: Engine,
        dir: &Path,
        log: Option<ObservationLog>,
        pool: Option<ProcessPool>,
    ) -> io::Result<Self> {
        let node = Machine { name: "n1".into(), port: Some(SIMULATED_PORT), peer_port: None };
        let config = configure(vec![node], Links::new(1, Duration::ZERO, 0), dir);
        Self::create(engine, (engine != Engine::RealTime).then_some(config), log, pool)
    }

    /// Creates a machine for each name. Their logs and a simulation's files are below `dir`.
    pub(super) fn for_cluster(
        engine: Engine,
        dir: &Path,
        log: Option<ObservationLog>,
        pool: Option<ProcessPool>,
        names: &[String],
        links: Links,
    ) -> io::Result<Self> {
        let (port, peer_port) = (Some(SIMULATED_PORT), Some(SIMULATED_PEER_PORT));
        let nodes = names.iter().map(|name| Machine { name: name.clone(), port, peer_port });
        let mut config = configure(nodes.collect(), links, dir);
        match engine {
            Engine::RealTime => config.backend = Backend::Proxies,
            Engine::Shims | Engine::Layer => config.can_lose_power = true,
        }
        Self::create(engine, Some(config), log, pool)
    }

    fn create(
        engine: Engine,
        config: Option<MachinesConfig>,
        log: Option<ObservationLog>,
        pool: Option<ProcessPool>,
    ) -> io::Result<Self> {
        let is_simulated = engine != Engine::RealTime;
        let runtime =
            Builder::new_current_thread().enable_all().start_paused(is_simulated).build()?;
        let tasks = LocalSet::new();
        let (sender, exits) = unbounded_channel();
        let service = tasks.block_on(&runtime, async {
            let Some(config) = config else {
                // If another program takes the port first, the rule fails and is repeated.
                let address = bind().await?.local_addr()?;
                return io::Result::Ok(Endpoint { address, node: 0, machines: None });
            };

            let machines = if is_simulated {
                let mut environment = Environment::inherit();
                environment.keeps_journal = true;
                if engine == Engine::Shims {
                    // Its processes never run at the same time. Dropping the pool undoes this.
                    pool.iter().for_each(|_| ProcessPool::pin_thread());
                    Shims::requested().with_pool(pool).apply_with_log(&mut environment, log);
                }
                let simulation = SimulationConfig::new(0, config.logs.clone(), stop::is_requested)
                    .with_environment(environment);
                Machines::simulate(config, simulation, sender)?
            } else {
                Machines::create(config, sender).await?
            };

            // A simulated machine and its data directory exist only after its first turn.
            machines.sync().await;
            let first = &machines.nodes()[0];
            let address = (first.ip, first.machine.port.unwrap_or(SIMULATED_PORT)).into();
            Ok(Endpoint { address, node: 0, machines: Some(machines) })
        })?;
        let origin = runtime.block_on(async { Instant::now() });
        Ok(Self { service, exits: exits.into(), origin, tasks, runtime })
    }

    pub(super) fn simulation(&self) -> Option<&Rc<Simulation>> {
        self.service.machines.as_ref()?.simulation()
    }

    pub(super) fn now(&self) -> Duration {
        let _context = self.runtime.enter();
        self.origin.elapsed()
    }

    pub(super) fn block_on<T>(&self, task: impl Future<Output = T>) -> T {
        self.tasks.block_on(&self.runtime, task)
    }

    /// Returns `None` if the task does not complete in time.
    pub(super) fn wait<T>(&self, limit: Duration, task: impl Future<Output = T>) -> Option<T> {
        self.block_on(async { timeout(limit, task).await.ok() })
    }

    pub(super) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.tasks.spawn_local(task);
    }

    /// Tells the debugger the name of the client that connects next.
    pub(super) fn name_next_client(&self, name: &str) {
        if let Some(simulation) = self.simulation() {
            simulation.name_next_client(name);
        }
    }

    /// Opens a peer's port. Returns its address, and the queue of its connections.
    pub(super) fn listen(&self, name: &str) -> io::Result<(SocketAddr, UnboundedReceiver<Stream>)> {
        if let Some(simulation) = self.simulation() {
            let (address, streams) = self.block_on(async { simulation.listen() });
            simulation.name_peer(address, name);
            return Ok((address, streams));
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

fn configure(nodes: Vec<Machine>, links: Links, dir: &Path) -> MachinesConfig {
    MachinesConfig {
        backend: Backend::Namespaces,
        preferred_ports: vec![None; nodes.len()],
        nodes,
        compose: None,
        can_lose_power: false,
        links,
        logs: dir.to_owned(),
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
