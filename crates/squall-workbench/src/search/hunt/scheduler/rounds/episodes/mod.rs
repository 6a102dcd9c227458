//! Runs that consist of episodes, each of which takes the cluster through one kind of transition.
//!
//! Damage to one replica stays hidden while another serves the clients, or once its keys are
//! written again. So most keys are written rarely, faults return to the same *victim*, and an
//! episode often ends by putting that node in charge and reading the keys back.

mod handovers;
mod messages;
mod recoveries;
mod requests;

use squall_node::Random;
use squall_world::faults::FaultKind;

use self::Episode::{
    Contention, Failover, InterruptedRequest, InterruptedWrites, Lag, LateMessage, OldMessages,
    Restarts, Slowdown, Splits,
};
use super::super::load::has_single_registers;
use super::super::random_node;
use super::{Request, Rounds};
use crate::search::hunt::director::RunController;
use crate::search::hunt::odds;
use crate::search::hunt::plans::pick;
use crate::search::hunt::scope::RunScope;
use crate::search::hunt::strategy::Strategy;

/// The number of inputs after which an episode is cut short, apart from its long history.
const EPISODE_INPUTS_MAX: u64 = 4_000;
/// The further inputs that each write of a long history may take.
const WRITE_INPUTS_MAX: u64 = 20;
/// The number of attempts to get a healed cluster to serve a request, after which the run ends.
const RECOVERY_ATTEMPTS_MAX: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Episode {
    Contention,
    Failover,
    InterruptedRequest,
    InterruptedWrites,
    Lag,
    LateMessage,
    OldMessages,
    Restarts,
    /// A node's messages are delayed by this fault.
    Slowdown(FaultKind),
    Splits,
}

/// The choices that a strategy offers each of its runs.
struct Theme {
    /// The episodes, with their weights.
    episodes: &'static [(Episode, usize)],
    /// No episode begins after this many episodes, or inputs.
    episodes_max: usize,
    inputs_max: u64,
    key_counts: &'static [u64],
    /// The usual numbers of writes in a row.
    write_counts: &'static [u64],
    /// The lengths of the run's one long series of writes.
    histories: &'static [u64],
}

const HANDOVER: Theme = Theme {
    episodes: &[
        (Failover, 3),
        (Splits, 2),
        (InterruptedRequest, 3),
        (LateMessage, 3),
        (Lag, 1),
        (Contention, 1),
        (OldMessages, 1),
        (Slowdown(FaultKind::Reorder), 2),
        (Slowdown(FaultKind::ServiceDelay), 2),
    ],
    episodes_max: 12,
    inputs_max: 1_200,
    key_counts: &[1, 1, 2, 5],
    write_counts: &[1, 2, 4, 10],
    histories: &[0],
};

const RECOVERY: Theme = Theme {
    episodes: &[(Lag, 4), (Restarts, 3), (InterruptedWrites, 2), (OldMessages, 1), (Failover, 1)],
    episodes_max: 8,
    inputs_max: 1_800,
    key_counts: &[2, 6, 12, 24],
    write_counts: &[3, 10, 10, 20, 40],
    histories: &[0],
};

const LONG_HISTORY: Theme = Theme {
    episodes: &[(Lag, 3), (Restarts, 3), (OldMessages, 2), (InterruptedWrites, 1)],
    episodes_max: 5,
    inputs_max: 1_800,
    key_counts: &[4, 16, 40, 300],
    write_counts: &[5, 20, 70],
    // Each is a little above the round numbers at which programs compact, rotate or forget.
    histories: &[70, 110, 110, 140, 140, 140, 220, 270, 270, 530, 1_050],
};

struct Episodes<'d, 's> {
    rounds: Rounds<'d, 's>,
    /// The node that most faults affect.
    victim: usize,
    key_count: u64,
    write_count: u64,
    /// The length of the long series of writes, or 0 once it has been sent.
    history: u64,
    /// The number of inputs after which no episode begins.
    inputs_max: u64,
    /// The numbers of turns that an undisturbed write and read take.
    write_turns: u64,
    read_turns: u64,
}

pub(in crate::search::hunt) fn run(
    director: &mut RunController<'_>,
    scope: &RunScope<'_>,
    strategy: Strategy,
    mut random: Random,
) {
    let theme = match strategy {
        Strategy::LongHistory => &LONG_HISTORY,
        Strategy::Recovery => &RECOVERY,
        _ => &HANDOVER,
    };
    let menu = draw_menu(theme, scope, director.cluster_size(), &mut random);
    let mut run = Episodes {
        victim: random_node(director, &mut random),
        key_count: pick(&mut random, theme.key_counts),
        write_count: pick(&mut random, theme.write_counts),
        history: pick(&mut random, theme.histories),
        inputs_max: theme.inputs_max,
        write_turns: 0,
        read_turns: 0,
        rounds: Rounds::new(director, scope, random),
    };
    run.warm_up();

    for _ in 0..theme.episodes_max {
        if run.rounds.director.inputs_count > run.inputs_max {
            break;
        }
        let episode = run.pick(&menu);
        run.perform(episode);
        if !run.recover() {
            return;
        }
    }
    run.finish();
}

/// Returns the episodes of one run. With only a few kinds, the same one often occurs twice in a
/// row.
fn draw_menu(
    theme: &Theme,
    scope: &RunScope<'_>,
    nodes: usize,
    random: &mut Random,
) -> Vec<Episode> {
    let is_possible = |episode: Episode| match episode {
        Restarts => scope.allows(FaultKind::Kill),
        InterruptedWrites => scope.faults.iter().any(|fault| fault.waits_for_write()),
        Slowdown(fault) => scope.allows(fault),
        LateMessage => scope.allows(FaultKind::Drop) && scope.allows(FaultKind::Delay),
        OldMessages => nodes > 1 && scope.allows(FaultKind::Dup),
        Splits => scope.allows(FaultKind::Partition),
        Contention | Failover | InterruptedRequest | Lag => nodes > 1,
    };
    let possible = theme.episodes.iter().filter(|(episode, _)| is_possible(*episode));
    let mut menu: Vec<_> = possible.flat_map(|(it, weight)| vec![*it; *weight]).collect();
    if menu.is_empty() {
        menu.push(Lag);
    }

    random.shuffle(&mut menu);
    let has_splits = menu.contains(&Splits);
    menu.truncate(pick(random, &[2, 4, 8]));

    // A larger cluster costs more, and is worth that for the many ways in which it can split.
    if has_splits && nodes > 3 {
        menu.resize(2 * menu.len(), Splits);
    }
    menu
}

impl Episodes<'_, '_> {
    /// Stores some data, and lets the aim learn the common turns.
    fn warm_up(&mut self) {
        let rounds = &mut self.rounds;
        rounds.load.is_keyed = has_single_registers(rounds.scope.hunt.settings.workload);
        // The episodes choose the keys and the moments of faults themselves.
        rounds.new_keys = 0;
        rounds.mutations_left = 0;
        rounds.lossiness = 0;
        rounds.take_aim(0);

        rounds.serve(Request::Write);
        self.write(2);
        self.write_turns = self.count_turns(Request::Write);
        self.read_turns = self.count_turns(Request::Read(self.rounds.key));
    }

    fn perform(&mut self, episode: Episode) {
        self.renew_limit();
        self.rounds.classes.clear();
        if self.chance(odds::SOMETIMES) {
            self.victim = self.random_node();
        }

        match episode {
            Contention => self.contend(),
            Failover => self.fail_over(),
            InterruptedRequest => self.interrupt_request(),
            InterruptedWrites => self.interrupt_writes(),
            Lag => self.lag(),
            LateMessage => self.delay_message(),
            OldMessages => self.repeat_old_messages(),
            Restarts => self.restart_repeatedly(),
            Slowdown(fault) => self.slow_down(fault),
            Splits => self.split_repeatedly(),
        }
    }

    /// Ends an episode's faults. Returns whether the cluster serves clients again.
    fn recover(&mut self) -> bool {
        self.renew_limit();
        self.rounds.take_aim(0);
        self.rounds.heal();
        let is_served = (0..RECOVERY_ATTEMPTS_MAX).any(|_| self.read_latest());

        // The others stay held for another episode, which makes them older still.
        if self.chance(odds::USUALLY) {
            self.release_held_messages();
        }
        is_served
    }

    /// Looks for damage to the files and to the victim, and then for a node that is stuck.
    fn finish(&mut self) {
        self.release_held_messages();
        if self.chance(odds::EVEN) {
            self.restart_all();
        }
        if self.chance(odds::EVEN) {
            self.promote(self.victim);
        }
        self.audit(self.victim);

        self.recover();
        self.rounds.sleep(&[300]);
        for node in self.nodes() {
            self.await_read(node);
        }
    }

    fn renew_limit(&mut self) {
        let inputs = EPISODE_INPUTS_MAX + self.history * WRITE_INPUTS_MAX;
        self.rounds.inputs_limit = self.rounds.director.inputs_count + inputs;
    }

    fn is_cut_short(&self) -> bool {
        let director = &self.rounds.director;
        director.inputs_count > self.rounds.inputs_limit || director.is_over()
    }

    /// Usually disturbs the transition that is about to begin.
    fn take_aim(&mut self) {
        let mutations = self.pick(&[0, 1, 1, 2]);
        self.rounds.take_aim(mutations);
    }

    fn nodes(&self) -> Vec<usize> {
        (0..self.rounds.director.cluster_size()).collect()
    }

    fn random_node(&mut self) -> usize {
        random_node(self.rounds.director, &mut self.rounds.random)
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        pick(&mut self.rounds.random, choices)
    }

    fn chance(&mut self, percent: u64) -> bool {
        self.rounds.chance(percent)
    }
}
