//! The driver for real time, in which a holder process stands for each machine.

use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use tokio::task::spawn_blocking;

use super::{Driver, Task};
use crate::compose::Project;
use crate::holder_connection::HolderConnection;
use crate::protocol::{ControlMessage, Port};
use crate::proxies::Proxies;
use crate::{Change, ComposeStep, Damage, LaunchSpec, Status, Stream, sockets};

#[derive(Debug, Default)]
pub(crate) struct Holders {
    /// The holders of the nodes, followed by that of the guest.
    pub(crate) connections: Vec<Rc<HolderConnection>>,
    /// The nodes' data directories.
    pub(crate) dirs: Vec<PathBuf>,
    pub(crate) proxies: Option<Rc<Proxies>>,
    pub(crate) project: Option<Project>,
}

impl Holders {
    async fn listening_ports(&self, node: usize) -> Vec<Port> {
        let reply = self.connections[node].call(|id| ControlMessage::Ports { id }).await;
        serde_json::from_value(reply.unwrap_or_default()).unwrap_or_default()
    }
}

impl Driver for Holders {
    fn connect(&self, node: usize, ip: Ipv4Addr, port: u16) -> Task<'_, io::Result<Stream>> {
        Box::pin(async move {
            if let Some(proxies) = &self.proxies {
                return Ok(Box::new(proxies.connect(port).await?) as Stream);
            }
            let request = |id| ControlMessage::Connect { id, address: (ip, port).into() };
            Ok(Box::new(self.connections[node].open_stream(request).await?))
        })
    }

    fn spawn_attached(&self, machine: usize, launch: LaunchSpec) -> Task<'_, io::Result<Stream>> {
        Box::pin(async move {
            let request = |id| ControlMessage::Attach { id, launch };
            Ok(Box::new(self.connections[machine].open_stream(request).await?) as Stream)
        })
    }

    fn run(&self, machine: usize, launch: LaunchSpec) -> Task<'_, Result<(), Status>> {
        Box::pin(async move {
            if let Some(project) = self.project.as_ref().filter(|_| machine < self.dirs.len()) {
                return match project.run_service(machine, &launch.log).await {
                    Ok(Status::Code(0)) => Ok(()),
                    Ok(status) => Err(status),
                    Err(error) => Err(Status::Failed(error.to_string())),
                };
            }
            self.connections[machine].call(|id| ControlMessage::Run { id, launch }).await.map(drop)
        })
    }

    fn apply_change(&self, node: usize, change: Change) -> Task<'_, ()> {
        Box::pin(async move {
            if let Some(project) = &self.project {
                return project.queue_change(node, change);
            }
            let control = match change {
                Change::Start { incarnation, launches } => {
                    ControlMessage::Start { incarnation, launches }
                }
                Change::Kill { loses_power: true } => {
                    self.cut_power(node, None).await;
                    return;
                }
                Change::Kill { loses_power: false } => ControlMessage::Kill,
                Change::Pause => ControlMessage::Pause,
                Change::Resume => ControlMessage::Resume,
            };
            self.connections[node].send(control).await;
        })
    }

    fn cut_power(&self, node: usize, tear: Option<u64>) -> Task<'_, bool> {
        Box::pin(async move {
            let reply = self.connections[node].call(|id| ControlMessage::CutPower { id, tear });
            reply.await.is_ok_and(|it| it == true)
        })
    }

    fn corrupt_file(&self, node: usize, damage: Damage, seed: u64) -> Task<'_, Option<String>> {
        Box::pin(async move {
            let dir = self.dirs[node].clone();
            let request = |id| ControlMessage::Damage { id, dir, damage, seed };
            self.connections[node].call(request).await.ok()?.as_str().map(str::to_owned)
        })
    }

    fn sync(&self) -> Task<'_, ()> {
        Box::pin(async move {
            for holder in &self.connections {
                holder.call(|id| ControlMessage::Sync { id }).await.ok();
            }
        })
    }

    fn replace_container(&self, node: usize) {
        if let Some(project) = &self.project {
            project.queue_replacement(node);
        }
    }

    fn wait_for_changes(&self, node: usize) -> Task<'_, ()> {
        Box::pin(async move {
            match &self.project {
                Some(project) => project.wait_for_changes(node).await,
                None => {
                    drop(self.connections[node].call(|id| ControlMessage::Barrier { id }).await);
                }
            }
        })
    }

    fn run_compose_step<'a>(
        &'a self,
        step: ComposeStep,
        log: &'a Path,
    ) -> Task<'a, io::Result<()>> {
        Box::pin(async move {
            match &self.project {
                Some(project) => project.run_step(step, log).await,
                None => Ok(()),
            }
        })
    }

    fn find_bypass(&self) -> Task<'_, Option<(usize, String)>> {
        Box::pin(async move {
            let (proxies, mut ports) = (self.proxies.as_ref()?, Vec::new());
            for node in 0..self.dirs.len() {
                let found = self.listening_ports(node).await;
                ports.extend(found.into_iter().map(|port| (port, node)));
            }
            proxies.detect_bypass(
                ports,
                &spawn_blocking(sockets::tcp_connections).await.unwrap_or_default(),
            );
            proxies.first_bypass().map(|(node, port)| match port {
                Port::Tcp(port) => {
                    (node, format!("a process that connected to port {port} bypassed the proxies"))
                }
                Port::Udp(port) => {
                    (node, format!("UDP port {port} is open, but proxies carry only TCP"))
                }
            })
        })
    }

    fn excuse_closed_connections(&self, node: usize) -> Task<'_, ()> {
        Box::pin(async move {
            let Some(proxies) = &self.proxies else { return };
            let ports = self.listening_ports(node).await;
            let connections = spawn_blocking(sockets::list_connections).await.unwrap_or_default();
            proxies.excuse_closed_connections(node, &ports, &connections);
        })
    }

    fn save_log(&self, node: usize) {
        if let Some(project) = &self.project {
            project.save_log(node).ok();
        }
    }
}

impl Drop for Holders {
    fn drop(&mut self) {
        (0..self.dirs.len()).for_each(|node| self.save_log(node));
        self.connections.iter().for_each(|holder| holder.shutdown());
        self.connections.iter().for_each(|holder| holder.wait_for_exit());
    }
}
