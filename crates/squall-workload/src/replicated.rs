//! The arguments that all Raft-replicated nodes accept.

use squall_node::Duration;
use squall_replica::{Options, RULES, Rule};

/// Parses the options of a replicated node.
///
/// # Errors
/// If an argument is unknown, or its value is not a positive number.
pub fn parse_options(args: &[String]) -> Result<Options, String> {
    let mut options = Options::standard();
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        let mut number = || {
            let value = args.next().and_then(|value| value.parse::<u64>().ok());
            value
                .filter(|&value| value > 0)
                .ok_or_else(|| format!("{arg} requires a positive number"))
        };
        match arg.as_str() {
            "--snapshot-entries" => {
                options.snapshot_entries = number()?;
                options.raft.catch_up = options.snapshot_entries / 2;
            }
            // The heartbeat interval is a tenth of the election timeout, as it is by default.
            "--election-ms" => {
                options.raft.election = Duration::from_millis(number()?);
                options.raft.lonely = options.raft.election;
                options.raft.beat = Duration(options.raft.election.0 / 10);
            }
            "--append-bytes" => {
                options.raft.append_bytes = usize::try_from(number()?).unwrap_or(usize::MAX);
            }
            "--wait-ms" => options.wait = Duration::from_millis(number()?),
            "--shuffle-ms" => options.shuffle = Some(Duration::from_millis(number()?)),
            "--without" => {
                let rule = args.next().and_then(|name| Rule::find(name));
                let names: Vec<_> = RULES.iter().map(|known| known.name).collect();
                let names = names.join(" ");
                options.raft.without =
                    Some(rule.ok_or_else(|| format!("{arg} requires one of: {names}"))?);
            }
            _ => {
                let known = "--snapshot-entries N, --election-ms N, --append-bytes N (approximate \
                     size of the entries in one message), --wait-ms N (how long a request waits \
                     for a leader), --shuffle-ms N (how often the voters change, ten times in \
                     all) and --without RULE";
                return Err(format!("raft accepts {known}; got {arg:?}"));
            }
        }
    }
    Ok(options)
}

/// Returns options under which snapshots are frequent, so that restarted members load one.
#[must_use]
pub const fn with_frequent_snapshots() -> Options {
    let mut options = Options::standard();
    options.snapshot_entries = 20;
    options.raft.catch_up = 10;
    options
}
