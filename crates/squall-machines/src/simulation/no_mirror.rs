//! Stands in for `mirror.rs` on platforms where no simulated machine can start.

use std::io;
use std::path::PathBuf;

use squall_kernel::{DiskEvent, Frame};

use crate::PowerLoss;

#[derive(Clone)]
pub(super) struct Mirror;

impl Mirror {
    pub(super) fn new(_: PathBuf) -> Self {
        Self
    }

    pub(super) fn relocated(&self, _: PathBuf) -> Self {
        Self
    }

    pub(super) const fn apply(&mut self, _: &DiskEvent) {}

    pub(super) const fn end_turn(&mut self) -> Option<()> {
        None
    }

    pub(super) const fn restore_inodes(&self) -> Vec<Frame> {
        Vec::new()
    }

    pub(super) const fn describe_losses(&self, _: &Self) -> Vec<String> {
        Vec::new()
    }

    pub(super) const fn reload_all(&mut self) {}

    pub(super) const fn sync(&mut self) {}

    pub(super) fn cut_power(&mut self, _: PowerLoss) -> io::Result<bool> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
