//! The real processes and files behind the simulated machines of a run.
//!
//! They change only through [`LiveMachine::execute`], whose requests and replies contain no real
//! path or inode number. So the same requests always lead to the same state, which is what
//! `snapshots/` relies on.

use std::collections::BTreeMap;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use squall_kernel::{Config, Frame, Turn};

use super::changed_files::VIEW_DIR;
use super::mirror::Mirror;
use super::view_mirror::{ViewMirror, upper_dir};
use super::volumes::{discard_layer, fill_disks, layer_dir, tmpfs_dir};
use crate::source_lines::LineReader;
use crate::{Damage, PowerLoss, damage};

/// The real time after which a turn is given up on. It is long, so that a busy computer is not.
const TURN_TIME_MAX: Duration = Duration::from_secs(300);

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Request {
    Turn(Turn),
    /// Makes everything on the disk durable.
    Sync,
    /// Discards unsynced changes. The machine's processes must have been killed.
    RollBack(PowerLoss),
    /// Like `RollBack`, for its files in the view. Without a loss, they become durable instead.
    RollBackView(Option<PowerLoss>),
    Corrupt(Damage, u64),
    /// Replaces all data durably. The machine's processes must have been killed.
    ReplaceFiles(BTreeMap<String, Vec<u8>>),
    /// Removes a container's writable layer. Its processes must have been killed.
    DiscardLayer,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Reply {
    Turn(Turn),
    Synced,
    RolledBack { had_writes: bool, losses: Vec<String> },
    ViewRolledBack { new_files: Vec<PathBuf>, losses: Vec<String> },
    Corrupted { description: Option<String> },
    LayerDiscarded { files: Vec<PathBuf> },
}

pub(crate) struct LiveMachine {
    pub(crate) process: squall_layer::Machine,
    /// Its real data directory.
    pub(super) dir: PathBuf,
    /// The directory that a kill empties, if it is a container.
    pub(super) tmpfs_dir: Option<PathBuf>,
    /// The directory that a redeploy removes, if it is a container.
    pub(super) layer_dir: Option<PathBuf>,
    pub(super) mirror: Option<Mirror>,
    /// The real directory with the changed files of the view.
    pub(super) upper_dir: PathBuf,
    pub(super) view_mirror: ViewMirror,
    /// Whether a power loss has replaced its files since its last turn.
    pub(super) has_new_inodes: bool,
    /// Whether replies include the file operations, and the changes that a power loss discards.
    pub(super) is_recorded: bool,
}

pub(super) fn data_dir(root: &Path, index: usize) -> PathBuf {
    root.join(index.to_string())
}

impl LiveMachine {
    /// Starts a machine whose private files are below `root`.
    pub(crate) fn start(root: &Path, mut config: Config) -> io::Result<Self> {
        let dir = data_dir(root, config.index as usize);
        fs::create_dir(&dir)?;
        config.data_dir = dir.clone().into_os_string().into_vec();
        config.temp_dir = root.join(VIEW_DIR).into_os_string().into_vec();

        let mut mirror = config.reports_disk.then(|| Mirror::new(dir.clone()));
        let inodes = fill_disks(&dir, &config, &mut |event| {
            if let Some(mirror) = &mut mirror {
                mirror.apply(&event);
            }
        })?;
        let layer_dir = layer_dir(root, &config);
        let tmpfs_dir = tmpfs_dir(root, &config);
        tmpfs_dir.as_ref().map_or(Ok(()), fs::create_dir_all)?;

        let is_recorded = config.reports_files;
        let mut process = squall_layer::Machine::start()?;
        let mut turn = Turn::default();
        turn.frames.push(Frame::Configure { config });
        turn.frames.extend(inodes);
        process.exchange(&turn)?;
        Ok(Self {
            process,
            dir,
            tmpfs_dir,
            layer_dir,
            mirror,
            upper_dir: upper_dir(root),
            view_mirror: ViewMirror::new(),
            has_new_inodes: false,
            is_recorded,
        })
    }

    /// # Errors
    /// Describes why the machine cannot continue. The text follows its name.
    pub(super) fn execute(
        &mut self,
        request: &Request,
        lines: Option<&mut LineReader>,
        is_cancelled: fn() -> bool,
    ) -> Result<Reply, String> {
        match request {
            Request::Turn(turn) => Ok(Reply::Turn(self.exchange(turn, lines, is_cancelled)?)),
            Request::DiscardLayer => {
                let layer = self.layer_dir.as_ref().expect("only containers are redeployed");
                let failed = |error| format!("has files that could not be removed: {error}");
                Ok(Reply::LayerDiscarded { files: discard_layer(layer).map_err(failed)? })
            }
            Request::RollBackView(loss) => {
                let failed = |error| format!("has files that could not be rolled back: {error}");
                self.view_mirror.cut_power(&self.upper_dir, *loss, self.is_recorded).map_err(failed)
            }
            Request::Sync
            | Request::RollBack(_)
            | Request::Corrupt(..)
            | Request::ReplaceFiles(_) => {
                self.has_new_inodes |= self.mirror.is_some()
                    && matches!(request, Request::RollBack(_) | Request::ReplaceFiles(_));
                execute_on_disk(request, &self.dir, self.mirror.as_mut(), self.is_recorded)
            }
        }
    }

    fn exchange(
        &mut self,
        turn: &Turn,
        mut lines: Option<&mut LineReader>,
        is_cancelled: fn() -> bool,
    ) -> Result<Turn, &'static str> {
        if let Some(mirror) = &self.mirror
            && std::mem::take(&mut self.has_new_inodes)
        {
            let mut turn = turn.clone();
            turn.frames.extend(mirror.restore_inodes());
            return self.exchange(&turn, lines, is_cancelled);
        }
        let keeps_waiting = &mut |waited| waited < TURN_TIME_MAX && !is_cancelled();
        let mut reply = self.process.exchange_while(turn, keeps_waiting);
        while let Ok([Frame::Effect { effect }]) = reply.as_ref().map(|it| it.frames.as_slice()) {
            if let Some(lines) = &mut lines {
                lines.inspect(effect);
            }
            reply = self.process.exchange_while(&Turn::default(), keeps_waiting);
        }

        let mut reply = reply.map_err(|error| match error.kind() {
            io::ErrorKind::TimedOut => "blocked in a call to the real kernel",
            _ => "crashed the layer or was killed from outside",
        })?;
        if let Some(dir) = &self.tmpfs_dir
            && turn.frames.iter().any(|frame| matches!(frame, Frame::Kill { .. }))
        {
            let emptied = fs::remove_dir_all(dir).and_then(|()| fs::create_dir(dir));
            emptied.map_err(|_| "left files in a tmpfs that could not be removed")?;
        }
        reply.frames.retain(|frame| {
            let Frame::View { event } = frame else { return true };
            self.view_mirror.apply(event);
            false
        });
        if let Some(mirror) = &mut self.mirror {
            reply.frames.retain(|frame| {
                let Frame::Disk { event } = frame else { return true };
                mirror.apply(event);
                self.is_recorded
            });
            mirror.end_turn().ok_or("changed its data in a way that a power loss cannot follow")?;
        }
        Ok(reply)
    }
}

/// Performs a request that concerns only the data directory `dir`. With `describes_losses`, the
/// reply to a power loss lists the changes that it has discarded.
pub(super) fn execute_on_disk(
    request: &Request,
    dir: &Path,
    mirror: Option<&mut Mirror>,
    describes_losses: bool,
) -> Result<Reply, String> {
    Ok(match (request, mirror) {
        (Request::Sync, mirror) => {
            if let Some(mirror) = mirror {
                mirror.sync();
            }
            Reply::Synced
        }
        (Request::RollBack(_), None) => Reply::RolledBack { had_writes: false, losses: Vec::new() },
        (Request::RollBack(loss), Some(mirror)) => {
            let failed = |error| format!("has data that could not be rolled back: {error}");
            let before = describes_losses.then(|| mirror.clone());
            let had_writes = mirror.cut_power(*loss).map_err(failed)?;
            let losses = before.map(|before| before.describe_losses(mirror)).unwrap_or_default();
            Reply::RolledBack { had_writes, losses }
        }
        (Request::Corrupt(damage, seed), mirror) => {
            let description = damage::apply(dir, *damage, *seed, false).ok().flatten();
            if let Some(mirror) = mirror {
                mirror.reload_all();
            }
            Reply::Corrupted { description }
        }
        (Request::ReplaceFiles(files), mirror) => {
            let mut unused = Mirror::new(dir.to_owned());
            let failed = |error| format!("has data that could not be replaced: {error}");
            mirror.unwrap_or(&mut unused).replace_files(files).map_err(failed)?;
            Reply::Synced
        }
        (Request::Turn(_) | Request::DiscardLayer | Request::RollBackView(_), _) => {
            unreachable!("these need a machine")
        }
    })
}
