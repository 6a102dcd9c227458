//! The driver for virtual time.

use std::io;
use std::net::Ipv4Addr;
use std::rc::Rc;

use super::{Driver, Task};
use crate::{Change, Damage, LaunchSpec, Simulation, Status, Stream};

impl Driver for Rc<Simulation> {
    fn connect(&self, node: usize, ip: Ipv4Addr, port: u16) -> Task<'_, io::Result<Stream>> {
        Box::pin(
            async move { Ok(Box::new(Simulation::connect(self, node, ip, port).await?) as Stream) },
        )
    }

    fn spawn_attached(&self, machine: usize, launch: LaunchSpec) -> Task<'_, io::Result<Stream>> {
        Box::pin(async move {
            Ok(Box::new(Simulation::spawn_attached(self, machine, &launch)) as Stream)
        })
    }

    fn run(&self, machine: usize, launch: LaunchSpec) -> Task<'_, Result<(), Status>> {
        Box::pin(async move { Simulation::run(self, machine, &launch).await })
    }

    fn apply_change(&self, node: usize, change: Change) -> Task<'_, ()> {
        Box::pin(async move {
            match change {
                Change::Start { incarnation, launches } => {
                    self.start_servers(node, incarnation, &launches);
                }
                Change::Kill { loses_power: true } => drop(self.cut_power(node, None).await),
                Change::Kill { loses_power: false } => self.kill(node, false),
                Change::Pause => self.set_paused(node, true),
                Change::Resume => self.set_paused(node, false),
            }
        })
    }

    fn cut_power(&self, node: usize, tear: Option<u64>) -> Task<'_, bool> {
        Box::pin(async move { Simulation::cut_power(self, node, tear).await })
    }

    fn corrupt_file(&self, node: usize, damage: Damage, seed: u64) -> Task<'_, Option<String>> {
        Box::pin(async move { Simulation::corrupt_file(self, node, damage, seed) })
    }

    fn sync(&self) -> Task<'_, ()> {
        Box::pin(async move { Simulation::sync(self) })
    }
}
