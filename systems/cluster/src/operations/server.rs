//! Serves operators' commands inside a member's process.

use std::io::ErrorKind;
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use squall_node::ActorId;
use squall_replica::control::{self, Control, GroupStatus, Response, Status};
use squall_tcp::{Channel, ClusterOverview, DiskCondition, Handle, MemberList, PeerReport};

use super::protocol::{
    ClusterReport, Error, GroupReport, MemberProblem, MembershipChange, Request, send_data,
    send_result,
};
use crate::run::monitoring::inspector::ReplicaHealth;
use crate::system::{Contents, Descriptor};

/// Maximum number of connections that are served at once. Further ones are closed.
const CONNECTIONS_MAX: usize = 16;
/// The interval and the maximum number of checks while a majority has yet to respond.
const POLL_INTERVAL: Duration = Duration::from_millis(5);
const POLLS_MAX: usize = 1_000;
/// Before a removal, each member has this long to show that it is still running.
const LIVENESS_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum size of a data frame. A larger piece is split.
const FRAME_BYTES: usize = 4 << 20;

struct Server {
    system: Descriptor,
    handle: Handle,
    contents: Arc<OnceLock<Box<dyn Contents>>>,
}

/// Serves operators on background threads until the member stops.
pub(crate) fn serve(
    system: &Descriptor,
    handle: Handle,
    contents: Arc<OnceLock<Box<dyn Contents>>>,
) {
    let operators = handle.accept_operator_connections();
    let server = Arc::new(Server { system: *system, handle, contents });
    thread::spawn(move || {
        for channel in operators.iter().filter(|_| Arc::strong_count(&server) <= CONNECTIONS_MAX) {
            let server = Arc::clone(&server);
            thread::spawn(move || server.serve(channel));
        }
    });
}

fn not_running_error() -> Error {
    Error::Unavailable("the member is starting or stopping".to_owned())
}

fn no_majority_error() -> Error {
    Error::Unavailable("a majority of the members did not respond".to_owned())
}

fn send_control_request(
    handle: &Handle,
    group: u16,
    request: control::Request,
) -> Result<Response, Error> {
    let control = handle.control(Control { group, request, response: None });
    Ok(control.and_then(|control| control.response).ok_or_else(not_running_error)??)
}

/// Returns the status of a member's groups, or `None` unless it is running.
pub(crate) fn query_status(handle: &Handle) -> Option<Status> {
    match send_control_request(handle, 0, control::Request::Status) {
        Ok(Response::Status(status)) => Some(status),
        _ => None,
    }
}

/// Returns the problem in a member's heartbeats.
fn detect_problem(member: &PeerReport) -> Option<MemberProblem> {
    match (member.disk, ReplicaHealth::from_peer_report(member)) {
        (DiskCondition::Stalled, _) => Some(MemberProblem::DiskStalled),
        (_, None) => member.silence.is_some().then_some(MemberProblem::Starting),
        (_, Some(replicas)) if replicas.is_recovering => Some(MemberProblem::Recovering),
        (_, Some(replicas)) if replicas.is_outvoted => Some(MemberProblem::Diverged),
        (disk, _) => (disk == DiskCondition::Full).then_some(MemberProblem::DiskFull),
    }
}

impl Server {
    fn serve(&self, mut channel: Channel) {
        while let Ok(request) = channel.receive() {
            let request = serde_json::from_slice(&request).map_err(Error::from);
            let result = request.and_then(|request| self.execute(request, &mut channel));
            if send_result(&mut channel, &result).is_err() {
                return;
            }
        }
    }

    fn execute(&self, request: Request, channel: &mut Channel) -> Result<Value, Error> {
        match request {
            Request::Report => {
                Ok(json!(self.build_report(query_status(&self.handle).unwrap_or_default())?))
            }
            Request::Change(change) => self.change_membership(&change).map(|list| json!(list)),
            Request::Export(group) => {
                let Response::Export(number) =
                    send_control_request(&self.handle, group, control::Request::BeginExport)?
                else {
                    return Err(not_running_error());
                };
                let result = self.export_group((group, number), channel);
                // This fails only if the export is already gone.
                send_control_request(&self.handle, group, control::Request::EndExport(number)).ok();
                result
            }
            Request::ExportContents => {
                let contents = self.contents.get().ok_or_else(not_running_error)?;
                match contents.export(&mut |record| send_data(channel, record)) {
                    Err(error) if error.kind() == ErrorKind::InvalidData => {
                        Err(Error::Refused(error.to_string()))
                    }
                    result => Ok(result.map(|()| Value::Null)?),
                }
            }
        }
    }

    fn build_report(&self, status: Status) -> Result<ClusterReport, Error> {
        let overview = self.handle.overview().ok_or_else(not_running_error)?;
        let ClusterOverview { list, me, is_connected, levels } = overview;
        let positions = |ids: &[ActorId]| ids.iter().map(|id| id.index()).collect();
        let group = |group: GroupStatus| GroupReport {
            leader: group.leader.map(ActorId::index),
            members: group.members.map(|it| (positions(&it.voters), positions(&it.learners))),
        };
        let (system, groups) = (self.system.name.to_owned(), status.groups.into_iter().map(group));
        let roll_call = self.handle.cluster_health().ok_or_else(not_running_error)?;
        let problems = roll_call.members.iter().map(detect_problem);
        let (groups, problems, cluster) = (groups.collect(), problems.collect(), roll_call.cluster);
        Ok(ClusterReport { system, list, me, is_connected, levels, groups, cluster, problems })
    }

    /// Returns the members that do not send anything from now on, although they are connected.
    fn find_unresponsive_members(&self) -> Result<Vec<usize>, Error> {
        let begun = Instant::now();
        loop {
            let elapsed = begun.elapsed();
            let members = self.handle.cluster_health().ok_or_else(not_running_error)?.members;
            let is_silent = |at: &usize| members[*at].silence.is_some_and(|it| it > elapsed);
            let silent: Vec<_> = (0..members.len()).filter(is_silent).collect();
            if silent.is_empty() || elapsed >= LIVENESS_TIMEOUT {
                return Ok(silent);
            }
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Proposes the changed list until a list with that change is committed, and spreads it.
    fn change_membership(&self, change: &MembershipChange) -> Result<MemberList, Error> {
        let is_departure = matches!(change, MembershipChange::Leave { .. });
        let silent = if is_departure { self.find_unresponsive_members()? } else { Vec::new() };
        let mut proposed = 0;
        for _ in 0..POLLS_MAX {
            let status = query_status(&self.handle).ok_or_else(not_running_error)?;
            let (committed, list) = status.member_list.clone();
            if committed < proposed {
                thread::sleep(POLL_INTERVAL);
                continue;
            }
            if committed > 0 {
                let stored = self.handle.adopt_member_list(serde_json::from_slice(&list)?);
                stored.ok_or_else(|| Error::Unavailable("cannot store the member list".into()))?;
            }
            let mut report = self.build_report(status)?;
            silent.iter().for_each(|at| report.is_connected[*at] = false);
            let is_leader = report.groups.first().is_some_and(|it| it.leader == Some(report.me));
            if report.list.version > committed || proposed == 0 && !is_leader {
                return Err(Error::Unavailable("the leader has changed".to_owned()));
            }
            let members_min = self.system.layout.map_or(1, |layout| layout.copies);
            let Some(list) = report.members_after_change(change, members_min)? else {
                return Ok(report.list);
            };
            match (change, self.contents.get()) {
                (MembershipChange::Remove { name }, _) => self.check_removable(&report, name)?,
                (MembershipChange::Leave { name }, Some(contents)) => {
                    let obstacle = contents.removal_obstacle(report.member_index(name)?, name)?;
                    obstacle.map_or(Ok(()), |text| Err(Error::Refused(text)))?;
                }
                _ => {}
            }
            proposed = list.version;
            send_control_request(
                &self.handle,
                0,
                control::Request::Propose(proposed, serde_json::to_vec(&list)?),
            )?;
        }
        Err(no_majority_error())
    }

    /// Checks that no group and no data depends on a member.
    fn check_removable(&self, report: &ClusterReport, name: &str) -> Result<(), Error> {
        let at = report.member_index(name)?;
        let has_it = |group: &&GroupReport| {
            let members = group.members.as_ref();
            members.is_none_or(|(voters, learners)| voters.contains(&at) || learners.contains(&at))
        };
        let text = match report.groups.iter().filter(has_it).count() {
            0 => match self.contents.get().map_or(Ok(None), |it| it.removal_progress(at, name))? {
                Some(progress) => progress,
                None => return Ok(()),
            },
            _ if report.groups.len() == 1 => format!("removing the vote of {name}"),
            count => format!("moving groups away from {name}: {count} left"),
        };
        Err(Error::InProgress(text))
    }

    fn export_group(
        &self,
        (group, number): (u16, u64),
        channel: &mut Channel,
    ) -> Result<Value, Error> {
        let (mut last, mut polls) = (control::EntryId::default(), 0..POLLS_MAX);
        loop {
            match send_control_request(&self.handle, group, control::Request::Export(number))? {
                Response::Pending => {
                    polls.next().ok_or_else(no_majority_error)?;
                    thread::sleep(POLL_INTERVAL);
                }
                Response::Piece(entry, bytes) => {
                    last = entry;
                    bytes.chunks(FRAME_BYTES).try_for_each(|part| send_data(channel, part))?;
                }
                _ => return Ok(json!([last.term.0, last.index.0])),
            }
        }
    }
}
