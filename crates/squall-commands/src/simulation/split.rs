//! Provokes a split vote: several nodes request votes in the same term, and none wins a majority.
//!
//! Split votes are rare, because election timeouts are randomized. Forks of the run reveal which
//! node times out first once the leader is gone, and by what margin. The leader's last message to
//! that node is then delayed by that margin, so that two nodes time out together. If one of them
//! still wins, one of its vote requests is also held until its rival's has arrived.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;
use squall_history::trace::{Kind, Line};

use super::actions;
use super::stage::Stage;
use squall_page::words::{Action, MessageAction, MessageId};

/// The delay is varied in both directions by up to `STEPS` steps of `STEP_NS` ns.
const STEPS: u64 = 20;
const STEP_NS: u64 = 1_500_000;
/// Maximum time to wait for an election to produce a leader, in ns.
const VOTE_NS: u64 = 4_000_000_000;
/// Virtual time by which a fork advances at each step, in ns.
const LOOK_NS: u64 = 20_000_000;
/// The name of the vote request message.
const VOTE: &str = "vote";

/// Actions with their times, in ns since the start.
pub(super) type Timed = Vec<(u64, Action)>;

/// Searches for timed actions that split the vote. Returns `None` if none are found.
pub(super) fn find(stage: &Stage, at_ns: u64) -> Result<Option<Timed>, String> {
    let Some(leader) = stage.watch.leader() else {
        return Err("there is no leader right now; wait until one is elected".to_owned());
    };
    let kill = |node: &str| Action::Kill(node.to_owned());
    let Some(alone) = Votes::after(stage, &[(at_ns, kill(leader))])? else { return Ok(None) };
    let Some((first, first_ns)) = alone.first.clone() else { return Ok(None) };
    let both = [(at_ns, kill(leader)), (at_ns + 1_000, kill(&first))];
    let Some(next) = Votes::after(stage, &both)?.and_then(|votes| votes.first) else {
        return Ok(None);
    };
    let Some(last) = next_message(stage, leader, &first) else { return Ok(None) };
    let touch = |fate, message: &MessageId| Action::Message(fate, message.clone());
    for step in 0..2 * STEPS {
        // Try the smallest offsets first: 0, 1, -1, 2, -2 …
        let off = step.div_ceil(2) * STEP_NS;
        let late = last.due + next.1.saturating_sub(first_ns);
        let late = if step % 2 == 0 { late.saturating_sub(off) } else { late + off };
        let deeds = vec![
            (last.sent + 1_000, touch(MessageAction::Hold, &last.message)),
            (last.sent + 2_000, kill(leader)),
            (late.max(last.sent + 3_000), touch(MessageAction::Deliver, &last.message)),
        ];
        let Some(votes) = Votes::after(stage, &deeds)? else { return Ok(None) };
        if votes.are_split() {
            return Ok(Some(deeds));
        }
        for held in votes.held() {
            let deeds = [&deeds[..], &held].concat();
            if Votes::after(stage, &deeds)?.is_some_and(|votes| votes.are_split()) {
                return Ok(Some(deeds));
            }
        }
    }
    Ok(None)
}

/// Finds the next message that `from` will send to `to`.
fn next_message(stage: &Stage, from: &str, to: &str) -> Option<Asked> {
    let (mut stage, mut found) = (stage.fork()?, None);
    let (mut known_ns, until_ns) = (stage.known_ns, stage.known_ns + VOTE_NS);
    while found.is_none() && known_ns < until_ns {
        known_ns += LOOK_NS;
        stage.world.run_until(known_ns);
        stage.world.flush_trace();
        stage.watch.inbox.each(|line| {
            let is_it = line.k == Kind::Send && line.a == from && line.to.as_deref() == Some(to);
            if found.is_none() && is_it {
                found = Some(Asked::of(line));
            }
        });
    }
    found
}

/// The candidates and the winner of each term, and the vote requests that were sent.
#[derive(Debug, Default)]
struct Votes {
    stood: BTreeMap<u64, BTreeSet<String>>,
    won: BTreeMap<u64, String>,
    /// The first node to become a candidate or pre-candidate, and when, in ns.
    first: Option<(String, u64)>,
    asked: Vec<Asked>,
    /// Role and term of each node.
    views: BTreeMap<String, (String, u64)>,
}

/// A message with its send and arrival times, in ns.
#[derive(Debug)]
struct Asked {
    message: MessageId,
    sent: u64,
    due: u64,
}

impl Asked {
    fn of(line: &Line<'_>) -> Self {
        Self { message: MessageId::of(line), sent: line.t, due: line.due.unwrap_or(line.t) }
    }
}

impl Votes {
    /// Runs a fork with the given actions until a leader is elected. Returns `None` if the run
    /// cannot be forked.
    fn after(calm: &Stage, deeds: &[(u64, Action)]) -> Result<Option<Self>, String> {
        let Some(mut stage) = calm.fork() else { return Ok(None) };
        let mut plan = (*stage.plan).clone();
        for (at_ns, deed) in deeds {
            actions::add(&mut plan, stage.plan_us(*at_ns), deed)?;
        }
        stage.amend(&Arc::new(plan))?;
        let (mut votes, mut known_ns) = (Self::default(), stage.known_ns);
        let until_ns = known_ns + VOTE_NS;
        while votes.won.is_empty() && known_ns < until_ns {
            known_ns += LOOK_NS;
            stage.world.run_until(known_ns);
            stage.world.flush_trace();
            stage.watch.inbox.each(|line| votes.hear(line));
        }
        Ok(Some(votes))
    }

    fn hear(&mut self, line: &Line<'_>) {
        if line.k == Kind::Send && line.name.as_deref() == Some(VOTE) {
            self.asked.push(Asked::of(line));
        }
        let Some(fields) = line.fields.filter(|_| line.k == Kind::View) else { return };
        let fields: Value = serde_json::from_str(fields.get()).unwrap_or_default();
        let (role, term) = self.views.entry(line.a.clone().into_owned()).or_default();
        *term = fields["term"].as_u64().unwrap_or(*term);
        if let Some(new) = fields["role"].as_str() {
            *role = new.to_owned();
        }
        let node = line.a.clone().into_owned();
        if role.ends_with("candidate") {
            self.first.get_or_insert_with(|| (node.clone(), line.t));
        }
        match role.as_str() {
            "candidate" => drop(self.stood.entry(*term).or_default().insert(node)),
            "leader" if fields["role"] == "leader" => drop(self.won.insert(*term, node)),
            _ => {}
        }
    }

    /// Returns whether a term had several candidates but no winner, and a later term had a winner.
    fn are_split(&self) -> bool {
        let Some((won, _)) = self.won.first_key_value() else { return false };
        self.stood.range(..won).any(|(_, stood)| stood.len() > 1)
    }

    /// If the winning term had several candidates, returns one schedule per remaining voter. Each
    /// holds the winner's vote request until just after a rival's has arrived.
    fn held(&self) -> Vec<Timed> {
        let Some((term, winner)) = self.won.first_key_value() else { return Vec::new() };
        let stood = self.stood.get(term).filter(|stood| stood.len() > 1);
        let Some(stood) = stood else { return Vec::new() };
        let is_first = |it: &&Asked| it.message.from == *winner && !stood.contains(&it.message.to);
        let held = |first: &Asked| {
            let is_second =
                |it: &&Asked| it.message.to == first.message.to && it.message.from != *winner;
            let second = self.asked.iter().find(is_second)?;
            let act = |fate| Action::Message(fate, first.message.clone());
            let after = second.due.max(first.due) + 1_000_000;
            Some(vec![
                (first.sent + 1_000, act(MessageAction::Hold)),
                (after, act(MessageAction::Deliver)),
            ])
        };
        self.asked.iter().filter(is_first).filter_map(held).collect()
    }
}
