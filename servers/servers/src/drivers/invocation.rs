//! One run of a driver's command, and the finding if it fails.

use std::fs::File;
use std::io::Write;
use std::path::Path;

use squall_config::Error;
use squall_machines::{Change, LaunchSpec, Status};
use squall_world::Finding;
use squall_world::real::{DRIVER_FAILED, TEST_ERROR};

use super::logs::{log_path, read_last_output, start_marker};
use super::{Drivers, TestCounts, TestOutput};
use crate::file::{Driver, Role};
use crate::sessions::Connector;
use crate::{MISSING_FEATURE, new_finding, placeholders};

/// The number of lines of the output that a finding quotes.
const QUOTED_LINES: usize = 10;

/// Returns the variables that keep test runners from carrying results over to the next run.
#[must_use]
pub fn runner_variables(is_simulated: bool) -> Vec<(String, String)> {
    let pytest = is_simulated.then_some(("PYTEST_ADDOPTS", "-o cache_dir=/squall-data/pytest"));
    let extend = |(name, option): (&str, &str)| {
        let own = std::env::var(name).unwrap_or_default();
        (name.to_owned(), format!("{option} {own}").trim_end().to_owned())
    };
    pytest.into_iter().chain([("GOFLAGS", "-count=1")]).map(extend).collect()
}

impl Drivers {
    pub(super) async fn invoke(&self, driver: &Driver, lane: u64, round: u64) {
        let Connector { config, machines, .. } = &self.connector;
        let log = log_path(&config.logs, lane, &driver.name);
        let file = File::options().create(true).append(true).open(&log);
        file.and_then(|mut file| file.write_all(start_marker().as_bytes())).ok();
        self.running.borrow_mut().push(driver.clone());
        let machine = driver.service.unwrap_or(machines.client_machine());
        // A kill discards the files of the service's previous container.
        if driver.service.is_some() && machines.simulation().is_some() && round > 1 {
            machines.apply_change(machine, Change::Kill { loses_power: false }).await;
            machines
                .apply_change(machine, Change::Start { incarnation: 0, launches: Vec::new() })
                .await;
            machines.wait_for_changes(machine).await;
        }
        let result = match self.prepare_launch(driver, &log) {
            Ok(launch) => machines.run(machine, launch).await,
            Err(error) => Err(Status::Failed(error.text)),
        };
        self.running.borrow_mut().extract_if(.., |it| it.name == driver.name).next();
        let is_killed = self.is_killing.get() && matches!(result, Err(Status::Signal(_)));
        if is_killed || self.failure.borrow().is_some() {
            return;
        }
        let output = read_last_output(&log);
        let output = TestOutput::new(&output);
        if result.is_ok() && !output.has_run_nothing() {
            return self.count_success(driver, output.counts().unwrap_or_default());
        }
        let status = result.err().unwrap_or(Status::Code(0));
        let mut finding = self.describe_failure(driver, &status, output, &log);
        if round == 2 && matches!(driver.role, Role::Plain { .. }) {
            finding
                .help
                .push_str(". Its first run passed; if it needs empty servers, set repeat = false");
        }
        if let Some(simulation) = machines.simulation() {
            let text = finding.what.clone();
            simulation.record_failure(simulation.now_ms(), machine, text);
        }
        self.failure.replace(Some(finding));
    }

    /// A run that has skipped all its tests does not count.
    fn count_success(&self, driver: &Driver, counts: TestCounts) {
        let mut skipped_tests = self.skipped_tests.borrow_mut();
        let most = skipped_tests.entry(driver.name.clone()).or_default();
        *most = counts.skipped.max(*most);

        if !counts.has_only_skips() {
            self.successes.update(|count| count + 1);
        }
    }

    fn prepare_launch(&self, driver: &Driver, log: &Path) -> Result<LaunchSpec, Error> {
        if let Some(service) = driver.service {
            return Ok(self.connector.service_launch(service, log));
        }
        let Connector { config, machines, .. } = &self.connector;
        let guest = (machines.client_machine(), machines.client_machine());
        let dir = machines.guest_dir().display();
        let mut launch = self.connector.prepare_launch(&driver.run, guest, log)?;
        launch.env.extend(runner_variables(machines.simulation().is_some()));
        launch.env.push(("TMPDIR".to_owned(), dir.to_string()));
        launch.env.push(("ANTITHESIS_STOP_FAULTS".to_owned(), format!("{dir}/stop-faults")));
        for (name, value) in &driver.env {
            let value = placeholders::expand(value, &config.file, machines, guest)?;
            launch.env.push((name.clone(), value));
        }
        Ok(launch)
    }

    fn describe_failure(
        &self,
        driver: &Driver,
        status: &Status,
        output: TestOutput<'_>,
        log: &Path,
    ) -> Finding {
        let name = &driver.name;
        let tests = output.failed_tests().join(", ");
        let (code, what) = match status.start_error() {
            Some(why) => (TEST_ERROR, format!("{name} could not be run: {why}")),
            None if tests.is_empty() && output.has_run_nothing() => {
                (TEST_ERROR, format!("{name} ran no tests"))
            }
            None if tests.is_empty() => (DRIVER_FAILED, format!("{name} ended with {status}")),
            None => (DRIVER_FAILED, format!("{tests} failed")),
        };
        let mut help = format!("read node-logs/{}", log.file_name().unwrap_or_default().display());
        let missing = self.connector.machines.simulation().map(|it| it.missing_services());
        for service in missing.unwrap_or_default() {
            help.push_str(&format!("; {MISSING_FEATURE} {service}"));
        }
        new_finding(code, name.clone(), what, output.excerpt(QUOTED_LINES).join("\n"), &help)
    }
}
