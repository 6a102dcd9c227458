//! The queue beside beanstalkd, by the example `cycles` of squall-queue.

use super::beside::Beside;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::number_at;

static BESIDE: Beside = Beside::new("squall-queue", "cycles", ["1", "3"]);

/// One member, 64 clients.
pub(super) fn alone(effort: Effort) -> Result<Figure, Error> {
    figure(effort, "alone")
}

/// One member, one client.
pub(super) fn one_client(effort: Effort) -> Result<Figure, Error> {
    figure(effort, "alone_one_client")
}

/// Three members, 64 clients.
pub(super) fn three(effort: Effort) -> Result<Figure, Error> {
    figure(effort, "three")
}

/// A million jobs that wait: their memory.
pub(super) fn memory(effort: Effort) -> Result<Figure, Error> {
    let (said, load) = BESIDE.said(effort)?;
    let [ours, theirs] = [1, 2].map(|at| said["memory"][at].to_string());
    let note = format!("{ours} bytes a job, beanstalkd {theirs}; {load}");
    Ok(Figure { value: number_at(&said, "/memory/0")?, note })
}

/// Cycles beside a million waiting jobs and beside a tenth of them.
pub(super) fn crowd(effort: Effort) -> Result<Figure, Error> {
    let (said, load) = BESIDE.said(effort)?;
    let theirs = &said["crowd"][1];
    let note = format!("64 clients on one member; beanstalkd {theirs}; median of 5 pairs; {load}");
    Ok(Figure { value: number_at(&said, "/crowd/0")?, note })
}

fn figure(effort: Effort, name: &str) -> Result<Figure, Error> {
    let (said, load) = BESIDE.said(effort)?;
    let [ours, theirs] = [1, 2].map(|at| said[name][at].to_string());
    let note = format!("{ours} cycles/s, beanstalkd {theirs}; median of 5 pairs; {load}");
    Ok(Figure { value: number_at(&said, &format!("/{name}/0"))?, note })
}
