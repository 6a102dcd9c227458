//! Finds the tests that failed in a driver of a saved run.

use std::path::Path;

use squall_servers::{TestOutput, last_driver_outputs};
use squall_workbench::CheckedRun;
use squall_world::real::DRIVER_FAILED;

use crate::command::excerpt_of;
use crate::test::DriverTest;

/// Further tests of one output are left out.
const TESTS_MAX: usize = 200;

/// Returns the failed tests of the run that is saved in `dir`. Lanes may repeat a test.
pub(crate) fn failed_driver_tests(checked: &CheckedRun, dir: &Path) -> Vec<DriverTest> {
    let mut findings = checked.findings.iter().map(|(finding, _)| finding);
    let Some(failure) = findings.find(|finding| finding.code == DRIVER_FAILED) else {
        return Vec::new();
    };

    let mut tests = Vec::new();
    for output in last_driver_outputs(&dir.join("node-logs"), &failure.node) {
        let names = TestOutput::new(&output).failed_tests_up_to(TESTS_MAX);
        for name in &names {
            let driver = failure.node.clone();
            let excerpt = excerpt_of(name, &names, &output);
            let assertion = TestOutput::new(&output).assertion_of(name);
            tests.push(DriverTest { name: name.clone(), driver, excerpt, assertion });
        }
    }
    tests
}
