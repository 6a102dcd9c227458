//! Recognizes squall's files by their names, where no hash is known: while they are being written,
//! and in the runs of older versions.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use squall_check::ANOMALIES;
use squall_history::trace::Header;

/// `#` is a number, `@` the name of an actor, `!` that of an anomaly, and `*` a key. A command's
/// `plan-#.json` is left out, because users give that name to their copies of a plan.
#[rustfmt::skip]
const PATTERNS: &[&str] = &[
    "plan.json", "trace.jsonl", "results.json", "results.edn", "history.edn", "history.txt",
    "command.txt", "needed.json", "original.json", "finding.json", "story.json", "recording.json",
    "sweep.jsonl", "shard.jsonl", "shard.partial", "hunt-shard.json",
    "output.log", "changed-files.txt", "changed-files.zip", "rule.json", "timeline.txt",
    "bench.md", "bench.svg", "bench.png", "timeline.html", "messages.svg", "messages/#.svg",
    "latency-raw.svg", "latency-raw.png", "latency-quantiles.svg", "latency-quantiles.png",
    "rate.svg", "rate.png", "unseen.png", "consume-counts.edn", "orders/#.svg",
    "realtime-lag-key.png", "realtime-lag-thread.png", "realtime-lag-thread-key.png",
    "elle/!.txt", "elle/!/#.svg", "independent/*/history.edn", "independent/*/results.edn",
    "independent/*/timeline.html", "independent/*/linear.svg",
    "node-inputs/@.jsonl", "node-logs/@.log", "node-logs/@-adapter.log", "node-logs/@-health.log",
    "node-logs/sources.json", "node-logs/activity.jsonl", "node-logs/history.jsonl",
    "node-logs/check.log", "node-logs/commands.log", "node-logs/setup.log",
    "node-logs/docker-compose.log", "node-logs/driver#-*.log",
];

/// Returns the names of the actors in a run's trace, if it has one.
pub(super) fn read_actors(run: &Path) -> Vec<String> {
    let read_header = || -> Option<Header> {
        let trace = BufReader::new(File::open(run.join("trace.jsonl")).ok()?);
        serde_json::from_str(&trace.lines().next()?.ok()?).ok()
    };
    let actors = read_header().map(|header| header.actors).unwrap_or_default();
    actors.into_iter().map(|actor| actor.name).collect()
}

/// Returns whether squall gives this name to a file. Without `actors`, any name may be an actor's.
pub(super) fn is_known_file(name: &str, actors: Option<&[String]>) -> bool {
    PATTERNS.iter().any(|pattern| matches(pattern, name, actors))
}

pub(super) fn is_known_dir(name: &str) -> bool {
    PATTERNS.iter().any(|pattern| {
        pattern.match_indices('/').any(|(end, _)| matches(&pattern[..end], name, None))
    })
}

fn matches(pattern: &str, path: &str, actors: Option<&[String]>) -> bool {
    let Some((symbol, pattern)) = pattern.split_at_checked(1) else { return path.is_empty() };
    let continues =
        |start: &str| path.strip_prefix(start).is_some_and(|rest| matches(pattern, rest, actors));
    let continues_after_all = |is_part: fn(char) -> bool| {
        let rest = path.trim_start_matches(is_part);
        rest != path && matches(pattern, rest, actors)
    };

    match (symbol, actors) {
        ("#", _) => continues_after_all(|letter| letter.is_ascii_digit()),
        ("*", _) => continues_after_all(|letter| !"/. ".contains(letter)),
        ("@", Some(actors)) => actors.iter().any(|actor| continues(actor)),
        ("@", None) => !path.contains('/') && path.ends_with(pattern),
        ("!", _) => ANOMALIES.iter().any(|class| continues(class.name)),
        _ => continues(symbol),
    }
}
