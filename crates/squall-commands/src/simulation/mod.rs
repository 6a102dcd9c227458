//! An interactive simulation that runs slowly enough to watch.
//!
//! A simulated run is fully determined by its plan, and each interactive action extends that plan.
//! After an action in the present, the World simply continues. For an action in the past, the run
//! is replayed up to that time.

mod actions;
mod branches;
mod cause_search;
mod finished_run;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod live;
mod observer;
mod preview;
mod reopened;
pub(crate) mod scripted;
mod simulator;
mod split_vote;
mod verdict;

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use squall_node::ActorId;
use squall_workbench::{RunVerdict, manual_functions, nodes};
use squall_world::{Plan, node_id};

use self::cause_search::{CauseSearch, PlanChange};
use self::finished_run::FinishedRun;
use self::observer::TraceObserver;
use self::preview::PREVIEW_PREFIX;
use self::simulator::Simulator;
use self::verdict::ProvisionalVerdict;
use crate::test::report;
use squall_page::commands::{Action, MessageAction, OperationSignature};
use squall_page::{PollRequest, PollResponse, RunSource};
use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, shell_quote};

/// Maximum real time that one poll spends running the World. The next poll continues from there.
const POLL_BUDGET: Duration = Duration::from_millis(100);
/// Virtual time to simulate between two checks of that limit, in ns.
const STEP_NS: u64 = 20_000_000;
/// How far a page requests ahead of the time that it displays, in virtual ns.
const PAGE_LOOKAHEAD_NS: u64 = 1_000_000_000;
/// A page that has not polled for this long is considered closed.
const PAGE_TIMEOUT: Duration = Duration::from_secs(3);
/// How far beyond the simulated time a page may act, in virtual ns.
const ACTION_AHEAD_NS_MAX: u64 = 10_000_000_000;
/// How long the terminal waits for the response to a request, in virtual ns.
const RESPONSE_TIMEOUT_NS: u64 = 10_000_000_000;

/// A cluster of built-in nodes in virtual time.
#[derive(Debug)]
pub(crate) struct InteractiveRun {
    /// The run directory.
    store: PathBuf,
    /// The initial plan, before any user action.
    base_plan: Arc<Plan>,
    /// The user's actions, in time order.
    actions: Vec<AppliedAction>,
    stage: Simulator,
    /// Snapshots of earlier states, oldest first. Pages read ahead, so most actions take place
    /// slightly in the past.
    snapshots: VecDeque<Simulator>,
    /// The number of the current branch, and how many rows each branch shares with the next.
    branch: u64,
    shared_row_counts: Vec<usize>,
    /// The most recently abandoned timeline: its actions, and how far it was simulated, in ns.
    abandoned_timeline: Option<(Vec<AppliedAction>, u64)>,
    verdict: ProvisionalVerdict,
    /// The time that a page displays, in ns since the start, and when the page reported it.
    displayed_time: Option<(u64, Instant)>,
    /// The latest time of this branch that a page or the terminal has shown, in ns since the start.
    seen_ns: u64,
    /// The report that the terminal has yet to print.
    report: Option<String>,
    is_finished: bool,
    /// Whether the run has ended but could not be saved.
    save_failed: bool,
    /// The exit code of the most recently finished run.
    exit_code: Option<u8>,
    /// The saved run that was opened, if any.
    original: Option<reopened::Original>,
    /// How soon after the start of the main phase the run can be changed, in ns.
    lead_ns: u64,
}

/// An action that the user has taken.
#[derive(Clone, Debug)]
struct AppliedAction {
    /// The time of the action, in µs since the start of the main phase.
    at_us: u64,
    action: Action,
    /// The fault or edit that the action added to the plan, if any.
    plan_change: Option<PlanChange>,
}

impl InteractiveRun {
    /// Creates an interactive run of `plan`, to be saved in the run directory `store`.
    pub(crate) fn new(plan: Plan, store: PathBuf) -> Result<Self, Failure> {
        let plan = Arc::new(actions::prepare_interactive_plan(plan));
        Self::start(plan, store, simulator::EARLIEST_EDIT_NS)
    }

    fn start(plan: Arc<Plan>, store: PathBuf, lead_ns: u64) -> Result<Self, Failure> {
        Ok(Self {
            store,
            original: None,
            lead_ns,
            stage: Simulator::new(&plan, lead_ns)?,
            snapshots: VecDeque::new(),
            base_plan: plan,
            actions: Vec::new(),
            branch: 0,
            shared_row_counts: Vec::new(),
            abandoned_timeline: None,
            verdict: ProvisionalVerdict::default(),
            displayed_time: None,
            seen_ns: 0,
            report: None,
            is_finished: false,
            save_failed: false,
            exit_code: None,
        })
    }

    /// Returns whether this node implementation elects a leader.
    fn has_elections(&self) -> bool {
        let mut nodes = nodes::for_workload(&self.base_plan.workload);
        let node =
            nodes.find(|node| Some(node.name) == self.base_plan.knobs.nodes.built_in.as_deref());
        node.is_some_and(|node| node.promises.contains(&"vote-reply"))
    }

    /// Describes the state of each node just before `until_ns`. Pages read ahead, so the simulation
    /// may be further along.
    fn describe_status(&self, until_ns: u64) -> Result<String, String> {
        let at_us = self.stage.to_plan_us(until_ns);
        let (_, plan) = self.actions_until(at_us)?;
        let is_past = until_ns < self.stage.simulated_ns;
        let past = is_past.then(|| self.replay_until(&plan, until_ns.saturating_sub(1), false));
        let past = past.transpose()?;
        let stage = past.as_ref().unwrap_or(&self.stage);
        Ok(format_status(&plan, at_us, &stage.observer))
    }

    /// Kills the leader at a time that causes a split vote.
    fn force_split_vote(&mut self, at_ns: u64) -> Result<String, String> {
        if !self.has_elections() {
            return Err(
                "these nodes do not elect a leader; try: squall play lin-kv --impl raft".to_owned()
            );
        }
        let (_, plan) = self.actions_until(self.stage.to_plan_us(at_ns))?;
        let is_past = at_ns < self.stage.simulated_ns;
        let stage = is_past.then(|| self.replay_until(&plan, at_ns, false)).transpose()?;
        let found = split_vote::find_split_vote(stage.as_ref().unwrap_or(&self.stage), at_ns)?;
        let Some(actions) = found else {
            return Err("cannot split the vote right now; wait a moment and try again".to_owned());
        };
        let mut from = None;
        for (at_ns, action) in actions {
            let index = self.apply(at_ns, action)?;
            from.get_or_insert(index);
        }
        let done = self.stage.observer.format_events_since(from.unwrap_or(0), false);
        Ok(done + "\nAs a result, several nodes request votes at the same time.")
    }

    /// Advances time until a node sends a message to another node, and lists the messages in
    /// flight.
    fn step(&mut self) -> Result<String, String> {
        if self.is_finished {
            return Err("this run is over".to_owned());
        }
        let newest = |stage: &Simulator| stage.observer.in_flight.keys().next_back().copied();
        let (from, before) = (self.stage.observer.descriptions.len(), newest(&self.stage));
        self.advance_until(|stage| (newest(stage) > before).then_some(()));
        let mut lines = vec![self.stage.observer.format_events_since(from, true)];
        let in_flight = &self.stage.observer.in_flight;
        lines.push(match in_flight.len() {
            0 => {
                format!("No messages were in flight for {} s.", RESPONSE_TIMEOUT_NS / 1_000_000_000)
            }
            _ => "In flight; type hold, drop, double or deliver, followed by one of these:"
                .to_owned(),
        });
        lines.extend(
            in_flight
                .values()
                .map(|message| format!("  {}", escape_for_display(&message.to_string()))),
        );
        Ok(lines.join("\n").trim_start_matches('\n').to_owned())
    }

    /// Sends a user's request to a node. In a terminal, advances time until the response arrives.
    fn send_request(
        &mut self,
        at_us: Option<u64>,
        at_ns: u64,
        action: Action,
    ) -> Result<String, String> {
        let Action::Ask { node, f, args } = action.clone() else { return Ok(String::new()) };
        let from = self.apply(at_ns, action)?;
        let notice = format!("Sent to {node}: {}.", [&[f], &args[..]].concat().join(" "));
        if at_us.is_some() {
            return Ok(notice);
        }
        let answered =
            |stage: &Simulator| stage.observer.first_completion(from).map(|it| it.is_retryable);
        if let Some(comes_too_early) = self.advance_until(answered) {
            let summary = self.stage.observer.format_events_since(from, false);
            return Ok(match self.displayed_ns() {
                None if comes_too_early => format!("{summary}\n{}", self.not_ready_hint(&node)),
                _ => summary,
            });
        }
        let hint = match self.displayed_ns() {
            _ if self.stage.world.end().is_some() => return self.finish(self.stage.simulated_ns),
            Some(_) => "press play on the page",
            None => "type wait 10s",
        };
        Ok(format!("{notice} Time is paused: {hint}."))
    }

    /// Advances time in small steps until `find` succeeds, the run ends or [`RESPONSE_TIMEOUT_NS`]
    /// has elapsed.
    fn advance_until<T>(&mut self, find: impl Fn(&Simulator) -> Option<T>) -> Option<T> {
        let until_ns = self.stage.simulated_ns + RESPONSE_TIMEOUT_NS;
        while self.stage.simulated_ns < until_ns && self.stage.world.end().is_none() {
            if let Some(found) = find(&self.stage) {
                return Some(found);
            }
            // The messages of a hunt take a tenth of a millisecond.
            let steps = if self.original.is_some() { 400 } else { 20 };
            self.stage.run_until(self.stage.simulated_ns + STEP_NS / steps);
        }
        None
    }

    /// Returns a hint for when `node` cannot serve a request yet.
    fn not_ready_hint(&self, node: &str) -> String {
        let Simulator { plan, observer, simulated_ns, .. } = &self.stage;
        let cut = actions::cut_links_at(plan, self.stage.to_plan_us(*simulated_ns));
        let me = node_id(&plan.nodes, node);
        let is_reached = |other: &&String| {
            let other_id = node_id(&plan.nodes, other);
            let is_cut = |(a, b): &(ActorId, ActorId)| {
                [(me, other_id), (other_id, me)].contains(&(Some(*a), Some(*b)))
            };
            observer.is_running(other) && !cut.iter().any(is_cut)
        };
        if plan.nodes.iter().filter(is_reached).count() <= plan.nodes.len() / 2 {
            return format!(
                "{node} cannot reach a majority: heal links, start nodes, or try another node."
            );
        }
        "Time is paused: type wait 2s first.".to_owned()
    }

    /// Ends all faults, runs the final phase, then saves and checks the run. The run keeps all that
    /// the user has done and seen, even after `at_ns`. If an earlier attempt to save it failed,
    /// only retries saving.
    fn finish(&mut self, at_ns: u64) -> Result<String, String> {
        if self.original.is_some() && self.is_finished && !self.save_failed {
            return Ok("This run is over. Type reset, or change it at an earlier time.".to_owned());
        }
        if !self.save_failed {
            if self.is_finished {
                return Err("this run is over".to_owned());
            }
            let at_ns = at_ns.max(self.reached_ns());
            // A saved run ends as its plan says.
            self.original.is_none().then(|| self.apply(at_ns, Action::Finish)).transpose()?;
            self.stage.run_to_end();
        }
        self.save()
    }

    /// Returns the time that an open page is displaying.
    fn displayed_ns(&self) -> Option<u64> {
        let displayed = self.displayed_time.filter(|(_, at)| at.elapsed() < PAGE_TIMEOUT);
        displayed.map(|(shown_ns, _)| shown_ns)
    }

    /// Returns the time at which typed commands apply: the time shown on the page, or else the
    /// latest simulated time.
    fn now_ns(&self) -> u64 {
        let known_ns = self.stage.simulated_ns;
        self.displayed_ns().map_or(known_ns, |shown_ns| shown_ns.min(known_ns))
    }

    /// Returns the time of an action from a page at `at_us`, or else of a typed one.
    fn action_time_ns(&self, at_us: Option<u64>) -> u64 {
        let latest_ns = self.stage.simulated_ns + ACTION_AHEAD_NS_MAX;
        at_us.map_or_else(|| self.now_ns(), |us| us.saturating_mul(1_000).min(latest_ns))
    }

    /// Parses a command, in which `leader` means the leader at the time of the action.
    fn parse_action(&mut self, at_us: Option<u64>, words: &str) -> Result<Action, String> {
        let (plan, functions) = (Arc::clone(&self.base_plan), available_functions(&self.base_plan));
        let parse = |leader| Action::parse(words, &plan.nodes, &functions, leader);
        let parsed = parse(None);
        if parsed.is_ok() || parse(plan.nodes.first().map(String::as_str)).is_err() {
            return parsed;
        }
        // Without a page, time is paused, so an election in progress would never end.
        if at_us.is_none() && self.displayed_ns().is_none() && self.has_elections() {
            self.advance_until(|stage| stage.observer.leader().map(drop));
        }
        let at_ns = self.action_time_ns(at_us);
        let (_, current) = self.actions_until(self.stage.to_plan_us(at_ns))?;
        let is_past = at_ns < self.stage.simulated_ns;
        let past = is_past.then(|| self.replay_until(&current, at_ns, false)).transpose()?;
        let leader = past.as_ref().unwrap_or(&self.stage).observer.leader();
        Action::parse(words, &plan.nodes, &functions, leader)
    }

    /// Executes a command from a page at `at_us`, or else a typed one.
    fn execute(&mut self, at_us: Option<u64>, words: &str) -> Result<String, String> {
        let action = self.parse_action(at_us, words)?;
        let (known_ns, at_ns) = (self.stage.simulated_ns, self.action_time_ns(at_us));
        let is_of_time =
            matches!(action, Action::Wait(_) | Action::Step | Action::Back(_) | Action::Return);
        if is_of_time && at_us.is_none() && self.displayed_ns().is_some() {
            return Err(
                "the open page controls time: enter this command there, or close the page".into()
            );
        }

        // A page asks the user first, which the terminal cannot do.
        if let (None, [first, ..]) = (at_us, self.undone_by(at_ns, &action)) {
            return Err(format!(
                "the page shows an earlier time, so this would undo {} and all later actions; \
                 click Latest there, or enter the command there",
                escape_for_display(&first.action.to_string())
            ));
        }

        match action {
            Action::Help(text) => {
                let split = if self.has_elections() { ", split" } else { "" };
                let saved = if self.original.is_some() { ", story, drop 1, reset" } else { "" };
                Ok(format!("{text}, load 12{split}, wait 2s, step, back 2s, return{saved}"))
            }
            // A page already sends the instant after the one that it displays.
            Action::Status => {
                self.describe_status(if at_us.is_some() { at_ns } else { at_ns + 1_000 })
            }
            Action::Split => self.force_split_vote(at_ns),
            Action::Back(time) => self.rewind(at_ns.saturating_sub(to_nanos(time))),
            Action::Return => self.switch_timeline(),
            Action::Wait(time) => {
                if self.is_finished {
                    return Err("this run is over".to_owned());
                }
                let from = self.stage.observer.descriptions.len();
                self.stage.run_until(known_ns.saturating_add(to_nanos(time)));
                self.verdict.check_history(&self.stage.plan, self.stage.world.partial_report());
                let mut summary = self.stage.observer.format_events_since(from, true);
                if let Some(text) = self.verdict.take_violation_message() {
                    let gap = if summary.is_empty() { "" } else { "\n" };
                    summary.push_str(&format!("{gap}Broken: {text}."));
                }
                Ok(summary)
            }
            Action::Step if at_us.is_some() => {
                Err("on the page, use the buttons next to the clock to step".into())
            }
            Action::Step => self.step(),
            Action::Message(MessageAction::Drop, message) if self.original.is_some() => {
                self.drop_from_original(message)
            }
            Action::Finish => self.finish(at_ns),
            Action::Ask { .. } => self.send_request(at_us, at_ns, action),
            _ => {
                let unseen = confirmation_message(&action);
                let from = self.apply(at_ns, action)?;
                Ok(unseen.unwrap_or_else(|| self.stage.observer.format_events_since(from, false)))
            }
        }
    }

    /// After a violation, starts a search for the actions that were necessary to cause it.
    fn start_cause_search(&mut self) {
        if !self.verdict.needs_cause_search() {
            return;
        }
        let blows = self
            .actions
            .iter()
            .filter_map(|done| Some((done.action.to_string(), done.plan_change?)));
        let blows: Vec<_> = blows.collect();
        if !blows.is_empty() {
            let at_us = self.stage.to_plan_us(self.stage.simulated_ns);
            self.verdict.set_cause_search(CauseSearch::start(&self.stage.plan, at_us, blows));
        }
    }

    /// Replays the whole plan and saves it in the run directory. On failure, the report holds the
    /// error.
    fn save(&mut self) -> Result<String, String> {
        if let Some(text) = self.finish_original() {
            return Ok(text);
        }
        let ended = FinishedRun::run_and_save(&self.stage.plan, &self.store);
        (self.is_finished, self.save_failed) = (true, ended.is_err());
        match ended {
            Ok(FinishedRun { verdict_kind, verdict, report, dir }) => {
                self.verdict.finalize(verdict);
                (self.report, self.exit_code) = (Some(report), Some(verdict_kind.exit_code()));
                let dir = dir.display().to_string();
                let (verdict_kind, dir) = (verdict_kind.as_str(), shell_quote(&dir));
                Ok(format!("The run is over: {verdict_kind}. Replay it with squall replay {dir}"))
            }
            Err(failure) => {
                let text = failure.text().to_owned();
                (self.report, self.exit_code) = (Some(text.clone()), Some(failure.code()));
                Err(text)
            }
        }
    }
}

impl RunSource for InteractiveRun {
    fn about(&self) -> Value {
        let mut can = vec!["step", "back", "message", "finish"];
        if self.has_elections() {
            can.insert(3, "split");
        }
        crate::run_description::with_page_layout(json!({
            "kind": "play",
            "workload": self.base_plan.workload,
            "cluster": report::describe_cluster(&self.base_plan),
            "seed": format!("0x{:x}", self.base_plan.seed),
            "clock": "virtual",
            "functions": function_names(&available_functions(&self.base_plan)),
            "can": can,
            "opening": self.original.as_ref().map(|it| it.opening_ns / 1_000),
            "resume": self.resume_us(),
        }))
    }

    fn look(&mut self, request: PollRequest) -> PollResponse {
        let begun = Instant::now();
        let until_ns = request.until_us.saturating_mul(1_000);
        if until_ns > 0 {
            self.displayed_time =
                until_ns.checked_sub(PAGE_LOOKAHEAD_NS).map(|shown_ns| (shown_ns, begun));
        }
        while !self.is_finished
            && self.stage.simulated_ns < until_ns
            && begun.elapsed() < POLL_BUDGET
        {
            self.maybe_snapshot();
            self.stage.run_until(until_ns.min(self.stage.simulated_ns + STEP_NS));
            if self.stage.world.end().is_some() {
                self.save().ok();
            }
        }
        self.seen_ns = self.seen_ns.max(self.displayed_ns().map_or(0, |_| self.now_ns()));
        if self.verdict.is_check_due() {
            self.verdict.check_history(&self.stage.plan, self.stage.world.partial_report());
        }
        self.start_cause_search();
        let keep = self.valid_row_count(request.branch, request.rows);
        let mut verdict = self.verdict.poll_json();
        verdict["load"] = self.load_at(self.now_ns()).into();
        self.add_story(&mut verdict);
        PollResponse {
            branch: self.branch,
            keep,
            rows: self.stage.observer.scene.json_from(keep),
            end_us: self.stage.simulated_ns / 1_000,
            is_over: self.is_finished,
            verdict,
        }
    }

    fn act(&mut self, at_us: Option<u64>, words: &str) -> Result<String, String> {
        if let Some((at_us, command)) = at_us.zip(words.strip_prefix(PREVIEW_PREFIX)) {
            return Ok(self.preview(at_us, command).to_string());
        }

        let result = self.act_on_original(words).unwrap_or_else(|| self.execute(at_us, words));
        // Without a page, the terminal shows all that has been simulated.
        if at_us.is_none() && self.displayed_ns().is_none() {
            self.seen_ns = self.stage.simulated_ns;
        }
        result
    }

    fn report(&mut self) -> Option<String> {
        self.report.take()
    }

    fn end(&mut self) {
        let is_changed = self.original.is_some() && self.unchanged_original().is_none();
        if !self.is_finished && (is_changed || !self.actions.is_empty()) {
            self.finish(self.stage.simulated_ns).ok();
        }
    }

    fn exit(&self) -> u8 {
        // A run without user actions is not saved, but may still have violated a guarantee.
        let so_far = if self.verdict.is_broken() { RunVerdict::Broken } else { RunVerdict::Held };
        self.exit_code.unwrap_or(so_far.exit_code())
    }
}

/// Returns the confirmation for an action that has no immediately visible effect.
fn confirmation_message(action: &Action) -> Option<String> {
    match action {
        Action::Load(0) => Some("The background load has stopped.".to_owned()),
        Action::Load(rate) => {
            Some(format!("The background load is now {rate} requests per second."))
        }
        _ => None,
    }
}

fn to_nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// Returns the operations that users can request. Some nodes support only a subset of their
/// workload's operations.
fn available_functions(plan: &Plan) -> Vec<OperationSignature> {
    let is_there = |(name, _): &OperationSignature| plan.knobs.clients.uses_function(name);
    manual_functions(&plan.workload).iter().copied().filter(is_there).collect()
}

fn function_names(functions: &[OperationSignature]) -> Vec<&'static str> {
    functions.iter().map(|(name, _)| *name).collect()
}

/// Describes the state of each node and lists the cut links.
fn format_status(plan: &Plan, at_us: u64, watch: &TraceObserver) -> String {
    let width = plan.nodes.iter().map(String::len).max().unwrap_or(0);
    let node = |name: &String| format!("{name:<width$}  {}", watch.describe_node(name));
    let mut lines: Vec<_> = plan.nodes.iter().map(node).collect();
    let name = |id: ActorId| plan.nodes[id.index()].as_str();
    let cut = actions::cut_links_at(plan, at_us);
    for (from, to) in &cut {
        let is_both = cut.contains(&(*to, *from));
        if !is_both || from < to {
            let arrow = if is_both { "–" } else { " → " };
            lines.push(format!("{}{arrow}{} is cut", name(*from), name(*to)));
        }
    }
    lines.join("\n")
}
