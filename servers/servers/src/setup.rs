//! Runs the `setup` commands once the application serves.
//!
//! An open port does not show that: a gateway opens its own long before its back ends do. But an
//! application may also need `setup` before it can serve, so each wait here ends after half of
//! `init_timeout`, and none fails the run.

use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use squall_config::Error;
use squall_machines::Status;
use squall_node::code;
use squall_workload::{Request, Turn};
use squall_world::operations::OperationSpec;
use tokio::time::{Instant, sleep, timeout};

use crate::file::{ClientChoice, Script};
use crate::logs::{MARKER_PREFIX, read_file_range};
use crate::sessions::Connector;
use crate::waits::Wait;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The simulated time that a service gets to start if it has neither a port nor a health check.
const UNOBSERVED_START_TIME: Duration = Duration::from_secs(5);
/// Only this much of the end of a failed command's output is examined.
const OUTPUT_BYTES_MAX: u64 = 4 << 10;
/// The ways in which clients report a server that is still starting.
const UNAVAILABLE_STATUSES: [&str; 3] = ["502", "503", "504"];
const UNAVAILABLE_PHRASES: [&str; 6] = [
    "bad gateway",
    "connection refused",
    "connection reset",
    "econnrefused",
    "is starting up",
    "service unavailable",
];
/// The exit codes of `curl --silent --fail` for a refused connection, an HTTP error, an empty
/// response and a reset.
const CURL_EXIT_CODES: [Status; 4] =
    [Status::Code(7), Status::Code(22), Status::Code(52), Status::Code(56)];

impl Connector {
    pub(crate) fn setup_log(&self) -> PathBuf {
        self.config.logs.join("setup.log")
    }

    pub(crate) async fn run_setup(&self) -> Result<(), Error> {
        let file = &self.config.file;
        if file.is_compose() {
            timeout(self.setup_wait_max(), self.await_services()).await.ok();
        }

        let mut has_probed = false;
        for script in &file.setup {
            // A request that precedes a migration could crash the application.
            if !has_probed && self.calls_application(script) {
                timeout(self.setup_wait_max(), self.await_reads()).await.ok();
                has_probed = true;
            }
            self.run_until_served(script).await?;
        }
        Ok(())
    }

    fn setup_wait_max(&self) -> Duration {
        self.config.init_timeout() / 2
    }

    /// Waits until each service passes its health check, or else opens one of its ports.
    async fn await_services(&self) {
        let file = &self.config.file;
        let begun = Instant::now();
        for (index, service) in file.compose.iter().flat_map(|it| &it.services).enumerate() {
            let name = &service.name;
            if service.is_job || service.is_on_demand {
                continue;
            }

            if let Some(check) = file.nodes[index].lifecycle.health_command() {
                let _wait = Wait::begin(format!("{name} to pass its health check"));
                let log = self.config.health_log(name);
                let launch = self.literal_launch(check.text.clone(), index, &log);
                while self.machines.run(index, launch.clone()).await.is_err() {
                    sleep(2 * POLL_INTERVAL).await;
                }
            } else if let Some(first) = service.ports.first() {
                let _wait = Wait::begin(format!("{name} to open port {first}"));
                while !self.has_open_port(index, &service.ports).await {
                    sleep(POLL_INTERVAL).await;
                }
            } else if self.machines.simulation().is_some() {
                let _wait = Wait::begin(format!("{name} to start"));
                sleep(UNOBSERVED_START_TIME.saturating_sub(begun.elapsed())).await;
            }
        }
    }

    async fn has_open_port(&self, node: usize, ports: &[u16]) -> bool {
        for port in ports {
            if self.machines.connect(node, *port).await.is_ok() {
                return true;
            }
        }
        false
    }

    /// Returns whether a command has the address of a node that serves clients.
    fn calls_application(&self, script: &Script) -> bool {
        let has_address = |name: &String| {
            let forms = [format!("{{{name}}}"), format!("{{{name}."), format!("//{name}:")];
            forms.iter().any(|form| script.text.contains(form))
        };
        script.text.contains("{addresses}") || self.config.file.targets().iter().any(has_address)
    }

    /// Waits until each read-only operation reaches its server. It need not succeed without data.
    async fn await_reads(&self) {
        // Adapters start after `setup`.
        if matches!(self.config.file.client, ClientChoice::Adapter(_)) {
            return;
        }

        for operation in self.config.file.operations.iter().filter(|it| it.read_only) {
            let Some(request) = self.draw_read(operation) else { continue };
            for node in self.nodes_for(request.f) {
                let name = &self.config.plan.nodes[node];
                let _wait = Wait::begin(format!("{name} to serve {}", request.f));
                while let Err(error) = self.send(&mut *self.new_session(node, "c0"), &request).await
                    && (matches!(error.code, code::TIMEOUT | code::TEMPORARILY_UNAVAILABLE)
                        || reports_unavailability(&error.text))
                {
                    sleep(POLL_INTERVAL).await;
                }
            }
        }
    }

    /// Returns a request of a read-only operation, unless it needs the result of another.
    pub(crate) fn draw_read(&self, operation: &OperationSpec) -> Option<Request> {
        let mut operation = operation.clone();
        operation.nodes.clear();

        let mut plan = self.config.plan.clone();
        plan.seed = self.config.boot_seed();
        plan.knobs.workload.operations = vec![operation];
        let turn = Turn { slot: 0, worker: 0, process: 0, is_down: false };
        (self.config.workload.machine)(&plan).last(turn)
    }

    /// Runs a command, and repeats it only if it has failed because a server was unavailable.
    async fn run_until_served(&self, script: &Script) -> Result<(), Error> {
        let log = self.setup_log();
        let guest = self.machines.client_machine();
        let launch = self.prepare_launch(script, (guest, guest), &log)?;
        let limit = self.config.init_timeout();
        let failed = |text| Err(Error { line: script.line, text });
        let length = || log.metadata().map_or(0, |it| it.len());

        let _wait = Wait::begin("setup to finish");
        let begun = Instant::now();
        loop {
            let start = length();
            let status = match timeout(limit, self.machines.run(guest, launch.clone())).await {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(status)) => status,
                Err(_) => {
                    let limit = limit.as_secs_f64();
                    let text = format!("setup did not finish within {limit} s (--init-timeout)");
                    return failed(text);
                }
            };

            let start = start.max(length().saturating_sub(OUTPUT_BYTES_MAX));
            let output = read_file_range(&log, start, OUTPUT_BYTES_MAX).unwrap_or_default();
            let is_early = reports_unavailability(&String::from_utf8_lossy(&output))
                || output.is_empty() && CURL_EXIT_CODES.contains(&status);
            let waited = begun.elapsed();
            if !is_early || waited >= self.setup_wait_max() {
                return failed(format!("setup failed with {status}"));
            }

            sleep(waited.max(POLL_INTERVAL)).await;
            if let Ok(mut log) = File::options().append(true).open(&log) {
                writeln!(log, "{MARKER_PREFIX}: a server may have been starting; trying again")
                    .ok();
            }
        }
    }
}

fn reports_unavailability(output: &str) -> bool {
    // A line number in a stack trace is not a status.
    let output = output.to_lowercase().replace("line ", "line");
    let is_status = |word: &str| {
        UNAVAILABLE_STATUSES.contains(&word.trim_matches(|it: char| it.is_ascii_punctuation()))
    };
    output.split_whitespace().any(is_status)
        || UNAVAILABLE_PHRASES.iter().any(|phrase| output.contains(phrase))
}
