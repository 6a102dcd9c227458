//! The members: what is done to them, and what they tell of themselves.

use std::collections::BTreeMap;
use std::process::ExitStatus;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use serde_json::{Map, Value, json};
use squall_view::Tone;

use super::crew::Worker;
use super::cuts::{Change, Cuts};
use super::process::{Event, Launch, Life, Process};
use super::story::Story;
use crate::exit::Failure;
use crate::out::remark;
use crate::page::{Ask, Look};
use crate::run::channel::{self, Told};
use crate::stop;

/// A page that has not asked for so long is closed.
const WATCHED_FOR: Duration = Duration::from_secs(1);
/// Members are asked so often how they are while somebody looks, and while nobody does.
const LOOK_EVERY: Duration = Duration::from_millis(50);
const GLANCE_EVERY: Duration = Duration::from_millis(200);
/// What is noted of a member while nobody looks: who leads.
const GLANCED_AT: [&str; 3] = ["role", "term", "leader"];
/// The life of a member that was never started.
const ABSENT: &str = "absent";
/// Who leads how many groups is said when it has not changed for so long.
const SHARED_AFTER: Duration = Duration::from_secs(2);

/// How many groups each member has a copy of.
type Copies = BTreeMap<String, u64>;

/// How much has gone to other members, as a sentence. Nothing had, before there were any copies.
fn moved(before: &Copies, now: &Copies) -> String {
    let new =
        |(name, count): (&String, &u64)| count.saturating_sub(*before.get(name).unwrap_or(&0));
    let (moved, all): (u64, u64) = (now.iter().map(new).sum(), now.values().sum());
    if before.is_empty() || moved == 0 {
        return String::new();
    }
    format!(" {moved} of {all} copies have moved, with {} % of the keys.", moved * 100 / all)
}

/// The cluster.
#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) names: Vec<String>,
    pub(super) members: Vec<Member>,
    /// Those who do the tasks of a queue.
    pub(super) workers: Vec<Worker>,
    /// What a queue is doing, for pages; see `jobs.rs`.
    pub(super) tasks: Value,
    cuts: Cuts,
    pub(super) story: Story,
    /// What was judged of the answers to clients.
    pub(super) verdict: Value,
    /// What came of the last `finish`, as pages have it: `{"word":"held","text":"280 writes …"}`.
    /// `None`: there was none, or clients have asked again since.
    pub(super) finished: Option<Value>,
    events: Sender<Event>,
    /// When a page has last asked, and when members were.
    watched: Option<Instant>,
    asked: Option<Instant>,
    /// Whether nobody waits any more until all are open. Before, a member that ends has said why,
    /// and ends the others.
    pub(super) has_begun: bool,
    is_ending: bool,
    /// Who leads how many groups and who has copies, and since when that is so if it was not said.
    shared: ((String, Copies), Option<Instant>),
    /// Who had copies when that was last said.
    copies: Copies,
    /// The gravest exit code of a member that has ended by itself.
    worst: u8,
}

/// A member.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) launch: Launch,
    process: Option<Process>,
    /// How many lives it has begun.
    lives: u64,
    /// Whether somebody has ended it, or has not started it yet, and may do so.
    was_killed: bool,
    /// Whether it has not answered yet how it is.
    is_asked: bool,
    /// What it has last told in this life.
    told: Option<Told>,
    /// What pages know of its node.
    shown: Map<String, Value>,
}

impl Member {
    /// A member that was never started.
    fn new(launch: Launch) -> Self {
        let (process, told, shown) = (None, None, Map::new());
        let was_killed = launch.is_later;
        Self { launch, process, lives: 0, was_killed, is_asked: false, told, shown }
    }

    /// Whether it is paused. `None`: it does not run.
    pub(super) fn is_paused(&self) -> Option<bool> {
        self.process.as_ref().map(|process| process.is_paused)
    }

    /// Whether it does not run, and nobody has wanted that.
    const fn is_lost(&self) -> bool {
        self.process.is_none() && !self.was_killed
    }

    /// Whether it was never started.
    pub(super) const fn is_absent(&self) -> bool {
        self.lives == 0
    }

    /// What its node shows of itself.
    pub(super) fn node(&self) -> Option<&Map<String, Value>> {
        self.told.as_ref().map(|told| &told.node)
    }

    /// The values that pages do not know yet; null stands for one that is gone.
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
    /// Starts all members.
    pub(super) fn start(launches: Vec<Launch>, events: Sender<Event>) -> Result<Self, Failure> {
        let names: Vec<_> = launches.iter().map(|launch| launch.name.clone()).collect();
        let mut cluster = Self {
            members: launches.into_iter().map(Member::new).collect(),
            workers: Vec::new(),
            tasks: Value::Null,
            cuts: Cuts::default(),
            story: Story::new(&names),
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

    // What is done to members.

    /// Starts a member that does not run.
    pub(super) fn begin(&mut self, at: usize) -> std::io::Result<()> {
        let member = &mut self.members[at];
        let life = Life { member: at, number: member.lives };
        let deaf_to = self.cuts.unheard_by(&member.launch.name);
        member.process = Some(Process::start(&member.launch, &deaf_to, life, &self.events)?);
        member.lives += 1;
        (member.was_killed, member.is_asked) = (false, false);
        (member.told, member.shown) = (None, Map::new());
        self.story.life(&self.names[at], life.number, "start", None);
        Ok(())
    }

    /// Kills a member. `false`: it does not run.
    pub(super) fn kill(&mut self, at: usize) -> std::io::Result<bool> {
        let member = &mut self.members[at];
        let Some(process) = member.process.take() else { return Ok(false) };
        process.kill()?;
        member.was_killed = true;
        self.story.life(&self.names[at], member.lives - 1, "kill", None);
        Ok(true)
    }

    /// Pauses a member, or lets it go on. `false`: there is nothing to do.
    pub(super) fn pause(&mut self, at: usize, is_paused: bool) -> std::io::Result<bool> {
        let member = &mut self.members[at];
        let process = member.process.as_mut().filter(|process| process.is_paused != is_paused);
        let Some(process) = process else { return Ok(false) };
        process.pause(is_paused)?;
        let what = if is_paused { "pause" } else { "resume" };
        self.story.life(&self.names[at], member.lives - 1, what, None);
        self.tell_cuts();
        Ok(true)
    }

    /// Changes which links are cut.
    pub(super) fn change_cuts(&mut self, change: impl FnOnce(&mut Cuts, &[String]) -> Vec<Change>) {
        for change in change(&mut self.cuts, &self.names) {
            self.story.cut(&change);
        }
        self.tell_cuts();
    }

    /// Tells every member whom it does not hear. One that is paused is told when it goes on.
    fn tell_cuts(&mut self) {
        for Member { launch, process, .. } in &mut self.members {
            if let Some(process) = process.as_mut().filter(|process| !process.is_paused) {
                process.tell(&channel::deafen(&self.cuts.unheard_by(&launch.name)));
            }
        }
    }

    /// Asks all members to end. Says whether they have.
    pub(super) fn dismiss(&mut self) -> bool {
        self.is_ending = true;
        self.workers.clear();
        let running = self.members.iter_mut().filter_map(|member| member.process.as_mut());
        running.map(Process::dismiss).count() == 0
    }

    // How they are.

    /// Whether no member runs, and nobody has wanted that: then the gravest exit code.
    pub(super) fn failure(&self) -> Option<u8> {
        self.members.iter().all(Member::is_lost).then_some(self.worst)
    }

    /// The gravest exit code so far.
    pub(super) const fn worst(&self) -> u8 {
        self.worst
    }

    /// Whether every member has answered: then its ports are open.
    pub(super) fn is_open(&self) -> bool {
        self.members.iter().all(|member| member.told.is_some() || member.was_killed)
    }

    /// Whether a member does not run that somebody wants to run.
    pub(super) fn has_lost_one(&self) -> bool {
        self.members.iter().any(Member::is_lost)
    }

    /// Whether this member runs, or is paused.
    pub(super) fn runs(&self, at: usize) -> bool {
        self.members[at].process.is_some()
    }

    /// Links that are cut, as somebody would type them.
    pub(super) fn links_cut(&self) -> Vec<String> {
        let unheard = |name: &String| {
            let from = self.cuts.unheard_by(name).into_iter();
            from.map(|from| format!("{from}>{name}")).collect::<Vec<_>>()
        };
        self.names.iter().flat_map(unheard).collect()
    }

    /// Who leads, and in which term, as far as the members know that run.
    pub(super) fn leader(&self) -> Option<(&str, u64)> {
        let term = |member: &Member| {
            let node = member.process.as_ref().and(member.node())?;
            let leads = node.get("role").is_some_and(|role| role == "leader");
            leads.then(|| node.get("term").and_then(Value::as_u64)).flatten()
        };
        let leaders = self.members.iter().filter_map(|it| Some((&*it.launch.name, term(it)?)));
        leaders.max_by_key(|(_, term)| *term)
    }

    /// Who leads how many groups, if the keys are spread over some, and each has a leader.
    pub(super) fn shares(&self) -> Option<String> {
        // `3 of 12`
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
        is_whole.then(|| format!("Groups that each member leads: {shares}."))
    }

    /// Who has copies now. A member that does not run keeps its own.
    fn copies(&self) -> Copies {
        let running = self.members.iter().filter(|member| member.process.is_some());
        let count = |member: &Member| member.node()?.get("copies")?.as_u64();
        let now = running.filter_map(|it| Some((it.launch.name.clone(), count(it)?)));
        self.copies.clone().into_iter().chain(now).collect()
    }

    /// Says who leads how many groups, and what has moved, once that has changed and stays so.
    fn tell_shares(&mut self) {
        let Some(shares) = self.shares() else { return };
        let now = (shares, self.copies());
        // A newcomer may be started before the beginning has been said.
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

    /// Asks members how they are, if it is time. Then a story that is too long begins again,
    /// whether or not a page is open.
    pub(super) fn maybe_ask(&mut self) {
        let every = if self.is_watched() { LOOK_EVERY } else { GLANCE_EVERY };
        if self.asked.is_some_and(|at| at.elapsed() < every) {
            return;
        }
        self.asked = Some(Instant::now());
        self.maybe_renew();
        self.tell_shares();
        for worker in &mut self.workers {
            if let Some(status) = worker.take_end() {
                let text = format!("{} has ended: {status}.", worker.name());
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

    /// Whether a page is open.
    pub(super) fn is_watched(&self) -> bool {
        self.watched.is_some_and(|at| at.elapsed() < WATCHED_FOR)
    }

    /// A member has said something. What comes from a life that is over counts no more.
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
                    self.hear_status(life.member, told);
                }
            }
            Event::Ended(_, last) => {
                let status = member.process.take().map(|mut process| process.status());
                if let Some(Ok(status)) = status {
                    self.hear_end(life.member, status, &last);
                }
            }
        }
    }

    fn hear_status(&mut self, at: usize, told: Told) {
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
        let matters = |name: &String| is_watched || GLANCED_AT.contains(&name.as_str());
        if news.keys().any(matters) {
            self.story.view(&self.names[at], &news);
            member.shown = member.node().cloned().unwrap_or_default();
        }
    }

    fn hear_end(&mut self, at: usize, status: ExitStatus, last: &str) {
        if self.is_ending || stop::is_asked() {
            return;
        }
        let code = status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(74);
        self.worst = self.worst.max(code);
        if !self.has_begun {
            return;
        }
        let name = &self.names[at];
        remark(&format!("{name} has ended: {status}"));
        // A member that ends by its own decision says why. One that was ended cannot.
        let why = last.strip_prefix("squall: ").map_or_else(|| status.to_string(), str::to_owned);
        self.story.life(name, self.members[at].lives - 1, "exit", Some(&why));
    }

    /// What has happened since a page has last asked.
    pub(super) fn look(&mut self, ask: Ask) -> Look {
        self.watched = Some(Instant::now());
        let mut verdict = self.verdict.clone();
        if let Some(finished) = &self.finished {
            verdict["finished"] = finished.clone();
        }
        if !self.tasks.is_null() {
            verdict["tasks"] = self.tasks.clone();
            verdict["tasks"]["workers"] = self.workers.iter().map(Worker::shown).collect();
        }
        self.story.look(ask, verdict)
    }

    /// Replaces a story that is too long by what is true now.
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
        let mut cluster = Cluster::start(Vec::new(), mpsc::channel().0).expect("no member fails");
        while !cluster.story.is_long() {
            cluster.story.count("n1", "n2", 1);
        }
        cluster.maybe_ask();
        assert!(!cluster.story.is_long());
    }
}
