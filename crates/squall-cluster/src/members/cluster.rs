//! The state of the cluster: controls the member processes and tracks the status that they report.

use std::collections::BTreeMap;
use std::process::ExitStatus;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use serde_json::{Map, Value, json};
use squall_view::{Tone, Wording};

use super::cuts::{Change, Cuts};
use super::process::{Event, Launch, Life, Process};
use super::story::EventLog;
use super::worker::Worker;
use crate::channel::{self, Told};
use squall_page::{Ask, Look};
use squall_terminal::exit::Failure;
use squall_terminal::out::remark;
use squall_terminal::stop;

/// A page that has not polled for this long is considered closed.
const WATCHED_FOR: Duration = Duration::from_secs(1);
/// How often members are polled for their status, with and without an open page.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The fields that are recorded even while no page is open. They identify the leader.
const LEADER_FIELDS: [&str; 3] = ["role", "term", "leader"];
/// The lifecycle state of a member that has never been started.
const ABSENT: &str = "absent";
/// How long the distribution of group leaders must be stable before it is reported.
const SHARED_AFTER: Duration = Duration::from_secs(2);

/// The number of group replicas on each member.
type Copies = BTreeMap<String, u64>;

/// Describes how many replicas have moved between members. Returns an empty string if none have, or
/// if `before` is empty.
fn moved(before: &Copies, now: &Copies) -> String {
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
    cuts: Cuts,
    pub(super) story: EventLog,
    /// The verdict on the responses that clients have received.
    pub verdict: Value,
    /// The result of the last `finish` in the page's format: `{"word":"held","text":"280 writes
    /// …"}`. `None` if there was none, or if the load has resumed since.
    pub(super) finished: Option<Value>,
    events: Sender<Event>,
    /// When a page last polled, and when the members were last polled.
    watched: Option<Instant>,
    asked: Option<Instant>,
    /// Whether startup is complete. During startup, a member that exits prints its own error, and
    /// the others are stopped.
    pub(super) has_begun: bool,
    is_ending: bool,
    /// The current distribution of leaders and replicas, and when it last changed if it has not
    /// been reported yet.
    shared: ((String, Copies), Option<Instant>),
    /// The distribution of replicas at the last report.
    copies: Copies,
    /// The highest exit code of any member that exited on its own.
    worst: u8,
}

/// A member's process and its last known status.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) launch: Launch,
    process: Option<Process>,
    /// The number of times that it has been started.
    lives: u64,
    /// Whether it is down on purpose: killed by the user, or not yet started.
    was_killed: bool,
    /// Whether a status request is outstanding.
    is_asked: bool,
    /// The last status that the current incarnation reported.
    told: Option<Told>,
    /// The view of its node that pages already have.
    shown: Map<String, Value>,
}

impl Member {
    /// Creates a member that has not been started yet.
    fn new(launch: Launch) -> Self {
        let (process, told, shown) = (None, None, Map::new());
        let was_killed = launch.is_later;
        Self { launch, process, lives: 0, was_killed, is_asked: false, told, shown }
    }

    /// Returns whether the member is paused, or `None` if it is not running.
    pub(super) fn is_paused(&self) -> Option<bool> {
        self.process.as_ref().map(|process| process.is_paused)
    }

    /// Returns whether the member is down unexpectedly.
    const fn is_lost(&self) -> bool {
        self.process.is_none() && !self.was_killed
    }

    /// Returns whether the member has never been started.
    pub(super) const fn is_absent(&self) -> bool {
        self.lives == 0
    }

    /// Returns the last view that the member's node reported.
    pub(super) fn node(&self) -> Option<&Map<String, Value>> {
        self.told.as_ref().map(|told| &told.node)
    }

    /// Returns the fields that changed since pages were last updated. Removed fields are null.
    fn news(&self) -> Map<String, Value> {
        let nothing = Map::new();
        let node = self.node().unwrap_or(&nothing);
        let gone = self.shown.keys().filter(|name| !node.contains_key(*name));
        let gone = gone.map(|name| (name.clone(), Value::Null));
        let new = node.iter().filter(|(name, value)| self.shown.get(*name) != Some(value));
        gone.chain(new.map(|(name, value)| (name.clone(), value.clone()))).collect()
    }
}

impl Cluster {
    /// Returns the address of each member's first listener.
    #[must_use]
    pub fn addresses(&self) -> Vec<std::net::SocketAddr> {
        self.members.iter().map(|member| member.launch.clients).collect()
    }

    /// Adds a sentence to the event list and the terminal.
    pub fn report(&mut self, tone: Tone, text: &str) {
        self.story.say(tone, text);
    }

    /// Starts all members.
    pub(super) fn start(
        launches: Vec<Launch>,
        wording: Wording,
        events: Sender<Event>,
    ) -> Result<Self, Failure> {
        let names: Vec<_> = launches.iter().map(|launch| launch.name.clone()).collect();
        let mut cluster = Self {
            members: launches.into_iter().map(Member::new).collect(),
            workers: Vec::new(),
            panel: None,
            cuts: Cuts::default(),
            story: EventLog::new(&names, wording),
            names,
            verdict: json!({
                "word": "not exercised",
                "counts": {"acknowledged": 0, "refused": 0, "unknown": 0, "lost": 0},
                "load": 0,
            }),
            finished: None,
            events,
            watched: None,
            asked: None,
            has_begun: false,
            is_ending: false,
            shared: Default::default(),
            copies: Copies::new(),
            worst: 0,
        };
        for at in 0..cluster.members.len() {
            if cluster.members[at].launch.is_later {
                cluster.story.life(&cluster.names[at], 0, ABSENT, None);
                continue;
            }
            cluster.begin(at).map_err(|error| Failure::environment(error.to_string()))?;
        }
        Ok(cluster)
    }

    // Controlling members.

    /// Starts a member that is not running.
    pub(super) fn begin(&mut self, at: usize) -> std::io::Result<()> {
        let member = &mut self.members[at];
        let life = Life { member: at, number: member.lives };
        let deaf_to = self.cuts.blocked_senders(&member.launch.name);
        member.process = Some(Process::start(&member.launch, &deaf_to, life, &self.events)?);
        member.lives += 1;
        (member.was_killed, member.is_asked) = (false, false);
        (member.told, member.shown) = (None, Map::new());
        self.story.life(&self.names[at], life.number, "start", None);
        Ok(())
    }

    /// Kills a member. Returns `false` if it is not running.
    pub(super) fn kill(&mut self, at: usize) -> std::io::Result<bool> {
        let member = &mut self.members[at];
        let Some(process) = member.process.take() else { return Ok(false) };
        process.kill()?;
        member.was_killed = true;
        self.story.life(&self.names[at], member.lives - 1, "kill", None);
        Ok(true)
    }

    /// Pauses or resumes a member. Returns `false` if it is down or already in that state.
    pub(super) fn pause(&mut self, at: usize, is_paused: bool) -> std::io::Result<bool> {
        let member = &mut self.members[at];
        let process = member.process.as_mut().filter(|process| process.is_paused != is_paused);
        let Some(process) = process else { return Ok(false) };
        process.pause(is_paused)?;
        let what = if is_paused { "pause" } else { "resume" };
        self.story.life(&self.names[at], member.lives - 1, what, None);
        self.send_cuts();
        Ok(true)
    }

    /// Changes which links are cut.
    pub(super) fn change_cuts(&mut self, change: impl FnOnce(&mut Cuts, &[String]) -> Vec<Change>) {
        for change in change(&mut self.cuts, &self.names) {
            self.story.cut(&change);
        }
        self.send_cuts();
    }

    /// Sends each member the list of peers to ignore. A paused member receives it on resuming.
    fn send_cuts(&mut self) {
        for Member { launch, process, .. } in &mut self.members {
            if let Some(process) = process.as_mut().filter(|process| !process.is_paused) {
                process.tell(&channel::deafen(&self.cuts.blocked_senders(&launch.name)));
            }
        }
    }

    /// Asks all members to shut down. Returns whether all have exited.
    pub(super) fn request_exit(&mut self) -> bool {
        self.is_ending = true;
        self.workers.clear();
        let running = self.members.iter_mut().filter_map(|member| member.process.as_mut());
        running.map(Process::request_exit).count() == 0
    }

    // Querying status.

    /// Returns the highest exit code if all members have exited unexpectedly.
    pub(super) fn failure(&self) -> Option<u8> {
        self.members.iter().all(Member::is_lost).then_some(self.worst)
    }

    /// Returns the highest exit code so far.
    pub(super) const fn worst(&self) -> u8 {
        self.worst
    }

    /// Returns whether every started member has reported its status, which means that its ports are
    /// open.
    pub(super) fn is_open(&self) -> bool {
        self.members.iter().all(|member| member.told.is_some() || member.was_killed)
    }

    /// Returns whether any member is down unexpectedly.
    pub(super) fn has_failed_member(&self) -> bool {
        self.members.iter().any(Member::is_lost)
    }

    /// Returns whether a member is running or paused.
    pub(super) fn runs(&self, at: usize) -> bool {
        self.members[at].process.is_some()
    }

    /// Lists the cut links in command syntax, such as `n1>n3`.
    pub(super) fn links_cut(&self) -> Vec<String> {
        let unheard = |name: &String| {
            let from = self.cuts.blocked_senders(name).into_iter();
            from.map(|from| format!("{from}>{name}")).collect::<Vec<_>>()
        };
        self.names.iter().flat_map(unheard).collect()
    }

    /// Returns the leader and its term, according to the running members.
    pub(super) fn leader(&self) -> Option<(&str, u64)> {
        let term = |member: &Member| {
            let node = member.process.as_ref().and(member.node())?;
            let leads = node.get("role").is_some_and(|role| role == "leader");
            leads.then(|| node.get("term").and_then(Value::as_u64)).flatten()
        };
        let leaders = self.members.iter().filter_map(|it| Some((&*it.launch.name, term(it)?)));
        leaders.max_by_key(|(_, term)| *term)
    }

    /// Describes how many groups each member leads, if the system is sharded and every group has a
    /// leader.
    pub(super) fn shares(&self) -> Option<String> {
        // The field has the form `3 of 12`.
        let led = |member: &Member| {
            let (led, groups) = member.node()?.get("leads")?.as_str()?.split_once(" of ")?;
            Some((led.parse::<u64>().ok()?, groups.parse::<u64>().ok()?))
        };
        let running = self.members.iter().filter(|member| member.process.is_some());
        let led: Vec<_> =
            running.filter_map(|member| Some((&member.launch.name, led(member)?))).collect();
        let (_, (_, groups)) = led.first()?;
        let shares = led.iter().map(|(name, (count, _))| format!("{name} {count}"));
        let shares = shares.collect::<Vec<_>>().join(", ");
        let is_whole = led.iter().map(|(_, (count, _))| count).sum::<u64>() == *groups;
        is_whole.then(|| format!("Groups led by each member: {shares}."))
    }

    /// Returns the current number of replicas per member. A member that is down keeps its last
    /// count.
    fn copies(&self) -> Copies {
        let running = self.members.iter().filter(|member| member.process.is_some());
        let count = |member: &Member| member.node()?.get("copies")?.as_u64();
        let now = running.filter_map(|it| Some((it.launch.name.clone(), count(it)?)));
        self.copies.clone().into_iter().chain(now).collect()
    }

    /// Reports the distribution of leaders and any moved replicas, once a change has settled.
    fn report_distribution(&mut self) {
        let Some(shares) = self.shares() else { return };
        let now = (shares, self.copies());
        // Record the initial distribution early, since a new member may start before it is
        // reported.
        let running = self.members.iter().filter(|member| member.process.is_some()).count();
        if self.copies.is_empty() && now.1.values().filter(|count| **count > 0).count() == running {
            self.copies = now.1.clone();
        }
        let (last, since) = &mut self.shared;
        if *last != now {
            (*last, *since) = (now, Some(Instant::now()));
        } else if since.take_if(|since| since.elapsed() >= SHARED_AFTER).is_some() {
            let (shares, copies) = now;
            let text = format!("{shares}{}", moved(&self.copies, &copies));
            self.story.say(Tone::Phase, &text);
            self.copies = copies;
        }
    }

    /// Polls the members for their status if due. Also truncates an overlong event log, whether or
    /// not a page is open.
    pub(super) fn maybe_ask(&mut self) {
        let every = if self.is_watched() { POLL_INTERVAL } else { IDLE_POLL_INTERVAL };
        if self.asked.is_some_and(|at| at.elapsed() < every) {
            return;
        }
        self.asked = Some(Instant::now());
        self.maybe_renew();
        self.report_distribution();
        for worker in &mut self.workers {
            if let Some(status) = worker.take_end() {
                let text = format!("{} exited: {status}.", worker.name());
                self.story.say(Tone::Fault, &text);
            }
        }
        for Member { process, is_asked, .. } in &mut self.members {
            let process = process.as_mut().filter(|process| !process.is_paused && !*is_asked);
            if let Some(process) = process {
                process.tell(channel::STATUS);
                *is_asked = true;
            }
        }
    }

    /// Returns whether a page is open.
    #[must_use]
    pub fn is_watched(&self) -> bool {
        self.watched.is_some_and(|at| at.elapsed() < WATCHED_FOR)
    }

    /// Handles an event from a member's process. Events from earlier incarnations are ignored.
    pub(super) fn hear(&mut self, event: Event) {
        let (Event::Told(life, _) | Event::Ended(life, _)) = event;
        let member = &mut self.members[life.member];
        if member.lives != life.number + 1 || member.process.is_none() {
            return;
        }
        match event {
            Event::Told(_, line) => {
                member.is_asked = false;
                if let Ok(told) = serde_json::from_str(&line) {
                    self.handle_status(life.member, told);
                }
            }
            Event::Ended(_, last) => {
                let status = member.process.take().map(|mut process| process.status());
                if let Some(Ok(status)) = status {
                    self.handle_exit(life.member, status, &last);
                }
            }
        }
    }

    fn handle_status(&mut self, at: usize, told: Told) {
        let (is_watched, member) = (self.is_watched(), &mut self.members[at]);
        let before = member.told.replace(told);
        let sent = member.told.iter().flat_map(|told| &told.sent).filter(|_| is_watched);
        for (to, count) in sent {
            let known = before.as_ref().and_then(|told| told.sent.get(to)).copied();
            let new = count.saturating_sub(known.unwrap_or(0));
            if new > 0 {
                self.story.count(&self.names[at], to, new);
            }
        }
        let news = member.news();
        let matters = |name: &String| is_watched || LEADER_FIELDS.contains(&name.as_str());
        if news.keys().any(matters) {
            self.story.view(&self.names[at], &news);
            member.shown = member.node().cloned().unwrap_or_default();
        }
    }

    fn handle_exit(&mut self, at: usize, status: ExitStatus, last: &str) {
        if self.is_ending || stop::is_asked() {
            return;
        }
        let code = status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(74);
        self.worst = self.worst.max(code);
        if !self.has_begun {
            return;
        }
        let name = &self.names[at];
        remark(&format!("{name} exited: {status}"));
        // A member that exits on its own prints the reason; for a killed one, use the exit status.
        let why = last.strip_prefix("squall: ").map_or_else(|| status.to_string(), str::to_owned);
        self.story.life(name, self.members[at].lives - 1, "exit", Some(&why));
    }

    /// Returns everything that has happened since the page last polled.
    pub(super) fn look(&mut self, ask: Ask) -> Look {
        self.watched = Some(Instant::now());
        let mut verdict = self.verdict.clone();
        if let Some(finished) = &self.finished {
            verdict["finished"] = finished.clone();
        }
        if let Some((name, data)) = &self.panel {
            verdict[*name] = data.clone();
            if data.is_object() && !self.workers.is_empty() {
                verdict[*name]["workers"] = self.workers.iter().map(Worker::shown).collect();
            }
        }
        self.story.look(ask, verdict)
    }

    /// Replaces an overlong event log with a snapshot of the current state.
    fn maybe_renew(&mut self) {
        if !self.story.is_long() {
            return;
        }
        let Self { story, members, cuts, names, .. } = self;
        story.renew(|story| {
            for Member { launch: Launch { name, .. }, process, lives, shown, .. } in members {
                let what = match (process.is_some(), *lives) {
                    (true, _) => "start",
                    (false, 0) => ABSENT,
                    (false, _) => "kill",
                };
                story.life(name, lives.saturating_sub(1), what, None);
                if process.as_ref().is_some_and(|process| process.is_paused) {
                    story.life(name, *lives - 1, "pause", None);
                }
                story.view(name, shown);
            }
            cuts.in_force(names).iter().for_each(|cut| story.cut(cut));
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
        while !cluster.story.is_long() {
            cluster.story.count("n1", "n2", 1);
        }
        cluster.maybe_ask();
        assert!(!cluster.story.is_long());
    }
}
