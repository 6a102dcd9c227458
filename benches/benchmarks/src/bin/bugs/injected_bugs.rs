//! The injected bugs. Each is a node with one rule disabled, plus tests that are likely to expose
//! it.

use std::error::Error;
use std::path::Path;

use squall_workbench::Settings;
use squall_workbench::nodes::{BuiltInNode, NODES, Rule};
use squall_world::{Shape, faults};

/// The faults that Raft must tolerate.
const FAULTS: [&str; 8] = ["partition", "kill", "pause", "disk", "drop", "dup", "delay", "reorder"];
/// The faults that nodes tolerate only if they verify checksums.
const CORRUPTION_FAULTS: [&str; 2] = ["disk-rot", "disk-misdirect"];
const NO_CHECKSUMS: &str = "no-checksums";

/// A node with one of its rules disabled.
pub(crate) struct InjectedBug {
    /// The name of the node.
    pub(crate) node: &'static str,
    /// The disabled rule.
    pub(crate) rule: String,
    /// The tests that expose the bug, to be run in rotation.
    pub(crate) tests: Vec<Settings>,
}

/// Returns a bug for each Raft rule that has a witness in `tests/plans`, and for each rule of
/// the other nodes.
pub(crate) fn all_injected_bugs() -> Result<Vec<InjectedBug>, Box<dyn Error>> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/plans");
    let mut rules = Vec::new();
    for file in dir.read_dir()? {
        let name = file?.file_name().to_string_lossy().into_owned();
        rules.extend(
            name.strip_prefix("raft_").and_then(|it| it.strip_suffix(".json")).map(str::to_owned),
        );
    }
    rules.sort();
    let raft =
        NODES.iter().find(|node| node.name == "raft").ok_or("the built-in raft node is missing")?;
    let of_raft = rules.into_iter().map(|rule| {
        let tests = vec![
            raft_stress_test(raft, &rule, &[]),
            raft_stress_test(raft, &rule, &["--shuffle-ms", "150"]),
        ];
        InjectedBug { node: raft.name, rule, tests }
    });
    let of_node = |node: &'static BuiltInNode| {
        node.rules.iter().map(move |rule| InjectedBug {
            node: node.name,
            rule: rule.name.to_owned(),
            tests: vec![standard_settings(node, rule)],
        })
    };
    Ok(of_raft.chain(NODES.iter().flat_map(of_node)).collect())
}

/// Returns a short, intense test of Raft with `rule` disabled. Passing `--shuffle-ms` in `more`
/// adds membership changes.
fn raft_stress_test(raft: &'static BuiltInNode, rule: &str, more: &[&str]) -> Settings {
    let is_of_disk = rule == NO_CHECKSUMS;
    let faults =
        if is_of_disk { [&FAULTS[..], &CORRUPTION_FAULTS].concat() } else { FAULTS.to_vec() };
    let leaves_out: &[&str] = if is_of_disk { &[] } else { &["--without", rule] };
    let args = [&["--election-ms", "150", "--snapshot-entries", "8"], more, leaves_out].concat();
    Settings {
        nodes: (0..3).map(|n| format!("n{n}")).collect(),
        args: args.into_iter().map(str::to_owned).collect(),
        concurrency: 6,
        rate_millionths: 100_000_000,
        time_limit_ms: 2_000,
        faults: faults.into_iter().filter_map(faults::find).collect(),
        fault_interval_ms: 300,
        rpc_timeout_ms: Some(100),
        retries: 3,
        law_breaker: is_of_disk.then(|| NO_CHECKSUMS.to_owned()),
        ..Settings::for_built_in(raft)
    }
}

/// Returns the `squall test` settings for the flags that expose the missing rule.
fn standard_settings(node: &'static BuiltInNode, rule: &Rule) -> Settings {
    let mut settings = Settings {
        nodes: (1..=5).map(|n| format!("n{n}")).collect(),
        args: vec!["--without".to_owned(), rule.name.to_owned()],
        rate_millionths: 5_000_000,
        time_limit_ms: 60_000,
        fault_interval_ms: Settings::NO_FAULT_INTERVAL,
        nil_read_is_initial: true,
        ..Settings::for_built_in(node)
    };
    let words: Vec<&str> = rule.flags.split_whitespace().collect();
    for pair in words.as_chunks::<2>().0 {
        let number = || pair[1].parse::<u64>().unwrap_or_else(|_| panic!("{pair:?}"));
        match pair[0] {
            "--nemesis" => settings.faults = faults::parse_list(pair[1]).unwrap_or_default(),
            "--node-count" => settings.nodes = (1..=number()).map(|n| format!("n{n}")).collect(),
            "--latency-dist" if pair[1] == "exponential" => settings.dist = Shape::Exponential,
            "--outage" => settings.knobs.checks.outage = Some(pair[1].to_owned()),
            "--concurrency" => settings.concurrency = number(),
            "--nemesis-interval" => {
                let interval = std::time::Duration::from_secs_f64(pair[1].parse().unwrap_or(1.0));
                settings.fault_interval_ms = u64::try_from(interval.as_millis()).unwrap_or(1_000);
            }
            "--byzantine" => settings = settings.with_byzantine(pair[1].parse().unwrap_or(1)),
            "--rate" => settings.rate_millionths = number() * 1_000_000,
            "--latency" => settings.latency_ms = number(),
            "--time-limit" => settings.time_limit_ms = number() * 1_000,
            "--recovery" => settings.recovery_ms = number() * 1_000,
            "--rpc-timeout" => settings.rpc_timeout_ms = Some(number() * 1_000),
            flag => {
                let name = flag.trim_start_matches('-').replace('-', "_");
                let option = settings.workload.options.iter().find(|option| **option == name);
                let option =
                    option.unwrap_or_else(|| panic!("{}: unsupported flag {flag}", rule.name));
                settings.knobs.set(option, number().into()).expect("the option is a number");
            }
        }
    }
    settings
}
