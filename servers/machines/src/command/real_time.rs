//! A run on the real kernel. A holder kills whatever the command leaves behind.

use std::io;
use std::path::Path;
use std::time::Duration;

use squall_world::knobs::Backend;
use tempfile::TempDir;
use tokio::runtime::Builder;
use tokio::sync::mpsc::unbounded_channel;
use tokio::task::LocalSet;
use tokio::time::{Instant, timeout};

use super::{CommandRun, Ending, OUTPUT_BYTES_MAX, SdkSink, TestCommand};
use crate::protocol::HolderRole;
use crate::{LaunchSpec, Links, Machines, MachinesConfig, Status};

const POLL_INTERVAL: Duration = Duration::from_millis(25);

impl TestCommand {
    /// Runs the command in real time.
    ///
    /// # Errors
    /// Fails if its holder cannot be started.
    pub fn run_in_real_time(
        &self,
        is_cancelled: &dyn Fn() -> bool,
        sdk: SdkSink<'_>,
    ) -> io::Result<CommandRun> {
        let files = TempDir::new_in(&self.scratch_dir)?;
        let log = files.path().join("output");
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let mut run =
            LocalSet::new().block_on(&runtime, self.supervise(&log, is_cancelled, sdk))?;
        run.output = std::fs::read(log).unwrap_or_default();
        run.output.drain(..run.output.len().saturating_sub(OUTPUT_BYTES_MAX));
        Ok(run)
    }

    /// Runs the command in real time, with read-only files and no access to any server outside it.
    /// The exit code is 0 only if the command could be confined, and has then succeeded.
    ///
    /// # Errors
    /// Fails if its holder cannot be started.
    pub fn run_confined(&self, is_cancelled: &dyn Fn() -> bool) -> io::Result<CommandRun> {
        let dir = TempDir::new_in(&self.scratch_dir)?;
        let mount_point = dir.path().canonicalize()?;
        let [subcommand, role] =
            HolderRole::Confine { command: self.script.clone(), mount_point }.args();

        let squall = std::env::current_exe()?.to_string_lossy().into_owned();
        let words = ["exec", squall.as_str(), subcommand.as_str(), role.as_str()];
        let script = shlex::try_join(words).map_err(io::Error::other)?;
        Self { script, ..self.clone() }.run_in_real_time(is_cancelled, &mut |_, _| {})
    }

    async fn supervise(
        &self,
        log: &Path,
        is_cancelled: &dyn Fn() -> bool,
        sdk: SdkSink<'_>,
    ) -> io::Result<CommandRun> {
        let config = MachinesConfig {
            backend: Backend::Proxies,
            nodes: Vec::new(),
            compose: None,
            can_lose_power: false,
            preferred_ports: Vec::new(),
            links: Links::new(0, Duration::ZERO, 0),
            logs: self.scratch_dir.clone(),
        };
        let machines = Machines::create(config, unbounded_channel().0).await?;
        let launch = LaunchSpec {
            command: self.script.clone(),
            env: [&self.variables[..], &machines.sdk_variables(0)].concat(),
            cwd: self.directory.clone(),
            log: log.to_owned(),
        };
        let begun = Instant::now();
        let mut command = Box::pin(machines.run(0, launch));
        let mut run = CommandRun::default();
        while run.ending == Ending::Cancelled && !is_cancelled() {
            if let Ok(result) = timeout(POLL_INTERVAL, &mut command).await {
                run.ending = Ending::Exited(result.err().unwrap_or(Status::Code(0)));
            } else if run.duration_ms > self.time_limit_ms {
                run.ending = Ending::TimeLimit;
            }
            run.duration_ms = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
            machines.read_sdk_output(&mut |chunk| sdk(chunk.stream, &chunk.bytes));
        }
        Ok(run)
    }
}
