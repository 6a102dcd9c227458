//! Decides which experiments a window deserves, and which of them come first.

use squall_view::accesses::Window;
use squall_world::operations::ArgumentSpec;

use super::super::ServerHunt;
use super::catalog::{Catalog, Target};
use super::requests::is_selectable;
use crate::plan::server_faults::{RESET, STALL};

/// Data that lives longer is not a lock or a lease, and outlasting it would cost too much.
const EXPIRY_MS_MAX: u64 = 130_000;
/// A stall ends this long after an expiry or a timeout, which leaves time for a retry or a poll.
const OVERTIME_MS: u64 = 700;
/// The lengths of successive stalls that aim at a timeout or a lease which no call shows.
const GUESSED_MS: [u64; 4] = [11_000, 33_000, 4_000, 65_000];

pub(super) struct Experiment {
    pub(super) target: usize,
    pub(super) tactic: Tactic,
    priority: Priority,
    pub(super) tries: u64,
}

/// The interference that a run applies during a delayed call.
#[derive(Clone)]
pub(super) enum Tactic {
    /// A request of this operation uses the same entity.
    Race(usize, Likeness),
    /// Many requests like the held one use up a stock, a balance or a quota.
    Crowd(Likeness),
    /// A lock, a lease or a timeout expires, after this many ms if that is known.
    Outlast(Option<u64>),
    /// The caller is killed.
    Crash,
    /// The connection breaks, after the call has taken effect.
    LoseResponse,
    /// The connection breaks, before the call has arrived.
    LoseRequest,
}

/// The way in which a rival's arguments follow those of the held request.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Likeness {
    /// It has the same keys, and other amounts.
    SameKeys,
    Identical,
    /// It differs only in this key, as in write skew.
    Except(String),
    /// Two keys trade places, as in a transfer in the other direction.
    Swapped(String, String),
}

/// The tactics that share a run. Races come without crashes, which would erase a stale cache.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Group {
    Races,
    Stalls,
    Crashes,
    Resets,
}

#[derive(Clone, Copy)]
enum Priority {
    /// The window has the shape of a common bug.
    High,
    Medium,
    Low,
}

impl Experiment {
    /// Returns its place in the queue. A second try counts like two levels of priority.
    pub(super) const fn rank(&self) -> (u64, u64) {
        (2 * self.tries + self.priority as u64, self.tries)
    }

    /// Returns the time for which its call stays held before the rivals begin.
    pub(super) fn wait_ms(&self) -> u64 {
        match self.tactic {
            Tactic::Outlast(Some(ms)) => ms + OVERTIME_MS,
            Tactic::Outlast(None) => {
                GUESSED_MS[usize::try_from(self.tries).unwrap_or(0) % GUESSED_MS.len()]
            }
            _ => 0,
        }
    }

    /// Returns whether it holds the request. A write may also arrive after its sender has given up.
    pub(super) const fn holds_request(&self, window: &Window) -> bool {
        match self.tactic {
            Tactic::LoseRequest => true,
            Tactic::Outlast(_) => window.commits && self.tries % 3 == 2,
            _ => false,
        }
    }
}

impl Tactic {
    pub(super) const fn group(&self) -> Group {
        match self {
            Self::Race(..) | Self::Crowd(_) => Group::Races,
            Self::Outlast(_) => Group::Stalls,
            Self::Crash => Group::Crashes,
            Self::LoseResponse | Self::LoseRequest => Group::Resets,
        }
    }
}

impl Group {
    /// Returns the limit on the trials of a run. Repetitions come in short runs, because on a fixed
    /// set of entities one trial can repair the damage of another.
    pub(super) const fn trials_max(self, is_repetition: bool) -> usize {
        match (self, is_repetition) {
            (Self::Races, false) => 32,
            (Self::Races, true) | (Self::Stalls, false) => 6,
            (Self::Crashes | Self::Resets, false) => 4,
            (_, true) => 2,
        }
    }
}

/// Returns the experiments on a target for which the hunt has the faults.
pub(super) fn design(hunt: &ServerHunt, catalog: &Catalog, index: usize) -> Vec<Experiment> {
    let target = &catalog.targets[index];
    let window = &target.window;
    let is_alone = !window.precedes_commit && !window.follows_commit;
    if window.is_routine && is_alone && !window.calls_service {
        return Vec::new();
    }

    let mut tactics = races(catalog, target);
    tactics.extend(faults(catalog, target));
    tactics.retain(|(tactic, _)| match tactic.group() {
        Group::Races => true,
        Group::Stalls => hunt.can_inject(STALL, &target.callers),
        Group::Crashes => hunt.can_inject("kill", &target.callers),
        Group::Resets => {
            hunt.can_inject(RESET, &target.callers)
                || !target.callers.is_empty()
                    && hunt.can_inject(RESET, std::slice::from_ref(&window.to))
        }
    });

    let is_upkeep = window.is_routine && !window.calls_service;
    let experiment = |(tactic, priority)| {
        let priority = if is_upkeep { Priority::Low } else { priority };
        Experiment { target: index, tactic, priority, tries: 0 }
    };
    tactics.into_iter().map(experiment).collect()
}

fn races(catalog: &Catalog, target: &Target) -> Vec<(Tactic, Priority)> {
    let window = &target.window;
    let reads = !window.call.reads.is_empty();
    let priority = |changes_read: bool| match (window.precedes_commit, changes_read) {
        (true, true) => Priority::High,
        (true, false) => Priority::Medium,
        // The task may still write to its own memory, or make a second read.
        (false, _) => Priority::Low,
    };
    let Some(own) = target.operation else {
        let changes = |it: &Target| !it.window.task.writes.is_disjoint(&window.call.reads);
        let changes_read = catalog.targets.iter().any(changes);
        return vec![(Tactic::Crowd(Likeness::SameKeys), priority(changes_read))];
    };

    let mut races = Vec::new();
    for (index, rival) in catalog.operations.iter().enumerate() {
        let changes_read = !rival.footprint.writes.is_disjoint(&window.call.reads);
        if !rival.footprint.conflicts_with(&window.task) {
            continue;
        }
        races.push((Tactic::Race(index, Likeness::SameKeys), priority(changes_read)));

        if index == own && reads && window.precedes_commit {
            races.push((Tactic::Crowd(Likeness::SameKeys), Priority::Medium));
            for likeness in other_likenesses(catalog, own) {
                if matches!(likeness, Likeness::Except(_)) {
                    races.push((Tactic::Crowd(likeness.clone()), Priority::Medium));
                }
                races.push((Tactic::Race(index, likeness), priority(changes_read)));
            }
        }
    }
    races
}

/// Returns the likenesses that differ from [`Likeness::SameKeys`] for an operation.
fn other_likenesses(catalog: &Catalog, operation: usize) -> Vec<Likeness> {
    let args = &catalog.operations[operation].spec.args;
    let selectable = args.iter().filter(|(_, spec)| is_selectable(spec));
    let (keys, amounts): (Vec<_>, Vec<_>) =
        selectable.partition(|(name, spec)| catalog.is_key(name, spec));
    let earlier = args.iter().filter(|(_, spec)| matches!(spec, ArgumentSpec::Earlier { .. }));

    let mut likenesses = Vec::from_iter(earlier.map(|(name, _)| Likeness::Except(name.clone())));
    if !amounts.is_empty() {
        likenesses.push(Likeness::Identical);
    }
    if keys.len() > 1 {
        likenesses.extend(keys.iter().map(|(name, _)| Likeness::Except((*name).clone())));
    }
    if let Some(pair) = keys.windows(2).find(|pair| pair[0].1 == pair[1].1) {
        likenesses.push(Likeness::Swapped(pair[0].0.clone(), pair[1].0.clone()));
    }
    likenesses
}

fn faults(catalog: &Catalog, target: &Target) -> Vec<(Tactic, Priority)> {
    use Priority::{High, Low, Medium};
    let Window { commits, follows_commit, precedes_commit, calls_service, is_background, .. } =
        target.window;
    let reads = !target.window.call.reads.is_empty();
    let is_retried =
        !is_background && target.operation.is_none_or(|it| catalog.operations[it].is_retried);
    let expiry_ms = target.window.expiry_ms.filter(|ms| *ms <= EXPIRY_MS_MAX);
    let is_leased = expiry_ms.is_some() && precedes_commit;
    let is_claimed = (commits || follows_commit) && precedes_commit;
    let is_protected = follows_commit && (reads || calls_service) || is_background;
    let timeout_ms = Some(catalog.client_timeout_ms);

    let rules = [
        // A lock or a lease expires before the write that it protects.
        (is_leased, Tactic::Outlast(expiry_ms), if is_protected { High } else { Medium }),
        (is_claimed && !is_leased, Tactic::Outlast(None), if is_background { Medium } else { Low }),
        // A retry overtakes the attempt that has checked its idempotency key.
        (
            is_retried && precedes_commit,
            Tactic::Outlast(timeout_ms),
            if reads { High } else { Medium },
        ),
        // A caller repeats a call that has taken effect.
        (commits && calls_service, Tactic::Outlast(None), High),
        (
            commits,
            Tactic::LoseResponse,
            if precedes_commit || calls_service { High } else { Medium },
        ),
        // Only the first of two writes happens.
        (commits && precedes_commit, Tactic::Crash, High),
        (commits && follows_commit, Tactic::LoseRequest, High),
        // The node may have state of its own, or hand the rest to another thread.
        (commits && !precedes_commit, Tactic::Crash, if is_background { Medium } else { Low }),
        (reads && !commits && is_background && precedes_commit, Tactic::Crash, Medium),
    ];
    rules
        .into_iter()
        .filter(|rule| rule.0)
        .map(|(_, tactic, priority)| (tactic, priority))
        .collect()
}
