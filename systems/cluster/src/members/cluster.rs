//! The state of the cluster: controls the member processes and tracks the status that they report.

use std::collections::BTreeMap;
use std::process::ExitStatus;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use serde_json::{Map, Value, json};
use squall_view::{SentenceKind, Wording};

use super::cuts::{CutChange, Cuts};
use super::event_log::EventLog;
use super::final_check::FinalCheck;
use super::process::{Incarnation, Launch, Process, ProcessEvent};
use super::worker::Worker;
use crate::channel::{self, StatusReport};
use squall_page::{PollRequest, PollResponse};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;
use squall_terminal::{drain, stop};

/// A page that has not polled for this long is considered closed.
const PAGE_IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// How often members are polled for their status, with and without an open page.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The fields that are recorded even while no page is open. They identify the leader.
const LEADER_FIELDS: [&str; 3] = ["role", "term", "leader"];
/// The lifecycle state of a member that has never been started.
const ABSENT: &str = "absent";
/// How long the distribution of group leaders must be stable before it is reported.
const DISTRIBUTION_SETTLE_TIME: Duration = Duration::from_secs(2);

/// The number of group replicas on each member.
type ReplicaCounts = BTreeMap<String, u64>;

/// Describes how many replicas have moved between members. Returns an empty string if none have, or
/// if `before` is empty.
fn describe_replica_moves(before: &ReplicaCounts, now: &ReplicaCounts) -> String {
    let new =
        |(name, count): (&String, &u64)| count.saturating_sub(*before.get(name).unwrap_or(&0));
    let (moved, all): (u64, u64) = (now.iter().map(new).sum(), now.values().sum());
    if before.is_empty() || moved == 0 {
        return String::new();
    }
    format!(" {moved} of {all} copies have moved, holding {} % of the keys.", moved * 100 / all)
}

/// The members, workers and cut links of a local cluster.
#[derive(Debug)]
pub struct Cluster {
    /// The members' names.
    pub names: Vec<String>,
    pub(super) members: Vec<Member>,
    /// The workers that process a queue's tasks.
    pub(super) workers: Vec<Worker>,
    /// The name and latest data of the system's own panel.
    pub(super) panel: Option<(&'static str, Value)>,
    /// Whether no member has provided the panel's data when last asked.
    pub(super) is_panel_stale: bool,
    cuts: Cuts,
    pub(super) event_log: EventLog,
    /// The verdict on the responses that clients have received.
    pub verdict: Value,
    /// The last `finish`. `None` if there was none, or if the load has resumed since.
    pub(super) final_check: Option<FinalCheck>,
    events: Sender<ProcessEvent>,
    /// When a page last polled, and when the members were last polled.
    page_polled_at: Option<Instant>,
    members_polled_at: Option<Instant>,
    /// Whether startup is complete. During startup, a member that exits prints its own error, and
    /// the others are stopped.
    pub(super) has_started: bool,
    is_shutting_down: bool,
    /// Whether drain mode has been passed on to the members.
    is_draining: bool,
    /// The current distribution of leaders and replicas, and when it last changed if it has not
    /// been reported yet.
    distribution: ((String, ReplicaCounts), Option<Instant>),
    /// The distribution of replicas at the last report.
    reported_replica_counts: ReplicaCounts,
    /// The highest exit code of any member that exited on its own.
    max_exit_code: u8,
}

/// A member's process and its last known status.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) launch: Launch,
    process: Option<Process>,
    /// The number of times that it has been started.
    incarnation_count: u64,
    /// Whether it is down on purpose: killed by the user, or not yet started.
    was_killed: bool,
    /// Whether a status request is outstanding.
    is_status_pending: bool,
    /// The last status that the current incarnation reported.
    last_status: Option<StatusReport>,
    /// The view of its node that pages already have.
    published_view: Map<String, Value>,
}

impl Member {
    /// Creates a member that has not been started yet.
    fn new(launch: Launch) -> Self {
        let (process, last_status, published_view) = (None, None, Map::new());
        let was_killed = launch.is_later;
        Self {
            launch,
            process,
            incarnation_count: 0,
            was_killed,
            is_status_pending: false,
            last_status,
            published_view,
        }
    }

    /// Returns whether the member is paused, or `None` if it is not running.
    pub(super) fn is_paused(&self) -> Option<bool> {
        self.process.as_ref().map(|process| process.is_paused)
    }

    /// Returns whether the member is down unexpectedly.
    const fn has_failed(&self) -> bool {
        self.process.is_none() && !self.was_killed
    }

    /// Returns whether the member has never been started.
    pub(super) const fn is_unstarted(&self) -> bool {
        self.incarnation_count == 0
    }

    /// Returns the last view that the member's node reported.
    pub(super) fn node_view(&self) -> Option<&Map<String, Value>> {
        self.last_status.as_ref().map(|status| &status.node)
    }

    /// Returns the fields that changed since pages were last updated. Removed fields are null.
    fn changed_view_fields(&self) -> Map<String, Value> {
        let nothing = Map::new();
        let node = self.node_view().unwrap_or(&nothing);
        let gone = self.published_view.keys().filter(|name| !node.contains_key(*name));
        let gone = gone.map(|name| (name.clone(), Value::Null));
        let new = node.iter().filter(|(name, value)| self.published_view.get(*name) != Some(value));
        gone.chain(new.map(|(name, value)| (name.clone(), value.clone()))).collect()
    }
}

impl Cluster {
    /// Returns whether the cluster was started with demo workers.
    #[must_use]
    pub const fn has_workers(&self) -> bool {
        !self.workers.is_empty()
    }

    /// Returns the address of each member's first listener.
    #[must_use]
    pub fn addresses(&self) -> Vec<std::net::SocketAddr> {
        self.members.iter().map(|member| member.launch.clients).collect()
    }

    /// Adds a sentence to the event list and the terminal.
    pub fn report(&mut self, tone: SentenceKind, text: &str) {
        self.event_log.add_sentence(tone, text);
    }

    /// Starts all members.
    pub(super) fn start(
        launches: Vec<Launch>,
        wording: Wording,
        events: Sender<ProcessEvent>,
    ) -> Result<Self, Failure> {
        let names: Vec<_> = launches.iter().map(|launch| launch.name.clone()).collect();
        let mut cluster = Self {
            members: launches.into_iter().map(Member::new).collect(),
            workers: Vec::new(),
            panel: None,
            is_panel_stale: false,
            cuts: Cuts::default(),
            event_log: EventLog::new(&names, wording),
            names,
            verdict: json!({
                "word": "not exercised",
                "counts": {"acknowledged": 0, "refused": 0, "unknown": 0, "lost": 0},
                "load": 0,
            }),
            final_check: None,
            events,
            page_polled_at: None,
            members_polled_at: None,
            has_started: false,
            is_shutting_down: false,
            is_draining: false,
            distribution: Default::default(),
            reported_replica_counts: ReplicaCounts::new(),
            max_exit_code: 0,
        };
        for at in 0..cluster.members.len() {
            if cluster.members[at].launch.is_later {
                cluster.event_log.record_lifecycle(&cluster.names[at], 0, ABSENT, None);
                continue;
            }
            cluster.start_member(at).map_err(|error| Failure::environment(error.to_string()))?;
        }
        Ok(cluster)
    }

    // Controlling members.

    /// Starts a member that is not running.
    pub(super) fn start_member(&mut self, at: usize) -> std::io::Result<()> {
        let member = &mut self.members[at];
        let incarnation = Incarnation { member: at, number: member.incarnation_count };
        let deaf_to = self.cuts.blocked_senders(&member.launch.name);
        let mut process = Process::start(&member.launch, &deaf_to, incarnation, &self.events)?;
        if self.is_draining {
            process.write_line(channel::DRAIN_COMMAND);
        }
        member.process = Some(process);
        member.incarnation_count += 1;
        (member.was_killed, member.is_status_pending) = (false, false);
        (member.last_status, member.published_view) = (None, Map::new());
        self.event_log.record_lifecycle(&self.names[at], incarnation.number, "start", None);
        Ok(())
    }

    /// Passes this process's drain mode on to the members, once.
    pub(super) fn forward_drain_request(&mut self) {
        if self.is_draining || !drain::is_requested() {
            return;
        }

        self.is_draining = true;
        for process in self.members.iter_mut().filter_map(|member| member.process.as_mut()) {
            process.write_line(channel::DRAIN_COMMAND);
        }
        self.report(SentenceKind::Fault, "The members are draining: they refuse new tasks.");
    }

    /// Kills a member. Returns `false` if it is not running.
    pub(super) fn kill(&mut self, at: usize) -> std::io::Result<bool> {
        let member = &mut self.members[at];
        let Some(process) = member.process.take() else { return Ok(false) };
        process.kill()?;
        member.was_killed = true;
        self.event_log.record_lifecycle(
            &self.names[at],
            member.incarnation_count - 1,
            "kill",
            None,
        );
        Ok(true)
    }

    /// Pauses or resumes a member. Returns `false` if it is down or already in that state.
    pub(super) fn set_paused(&mut self, at: usize, is_paused: bool) -> std::io::Result<bool> {
        let member = &mut self.members[at];
        let process = member.process.as_mut().filter(|process| process.is_paused != is_paused);
        let Some(process) = process else { return Ok(false) };
        process.set_paused(is_paused)?;
        let what = if is_paused { "pause" } else { "resume" };
        self.event_log.record_lifecycle(&self.names[at], member.incarnation_count - 1, what, None);
        self.send_blocked_peers();
        Ok(true)
    }

    /// Changes which links are cut.
    pub(super) fn change_cuts(
        &mut self,
        change: impl FnOnce(&mut Cuts, &[String]) -> Vec<CutChange>,
    ) {
        for change in change(&mut self.cuts, &self.names) {
            self.event_log.record_cut(&change);
        }
        self.send_blocked_peers();
    }

    /// Sends each member the list of peers to ignore. A paused member receives it on resuming.
    fn send_blocked_peers(&mut self) {
        for Member { launch, process, .. } in &mut self.members {
            if let Some(process) = process.as_mut().filter(|process| !process.is_paused) {
                process.write_line(&channel::block_peers_command(
                    &self.cuts.blocked_senders(&launch.name),
                ));
            }
        }
    }

    /// Asks all members to shut down. Returns whether all have exited.
    pub(super) fn request_exit(&mut self) -> bool {
        self.is_shutting_down = true;
        self.workers.clear();
        let running = self.members.iter_mut().filter_map(|member| member.process.as_mut());
        running.map(Process::request_exit).count() == 0
    }

    // Querying status.

    /// Returns the highest exit code if all members have exited unexpectedly.
    pub(super) fn failure_exit_code(&self) -> Option<u8> {
        self.members.iter().all(Member::has_failed).then_some(self.max_exit_code)
    }

    /// Returns the highest exit code so far.
    pub(super) const fn max_exit_code(&self) -> u8 {
        self.max_exit_code
    }

    /// Returns whether every started member has reported its status, which means that its ports are
    /// open.
    pub(super) fn are_ports_open(&self) -> bool {
        self.members.iter().all(|member| member.last_status.is_some() || member.was_killed)
    }

    /// Returns whether any member is down unexpectedly.
    pub(super) fn has_failed_member(&self) -> bool {
        self.members.iter().any(Member::has_failed)
    }

    /// Returns whether a member is running or paused.
    pub(super) fn is_alive(&self, at: usize) -> bool {
        self.members[at].process.is_some()
    }

    /// Lists the cut links in command syntax, such as `n1>n3`.
    pub(super) fn cut_link_names(&self) -> Vec<String> {
        let unheard = |name: &String| {
            let from = self.cuts.blocked_senders(name).into_iter();
            from.map(|from| format!("{from}>{name}")).collect::<Vec<_>>()
        };
        self.names.iter().flat_map(unheard).collect()
    }

    /// Returns the leader and its term, according to the running members.
    pub(super) fn leader(&self) -> Option<(&str, u64)> {
        let term = |member: &Member| {
            let node = member.process.as_ref().and(member.node_view())?;
            let leads = node.get("role").is_some_and(|role| role == "leader");
            leads.then(|| node.get("term").and_then(Value::as_u64)).flatten()
        };
        let leaders = self.members.iter().filter_map(|it| Some((&*it.launch.name, term(it)?)));
        leaders.max_by_key(|(_, term)| *term)
    }

    /// Describes how many groups each member leads, if the system is sharded and every group has a
    /// leader.
    pub(super) fn describe_leader_distribution(&self) -> Option<String> {
        // The field has the form `3 of 12`.
        let led = |member: &Member| {
            let (led, groups) = member.node_view()?.get("leads")?.as_str()?.split_once(" of ")?;
            Some((led.parse::<u64>().ok()?, groups.parse::<u64>().ok()?))
        };
        let running = self.members.iter().filter(|member| member.process.is_some());
        let led: Vec<_> =
            running.filter_map(|member| Some((&member.launch.name, led(member)?))).collect();
        let (_, (_, groups)) = led.first()?;
        let shares = led.iter().map(|(name, (count, _))| format!("{name} {count}"));
        let shares = shares.collect::<Vec<_>>().join(", ");
        let is_complete = led.iter().map(|(_, (count, _))| count).sum::<u64>() == *groups;
        is_complete.then(|| format!("Groups led by each member: {shares}."))
    }

    /// Returns the current number of replicas per member. A member that is down keeps its last
    /// count.
    fn replica_counts(&self) -> ReplicaCounts {
        let running = self.members.iter().filter(|member| member.process.is_some());
        let count = |member: &Member| member.node_view()?.get("copies")?.as_u64();
        let now = running.filter_map(|it| Some((it.launch.name.clone(), count(it)?)));
        self.reported_replica_counts.clone().into_iter().chain(now).collect()
    }

    /// Reports the distribution of leaders and any moved replicas, once a change has settled.
    fn report_rebalancing(&mut self) {
        let Some(shares) = self.describe_leader_distribution() else { return };
        let now = (shares, self.replica_counts());
        // Record the initial distribution early, since a new member may start before it is
        // reported.
        let running = self.members.iter().filter(|member| member.process.is_some()).count();
        if self.reported_replica_counts.is_empty()
            && now.1.values().filter(|count| **count > 0).count() == running
        {
            self.reported_replica_counts = now.1.clone();
        }
        let (last, since) = &mut self.distribution;
        if *last != now {
            (*last, *since) = (now, Some(Instant::now()));
        } else if since.take_if(|since| since.elapsed() >= DISTRIBUTION_SETTLE_TIME).is_some() {
            let (shares, copies) = now;
            let text = format!(
                "{shares}{}",
                describe_replica_moves(&self.reported_replica_counts, &copies)
            );
            self.event_log.add_sentence(SentenceKind::Phase, &text);
            self.reported_replica_counts = copies;
        }
    }

    /// Polls the members for their status if due. Also truncates an overlong event log, whether or
    /// not a page is open.
    pub(super) fn maybe_poll_status(&mut self) {
        let every = if self.is_watched() { POLL_INTERVAL } else { IDLE_POLL_INTERVAL };
        if self.members_polled_at.is_some_and(|at| at.elapsed() < every) {
            return;
        }
        self.members_polled_at = Some(Instant::now());
        self.maybe_compact_log();
        self.report_rebalancing();
        for worker in &mut self.workers {
            if let Some(status) = worker.take_exit_status() {
                let text = format!("{} exited: {status}.", worker.name());
                self.event_log.add_sentence(SentenceKind::Fault, &text);
            }
        }
        for Member { process, is_status_pending, .. } in &mut self.members {
            let process =
                process.as_mut().filter(|process| !process.is_paused && !*is_status_pending);
            if let Some(process) = process {
                process.write_line(channel::STATUS_COMMAND);
                *is_status_pending = true;
            }
        }
    }

    /// Returns whether a page is open.
    #[must_use]
    pub fn is_watched(&self) -> bool {
        self.page_polled_at.is_some_and(|at| at.elapsed() < PAGE_IDLE_TIMEOUT)
    }

    /// Handles an event from a member's process. Events from earlier incarnations are ignored.
    pub(super) fn handle_event(&mut self, event: ProcessEvent) {
        let (ProcessEvent::Output(incarnation, _) | ProcessEvent::Exited(incarnation, _)) = event;
        let member = &mut self.members[incarnation.member];
        if member.incarnation_count != incarnation.number + 1 || member.process.is_none() {
            return;
        }
        match event {
            ProcessEvent::Output(_, line) => {
                member.is_status_pending = false;
                if let Ok(report) = serde_json::from_str(&line) {
                    self.handle_status(incarnation.member, report);
                }
            }
            ProcessEvent::Exited(_, last) => {
                let status = member.process.take().map(|mut process| process.wait());
                if let Some(Ok(status)) = status {
                    self.handle_exit(incarnation.member, status, &last);
                }
            }
        }
    }

    fn handle_status(&mut self, at: usize, status: StatusReport) {
        let (is_watched, member) = (self.is_watched(), &mut self.members[at]);
        let before = member.last_status.replace(status);
        let sent = member.last_status.iter().flat_map(|status| &status.sent).filter(|_| is_watched);
        for (to, count) in sent {
            let known = before.as_ref().and_then(|status| status.sent.get(to)).copied();
            let new = count.saturating_sub(known.unwrap_or(0));
            if new > 0 {
                self.event_log.record_message_count(&self.names[at], to, new);
            }
        }
        let news = member.changed_view_fields();
        let matters = |name: &String| is_watched || LEADER_FIELDS.contains(&name.as_str());
        if news.keys().any(matters) {
            self.event_log.record_view(&self.names[at], &news);
            member.published_view = member.node_view().cloned().unwrap_or_default();
        }
    }

    fn handle_exit(&mut self, at: usize, status: ExitStatus, last: &str) {
        if self.is_shutting_down || stop::is_requested() {
            return;
        }
        let code = status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(74);
        self.max_exit_code = self.max_exit_code.max(code);
        if !self.has_started {
            return;
        }
        let name = &self.names[at];
        print_stderr(&format!("{name} exited: {status}"));
        // A member that exits on its own prints the reason; for a killed one, use the exit status.
        let why = last.strip_prefix("squall: ").map_or_else(|| status.to_string(), str::to_owned);
        self.event_log.record_lifecycle(
            name,
            self.members[at].incarnation_count - 1,
            "exit",
            Some(&why),
        );
    }

    /// Returns everything that has happened since the page last polled.
    pub(super) fn poll_updates(&mut self, request: PollRequest) -> PollResponse {
        self.page_polled_at = Some(Instant::now());
        let mut verdict = self.verdict.clone();
        if let Some(check) = &self.final_check {
            verdict["finished"] = check.to_json();
        }
        verdict["stale"] = self.is_panel_stale.into();
        if let Some((name, data)) = &self.panel {
            verdict[*name] = data.clone();
            if data.is_object() && !self.workers.is_empty() {
                verdict[*name]["workers"] = self.workers.iter().map(Worker::to_json).collect();
            }
        }
        self.event_log.poll_updates(request, verdict)
    }

    /// Replaces an overlong event log with a snapshot of the current state.
    fn maybe_compact_log(&mut self) {
        if !self.event_log.needs_truncation() {
            return;
        }
        let Self { event_log, members, cuts, names, .. } = self;
        event_log.reset(|event_log| {
            for Member {
                launch: Launch { name, .. },
                process,
                incarnation_count,
                published_view,
                ..
            } in members
            {
                let what = match (process.is_some(), *incarnation_count) {
                    (true, _) => "start",
                    (false, 0) => ABSENT,
                    (false, _) => "kill",
                };
                event_log.record_lifecycle(name, incarnation_count.saturating_sub(1), what, None);
                if process.as_ref().is_some_and(|process| process.is_paused) {
                    event_log.record_lifecycle(name, *incarnation_count - 1, "pause", None);
                }
                event_log.record_view(name, published_view);
            }
            cuts.active_cuts(names).iter().for_each(|cut| event_log.record_cut(cut));
        });
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_story_that_is_too_long_begins_again_while_no_page_is_open() {
        let mut cluster = Cluster::start(Vec::new(), |_, _| None, mpsc::channel().0)
            .expect("an empty cluster always starts");
        while !cluster.event_log.needs_truncation() {
            cluster.event_log.record_message_count("n1", "n2", 1);
        }
        cluster.maybe_poll_status();
        assert!(!cluster.event_log.needs_truncation());
    }
}
