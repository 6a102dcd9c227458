//! Starts, stops and watches the container of one service.

use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};

use squall_world::LockedSpawn;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tokio::task::spawn_local;

use super::{capture_output, run_blocking, run_docker};
use crate::{Change, Exit, Status};

/// An entry in a service's queue.
#[derive(Debug)]
pub(super) enum ContainerJob {
    Apply(Change),
    /// Stops the container, and runs this command to create another one with its name and volumes.
    Replace(Box<Command>),
    Notify(oneshot::Sender<()>),
}

#[derive(Clone, Debug)]
pub(super) struct Container {
    pub(super) name: String,
    pub(super) node: usize,
    pub(super) log: PathBuf,
    pub(super) exits: UnboundedSender<Exit>,
    /// Lets only one container of the project be recreated at a time. Compose lists and then
    /// inspects all of them, and fails if one has been removed in between.
    pub(super) recreation_lock: Arc<Mutex<()>>,
}

impl Container {
    /// Starts the task that applies changes to the container, in order.
    pub(super) fn spawn_controller(self) -> UnboundedSender<ContainerJob> {
        let (sender, mut jobs) = unbounded_channel();
        spawn_local(async move {
            // Starting the old container instead of a new one would hide a misplaced volume.
            let mut replaced = Ok(());
            while let Some(job) = jobs.recv().await {
                match job {
                    ContainerJob::Apply(change) => match (&change, &replaced) {
                        (Change::Start { incarnation, .. }, Err(why)) => {
                            let why = format!("cannot replace the container: {why}");
                            self.report_exit(*incarnation, Status::Failed(why));
                        }
                        _ => self.apply(change).await,
                    },
                    ContainerJob::Replace(command) => replaced = self.replace(command).await,
                    ContainerJob::Notify(done) => done.send(()).unwrap_or_default(),
                }
            }
        });
        sender
    }

    async fn replace(&self, mut command: Box<Command>) -> Result<(), String> {
        let name = self.name.clone();
        let lock = Arc::clone(&self.recreation_lock);
        let job = move || {
            run_docker(["stop", &name])?;
            let _guard = lock.lock().unwrap_or_else(PoisonError::into_inner);
            capture_output(&mut command)
        };
        run_blocking(job).await.map(drop)
    }

    async fn apply(&self, change: Change) {
        let verb = match change {
            Change::Start { .. } => "start",
            Change::Kill { .. } => "kill",
            Change::Pause => "pause",
            Change::Resume => "unpause",
        };
        let name = self.name.clone();
        match (change, run_blocking(move || run_docker([verb, &name])).await) {
            (Change::Start { incarnation, .. }, Ok(_)) => self.spawn_monitor(incarnation),
            (Change::Start { incarnation, .. }, Err(why)) => {
                self.report_exit(incarnation, Status::Failed(why));
            }
            // The other changes fail only if the container has exited, which is reported.
            _ => {}
        }
    }

    /// Appends the output of the running container to its log, and reports when it exits.
    pub(super) fn spawn_monitor(&self, incarnation: u32) {
        let this = self.clone();
        std::thread::spawn(move || {
            let follower = this.clone();
            let follower = std::thread::spawn(move || follower.follow_logs());
            let code = run_docker(["wait", &this.name]).ok()?.trim().parse().ok()?;
            // The report quotes the end of the log.
            follower.join().ok();
            this.report_exit(incarnation, Status::Code(code));
            Some(())
        });
    }

    fn follow_logs(&self) -> Option<()> {
        let started = run_docker(["inspect", "--format={{.State.StartedAt}}", &self.name]).ok()?;
        let log = File::options().create(true).append(true).open(&self.log).ok()?;
        let mut command = Command::new("docker");
        command.args(["logs", "--follow", "--since", started.trim(), &self.name]).process_group(0);
        command.stdin(Stdio::null()).stdout(log.try_clone().ok()?).stderr(log);
        command.status_locked().ok().map(drop)
    }

    fn report_exit(&self, incarnation: u32, status: Status) {
        self.exits.send(Exit { node: self.node, incarnation, command: 0, status }).ok();
    }
}
