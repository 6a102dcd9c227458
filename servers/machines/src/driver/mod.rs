//! The operations that differ between machines in real time and in virtual time.

mod holders;
mod simulated;

use std::io;
use std::net::Ipv4Addr;
use std::path::Path;
use std::pin::Pin;

pub(crate) use self::holders::Holders;
use crate::{Change, ComposeStep, Damage, LaunchSpec, Status, Stream};

type Task<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

/// Runs the processes and disks of [`Machines`](crate::Machines), which documents the methods.
pub(crate) trait Driver: std::fmt::Debug {
    fn connect(&self, node: usize, ip: Ipv4Addr, port: u16) -> Task<'_, io::Result<Stream>>;

    fn spawn_attached(&self, machine: usize, launch: LaunchSpec) -> Task<'_, io::Result<Stream>>;

    fn run(&self, machine: usize, launch: LaunchSpec) -> Task<'_, Result<(), Status>>;

    fn apply_change(&self, node: usize, change: Change) -> Task<'_, ()>;

    fn cut_power(&self, node: usize, tear: Option<u64>) -> Task<'_, bool>;

    fn corrupt_file(&self, node: usize, damage: Damage, seed: u64) -> Task<'_, Option<String>>;

    fn sync(&self) -> Task<'_, ()>;

    fn replace_container(&self, _node: usize) {}

    fn wait_for_changes(&self, _node: usize) -> Task<'_, ()> {
        Box::pin(async {})
    }

    fn run_compose_step<'a>(&'a self, _: ComposeStep, _log: &'a Path) -> Task<'a, io::Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn find_bypass(&self) -> Task<'_, Option<(usize, String)>> {
        Box::pin(async { None })
    }

    fn excuse_closed_connections(&self, _node: usize) -> Task<'_, ()> {
        Box::pin(async {})
    }

    fn save_log(&self, _node: usize) {}
}
