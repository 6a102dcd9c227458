//! Beanstalk responses, including the YAML documents for statistics and lists.

use std::fmt::{Display, Write};

use nix::sys::resource::{UsageWho, getrusage};
use squall_collections::SortedSet;
use squall_node::{Refusal, code};

use super::Beanstalk;
use super::server::{COUNTED_REQUESTS, TubeClients};
use super::session::ExpectedResponse;
use crate::fingerprint;
use crate::http::SAMPLE_TUBE;
use crate::service::ServiceMessage;
use crate::{Job, LISTED_MAX, Query, QueueResponse, Reason, Status, Tube};

/// The beanstalkd version whose protocol is implemented.
const VERSION: &str = "1.12";

/// Writes the response to `out`, or returns a follow-up request if more data is needed.
pub(super) fn write_response(
    expected: ExpectedResponse,
    answer: QueueResponse,
    port: &Beanstalk,
    out: &mut Vec<u8>,
) -> Option<(ExpectedResponse, ServiceMessage)> {
    match (expected, answer) {
        (ExpectedResponse::Put, QueueResponse::Put { id, .. }) => {
            write_line(out, format_args!("INSERTED {id}"));
        }
        (ExpectedResponse::Reserved { .. }, QueueResponse::Job(job)) => {
            write_job(out, "RESERVED", &job);
        }
        (ExpectedResponse::Reserved { .. }, QueueResponse::DeadlineSoon) => {
            write_line(out, "DEADLINE_SOON");
        }
        (ExpectedResponse::Kicked, QueueResponse::Kicked(count)) => {
            write_line(out, format_args!("KICKED {count}"));
        }
        // The beanstalk protocol has no completed jobs.
        (ExpectedResponse::Found | ExpectedResponse::JobStats, QueueResponse::Job(job))
            if job.status == Status::Completed =>
        {
            write_line(out, "NOT_FOUND");
        }
        (ExpectedResponse::Found, QueueResponse::Job(job)) => write_job(out, "FOUND", &job),
        (ExpectedResponse::JobStats, QueueResponse::Job(job)) => {
            write_yaml_document(out, &format_job_stats(&job));
        }
        (ExpectedResponse::TubeStats(name), QueueResponse::Tube(tube)) => {
            let users = port.shared.lock().tubes.get(&name).copied();
            match users {
                None if tube.jobs() == 0 => write_line(out, "NOT_FOUND"),
                users => {
                    write_yaml_document(out, &format_tube_stats(&tube, users.unwrap_or_default()));
                }
            }
        }
        (ExpectedResponse::ServerStats, QueueResponse::Tube(total)) => {
            return Some((ExpectedResponse::TubeCount(total, Vec::new()), next_tubes_query("")));
        }
        (ExpectedResponse::TubeCount(total, mut names), QueueResponse::Tubes(tubes)) => {
            if let Some(next) = collect_tube_names(&mut names, &tubes) {
                return Some((ExpectedResponse::TubeCount(total, names), next));
            }
            write_yaml_document(
                out,
                &format_server_stats(&total, existing_tubes(names, port).len(), port),
            );
        }
        (ExpectedResponse::TubeList(mut names), QueueResponse::Tubes(tubes)) => {
            if let Some(next) = collect_tube_names(&mut names, &tubes) {
                return Some((ExpectedResponse::TubeList(names), next));
            }
            out.extend(encode_list(&existing_tubes(names, port).into_iter().collect::<Vec<_>>()));
        }
        (ExpectedResponse::LeaseEnded(_, status) | ExpectedResponse::Done(status), _) => {
            write_line(out, status);
        }
        _ => write_line(out, "INTERNAL_ERROR"),
    }
    None
}

/// Writes the response to a refused request. A tube that is in use exists even if it has no jobs.
pub(super) fn write_refusal(
    expected: &ExpectedResponse,
    refusal: &Refusal,
    port: &Beanstalk,
    out: &mut Vec<u8>,
) {
    if let ExpectedResponse::TubeStats(name) = expected
        && Reason::from_refusal(refusal) == Some(Reason::NotFound)
        && let Some(users) = port.shared.lock().tubes.get(name).copied()
    {
        return write_yaml_document(
            out,
            &format_tube_stats(&Tube { name: name.clone(), ..Tube::default() }, users),
        );
    }
    write_line(out, error_code(refusal));
}

/// Returns the beanstalk error code for a refusal.
fn error_code(refusal: &Refusal) -> &'static str {
    match Reason::from_refusal(refusal) {
        Some(Reason::NotFound | Reason::Stale) => "NOT_FOUND",
        Some(Reason::Full) => "OUT_OF_MEMORY",
        _ if refusal.text == squall_replica::OUT_OF_MEMORY => "OUT_OF_MEMORY",
        _ if refusal.code == code::NOT_YET => "TIMED_OUT",
        _ => "INTERNAL_ERROR",
    }
}

/// Returns a query for the tubes whose names sort after `name`.
pub(super) fn next_tubes_query(name: &str) -> ServiceMessage {
    ServiceMessage::Query(Query::Tubes { after: name.to_owned(), most: LISTED_MAX })
}

/// Collects the names of tubes that have jobs. Returns the query for the next page if there may be
/// one.
fn collect_tube_names(names: &mut Vec<String>, tubes: &[Tube]) -> Option<ServiceMessage> {
    let listed = tubes.iter().filter(|tube| tube.jobs() > 0 && tube.name != SAMPLE_TUBE);
    names.extend(listed.map(|tube| tube.name.clone()));
    let is_full = tubes.len() as u64 >= LISTED_MAX;
    tubes.last().filter(|_| is_full).map(|last| next_tubes_query(&last.name))
}

/// Returns the tubes that have jobs or are in use on this member.
fn existing_tubes(names: Vec<String>, port: &Beanstalk) -> SortedSet<String> {
    names.into_iter().chain(port.shared.lock().tubes.keys().cloned()).collect()
}

fn write_line(out: &mut Vec<u8>, text: impl Display) {
    out.extend_from_slice(format!("{text}\r\n").as_bytes());
}

fn write_job(out: &mut Vec<u8>, status: &str, job: &Job) {
    let body = if job.key.is_empty() { &job.body } else { fingerprint::strip(&job.body) };
    write_line(out, format_args!("{status} {} {}", job.id, body.len()));
    out.extend_from_slice(body);
    out.extend_from_slice(b"\r\n");
}

fn write_yaml_document(out: &mut Vec<u8>, text: &str) {
    write_line(out, format_args!("OK {}\r\n{text}", text.len()));
}

/// Encodes `names` as a YAML list response.
pub(super) fn encode_list(names: &[String]) -> Vec<u8> {
    let mut text = "---\n".to_owned();
    names.iter().for_each(|name| write_field(&mut text, "-", name));
    let mut out = Vec::new();
    write_yaml_document(&mut out, &text);
    out
}

fn write_field(text: &mut String, key: &str, value: impl Display) {
    // Writing to a string cannot fail.
    writeln!(text, "{key} {value}").ok();
}

fn ms_to_seconds(ms: u64) -> u64 {
    ms / 1_000
}

fn format_job_stats(job: &Job) -> String {
    let state = match job.status {
        Status::Ready => "ready",
        Status::Delayed => "delayed",
        Status::Reserved => "reserved",
        Status::Buried => "buried",
        Status::Completed => "completed",
    };
    let mut text = "---\n".to_owned();
    write_field(&mut text, "id:", job.id);
    write_field(&mut text, "tube:", &job.tube);
    write_field(&mut text, "state:", state);
    let counts = &job.counts;
    for (key, value) in [
        ("pri:", job.priority.into()),
        ("age:", ms_to_seconds(job.age_ms)),
        ("delay:", ms_to_seconds(job.delay_ms)),
        ("ttr:", ms_to_seconds(job.lease_ms)),
        ("time-left:", ms_to_seconds(job.left_ms)),
        ("file:", 0),
        ("reserves:", counts.reserves.into()),
        ("timeouts:", counts.timeouts.into()),
        ("releases:", counts.releases.into()),
        ("buries:", counts.buries.into()),
        ("kicks:", counts.kicks.into()),
    ] {
        write_field(&mut text, key, value);
    }
    text
}

fn write_job_counts(text: &mut String, tube: &Tube) {
    for (state, count) in [
        ("urgent", tube.urgent),
        ("ready", tube.ready),
        ("reserved", tube.reserved),
        ("delayed", tube.delayed),
        ("buried", tube.buried),
    ] {
        write_field(text, &format!("current-jobs-{state}:"), count);
    }
}

fn format_tube_stats(tube: &Tube, users: TubeClients) -> String {
    let mut text = "---\n".to_owned();
    write_field(&mut text, "name:", &tube.name);
    write_job_counts(&mut text, tube);
    for (key, value) in [
        ("total-jobs:", tube.puts),
        ("current-using:", users.using),
        ("current-watching:", users.watching),
        ("current-waiting:", users.waiting),
        ("cmd-delete:", tube.deletes),
        ("cmd-pause-tube:", tube.pauses),
        ("pause:", ms_to_seconds(tube.pause_ms)),
        ("pause-time-left:", ms_to_seconds(tube.pause_left_ms)),
    ] {
        write_field(&mut text, key, value);
    }
    text
}

fn format_server_stats(total: &Tube, tubes: usize, port: &Beanstalk) -> String {
    let server = port.shared.lock();
    let mut text = "---\n".to_owned();
    write_job_counts(&mut text, total);
    for name in COUNTED_REQUESTS {
        let count = server.counts.get(name).copied().unwrap_or_default();
        write_field(&mut text, &format!("cmd-{name}:"), count);
    }
    for (key, value) in [
        ("job-timeouts:", total.timeouts),
        ("total-jobs:", total.puts),
        ("max-job-size:", port.limits.job_bytes.into()),
        ("current-tubes:", tubes as u64),
        ("current-connections:", server.connections),
        ("current-producers:", server.producers),
        ("current-workers:", server.workers),
        ("current-waiting:", server.waiting),
        ("total-connections:", server.total_connections),
        ("pid:", std::process::id().into()),
    ] {
        write_field(&mut text, key, value);
    }
    write_field(&mut text, "version:", format_args!("\"{VERSION}\""));
    let usage = getrusage(UsageWho::RUSAGE_SELF).ok();
    let times = [usage.map(|it| it.user_time()), usage.map(|it| it.system_time())];
    for (key, time) in ["rusage-utime:", "rusage-stime:"].into_iter().zip(times) {
        let (seconds, micros) = time.map_or((0, 0), |time| (time.tv_sec(), time.tv_usec()));
        write_field(&mut text, key, format_args!("{seconds}.{micros:06}"));
    }
    write_field(&mut text, "uptime:", port.started.elapsed().as_secs());
    // The Raft log replaces the binlog, so report the values for a disabled binlog.
    for name in ["oldest-index", "current-index", "records-migrated", "records-written", "max-size"]
    {
        write_field(&mut text, &format!("binlog-{name}:"), 0);
    }
    write_field(&mut text, "draining:", squall_cluster::drain::is_requested());
    // The id changes whenever the member restarts.
    let id = squall_node::hash_text(&format!("{} {:?}", std::process::id(), port.started));
    write_field(&mut text, "id:", format_args!("{id:016x}"));
    let host = nix::unistd::gethostname().unwrap_or_default();
    write_field(&mut text, "hostname:", format_args!("{:?}", host.to_string_lossy()));
    write_field(&mut text, "os:", format_args!("\"{}\"", std::env::consts::OS));
    write_field(&mut text, "platform:", format_args!("\"{}\"", std::env::consts::ARCH));
    write_field(&mut text, "squall-version:", format_args!("\"{}\"", env!("CARGO_PKG_VERSION")));
    text
}
