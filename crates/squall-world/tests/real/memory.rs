//! Hostile nodes cannot inflate squall's memory use, which is measured in a separate process.

use std::time::Duration;

use crate::fixture::{INIT, Scenario, shell_node_script};
use crate::roles::helper_command;
use crate::trace_format::HOSTILE_NODE;

#[test]
#[ignore = "slow: several seconds"]
fn memory_use_is_bounded_with_hostile_nodes() {
    let output = helper_command("glutton").output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    let peak = text.lines().find_map(|line| line.strip_prefix("peak ")).expect("it ran");
    let peak_mib: u64 = peak.parse().unwrap();
    println!("{peak_mib} MiB");
    assert!(peak_mib < 400, "{peak_mib} MiB");
}

/// Runs all the hostile nodes together, and prints the peak memory use.
pub(crate) fn run_hostile_nodes() {
    let endless = "tr '\\0' x < /dev/zero";
    let stderr = "yes 'a line of a log that nobody reads' >&2";
    let extra_requests = r#"yes '{"src":"n0","dest":"n0","body":{"type":"x"}}'"#;
    let nodes: [&str; 4] = [
        &shell_node_script("", INIT, "sleep 60"),
        &HOSTILE_NODE.replace("n0", "n1"),
        &shell_node_script("", INIT, endless),
        &shell_node_script("", INIT, &format!("{stderr} & {extra_requests}")),
    ];
    let pad = "x".repeat(1 << 20);
    let extra_requests = vec![format!(r#"{{"type":"echo","msg_id":2,"pad":"{pad}"}}"#); 80];
    let stage = Scenario::from_scripts(&nodes);
    let outcome = Scenario {
        extra_requests,
        time_limit: Duration::from_secs(8),
        expected_responses: 9,
        ..stage
    }
    .run();
    println!("\npeak {}", outcome.peak_mib);
    outcome.assert_no_leftovers();
}
