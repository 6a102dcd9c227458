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
use super::simulator::Simulator;
use squall_page::commands::{Action, MessageAction, MessageId};

/// The delay is varied in both directions by up to `STEPS` steps of `STEP_NS` ns.
const STEPS: u64 = 20;
const STEP_NS: u64 = 1_500_000;
/// Maximum time to wait for an election to produce a leader, in ns.
const ELECTION_WAIT_NS: u64 = 4_000_000_000;
/// Virtual time by which a fork advances at each step, in ns.
const FORK_STEP_NS: u64 = 20_000_000;
/// The name of the vote request message.
const VOTE_REQUEST: &str = "vote";

/// Actions with their times, in ns since the start.
pub(super) type TimedActions = Vec<(u64, Action)>;

/// Searches for timed actions that split the vote. Returns `None` if none are found.
pub(super) fn find_split_vote(
    stage: &Simulator,
    at_ns: u64,
) -> Result<Option<TimedActions>, String> {
    let Some(leader) = stage.observer.leader() else {
        return Err("there is no leader right now; wait until one is elected".to_owned());
    };
    let kill = |node: &str| Action::Kill(node.to_owned());
    let Some(alone) = ElectionHistory::simulate(stage, &[(at_ns, kill(leader))])? else {
        return Ok(None);
    };
    let Some((first, first_ns)) = alone.first_candidate.clone() else { return Ok(None) };
    let both = [(at_ns, kill(leader)), (at_ns + 1_000, kill(&first))];
    let Some(next) =
        ElectionHistory::simulate(stage, &both)?.and_then(|votes| votes.first_candidate)
    else {
        return Ok(None);
    };
    let Some(last) = next_message(stage, leader, &first) else { return Ok(None) };
    let touch = |fate, message: &MessageId| Action::Message(fate, message.clone());
    for step in 0..2 * STEPS {
        // Try the smallest offsets first: 0, 1, -1, 2, -2 …
        let off = step.div_ceil(2) * STEP_NS;
        let late = last.due_ns + next.1.saturating_sub(first_ns);
        let late = if step % 2 == 0 { late.saturating_sub(off) } else { late + off };
        let actions = vec![
            (last.sent_ns + 1_000, touch(MessageAction::Hold, &last.message)),
            (last.sent_ns + 2_000, kill(leader)),
            (late.max(last.sent_ns + 3_000), touch(MessageAction::Deliver, &last.message)),
        ];
        let Some(votes) = ElectionHistory::simulate(stage, &actions)? else { return Ok(None) };
        if votes.has_split_vote() {
            return Ok(Some(actions));
        }
        for held in votes.vote_delay_schedules() {
            let actions = [&actions[..], &held].concat();
            if ElectionHistory::simulate(stage, &actions)?
                .is_some_and(|votes| votes.has_split_vote())
            {
                return Ok(Some(actions));
            }
        }
    }
    Ok(None)
}

/// Finds the next message that `from` will send to `to`.
fn next_message(stage: &Simulator, from: &str, to: &str) -> Option<SentMessage> {
    let (mut stage, mut found) = (stage.fork()?, None);
    let (mut known_ns, until_ns) = (stage.simulated_ns, stage.simulated_ns + ELECTION_WAIT_NS);
    while found.is_none() && known_ns < until_ns {
        known_ns += FORK_STEP_NS;
        stage.world.run_until(known_ns);
        stage.world.flush_trace();
        stage.observer.inbox.drain_lines(|line| {
            let is_it = line.k == Kind::Send && line.a == from && line.to.as_deref() == Some(to);
            if found.is_none() && is_it {
                found = Some(SentMessage::from_trace_line(line));
            }
        });
    }
    found
}

/// The candidates and the winner of each term, and the vote requests that were sent.
#[derive(Debug, Default)]
struct ElectionHistory {
    candidates: BTreeMap<u64, BTreeSet<String>>,
    winners: BTreeMap<u64, String>,
    /// The first node to become a candidate or pre-candidate, and when, in ns.
    first_candidate: Option<(String, u64)>,
    vote_requests: Vec<SentMessage>,
    /// Role and term of each node.
    views: BTreeMap<String, (String, u64)>,
}

/// A message with its send and arrival times, in ns.
#[derive(Debug)]
struct SentMessage {
    message: MessageId,
    sent_ns: u64,
    due_ns: u64,
}

impl SentMessage {
    fn from_trace_line(line: &Line<'_>) -> Self {
        Self {
            message: MessageId::from_line(line),
            sent_ns: line.t,
            due_ns: line.due.unwrap_or(line.t),
        }
    }
}

impl ElectionHistory {
    /// Runs a fork with the given actions until a leader is elected. Returns `None` if the run
    /// cannot be forked.
    fn simulate(calm: &Simulator, deeds: &[(u64, Action)]) -> Result<Option<Self>, String> {
        let Some(mut stage) = calm.fork() else { return Ok(None) };
        let mut plan = (*stage.plan).clone();
        for (at_ns, action) in deeds {
            actions::add_action(&mut plan, stage.to_plan_us(*at_ns), action)?;
        }
        stage.amend_plan(&Arc::new(plan))?;
        let (mut votes, mut known_ns) = (Self::default(), stage.simulated_ns);
        let until_ns = known_ns + ELECTION_WAIT_NS;
        while votes.winners.is_empty() && known_ns < until_ns {
            known_ns += FORK_STEP_NS;
            stage.world.run_until(known_ns);
            stage.world.flush_trace();
            stage.observer.inbox.drain_lines(|line| votes.observe_line(line));
        }
        Ok(Some(votes))
    }

    fn observe_line(&mut self, line: &Line<'_>) {
        if line.k == Kind::Send && line.name.as_deref() == Some(VOTE_REQUEST) {
            self.vote_requests.push(SentMessage::from_trace_line(line));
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
            self.first_candidate.get_or_insert_with(|| (node.clone(), line.t));
        }
        match role.as_str() {
            "candidate" => drop(self.candidates.entry(*term).or_default().insert(node)),
            "leader" if fields["role"] == "leader" => drop(self.winners.insert(*term, node)),
            _ => {}
        }
    }

    /// Returns whether a term had several candidates but no winner, and a later term had a winner.
    fn has_split_vote(&self) -> bool {
        let Some((won, _)) = self.winners.first_key_value() else { return false };
        self.candidates.range(..won).any(|(_, stood)| stood.len() > 1)
    }

    /// If the winning term had several candidates, returns one schedule per remaining voter. Each
    /// holds the winner's vote request until just after a rival's has arrived.
    fn vote_delay_schedules(&self) -> Vec<TimedActions> {
        let Some((term, winner)) = self.winners.first_key_value() else { return Vec::new() };
        let stood = self.candidates.get(term).filter(|stood| stood.len() > 1);
        let Some(stood) = stood else { return Vec::new() };
        let is_first =
            |it: &&SentMessage| it.message.from == *winner && !stood.contains(&it.message.to);
        let held = |first: &SentMessage| {
            let is_second =
                |it: &&SentMessage| it.message.to == first.message.to && it.message.from != *winner;
            let second = self.vote_requests.iter().find(is_second)?;
            let act = |fate| Action::Message(fate, first.message.clone());
            let after = second.due_ns.max(first.due_ns) + 1_000_000;
            Some(vec![
                (first.sent_ns + 1_000, act(MessageAction::Hold)),
                (after, act(MessageAction::Deliver)),
            ])
        };
        self.vote_requests.iter().filter(is_first).filter_map(held).collect()
    }
}
