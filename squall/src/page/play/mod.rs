//! A World that passes at human speed.
//!
//! A simulated cluster is its plan. What is done by hand makes the plan longer: at the end of what
//! is known the World goes on with it, and in the past the run is repeated up to that moment.

mod branches;
mod ended;
mod hands;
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
use self::needed::{Blow, Search};
use self::stage::Stage;
use self::verdict::SoFar;
use self::watch::Watch;
use super::words::{Deed, Function};
use super::{Ask, Look, Source};
use crate::exit::Failure;
use crate::out::{plain, shell_word};
use crate::test::report;

pub(crate) use self::live::Live;

/// A look runs the World for so long at most; the next one goes on.
const LOOK: Duration = Duration::from_millis(100);
/// In between it lets so much of virtual time pass, ns.
const STEP_NS: u64 = 20_000_000;
/// A page asks for so much more than it shows, virtual ns.
const PAGE_NS: u64 = 1_000_000_000;
/// A page that has not asked for so long is closed.
const PAGE_PATIENCE: Duration = Duration::from_secs(3);
/// A page may act at a moment that is so far from being known, virtual ns.
const AHEAD_NS: u64 = 10_000_000_000;
/// A client that is asked in a terminal has so long to answer, virtual ns.
const ANSWER_NS: u64 = 10_000_000_000;

/// A cluster of embedded nodes in virtual time.
#[derive(Debug)]
pub(crate) struct Play {
    /// Where runs are kept.
    store: PathBuf,
    /// What was there before anybody did anything.
    base: Arc<Plan>,
    /// What was done by hand, by time.
    done: Vec<Done>,
    stage: Stage,
    /// Copies of earlier moments, the oldest first. Pages look ahead,
    /// so most deeds are done a little in the past.
    marks: VecDeque<Stage>,
    /// Number of the present branch, and how many rows each one shares with the next.
    branch: u64,
    shared: Vec<usize>,
    /// The future that was left last: what was done in it, and how far it was known, ns.
    left: Option<(Vec<Done>, u64)>,
    verdict: SoFar,
    /// The moment that a page shows, ns since the start, and when it said so.
    shown: Option<(u64, Instant)>,
    /// What the terminal has still to say.
    report: Option<String>,
    is_over: bool,
    /// Whether it is over, but could not be kept.
    is_unkept: bool,
    /// The exit code of the run that was over last.
    exit: Option<u8>,
}

/// Something that was done by hand.
#[derive(Clone, Debug)]
struct Done {
    /// µs after the begin of the main phase.
    at_us: u64,
    deed: Deed,
    /// The fault or edit that came of it, if it has disturbed anything.
    blow: Option<Blow>,
}

impl Play {
    /// A run of this plan, in which people can do something. It is kept in this store.
    pub(crate) fn new(plan: Plan, store: PathBuf) -> Result<Self, Failure> {
        let plan = Arc::new(hands::prepared(plan));
        Ok(Self {
            store,
            stage: Stage::new(&plan)?,
            marks: VecDeque::new(),
            base: plan,
            done: Vec::new(),
            branch: 0,
            shared: Vec::new(),
            left: None,
            verdict: SoFar::default(),
            shown: None,
            report: None,
            is_over: false,
            is_unkept: false,
            exit: None,
        })
    }

    /// Whether nodes of this kind elect a leader.
    fn has_votes(&self) -> bool {
        let mut nodes = nodes::of_workload(&self.base.workload);
        let node = nodes.find(|node| Some(node.name) == self.base.text_knob("impl"));
        node.is_some_and(|node| node.promises.contains(&"vote-reply"))
    }

    /// What each node was doing right before this moment. Pages look ahead, so more may be known.
    fn status(&self, until_ns: u64) -> Result<String, String> {
        let at_us = self.stage.plan_us(until_ns);
        let (_, plan) = self.before(at_us)?;
        let is_past = until_ns < self.stage.known_ns;
        let past = is_past.then(|| self.again(&plan, until_ns.saturating_sub(1), false));
        let past = past.transpose()?;
        let stage = past.as_ref().unwrap_or(&self.stage);
        Ok(status(&plan, at_us, &stage.watch))
    }

    /// Stops the leader at a moment that splits the vote.
    fn split(&mut self, at_ns: u64) -> Result<String, String> {
        if !self.has_votes() {
            return Err("these nodes elect nobody; try: squall play lin-kv --impl raft".to_owned());
        }
        let (_, plan) = self.before(self.stage.plan_us(at_ns))?;
        let is_past = at_ns < self.stage.known_ns;
        let stage = is_past.then(|| self.again(&plan, at_ns, false)).transpose()?;
        let found = split::find(stage.as_ref().unwrap_or(&self.stage), at_ns)?;
        let Some(deeds) = found else {
            return Err("no way was found to split the vote now: wait a little".to_owned());
        };
        let mut from = None;
        for (at_ns, deed) in deeds {
            let said = self.strike(at_ns, deed)?;
            from.get_or_insert(said);
        }
        let done = self.stage.watch.sentences(from.unwrap_or(0), false);
        Ok(done + "\nSo several nodes ask for votes at the same time.")
    }

    /// Lets time pass until a node sends a message to another one, and lists those on their way.
    fn step(&mut self) -> Result<String, String> {
        if self.is_over {
            return Err("this run is over".to_owned());
        }
        let newest = |stage: &Stage| stage.watch.flying.keys().next_back().copied();
        let (from, before) = (self.stage.watch.said.len(), newest(&self.stage));
        self.pass_until(|stage| (newest(stage) > before).then_some(()));
        let mut lines = vec![self.stage.watch.sentences(from, true)];
        let flying = &self.stage.watch.flying;
        lines.push(match flying.len() {
            0 => format!("No message was seen on its way for {} s.", ANSWER_NS / 1_000_000_000),
            _ => "On their way; say hold, drop, double or deliver with one of these:".to_owned(),
        });
        lines.extend(flying.values().map(|message| format!("  {}", plain(&message.to_string()))));
        Ok(lines.join("\n").trim_start_matches('\n').to_owned())
    }

    /// Asks a node by hand. In a terminal, time passes until there is an answer.
    fn ask(&mut self, at_us: Option<u64>, at_ns: u64, deed: Deed) -> Result<String, String> {
        let Deed::Ask { node, f, args } = deed.clone() else { return Ok(String::new()) };
        let from = self.strike(at_ns, deed)?;
        let asked = format!("{node} is asked: {}.", [&[f], &args[..]].concat().join(" "));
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
            None => "say wait 10s",
        };
        Ok(format!("{asked} Time stands still: {hint}."))
    }

    /// Lets time pass in small steps until something is found, the run ends, or [`ANSWER_NS`] are
    /// over.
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

    /// What helps if this node cannot answer yet.
    fn how_to_go_on(&self, node: &str) -> String {
        let Stage { plan, watch, known_ns, .. } = &self.stage;
        let cut = hands::cut_links(plan, self.stage.plan_us(*known_ns));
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
                "{node} reaches no majority: heal links, start nodes, or ask elsewhere."
            );
        }
        "Time stands still: say wait 2s first.".to_owned()
    }

    /// All faults end, clients ask for the last time, and the run is kept and judged. One that
    /// could not be kept is kept now.
    fn finish(&mut self, at_ns: u64) -> Result<String, String> {
        if !self.is_unkept {
            self.strike(at_ns, Deed::Finish)?;
            self.stage.run_on();
        }
        self.keep()
    }

    /// The moment that an open page shows.
    fn shown_ns(&self) -> Option<u64> {
        let shown = self.shown.filter(|(_, at)| at.elapsed() < PAGE_PATIENCE);
        shown.map(|(shown_ns, _)| shown_ns)
    }

    /// The present for whoever types: what a page shows, or the end of what is known.
    fn now_ns(&self) -> u64 {
        let known_ns = self.stage.known_ns;
        self.shown_ns().map_or(known_ns, |shown_ns| shown_ns.min(known_ns))
    }

    /// Looks for what a broken promise needed of all that was done.
    fn explain(&mut self) {
        if !self.verdict.is_unexplained() {
            return;
        }
        let blows = self.done.iter().filter_map(|done| Some((done.deed.to_string(), done.blow?)));
        let blows: Vec<_> = blows.collect();
        if !blows.is_empty() {
            let at_us = self.stage.plan_us(self.stage.known_ns);
            self.verdict.explain(Search::begin(&self.stage.plan, at_us, blows));
        }
    }

    /// Runs the whole plan once more into a folder of the store. If that fails, the report says
    /// why.
    fn keep(&mut self) -> Result<String, String> {
        let ended = Ended::keep(&self.stage.plan, &self.store);
        (self.is_over, self.is_unkept) = (true, ended.is_err());
        match ended {
            Ok(Ended { word, verdict, report, folder }) => {
                self.verdict.end(verdict);
                (self.report, self.exit) = (Some(report), Some(word.exit()));
                let folder = folder.display().to_string();
                let (word, folder) = (word.as_str(), shell_word(&folder));
                Ok(format!("The run is over: {word}. squall replay {folder} repeats it."))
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
        json!({
            "kind": "play",
            "workload": self.base.workload,
            "cluster": report::cluster(&self.base),
            "seed": format!("0x{:x}", self.base.seed),
            "clock": "virtual",
            "functions": names(&functions(&self.base)),
            "can": can,
        })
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
        verdict["load"] = hands::load_of(&self.stage.plan).into();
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
        let deed = Deed::parse(words, &self.base.nodes, &functions(&self.base))?;
        let known_ns = self.stage.known_ns;
        let at_ns = match at_us {
            Some(us) => us.saturating_mul(1_000).min(known_ns + AHEAD_NS),
            None => self.now_ns(),
        };
        let is_of_time = matches!(deed, Deed::Wait(_) | Deed::Step | Deed::Back(_) | Deed::Return);
        if is_of_time && at_us.is_none() && self.shown_ns().is_some() {
            return Err("the open page decides what time it is: say this there, or close it".into());
        }
        match deed {
            Deed::Help(text) => {
                let split = if self.has_votes() { ", split" } else { "" };
                Ok(format!("{text}, load 12{split}, wait 2s, step, back 2s, return"))
            }
            // A page says the moment after the one that it shows.
            Deed::Status => self.status(if at_us.is_some() { at_ns } else { at_ns + 1_000 }),
            Deed::Split => self.split(at_ns),
            Deed::Back(time) => self.go_back(at_ns.saturating_sub(ns(time))),
            Deed::Return => self.go_forth(),
            Deed::Wait(time) => {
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
            Deed::Step if at_us.is_some() => Err("the buttons beside the time step here".into()),
            Deed::Step => self.step(),
            Deed::Finish => self.finish(at_ns),
            Deed::Ask { .. } => self.ask(at_us, at_ns, deed),
            _ => {
                let unseen = unseen(&deed);
                let from = self.strike(at_ns, deed)?;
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
        // A run that nobody has changed is not kept, but may be broken.
        let so_far = if self.verdict.is_broken() { Word::Broken } else { Word::Held };
        self.exit.unwrap_or(so_far.exit())
    }
}

/// What is said of a deed that does nothing at its moment.
fn unseen(deed: &Deed) -> Option<String> {
    match deed {
        Deed::Load(0) => Some("The other clients have stopped.".to_owned()),
        Deed::Load(rate) => Some(format!("The other clients make {rate} requests a second.")),
        _ => None,
    }
}

fn ns(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

/// What people can ask for. Some nodes have no more than a part of it.
fn functions(plan: &Plan) -> Vec<Function> {
    let own = plan.text_knob("functions");
    let is_there =
        |(name, _): &Function| own.is_none_or(|own| own.split(',').any(|known| known == *name));
    functions_by_hand(&plan.workload).iter().copied().filter(is_there).collect()
}

fn names(functions: &[Function]) -> Vec<&'static str> {
    functions.iter().map(|(name, _)| *name).collect()
}

/// What each node is doing, and which links are cut.
fn status(plan: &Plan, at_us: u64, watch: &Watch) -> String {
    let width = plan.nodes.iter().map(String::len).max().unwrap_or(0);
    let node = |name: &String| format!("{name:<width$}  {}", watch.status(name));
    let mut lines: Vec<_> = plan.nodes.iter().map(node).collect();
    let name = |id: ActorId| plan.nodes[id.index()].as_str();
    let cut = hands::cut_links(plan, at_us);
    for (from, to) in &cut {
        let is_both = cut.contains(&(*to, *from));
        if !is_both || from < to {
            let arrow = if is_both { "–" } else { " → " };
            lines.push(format!("{}{arrow}{} is cut", name(*from), name(*to)));
        }
    }
    lines.join("\n")
}
