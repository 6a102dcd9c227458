//! The machines of a run, on any back end.

use std::cell::RefCell;
use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use squall_collections::{SortedMap, SortedSet};
use squall_world::knobs::Backend;
use tokio::sync::mpsc::UnboundedSender;
use tokio::task::spawn_local;

use crate::backend::unused_dir_path;
use crate::compose::{ComposeStep, Project};
use crate::driver::{Driver, Holders};
use crate::holder_connection::HolderConnection;
use crate::protocol::{HolderRole, NamespaceConfig};
use crate::proxies::{self, Proxies};
use crate::sdk_files::SdkFiles;
use crate::simulation::{Identity, Simulation, SimulationConfig};
use crate::switch::{self, Address, Switch};
use crate::{
    Change, Damage, Exit, LaunchSpec, MachinesConfig, ProvisionedMachine, Status, Stream,
    check_backend,
};

/// The machines of a run. Dropping them kills their processes and removes their data.
#[derive(Debug)]
pub struct Machines {
    nodes: Vec<ProvisionedMachine>,
    driver: Box<dyn Driver>,
    /// The addresses of the nodes and of the guest. Host names refer to the first.
    addresses: Vec<Vec<Address>>,
    /// The host names, each with a node that it refers to.
    hosts: SortedSet<(String, usize)>,
    proxies: Option<Rc<Proxies>>,
    /// The driver again, if it has the additional faults of virtual time.
    simulation: Option<Rc<Simulation>>,
    is_client_machine_on_switch: bool,
    /// The guest's directory.
    scratch_dir: PathBuf,
    /// The loopback port that leads from a machine to a node's port.
    routes: RefCell<SortedMap<(usize, usize, u16), u16>>,
    pub(crate) sdk_files: SdkFiles,
}

impl Machines {
    /// Creates the machines, without starting any server. Exits are later sent to `exits`.
    ///
    /// # Errors
    /// Fails if the back end does not work on this computer.
    pub async fn create(
        blueprint: MachinesConfig,
        exits: UnboundedSender<Exit>,
    ) -> io::Result<Rc<Self>> {
        let MachinesConfig { backend, compose, links, .. } = &blueprint;
        let proxies =
            (*backend == Backend::Proxies).then(|| Proxies::new(links.clone(), crate::nonce()));
        let addresses = match compose {
            Some(file) => file.assign_addresses().map_err(io::Error::other)?,
            None => {
                (0..=blueprint.nodes.len()).map(|it| vec![switch::machine_address(it)]).collect()
            }
        };
        let mut machines = Self::without_driver(&blueprint, addresses, proxies)?;
        machines.scratch_dir = unused_dir_path();
        machines.is_client_machine_on_switch = match backend {
            Backend::Compose => check_backend(Backend::Namespaces).is_ok(),
            other => *other == Backend::Namespaces,
        };
        let mut holders = Holders::default();
        holders.dirs = machines.nodes.iter().map(|node| node.dir.clone()).collect();
        holders.proxies.clone_from(&machines.proxies);
        if let Some(file) = compose {
            let logs = machines.nodes.iter().map(|node| node.log.clone()).collect();
            holders.project = Some(Project::create(file.clone(), logs, exits.clone()).await?);
        }
        let switch = Switch::new(links.clone(), &machines.addresses);
        for index in 0..=machines.nodes.len() {
            let command = match &holders.project {
                Some(project) if index < machines.nodes.len() => {
                    project.holder_command(index, &machines.addresses)
                }
                _ => machines.holder_role(index, blueprint.can_lose_power).command()?,
            };
            holders.connections.push(HolderConnection::spawn(command, &switch, exits.clone())?);
        }
        for holder in &holders.connections {
            holder.wait_ready().await.map_err(io::Error::other)?;
        }
        machines.driver = Box::new(holders);
        Ok(Rc::new(machines))
    }

    /// Assigns the names and addresses, from which the caller creates the driver.
    fn without_driver(
        config: &MachinesConfig,
        addresses: Vec<Vec<Address>>,
        proxies: Option<Rc<Proxies>>,
    ) -> io::Result<Self> {
        let mut hosts =
            SortedSet::from_iter(config.nodes.iter().map(|it| it.name.clone()).zip(0..));
        for (node, service) in config.compose.iter().flat_map(|file| &file.services).enumerate() {
            hosts.extend(service.aliases.iter().map(|name| (name.clone(), node)));
        }
        Ok(Self {
            nodes: provision_nodes(config, &addresses, proxies.as_deref())?,
            driver: Box::new(Holders::default()),
            addresses,
            hosts,
            proxies,
            simulation: None,
            is_client_machine_on_switch: true,
            scratch_dir: PathBuf::new(),
            routes: RefCell::default(),
            sdk_files: SdkFiles::default(),
        })
    }

    /// Like [`Machines::create`], in virtual time. The back end is ignored, and the runtime's clock
    /// must be paused.
    ///
    /// # Errors
    /// Fails if [`Simulation::check`] does.
    pub fn simulate(
        blueprint: MachinesConfig,
        config: SimulationConfig,
        exits: UnboundedSender<Exit>,
    ) -> io::Result<Rc<Self>> {
        let addresses: Vec<_> =
            (0..=blueprint.nodes.len()).map(|it| vec![switch::machine_address(it)]).collect();
        let mut machines = Self::without_driver(&blueprint, addresses, None)?;
        machines.nodes.iter_mut().for_each(|node| node.dir = squall_kernel::DATA_DIR.into());
        let identity = |index: usize| Identity {
            name: machines.host_name(index),
            ip: machines.addresses[index][0].ip,
            can_lose_power: blueprint.can_lose_power && index < machines.nodes.len(),
        };
        let names = ((0..=machines.nodes.len()).map(identity).collect(), &*machines.hosts_file());
        let simulation = Simulation::create(names, config, blueprint.links, exits)?;
        machines.simulation = Some(Rc::clone(&simulation));
        machines.driver = Box::new(simulation);
        Ok(Rc::new(machines))
    }

    /// Returns the simulation, if the machines run in virtual time.
    #[must_use]
    pub const fn simulation(&self) -> Option<&Rc<Simulation>> {
        self.simulation.as_ref()
    }

    fn host_name(&self, index: usize) -> String {
        self.nodes.get(index).map_or("squall", |node| &node.machine.name).to_owned()
    }

    fn hosts_file(&self) -> String {
        let hosts =
            self.hosts.iter().map(|(name, node)| format!("{} {name}\n", self.nodes[*node].ip));
        let guest = self.addresses[self.client_machine()][0].ip;
        format!("127.0.0.1 localhost\n{}{guest} squall\n", hosts.collect::<String>())
    }

    fn holder_role(&self, index: usize, can_lose_power: bool) -> HolderRole {
        let node = self.nodes.get(index);
        let dir = node.map_or(&self.scratch_dir, |node| &node.dir).clone();
        if !self.is_client_machine_on_switch {
            return HolderRole::Plain(dir);
        }
        HolderRole::Isolate(NamespaceConfig {
            name: self.host_name(index),
            addresses: self.addresses[index].clone(),
            guest: self.addresses[self.client_machine()][0].ip,
            hosts: self.hosts_file(),
            dir,
            can_lose_power: can_lose_power && node.is_some(),
        })
    }

    /// Returns the nodes.
    #[must_use]
    pub fn nodes(&self) -> &[ProvisionedMachine] {
        &self.nodes
    }

    /// Returns a directory that all nodes can read, and that is removed with the machines.
    pub(crate) fn scratch_dir(&self) -> &Path {
        &self.scratch_dir
    }

    /// Returns the index of the guest, the machine for adapters and setup commands.
    #[must_use]
    pub const fn client_machine(&self) -> usize {
        self.nodes.len()
    }

    /// Returns the `HOST:PORT` at which machine `src` reaches a port of node `dest`.
    ///
    /// # Errors
    /// Fails if a proxy is needed and cannot listen.
    pub fn address(self: &Rc<Self>, src: usize, dest: usize, port: u16) -> io::Result<String> {
        if self.is_client_machine_on_switch {
            return Ok(format!("{}:{port}", self.nodes[dest].ip));
        }
        let known = self.routes.borrow().get(&(src, dest, port)).copied();
        let route = match (known, &self.proxies) {
            (Some(route), _) => route,
            (None, _) if src == dest => port,
            (None, Some(proxies)) => proxies.start_proxy(src, dest, port)?,
            (None, None) => self.forward_port(dest, port)?,
        };
        self.routes.borrow_mut().insert((src, dest, port), route);
        Ok(format!("{}:{route}", Ipv4Addr::LOCALHOST))
    }

    /// Lets other programs reach a node's client port through a proxy that records their HTTP
    /// requests. Returns its port, which is `preferred` if that is free. Only proxies support this.
    #[must_use]
    pub fn publish_port(&self, node: usize, preferred: u16) -> Option<u16> {
        let port = self.nodes[node].machine.port?;
        self.proxies.as_ref()?.publish_port((node, port), preferred).ok()
    }

    /// Forwards a new loopback port to a container's port.
    fn forward_port(self: &Rc<Self>, node: usize, port: u16) -> io::Result<u16> {
        let (listener, machines) = (proxies::listen()?, Rc::downgrade(self));
        let own = listener.local_addr()?.port();
        spawn_local(async move {
            while let (Ok((mut client, _)), Some(machines)) =
                (listener.accept().await, machines.upgrade())
            {
                spawn_local(async move {
                    client.set_nodelay(true)?;
                    let mut server = machines.connect(node, port).await?;
                    tokio::io::copy_bidirectional(&mut client, &mut server).await
                });
            }
        });
        Ok(own)
    }

    /// Returns the node and port behind an address that a server has advertised.
    #[must_use]
    pub fn resolve_address(&self, host: &str, port: u16) -> Option<(usize, u16)> {
        if let Some(proxies) = &self.proxies {
            return proxies
                .resolve_port(port)
                .filter(|_| ["127.0.0.1", "localhost"].contains(&host));
        }
        let has_ip = |all: &Vec<Address>| all.iter().any(|it| host.parse() == Ok(it.ip));
        let by_ip = || self.addresses[..self.client_machine()].iter().position(has_ip);
        let by_name = self.hosts.iter().find(|(name, _)| name.eq_ignore_ascii_case(host));
        let by_new_ip = || self.simulation.as_ref()?.node_at(host.parse().ok()?);
        by_name.map(|(_, node)| *node).or_else(by_ip).or_else(by_new_ip).map(|node| (node, port))
    }

    /// Connects to a node as a client. No network fault affects the connection.
    ///
    /// # Errors
    /// Fails if nothing listens on the port, at the node's address or its loopback address.
    pub async fn connect(&self, node: usize, port: u16) -> io::Result<Stream> {
        match self.connect_to(node, self.nodes[node].ip, port).await {
            Err(_) if self.proxies.is_none() => {
                self.connect_to(node, Ipv4Addr::LOCALHOST, port).await
            }
            result => result,
        }
    }

    /// Connects from a node to one of its own addresses.
    ///
    /// # Errors
    /// Fails if nothing listens there.
    pub async fn connect_to(&self, node: usize, ip: Ipv4Addr, port: u16) -> io::Result<Stream> {
        self.driver.connect(node, ip, port).await
    }

    /// Starts a process on the guest, and returns its stdin and stdout.
    ///
    /// # Errors
    /// Fails if the guest is gone. If the command fails, the stream ends.
    pub async fn spawn_attached(&self, launch: LaunchSpec) -> io::Result<Stream> {
        self.driver.spawn_attached(self.client_machine(), launch).await
    }

    /// Runs a command on a machine to completion. A real container runs its own command instead.
    ///
    /// # Errors
    /// Returns how the command failed.
    pub async fn run(&self, machine: usize, launch: LaunchSpec) -> Result<(), Status> {
        self.driver.run(machine, launch).await
    }

    /// Runs a step of Compose, if the machines are containers. Its output goes to `log`.
    ///
    /// # Errors
    /// Fails if Compose does.
    pub async fn run_compose_step(&self, step: ComposeStep, log: &Path) -> io::Result<()> {
        self.driver.run_compose_step(step, log).await
    }

    /// Starts, kills, pauses or resumes a node's servers.
    pub async fn apply_change(&self, node: usize, change: Change) {
        self.driver.apply_change(node, change).await;
    }

    /// Cuts a node's power. With a seed in `tear`, it waits up to a second for a write, and keeps a
    /// part of it. Returns `false` if there was no such write, or if the servers have not written
    /// to their disk since [`Machines::sync`].
    pub async fn cut_power(&self, node: usize, tear: Option<u64>) -> bool {
        self.driver.cut_power(node, tear).await
    }

    /// Corrupts a file in the data directory of a node that is down. Returns a description of the
    /// damage, or `None` if there is no data.
    pub async fn corrupt_file(&self, node: usize, damage: Damage, seed: u64) -> Option<String> {
        self.driver.corrupt_file(node, damage, seed).await
    }

    /// Stops a node's container in Docker, and replaces it by a new one with the same volumes,
    /// which the next [`Change::Start`] starts. Does nothing on any other back end.
    pub async fn replace_container(&self, node: usize) {
        self.driver.replace_container(node);
        self.driver.wait_for_changes(node).await;
    }

    /// Waits until all earlier changes to a node have taken effect.
    pub async fn wait_for_changes(&self, node: usize) {
        self.driver.wait_for_changes(node).await;
    }

    /// Makes everything on all disks durable.
    pub async fn sync(&self) {
        self.driver.sync().await;
    }

    /// Looks for traffic that bypasses the proxies, and describes the first that was ever found.
    /// Connections leave traces for about 30 s, so call it more often than that.
    pub async fn find_bypass(&self) -> Option<(usize, String)> {
        self.driver.find_bypass().await
    }

    /// Keeps the connections to a node that have already been closed from counting as bypasses.
    /// Call it only before the first fault, which could not have affected them anyway.
    pub async fn excuse_closed_connections(&self, node: usize) {
        self.driver.excuse_closed_connections(node).await;
    }

    /// Brings a node's log file up to date.
    pub fn save_log(&self, node: usize) {
        self.driver.save_log(node);
    }
}

/// Assigns each node its address, ports and files.
fn provision_nodes(
    blueprint: &MachinesConfig,
    addresses: &[Vec<Address>],
    proxies: Option<&Proxies>,
) -> io::Result<Vec<ProvisionedMachine>> {
    let mut nodes = Vec::new();
    for (node, machine) in blueprint.nodes.iter().enumerate() {
        let (mut machine, mut ip) = (machine.clone(), addresses[node][0].ip);
        if let Some(proxies) = proxies {
            ip = Ipv4Addr::LOCALHOST;
            let preferred = [blueprint.preferred_ports[node], None];
            for (port, preferred) in
                [&mut machine.port, &mut machine.peer_port].into_iter().zip(preferred)
            {
                *port = port.map(|_| proxies.reserve_port(node, preferred)).transpose()?;
            }
        }
        let log = blueprint.logs.join(format!("{}.log", machine.name));
        nodes.push(ProvisionedMachine { machine, ip, dir: unused_dir_path(), log });
    }
    Ok(nodes)
}
