//! Formats a member's status in the Prometheus text format.

use std::fmt::{Display, Write};
use std::fs;

use squall_node::{Field, RequestStatistics};

use super::MemberResources;
use super::health::HealthStatus;
use crate::system::Gauge;

/// The text fields that become labels. Each distinct value creates a time series, so they must have
/// low cardinality.
const LABEL_FIELDS: [&str; 2] = ["role", "leader"];

/// The descriptions of the fields that squall's systems report.
const FIELD_DESCRIPTIONS: &[(&str, &str)] = &[
    ("term", "Current Raft term."),
    ("last", "Index of the last entry in the member's log."),
    ("commit", "Highest log index that the member knows to be committed."),
    ("applied", "Highest log index that the member has applied."),
    ("used_memory", "Approximate size of the member's data, in bytes."),
    ("maxmemory", "Size of the data at which writes are refused, in bytes."),
    ("blocked_clients", "Number of requests that wait for a change to the data."),
    ("quorum_followers", "Number of followers that must store an entry before it commits."),
    ("groups", "Number of Raft groups in the cluster."),
    ("groups_led", "Number of groups that the member leads."),
    ("groups_without_majority", "Number of groups of which the member cannot reach a majority."),
    ("copies", "Number of groups of which the member has a replica."),
    ("recovering", "Number of replicas that are recovering from a lost disk."),
    ("disk_failed", "Whether the disk with the shards hangs, or is no longer mounted."),
    ("stopping", "Whether the member is handing over before it exits."),
    ("pending", "Number of quorum writes that are not yet in their group's log."),
    ("keys", "Number of keys in the member's replicas."),
    ("messages", "Number of chat messages that have been accepted."),
    ("files", "Number of stored files."),
    ("extents", "Number of extents that hold the contents of files."),
];

/// Formats the metrics. Numeric fields become gauges, and the fields in [`LABEL_FIELDS`] become
/// labels of an info metric that is always 1.
pub(super) fn format_metrics(
    vitals: &HealthStatus,
    peers: &[(String, Option<u64>)],
    subject: &MemberResources,
) -> String {
    let HealthStatus { status, replicas, .. } = vitals;
    let (mut out, mut labels) = (String::new(), Vec::new());
    for (name, field) in &status.node.fields {
        let number = match field {
            Field::Int(number) => number.to_string(),
            Field::Count(number) => number.to_string(),
            Field::Flag(flag) => u8::from(*flag).to_string(),
            Field::Text(text) if LABEL_FIELDS.contains(&&**name) => {
                labels.push(format!("{name}={text:?}"));
                continue;
            }
            Field::Text(_) | Field::Gone => continue,
        };
        let help = FIELD_DESCRIPTIONS.iter().find(|(known, _)| known == name);
        let help = help.map_or("A field of the member's status.", |(_, help)| help);
        write_gauge(&mut out, &format!("squall_{name}"), help, number);
    }
    let info = format!("squall_member_info{{{}}}", labels.join(","));
    write_gauge(&mut out, &info, "The member's role, and the leader that it knows.", 1);
    let is_ready = vitals.not_ready_reason().is_none();
    write_gauge(&mut out, "squall_ready", "Whether /readyz succeeds.", u8::from(is_ready));
    let help = "Whether the member's state differs from that of another member.";
    write_gauge(&mut out, "squall_diverged", help, u8::from(replicas.has_mismatch));
    let help = "Comparisons with other members' states that have found no difference.";
    write_gauge(&mut out, "squall_state_comparisons", help, replicas.matches);
    write_resource_metrics(&mut out, subject);
    let name = "squall_messages_sent_total";
    writeln!(out, "# HELP {name} Messages sent to each member.\n# TYPE {name} counter").ok();
    for ((member, _), count) in peers.iter().zip(&status.sent) {
        writeln!(out, "{name}{{to={member:?}}} {count}").ok();
    }
    let name = "squall_follower_lag_entries";
    let help = "Committed entries that a follower lacks, in the groups that this member leads.";
    writeln!(out, "# HELP {name} {help}\n# TYPE {name} gauge").ok();
    for (member, lag) in peers.iter().filter_map(|(member, lag)| Some((member, (*lag)?))) {
        writeln!(out, "{name}{{follower={member:?}}} {lag}").ok();
    }
    out
}

/// Formats the metrics of a member's [`Contents`](crate::Contents).
pub(super) fn format_gauges(all: &[Gauge]) -> String {
    let mut out = String::new();
    all.iter().for_each(|it| write_gauge(&mut out, it.name, it.help, it.value));
    out
}

/// Formats the counters and the latency histogram of the requests from each source.
#[must_use]
pub fn format_request_metrics(sources: &[(&str, RequestStatistics)]) -> String {
    let mut out = String::new();
    let mut write_counter = |name: &str, help: &str, value: fn(&RequestStatistics) -> u64| {
        writeln!(out, "# HELP {name} {help}\n# TYPE {name} counter").ok();
        for (source, statistics) in sources {
            writeln!(out, "{name}{{source={source:?}}} {}", value(statistics)).ok();
        }
    };
    write_counter("squall_requests_total", "Answered requests.", |it| it.count);
    write_counter("squall_request_errors_total", "Requests that failed.", |it| it.errors);

    let name = "squall_request_duration_seconds";
    let seconds = |us| std::time::Duration::from_micros(us).as_secs_f64();
    writeln!(out, "# HELP {name} Time until the response.\n# TYPE {name} histogram").ok();
    for (source, statistics) in sources {
        let buckets = statistics.cumulative_counts().map(|(us, n)| (seconds(us).to_string(), n));
        for (bound, count) in buckets.chain([("+Inf".to_owned(), statistics.count)]) {
            writeln!(out, "{name}_bucket{{source={source:?},le={bound:?}}} {count}").ok();
        }
        writeln!(out, "{name}_sum{{source={source:?}}} {}", seconds(statistics.total_us)).ok();
        writeln!(out, "{name}_count{{source={source:?}}} {}", statistics.count).ok();
    }
    out
}

/// Appends the metrics of disk and memory, except those that the platform does not report.
fn write_resource_metrics(out: &mut String, subject: &MemberResources) {
    let disk = rustix::fs::statvfs(&subject.data_dir).ok();
    for (name, help, bytes) in [
        (
            "squall_disk_available_bytes",
            "Free space on the file system of the data directory.",
            disk.as_ref().map(|it| it.f_bavail.saturating_mul(it.f_frsize)),
        ),
        (
            "squall_disk_size_bytes",
            "Size of the file system of the data directory.",
            disk.as_ref().map(|it| it.f_blocks.saturating_mul(it.f_frsize)),
        ),
        ("squall_memory_limit_bytes", "The value of --max-memory.", subject.memory_limit),
    ] {
        bytes.into_iter().for_each(|bytes| write_gauge(out, name, help, bytes));
    }
    out.push_str(&format_process_metrics());
}

/// Formats the resident memory of this process, if the platform reports it.
#[must_use]
pub fn format_process_metrics() -> String {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let resident = status.split_once("VmRSS:").and_then(|(_, rest)| rest.split_whitespace().next());
    let bytes = resident.and_then(|kibibytes| kibibytes.parse::<u64>().ok()?.checked_mul(1_024));

    let mut out = String::new();
    if let Some(bytes) = bytes {
        let help = "Resident memory of the process.";
        write_gauge(&mut out, "process_resident_memory_bytes", help, bytes);
    }
    out
}

fn write_gauge(out: &mut String, series: &str, help: &str, value: impl Display) {
    let name = series.split('{').next().unwrap_or(series);
    writeln!(out, "# HELP {name} {help}\n# TYPE {name} gauge\n{series} {value}").ok();
}

#[cfg(test)]
mod tests {
    use squall_node::View;
    use squall_tcp::Status;

    use super::*;

    #[test]
    fn numbers_become_gauges_and_selected_texts_become_labels() {
        let mut node = View::default();
        node.set("role", "leader");
        node.set("leads", "3 of 12");
        node.set("term", 7_u64);
        let peers = [("n1".to_owned(), None), ("n2".to_owned(), Some(5))];
        let subject = MemberResources { data_dir: "/nonexistent".into(), memory_limit: Some(9) };
        let vitals =
            HealthStatus { status: Status { node, sent: vec![0, 3] }, ..HealthStatus::default() };
        let text = format_metrics(&vitals, &peers, &subject);
        let samples: Vec<_> = text.lines().filter(|line| line.starts_with("squall_")).collect();
        let expected = [
            "squall_term 7",
            "squall_member_info{role=\"leader\"} 1",
            "squall_ready 0",
            "squall_diverged 0",
            "squall_state_comparisons 0",
            "squall_memory_limit_bytes 9",
            "squall_messages_sent_total{to=\"n1\"} 0",
            "squall_messages_sent_total{to=\"n2\"} 3",
            "squall_follower_lag_entries{follower=\"n2\"} 5",
        ];
        assert_eq!(samples, expected);
    }
}
