//! The mistakes that a hunt finds without any flag for variations.

use std::fs;

use super::hunts::hunt;
use crate::shell::{CommandOutput, Shell};

const COUNTS_EVERY_HIT: &str = r#"expect = [{ value = "show.count", start = 1000, adds = "hit" }]"#;

/// Returns a shell with a `test.toml` for `tally_server.py`, and these further settings.
fn counter(mistake: &str, settings: &str) -> Shell {
    let shell = Shell::new();
    let file = format!(
        r#"{settings}
nodes.app.port = 8000
nodes.app.first = "echo 1000 > {{dir}}/count"
nodes.app.run = "exec python3 -S server.py {mistake} {{dir}}"
operations.hit = {{}}
operations.show = {{ read_only = true }}
http.hit = {{ ask = "POST /", 200 = {{}} }}
http.show = {{ ask = "GET /", 200 = {{ count = "/count" }} }}
"#
    );
    fs::write(shell.path("test.toml"), file).unwrap();
    fs::write(shell.path("server.py"), include_str!("tally_server.py")).unwrap();
    shell
}

fn search(shell: &Shell, flags: &str) -> CommandOutput {
    hunt(shell, &format!("--seed 1 --jobs 1 --no-shrink {flags}"))
}

#[test]
#[ignore = "slow: two hunts on a simulated server"]
fn a_lost_update_between_two_locks_is_found() {
    let wrong = counter("locks-twice", COUNTS_EVERY_HIT);
    search(&wrong, "--nemesis none --runs 150").assert_code(1);

    search(&counter("none", COUNTS_EVERY_HIT), "--nemesis none --runs 20").assert_code(0);
}

#[test]
#[ignore = "slow: two hunts on a simulated server"]
fn the_first_requests_collide_although_an_operation_is_read_only() {
    let wrong = counter("prepares-unlocked", "");
    let found = search(&wrong, "--nemesis none --runs 12");
    found.assert_code(1).assert_stdout_contains("LookupError");
    wrong.run("replay latest").assert_stdout_contains("identical run");

    search(&counter("none", ""), "--nemesis none --runs 12").assert_code(0);
}

#[test]
#[ignore = "slow: two hunts on a simulated server"]
fn a_power_loss_meets_a_delayed_save() {
    let settings = r#"expect = [{ value = "show.count", min = 1000 }]"#;
    let wrong = counter("saves-without-sync", settings);
    search(&wrong, "--runs 40").assert_code(1);
    wrong.run("replay latest").assert_stdout_contains("identical run");

    search(&counter("none", settings), "--nemesis power --runs 20").assert_code(0);
}
