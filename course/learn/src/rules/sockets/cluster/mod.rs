//! Several nodes of a service, which a rule starts, connects to and injects faults into.
//!
//! They are the machines of a cluster file: simulated if possible, and otherwise ordinary processes
//! that reach each other through proxies. `cluster.lua` is the interface for rules.

mod bindings;
mod files;
mod saved_files;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;
use std::{fs, io};

use squall_machines::{Change, LaunchSpec, Links, Machines, ProvisionedMachine, Simulation};
use squall_node::ActorId;
use squall_terminal::out::shell_quote;
use squall_world::faults::{FaultAction, NetworkFault, NetworkFaultEffect};

pub(super) use self::bindings::install_cluster_functions;
use self::files::FileTree;
use super::network::{Endpoint, Network};

/// The value of [`NetworkFault::ppm`] that affects every packet.
const EVERY_PACKET_PPM: u64 = 1_000_000;
/// The words that mark a log as the likely explanation of a failure.
const TROUBLE_MARKERS: [&str; 4] = ["DATA RACE", "Traceback", "panic", "\n    at "];

pub(super) struct Cluster {
    machines: Rc<Machines>,
    links: Links,
    network: Rc<Network>,
    /// The script that starts the programs.
    launcher: PathBuf,
    /// The incarnation of each node that should be running.
    running: RefCell<BTreeMap<usize, u32>>,
    starts: Cell<u32>,
    /// The number of network faults since the last heal, which are numbered from 0.
    network_faults: Cell<u64>,
    /// The node that has exited by itself, if any has.
    failed_node: Cell<Option<usize>>,
}

impl Cluster {
    /// `network` must have been created for a cluster, with these `links`.
    fn new(network: Rc<Network>, links: Links, launcher: PathBuf) -> Self {
        Self {
            machines: network.service.machines.clone().expect("a cluster has machines"),
            links,
            network,
            launcher,
            running: RefCell::default(),
            starts: Cell::new(0),
            network_faults: Cell::new(0),
            failed_node: Cell::new(None),
        }
    }

    fn find_node(&self, name: &str) -> io::Result<usize> {
        let index = self.machines.nodes().iter().position(|node| node.machine.name == name);
        index.ok_or_else(|| io::Error::other(format!("the cluster has no node {name}")))
    }

    /// Returns a node's client port and its peer port.
    fn ports(&self, node: usize) -> (u16, u16) {
        let machine = &self.machines.nodes()[node].machine;
        machine.port.zip(machine.peer_port).expect("every node has both ports")
    }

    fn endpoint(&self, node: usize) -> Endpoint {
        let address = (self.machines.nodes()[node].ip, self.ports(node).0).into();
        Endpoint { address, node, machines: Some(Rc::clone(&self.machines)) }
    }

    /// Returns the address at which `src` reaches a port of `dest`.
    fn address(&self, src: usize, dest: usize, is_client_port: bool) -> io::Result<String> {
        let (client_port, peer_port) = self.ports(dest);
        let port = if is_client_port { client_port } else { peer_port };

        // This may start a proxy, which is a task.
        self.network.block_on(async { self.machines.address(src, dest, port) })
    }

    /// Starts a program on a node, in place of any that is running there.
    fn start(&self, node: usize, program: &str, extra_env: BTreeMap<String, String>) {
        if self.running.borrow().contains_key(&node) {
            self.kill(node, false);
        }

        let ProvisionedMachine { machine, ip, dir, log } = &self.machines.nodes()[node];
        let (port, peer_port) = self.ports(node);
        let usual = [
            ("NODE_ID", machine.name.clone()),
            ("HOST", ip.to_string()),
            ("PORT", port.to_string()),
            ("PEER_PORT", peer_port.to_string()),
            ("DATA_DIR", dir.to_string_lossy().into_owned()),
        ];
        let mut env = BTreeMap::from(usual.map(|(name, value)| (name.to_owned(), value)));
        env.extend(extra_env);

        let script = self.launcher.to_string_lossy();
        let launch = LaunchSpec {
            command: format!("exec sh {} {}", shell_quote(&script), shell_quote(program)),
            env: env.into_iter().collect(),
            cwd: self.launcher.parent().map(Path::to_owned).unwrap_or_default(),
            log: log.clone(),
        };
        let incarnation = self.starts.replace(self.starts.get() + 1);
        self.running.borrow_mut().insert(node, incarnation);
        self.apply(node, Change::Start { incarnation, launches: vec![launch] });
    }

    /// In real time, a power loss is only a kill.
    fn kill(&self, node: usize, loses_power: bool) {
        self.running.borrow_mut().remove(&node);
        match self.machines.simulation().filter(|_| loses_power) {
            Some(simulation) => self.network.block_on(async { simulation.cut_power_now(node) }),
            None => self.apply(node, Change::Kill { loses_power: false }),
        }
    }

    /// Does nothing in real time.
    fn with_simulation(&self, change: impl FnOnce(&Simulation)) {
        if let Some(simulation) = self.machines.simulation() {
            self.network.block_on(async { change(simulation) });
        }
    }

    fn apply(&self, node: usize, change: Change) {
        self.network.block_on(async {
            self.machines.apply_change(node, change).await;
            self.machines.wait_for_changes(node).await;
        });
    }

    /// Drops all packets from any of `sources` to any of `destinations`.
    fn cut(&self, sources: &[usize], destinations: &[usize]) {
        let mut links = Vec::new();
        for src in sources {
            links.extend(destinations.iter().map(|dest| (actor_id(*src), actor_id(*dest))));
        }
        self.begin_network_fault(&FaultAction::Cut(links));
    }

    fn delay(&self, delay: Duration) {
        let delay_ns = u64::try_from(delay.as_nanos()).unwrap_or(u64::MAX / 2);
        self.begin_network_fault(&FaultAction::Disturb(NetworkFault {
            effect: NetworkFaultEffect::Delay,
            nodes: (0..self.machines.nodes().len()).map(actor_id).collect(),
            ppm: EVERY_PACKET_PPM,
            by_ns: [delay_ns; 2],
        }));
    }

    fn begin_network_fault(&self, action: &FaultAction) {
        let id = self.network_faults.replace(self.network_faults.get() + 1);
        self.links.begin_fault(id, action);
    }

    fn heal(&self) {
        for id in 0..self.network_faults.take() {
            let _has_affected_traffic = self.links.end_fault(id);
        }
    }

    fn read_files(&self, node: usize) -> io::Result<FileTree> {
        match self.machines.simulation() {
            Some(simulation) => files::read(&simulation.real_data_dir(node)),
            None => files::read(&self.machines.nodes()[node].dir),
        }
    }

    fn write_files(&self, node: usize, tree: FileTree) -> io::Result<()> {
        if self.running.borrow().contains_key(&node) {
            return Err(io::Error::other("a rule can replace only the files of a stopped node"));
        }
        files::check_paths(&tree)?;

        match self.machines.simulation() {
            Some(simulation) => {
                self.network.block_on(async { simulation.replace_files(node, tree) });
                Ok(())
            }
            None => files::replace(&self.machines.nodes()[node].dir, &tree),
        }
    }

    /// Describes the exit of a node that the rule has not killed, if there has been one.
    pub(super) fn take_exit(&self) -> Option<String> {
        loop {
            let exit = self.network.exits.borrow_mut().try_recv().ok()?;
            if self.running.borrow().get(&exit.node) == Some(&exit.incarnation) {
                self.failed_node.set(Some(exit.node));
                let name = &self.machines.nodes()[exit.node].machine.name;
                return Some(format!("{name} has ended with {}", exit.status));
            }
        }
    }

    pub(super) fn read_node_logs(&self) -> Vec<(String, Vec<u8>)> {
        let read = |node: &ProvisionedMachine| {
            (node.machine.name.clone(), fs::read(&node.log).unwrap_or_default())
        };
        self.machines.nodes().iter().map(read).collect()
    }

    /// Returns the log of the node that best explains a failure, or else the logs of all nodes.
    pub(super) fn read_log(&self) -> String {
        let mut logs = Vec::new();
        for (name, bytes) in self.read_node_logs() {
            logs.push(format!("--- {name}\n{}", String::from_utf8_lossy(&bytes)));
        }

        let has_trouble = |log: &String| TROUBLE_MARKERS.iter().any(|marker| log.contains(marker));
        match self.failed_node.get().or_else(|| logs.iter().position(has_trouble)) {
            Some(node) => logs.swap_remove(node),
            None => logs.concat(),
        }
    }
}

fn actor_id(node: usize) -> ActorId {
    ActorId(u32::try_from(node).expect("a cluster has few nodes"))
}
