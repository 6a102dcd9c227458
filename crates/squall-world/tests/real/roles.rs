//! Re-executes the test binary as a helper process.

use std::process::Command;

use squall_world::guard_main;

use crate::{leftovers, memory};

/// The environment variable that selects the helper's role.
const ROLE: &str = "SQUALL_TEST_ROLE";

/// Returns a command that runs the test binary in the given role.
pub(crate) fn helper_command(role: &str) -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", "roles::another_role", "--nocapture"]).env(ROLE, role);
    command
}

/// Not a real test: the entry point of the helper processes that other tests start.
#[test]
fn another_role() {
    match std::env::var(ROLE).as_deref() {
        Ok("guard") => guard_main(std::io::stdin().lock()),
        Ok("glutton") => memory::run_hostile_nodes(),
        Ok(role) => leftovers::run_as_squall(role),
        Err(_) => {}
    }
}
