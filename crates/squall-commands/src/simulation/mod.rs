//! An interactive simulation that runs slowly enough to watch.
//!
//! A simulated run is fully determined by its plan, and each interactive action extends that plan.
//! After an action in the present, the World simply continues. For an action in the past, the run
//! is replayed up to that time.

mod actions;
mod branches;
mod ended;
mod live;
mod needed;
mod split;
mod stage;
mod verdict;
mod watch;

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use squall_node::ActorId;
use squall_workbench::{Word, functions_by_hand, nodes};
use squall_world::{Plan, node_id};

use self::ended::Ended;
use self::needed::{PlanChange, Search};
use self::stage::Stage;
use self::verdict::RunningVerdict;
use self::watch::Watch;
use crate::test::report;
use squall_page::words::{Action, Function};
use squall_page::{Ask, Look, Source};
use squall_terminal::exit::Failure;
use squall_terminal::out::{plain, shell_word};

pub(crate) use self::live::Live;

/// Maximum real time that one poll spends running the World. The next poll continues from there.
const LOOK: Duration = Duration::from_millis(100);
/// Virtual time to simulate between two checks of that limit, in ns.
const STEP_NS: u64 = 20_000_000;
/// How far a page requests ahead of the time that it displays, in virtual ns.
const PAGE_NS: u64 = 1_000_000_000;
/// A page that has not polled for this long is considered closed.
const PAGE_TIMEOUT: Duration = Duration::from_secs(3);
/// How far beyond the simulated time a page may act, in virtual ns.
const AHEAD_NS: u64 = 10_000_000_000;
/// How long the terminal waits for the response to a request, in virtual ns.
const ANSWER_NS: u64 = 10_000_000_000;

/// A cluster of built-in nodes in virtual time.
#[derive(Debug)]
pub(crate) struct Play {
    /// The run directory.
    store: PathBuf,
    /// The initial plan, before any user action.
    base: Arc<Plan>,
    /// The user's actions, in time order.
    done: Vec<Done>,
    stage: Stage,
    /// Snapshots of earlier states, oldest first. Pages read ahead, so most actions take place
    /// slightly in the past.
    marks: VecDeque<Stage>,
    /// The number of the current branch, and how many rows each branch shares with the next.
    branch: u64,
    shared: Vec<usize>,
    /// The most recently abandoned timeline: its actions, and how far it was simulated, in ns.
    left: Option<(Vec<Done>, u64)>,
    verdict: RunningVerdict,
    /// The time that a page displays, in ns since the start, and when the page reported it.
    shown: Option<(u64, Instant)>,
    /// The report that the terminal has yet to print.
    report: Option<String>,
    is_over: bool,
    /// Whether the run has ended but could not be saved.
    save_failed: bool,
    /// The exit code of the most recently finished run.
    exit: Option<u8>,
}

/// An action that the user has taken.
#[derive(Clone, Debug)]
struct Done {
    /// The time of the action, in µs since the start of the main phase.
    at_us: u64,
    deed: Action,
    /// The fault or edit that the action added to the plan, if any.
    plan_change: Option<PlanChange>,
}

impl Play {
    /// Creates an interactive run of `plan`, to be saved in the run directory `store`.
    pub(crate) fn new(plan: Plan, store: PathBuf) -> Result<Self, Failure> {
        let plan = Arc::new(actions::prepared(plan));
        Ok(Self {
            store,
            stage: Stage::new(&plan)?,
            marks: VecDeque::new(),
            base: plan,
            done: Vec::new(),
            branch: 0,
            shared: Vec::new(),
            left: None,
            verdict: RunningVerdict::default(),
            shown: None,
            report: None,
            is_over: false,
            save_failed: false,
            exit: None,
        })
    }

    /// Returns whether this node implementation elects a leader.
    fn has_votes(&self) -> bool {
        let mut nodes = nodes::of_workload(&self.base.workload);
        let node = nodes.find(|node| Some(node.name) == self.base.text_knob("impl"));
        node.is_some_and(|node| node.promises.contains(&"vote-reply"))
    }

    /// Describes the state of each node just before `until_ns`. Pages read ahead, so the simulation
    /// may be further along.
    fn status(&self, until_ns: u64) -> Result<String, String> {
        let at_us = self.stage.plan_us(until_ns);
        let (_, plan) = self.before(at_us)?;
        let is_past = until_ns < self.stage.known_ns;
        let past = is_past.then(|| self.again(&plan, until_ns.saturating_sub(1), false));
        let past = past.transpose()?;
        let stage = past.as_ref().unwrap_or(&self.stage);
        Ok(status(&plan, at_us, &stage.watch))
    }

    /// Kills the leader at a time that causes a split vote.
    fn split(&mut self, at_ns: u64) -> Result<String, String> {
        if !self.has_votes() {
            return Err(
                "these nodes do not elect a leader; try: squall play lin-kv --impl raft".to_owned()
            );
        }
        let (_, plan) = self.before(self.stage.plan_us(at_ns))?;
        let is_past = at_ns < self.stage.known_ns;
        let stage = is_past.then(|| self.again(&plan, at_ns, false)).transpose()?;
        let found = split::find(stage.as_ref().unwrap_or(&self.stage), at_ns)?;
        let Some(deeds) = found else {
            return Err("cannot split the vote right now; wait a moment and try again".to_owned());
        };
        let mut from = None;
        for (at_ns, deed) in deeds {
            let said = self.apply(at_ns, deed)?;
            from.get_or_insert(said);
        }
        let done = self.stage.watch.sentences(from.unwrap_or(0), false);
        Ok(done + "\nAs a result, several nodes request votes at the same time.")
    }

    /// Advances time until a node sends a message to another node, and lists the messages in
    /// flight.
    fn step(&mut self) -> Result<String, String> {
        if self.is_over {
            return Err("this run is over".to_owned());
        }
        let newest = |stage: &Stage| stage.watch.in_flight.keys().next_back().copied();
        let (from, before) = (self.stage.watch.said.len(), newest(&self.stage));
        self.pass_until(|stage| (newest(stage) > before).then_some(()));
        let mut lines = vec![self.stage.watch.sentences(from, true)];
        let in_flight = &self.stage.watch.in_flight;
        lines.push(match in_flight.len() {
            0 => format!("No messages were in flight for {} s.", ANSWER_NS / 1_000_000_000),
            _ => "In flight; type hold, drop, double or deliver, followed by one of these:"
                .to_owned(),
        });
        lines
            .extend(in_flight.values().map(|message| format!("  {}", plain(&message.to_string()))));
        Ok(lines.join("\n").trim_start_matches('\n').to_owned())
    }

    /// Sends a user's request to a node. In a terminal, advances time until the response arrives.
    fn ask(&mut self, at_us: Option<u64>, at_ns: u64, deed: Action) -> Result<String, String> {
        let Action::Ask { node, f, args } = deed.clone() else { return Ok(String::new()) };
        let from = self.apply(at_ns, deed)?;
        let asked = format!("Sent to {node}: {}.", [&[f], &args[..]].concat().join(" "));
        if at_us.is_some() {
            return Ok(asked);
        }
        let answered = |stage: &Stage| stage.watch.answer(from).map(|it| it.comes_too_early);
        if let Some(comes_too_early) = self.pass_until(answered) {
            let told = self.stage.watch.sentences(from, false);
            return Ok(match self.shown_ns() {
                None if comes_too_early => format!("{told}\n{}", self.how_to_go_on(&node)),
                _ => told,
            });
        }
        let hint = match self.shown_ns() {
            _ if self.stage.world.end().is_some() => return self.finish(self.stage.known_ns),
            Some(_) => "press play on the page",
            None => "type wait 10s",
        };
        Ok(format!("{asked} Time is paused: {hint}."))
    }

    /// Advances time in small steps until `find` succeeds, the run ends or [`ANSWER_NS`] has
    /// elapsed.
    fn pass_until<T>(&mut self, find: impl Fn(&Stage) -> Option<T>) -> Option<T> {
        let until_ns = self.stage.known_ns + ANSWER_NS;
        while self.stage.known_ns < until_ns && self.stage.world.end().is_none() {
            if let Some(found) = find(&self.stage) {
                return Some(found);
            }
            self.stage.run(self.stage.known_ns + STEP_NS / 20);
        }
        None
    }

    /// Returns a hint for when `node` cannot serve a request yet.
    fn how_to_go_on(&self, node: &str) -> String {
        let Stage { plan, watch, known_ns, .. } = &self.stage;
        let cut = actions::cut_links(plan, self.stage.plan_us(*known_ns));
        let me = node_id(&plan.nodes, node);
        let is_reached = |other: &&String| {
            let other_id = node_id(&plan.nodes, other);
            let is_cut = |(a, b): &(ActorId, ActorId)| {
                [(me, other_id), (other_id, me)].contains(&(Some(*a), Some(*b)))
            };
            watch.runs(other) && !cut.iter().any(is_cut)
        };
        if plan.nodes.iter().filter(is_reached).count() <= plan.nodes.len() / 2 {
            return format!(
                "{node} cannot reach a majority: heal links, start nodes, or try another node."
            );
        }
        "Time is paused: type wait 2s first.".to_owned()
    }

    /// Ends all faults, runs the final phase, then saves and checks the run. If an earlier attempt
    /// to save it failed, only retries saving.
    fn finish(&mut self, at_ns: u64) -> Result<String, String> {
        if !self.save_failed {
            self.apply(at_ns, Action::Finish)?;
            self.stage.run_on();
        }
        self.keep()
    }

    /// Returns the time that an open page is displaying.
    fn shown_ns(&self) -> Option<u64> {
        let shown = self.shown.filter(|(_, at)| at.elapsed() < PAGE_TIMEOUT);
        shown.map(|(shown_ns, _)| shown_ns)
    }

    /// Returns the time at which typed commands apply: the time shown on the page, or else the
    /// latest simulated time.
    fn now_ns(&self) -> u64 {
        let known_ns = self.stage.known_ns;
        self.shown_ns().map_or(known_ns, |shown_ns| shown_ns.min(known_ns))
    }

    /// After a violation, starts a search for the actions that were necessary to cause it.
    fn explain(&mut self) {
        if !self.verdict.is_unexplained() {
            return;
        }
        let blows =
            self.done.iter().filter_map(|done| Some((done.deed.to_string(), done.plan_change?)));
        let blows: Vec<_> = blows.collect();
        if !blows.is_empty() {
            let at_us = self.stage.plan_us(self.stage.known_ns);
            self.verdict.explain(Search::begin(&self.stage.plan, at_us, blows));
        }
    }

    /// Replays the whole plan and saves it in the run directory. On failure, the report holds the
    /// error.
    fn keep(&mut self) -> Result<String, String> {
        let ended = Ended::keep(&self.stage.plan, &self.store);
        (self.is_over, self.save_failed) = (true, ended.is_err());
        match ended {
            Ok(Ended { word, verdict, report, folder }) => {
                self.verdict.end(verdict);
                (self.report, self.exit) = (Some(report), Some(word.exit()));
                let folder = folder.display().to_string();
                let (word, folder) = (word.as_str(), shell_word(&folder));
                Ok(format!("The run is over: {word}. Replay it with squall replay {folder}"))
            }
            Err(failure) => {
                let text = failure.text().to_owned();
                (self.report, self.exit) = (Some(text.clone()), Some(failure.code()));
                Err(text)
            }
        }
    }
}

impl Source for Play {
    fn about(&self) -> Value {
        let mut can = vec!["step", "back", "message", "finish"];
        if self.has_votes() {
            can.insert(3, "split");
        }
        crate::about::with_layout(json!({
            "kind": "play",
            "workload": self.base.workload,
            "cluster": report::cluster(&self.base),
            "seed": format!("0x{:x}", self.base.seed),
            "clock": "virtual",
            "functions": names(&functions(&self.base)),
            "can": can,
        }))
    }

    fn look(&mut self, ask: Ask) -> Look {
        let begun = Instant::now();
        let until_ns = ask.until_us.saturating_mul(1_000);
        if until_ns > 0 {
            self.shown = until_ns.checked_sub(PAGE_NS).map(|shown_ns| (shown_ns, begun));
        }
        while !self.is_over && self.stage.known_ns < until_ns && begun.elapsed() < LOOK {
            self.mark();
            self.stage.run(until_ns.min(self.stage.known_ns + STEP_NS));
            if self.stage.world.end().is_some() {
                self.keep().ok();
            }
        }
        if self.verdict.is_due() {
            self.verdict.judge(&self.stage.plan, self.stage.world.so_far());
        }
        self.explain();
        let keep = self.keep_of(ask.branch, ask.rows);
        let mut verdict = self.verdict.json();
        verdict["load"] = actions::load_of(&self.stage.plan).into();
        Look {
            branch: self.branch,
            keep,
            rows: self.stage.watch.scene.json_from(keep),
            end_us: self.stage.known_ns / 1_000,
            is_over: self.is_over,
            verdict,
        }
    }

    fn act(&mut self, at_us: Option<u64>, words: &str) -> Result<String, String> {
        let deed = Action::parse(words, &self.base.nodes, &functions(&self.base))?;
        let known_ns = self.stage.known_ns;
        let at_ns = match at_us {
            Some(us) => us.saturating_mul(1_000).min(known_ns + AHEAD_NS),
            None => self.now_ns(),
        };
        let is_of_time =
            matches!(deed, Action::Wait(_) | Action::Step | Action::Back(_) | Action::Return);
        if is_of_time && at_us.is_none() && self.shown_ns().is_some() {
            return Err(
                "the open page controls time: enter this command there, or close the page".into()
            );
        }
        match deed {
            Action::Help(text) => {
                let split = if self.has_votes() { ", split" } else { "" };
                Ok(format!("{text}, load 12{split}, wait 2s, step, back 2s, return"))
            }
            // A page already sends the instant after the one that it displays.
            Action::Status => self.status(if at_us.is_some() { at_ns } else { at_ns + 1_000 }),
            Action::Split => self.split(at_ns),
            Action::Back(time) => self.go_back(at_ns.saturating_sub(ns(time))),
            Action::Return => self.switch_timeline(),
            Action::Wait(time) => {
                if self.is_over {
                    return Err("this run is over".to_owned());
                }
                let from = self.stage.watch.said.len();
                self.stage.run(known_ns.saturating_add(ns(time)));
                self.verdict.judge(&self.stage.plan, self.stage.world.so_far());
                let mut told = self.stage.watch.sentences(from, true);
                if let Some(text) = self.verdict.news() {
                    let gap = if told.is_empty() { "" } else { "\n" };
                    told.push_str(&format!("{gap}Broken: {text}."));
                }
                Ok(told)
            }
            Action::Step if at_us.is_some() => {
                Err("on the page, use the buttons next to the clock to step".into())
            }
            Action::Step => self.step(),
            Action::Finish => self.finish(at_ns),
            Action::Ask { .. } => self.ask(at_us, at_ns, deed),
            _ => {
                let unseen = unseen(&deed);
                let from = self.apply(at_ns, deed)?;
                Ok(unseen.unwrap_or_else(|| self.stage.watch.sentences(from, false)))
            }
        }
    }

    fn report(&mut self) -> Option<String> {
        self.report.take()
    }

    fn end(&mut self) {
        if !self.is_over && !self.done.is_empty() {
            self.finish(self.stage.known_ns).ok();
        }
    }

    fn exit(&self) -> u8 {
        // A run without user actions is not saved, but may still have violated a guarantee.
        let so_far = if self.verdict.is_broken() { Word::Broken } else { Word::Held };
        self.exit.unwrap_or(so_far.exit())
    }
}

/// Returns the confirmation for an action that has no immediately visible effect.
fn unseen(deed: &Action) -> Option<String> {
    match deed {
        Action::Load(0) => Some("The background load has stopped.".to_owned()),
        Action::Load(rate) => {
            Some(format!("The background load is now {rate} requests per second."))
        }
        _ => None,
    }
}

fn ns(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// Returns the operations that users can request. Some nodes support only a subset of their
/// workload's operations.
fn functions(plan: &Plan) -> Vec<Function> {
    let own = plan.text_knob("functions");
    let is_there =
        |(name, _): &Function| own.is_none_or(|own| own.split(',').any(|known| known == *name));
    functions_by_hand(&plan.workload).iter().copied().filter(is_there).collect()
}

fn names(functions: &[Function]) -> Vec<&'static str> {
    functions.iter().map(|(name, _)| *name).collect()
}

/// Describes the state of each node and lists the cut links.
fn status(plan: &Plan, at_us: u64, watch: &Watch) -> String {
    let width = plan.nodes.iter().map(String::len).max().unwrap_or(0);
    let node = |name: &String| format!("{name:<width$}  {}", watch.status(name));
    let mut lines: Vec<_> = plan.nodes.iter().map(node).collect();
    let name = |id: ActorId| plan.nodes[id.index()].as_str();
    let cut = actions::cut_links(plan, at_us);
    for (from, to) in &cut {
        let is_both = cut.contains(&(*to, *from));
        if !is_both || from < to {
            let arrow = if is_both { "–" } else { " → " };
            lines.push(format!("{}{arrow}{} is cut", name(*from), name(*to)));
        }
    }
    lines.join("\n")
}
