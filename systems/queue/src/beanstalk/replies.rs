//! Beanstalk responses, including the YAML documents for statistics and lists.

use std::collections::BTreeSet;
use std::fmt::{Display, Write};

use nix::sys::resource::{UsageWho, getrusage};
use squall_node::{Refusal, code};

use super::Beanstalk;
use super::server::{COUNTED, Users};
use super::session::Expected;
use crate::door::Word;
use crate::fingerprint;
use crate::{Answer, Job, LISTED_MAX, Query, Reason, Status, Tube};

/// The beanstalkd version whose protocol is implemented.
const VERSION: &str = "1.12";

/// Writes the response to `out`, or returns a follow-up request if more data is needed.
pub(super) fn say(
    expected: Expected,
    answer: Answer,
    port: &Beanstalk,
    out: &mut Vec<u8>,
) -> Option<(Expected, Word)> {
    match (expected, answer) {
        (Expected::Put, Answer::Put { id, .. }) => line(out, format_args!("INSERTED {id}")),
        (Expected::Reserved { .. }, Answer::Job(job)) => put_job(out, "RESERVED", &job),
        (Expected::Reserved { .. }, Answer::DeadlineSoon) => line(out, "DEADLINE_SOON"),
        (Expected::Kicked, Answer::Kicked(count)) => line(out, format_args!("KICKED {count}")),
        // The beanstalk protocol has no completed jobs.
        (Expected::Found | Expected::OfJob, Answer::Job(job))
            if job.status == Status::Completed =>
        {
            line(out, "NOT_FOUND");
        }
        (Expected::Found, Answer::Job(job)) => put_job(out, "FOUND", &job),
        (Expected::OfJob, Answer::Job(job)) => document(out, &of_job(&job)),
        (Expected::OfTube(name), Answer::Tube(tube)) => {
            let users = port.shared.lock().tubes.get(&name).copied();
            match users {
                None if tube.jobs() == 0 => line(out, "NOT_FOUND"),
                users => document(out, &of_tube(&tube, users.unwrap_or_default())),
            }
        }
        (Expected::Figures, Answer::Tube(total)) => {
            return Some((Expected::Count(total, Vec::new()), tubes_after("")));
        }
        (Expected::Count(total, mut names), Answer::Tubes(tubes)) => {
            if let Some(next) = gather(&mut names, &tubes) {
                return Some((Expected::Count(total, names), next));
            }
            document(out, &of_all(&total, existing(names, port).len(), port));
        }
        (Expected::Tubes(mut names), Answer::Tubes(tubes)) => {
            if let Some(next) = gather(&mut names, &tubes) {
                return Some((Expected::Tubes(names), next));
            }
            out.extend(list(&existing(names, port).into_iter().collect::<Vec<_>>()));
        }
        (Expected::Ended(_, said) | Expected::Done(said), _) => line(out, said),
        _ => line(out, "INTERNAL_ERROR"),
    }
    None
}

/// Writes the response to a refused request. A tube that is in use exists even if it has no jobs.
pub(super) fn refuse(expected: &Expected, refusal: &Refusal, port: &Beanstalk, out: &mut Vec<u8>) {
    if let Expected::OfTube(name) = expected
        && Reason::of(refusal) == Some(Reason::NotFound)
        && let Some(users) = port.shared.lock().tubes.get(name).copied()
    {
        return document(out, &of_tube(&Tube { name: name.clone(), ..Tube::default() }, users));
    }
    line(out, word(refusal));
}

/// Returns the beanstalk error code for a refusal.
fn word(refusal: &Refusal) -> &'static str {
    match Reason::of(refusal) {
        Some(Reason::NotFound | Reason::Stale) => "NOT_FOUND",
        Some(Reason::Full) => "OUT_OF_MEMORY",
        _ if refusal.text == squall_replica::OUT_OF_MEMORY => "OUT_OF_MEMORY",
        _ if refusal.code == code::NOT_YET => "TIMED_OUT",
        _ => "INTERNAL_ERROR",
    }
}

/// Returns a query for the tubes whose names sort after `name`.
pub(super) fn tubes_after(name: &str) -> Word {
    Word::Query(Query::Tubes { after: name.to_owned(), most: LISTED_MAX })
}

/// Collects the names of tubes that have jobs. Returns the query for the next page if there may be
/// one.
fn gather(names: &mut Vec<String>, tubes: &[Tube]) -> Option<Word> {
    names.extend(tubes.iter().filter(|tube| tube.jobs() > 0).map(|tube| tube.name.clone()));
    let is_full = tubes.len() as u64 >= LISTED_MAX;
    tubes.last().filter(|_| is_full).map(|last| tubes_after(&last.name))
}

/// Returns the tubes that have jobs or are in use on this member.
fn existing(names: Vec<String>, port: &Beanstalk) -> BTreeSet<String> {
    names.into_iter().chain(port.shared.lock().tubes.keys().cloned()).collect()
}

fn line(out: &mut Vec<u8>, text: impl Display) {
    out.extend_from_slice(format!("{text}\r\n").as_bytes());
}

fn put_job(out: &mut Vec<u8>, said: &str, job: &Job) {
    let body = if job.key.is_empty() { &job.body } else { fingerprint::strip(&job.body) };
    line(out, format_args!("{said} {} {}", job.id, body.len()));
    out.extend_from_slice(body);
    out.extend_from_slice(b"\r\n");
}

fn document(out: &mut Vec<u8>, text: &str) {
    line(out, format_args!("OK {}\r\n{text}", text.len()));
}

/// Encodes `names` as a YAML list response.
pub(super) fn list(names: &[String]) -> Vec<u8> {
    let mut text = "---\n".to_owned();
    names.iter().for_each(|name| put(&mut text, "-", name));
    let mut out = Vec::new();
    document(&mut out, &text);
    out
}

fn put(text: &mut String, key: &str, value: impl Display) {
    // Writing to a string cannot fail.
    writeln!(text, "{key} {value}").ok();
}

fn seconds(ms: u64) -> u64 {
    ms / 1_000
}

fn of_job(job: &Job) -> String {
    let state = match job.status {
        Status::Ready => "ready",
        Status::Delayed => "delayed",
        Status::Reserved => "reserved",
        Status::Buried => "buried",
        Status::Completed => "completed",
    };
    let mut text = "---\n".to_owned();
    put(&mut text, "id:", job.id);
    put(&mut text, "tube:", &job.tube);
    put(&mut text, "state:", state);
    let counts = &job.counts;
    for (key, value) in [
        ("pri:", job.priority.into()),
        ("age:", seconds(job.age_ms)),
        ("delay:", seconds(job.delay_ms)),
        ("ttr:", seconds(job.lease_ms)),
        ("time-left:", seconds(job.left_ms)),
        ("file:", 0),
        ("reserves:", counts.reserves.into()),
        ("timeouts:", counts.timeouts.into()),
        ("releases:", counts.releases.into()),
        ("buries:", counts.buries.into()),
        ("kicks:", counts.kicks.into()),
    ] {
        put(&mut text, key, value);
    }
    text
}

fn put_jobs(text: &mut String, tube: &Tube) {
    for (state, count) in [
        ("urgent", tube.urgent),
        ("ready", tube.ready),
        ("reserved", tube.reserved),
        ("delayed", tube.delayed),
        ("buried", tube.buried),
    ] {
        put(text, &format!("current-jobs-{state}:"), count);
    }
}

fn of_tube(tube: &Tube, users: Users) -> String {
    let mut text = "---\n".to_owned();
    put(&mut text, "name:", &tube.name);
    put_jobs(&mut text, tube);
    for (key, value) in [
        ("total-jobs:", tube.puts),
        ("current-using:", users.using),
        ("current-watching:", users.watching),
        ("current-waiting:", users.waiting),
        ("cmd-delete:", tube.deletes),
        ("cmd-pause-tube:", tube.pauses),
        ("pause:", seconds(tube.pause_ms)),
        ("pause-time-left:", seconds(tube.pause_left_ms)),
    ] {
        put(&mut text, key, value);
    }
    text
}

fn of_all(total: &Tube, tubes: usize, port: &Beanstalk) -> String {
    let server = port.shared.lock();
    let mut text = "---\n".to_owned();
    put_jobs(&mut text, total);
    for name in COUNTED {
        let count = server.counts.get(name).copied().unwrap_or_default();
        put(&mut text, &format!("cmd-{name}:"), count);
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
        ("total-connections:", server.connections_ever),
        ("pid:", std::process::id().into()),
    ] {
        put(&mut text, key, value);
    }
    put(&mut text, "version:", format_args!("\"{VERSION}\""));
    let usage = getrusage(UsageWho::RUSAGE_SELF).ok();
    let times = [usage.map(|it| it.user_time()), usage.map(|it| it.system_time())];
    for (key, time) in ["rusage-utime:", "rusage-stime:"].into_iter().zip(times) {
        let (seconds, micros) = time.map_or((0, 0), |time| (time.tv_sec(), time.tv_usec()));
        put(&mut text, key, format_args!("{seconds}.{micros:06}"));
    }
    put(&mut text, "uptime:", port.began.elapsed().as_secs());
    // The Raft log replaces the binlog, so report the values for a disabled binlog.
    for name in ["oldest-index", "current-index", "records-migrated", "records-written", "max-size"]
    {
        put(&mut text, &format!("binlog-{name}:"), 0);
    }
    put(&mut text, "draining:", false);
    // The id changes whenever the member restarts.
    let id = squall_node::hash_text(&format!("{} {:?}", std::process::id(), port.began));
    put(&mut text, "id:", format_args!("{id:016x}"));
    let host = nix::unistd::gethostname().unwrap_or_default();
    put(&mut text, "hostname:", format_args!("{:?}", host.to_string_lossy()));
    put(&mut text, "os:", format_args!("\"{}\"", std::env::consts::OS));
    put(&mut text, "platform:", format_args!("\"{}\"", std::env::consts::ARCH));
    put(&mut text, "squall-version:", format_args!("\"{}\"", env!("CARGO_PKG_VERSION")));
    text
}
