//! The clients and peers of a service, over real or simulated sockets.

mod cluster;
mod http;
mod network;
mod tcp;
mod websocket;

use std::any::Any;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use mlua::{Error, Lua, Table, Value};
use squall_history::observations::ObservationLog;
use squall_machines::{Change, JournalEvent, LaunchSpec};
use squall_terminal::out::shell_quote;
use squall_world::{ProcessPool, ProcessSpec};

use self::http::HttpHarness;
use self::network::Network;
use self::tcp::{Listener, Socket};
use super::host::{ProgramHost, define_function};
use super::timeline::{NodeEvent, NodeEventKind};
use super::values::to_text;
use super::{ServiceHarness, SharedHost};
use crate::project::Engine;

/// The interval between checks for the service's exit in real time.
const REAL_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The interval between checks for the service's exit in a simulation.
const SIMULATED_POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) fn create_service_harness(
    engine: Engine,
    dir: &Path,
    log: Option<ObservationLog>,
    pool: Option<ProcessPool>,
) -> io::Result<Box<dyn ServiceHarness>> {
    Ok(Box::new(HttpHarness::new(Network::new(engine, dir, log, pool)?)))
}

/// Adds the functions for services to the globals, and to the `table` that becomes `host`.
pub(crate) fn install_socket_functions(
    lua: &Lua,
    host: &SharedHost,
    table: &Table,
) -> mlua::Result<()> {
    let globals = lua.globals();
    let (private, public) = ((lua, host, table), (lua, host, &globals));
    define_function(public, "address", |_, host, ()| {
        Ok(harness(host)?.network.service.address.to_string())
    })?;
    define_function(public, "peer", |_, host, name: String| {
        Ok(harness(host)?.peer_address(&name)?.to_string())
    })?;
    define_function(private, "connect", |_, host, (name, path): (String, String)| {
        Ok(harness(host)?.connect_websocket(&name, &path).err().map(|error| error.to_string()))
    })?;
    define_function(private, "tcp_connect", |_, host, name: String| {
        harness(host)?.network.name_next_client(&name);
        let socket = Socket::connect(&harness(host)?.network);
        host.check_running().map(|()| socket)
    })?;
    define_function(private, "tcp_listen", |_, host, name: String| {
        Ok(Listener::new(&harness(host)?.network, &name)?)
    })?;
    define_function(private, "respond", |_, host, (id, status, body): (usize, u16, Value)| {
        harness(host)?.respond(id, status, to_text(&body)?);
        Ok(())
    })?;
    type HttpRequestArgs = (u64, String, String, Option<Value>, BTreeMap<String, String>);
    define_function(
        private,
        "request",
        |_, host, (id, method, path, body, headers): HttpRequestArgs| {
            let body = body.as_ref().map(to_text).transpose()?;
            harness(host)?.send_request(id, (method, path), body, headers);
            Ok(())
        },
    )?;
    cluster::install_cluster_functions(lua, host, table)
}

fn harness(host: &mut ProgramHost) -> mlua::Result<&mut HttpHarness> {
    let service = host.service.as_deref_mut().map(|it| it as &mut dyn Any);
    service
        .and_then(|it| it.downcast_mut())
        .ok_or_else(|| Error::runtime("only a service has sockets"))
}

impl HttpHarness {
    /// Starts or kills the service, if it is simulated.
    fn change_machine(&self, change: Change) {
        if let Some(machines) = &self.network.service.machines {
            self.network.block_on(machines.apply_change(0, change));
            while self.take_exit().is_some() {}
        }
    }
}

impl ServiceHarness for HttpHarness {
    fn now(&self) -> Duration {
        self.network.now()
    }

    fn wait(&self, time: Duration) {
        self.network.wait(time, std::future::pending::<()>());
    }

    fn address(&self) -> SocketAddr {
        self.network.service.address
    }

    fn is_listening(&self) -> bool {
        Socket::connect(&self.network).is_some()
    }

    fn send_frame(&self, client: &str, text: String) {
        Self::send_frame(self, client, text);
    }

    fn receive(&mut self, timeout: Duration) -> Option<serde_json::Value> {
        let interval = if self.network.simulation().is_some() {
            SIMULATED_POLL_INTERVAL
        } else {
            REAL_POLL_INTERVAL
        };
        Self::receive(self, timeout.min(interval))
    }

    fn simulated_dir(&self) -> Option<(PathBuf, PathBuf)> {
        let machines = self.network.service.machines.as_ref()?;
        Some((machines.simulation()?.real_data_dir(0), machines.nodes()[0].dir.clone()))
    }

    fn start_simulated(&self, spec: &ProcessSpec, incarnation: u32, log: PathBuf) {
        let text = |it: &OsString| it.to_string_lossy().into_owned();
        let words: Vec<_> = spec.args.iter().map(|it| shell_quote(&text(it)).to_string()).collect();
        let launch = LaunchSpec {
            command: format!("exec {} {}", spec.program.display(), words.join(" ")),
            env: spec.env.iter().map(|(name, value)| (text(name), text(value))).collect(),
            cwd: spec.directory.clone().unwrap_or_default(),
            log,
        };
        self.change_machine(Change::Start { incarnation, launches: vec![launch] });
    }

    fn kill_simulated(&self) {
        self.change_machine(Change::Kill { loses_power: false });
    }

    fn take_exit(&self) -> Option<String> {
        if let Some(cluster) = &self.cluster {
            return cluster.take_exit();
        }
        let exit = self.network.exits.borrow_mut().try_recv().ok()?;
        Some(format!("it has ended with {}", exit.status))
    }

    fn read_cluster_log(&self) -> Option<String> {
        self.cluster.as_ref().map(|cluster| cluster.read_log())
    }

    fn read_node_logs(&self) -> Option<Vec<(String, Vec<u8>)>> {
        self.cluster.as_ref().map(|cluster| cluster.read_node_logs())
    }

    fn take_node_events(&self) -> Vec<NodeEvent> {
        let Some(machines) = &self.network.service.machines else { return Vec::new() };
        let Some(simulation) = machines.simulation() else { return Vec::new() };

        let mut events = Vec::new();
        for entry in simulation.take_journal() {
            // The last machine is the guest, which runs no program of the learner's.
            let Some(node) = machines.nodes().get(entry.node) else { continue };
            let kind = match entry.event {
                JournalEvent::Output(bytes) => NodeEventKind::Output(bytes),
                JournalEvent::Loss(loss) => NodeEventKind::Loss(loss),
            };
            let time = Duration::from_millis(entry.at_ms);
            events.push(NodeEvent { time, node: node.machine.name.clone(), kind });
        }
        events
    }

    fn needs_another_engine(&self, has_passed: bool) -> bool {
        self.network.simulation().is_some_and(|it| {
            it.failure().is_some() || !has_passed && !it.missing_services().is_empty()
        })
    }
}
