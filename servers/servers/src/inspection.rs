//! Runs a user's command inside a simulated cluster, at the moment where its run was stopped.

use std::time::Duration;

use squall_machines::Status;
use squall_terminal::exit::Failure;
use tokio::time::timeout;

use crate::check::interruption;
use crate::file::Script;
use crate::placeholders;
use crate::sessions::Connector;

/// The simulated time that the command may take.
const TIME_LIMIT: Duration = Duration::from_secs(60);

/// The result of a command inside a simulated cluster.
#[derive(Debug)]
#[non_exhaustive]
pub struct CommandOutput {
    /// Its standard output and standard error.
    pub bytes: Vec<u8>,
    /// Its exit code, or the reason why it has none.
    pub exit: Result<u8, String>,
    /// The time of the run's last request in ms, if that came before the command's time.
    pub run_ended_ms: Option<u64>,
}

impl Connector {
    /// Runs a command on a node, or else on the machine of the check.
    pub(crate) async fn inspect(
        &self,
        command: &str,
        node: Option<usize>,
    ) -> Result<CommandOutput, Failure> {
        let script = Script { text: command.to_owned(), line: 0 };
        let machine = node.unwrap_or(self.machines.client_machine());
        let log = self.config.logs.join("exec.out");
        let launch = placeholders::check_command(&script, &self.config.file, node)
            .and_then(|()| self.prepare_launch(&script, (machine, machine), &log))
            .map_err(|error| Failure::usage(format!("--exec: {}", error.text)))?;
        let exit = tokio::select! {
            biased;
            result = timeout(TIME_LIMIT, self.machines.run(machine, launch)) => match result {
                Ok(Ok(())) => Ok(0),
                Ok(Err(Status::Code(code))) => Ok(u8::try_from(code).unwrap_or(1)),
                Ok(Err(status)) => Err(format!("the command ended with {status}")),
                Err(_) => Err(format!(
                    "the command did not end within {} simulated seconds; a node may be paused or \
                     cut off at that time",
                    TIME_LIMIT.as_secs()
                )),
            },
            () = interruption() => Err("the command was interrupted".to_owned()),
        };
        let failure = self.machines.simulation().and_then(|it| it.failure());
        let exit = failure.map_or(exit, Err);
        Ok(CommandOutput { bytes: std::fs::read(log)?, exit, run_ended_ms: None })
    }
}
