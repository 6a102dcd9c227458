//! A seeded careless operator, who starts members on the wrong directories. Hellos arrive in random
//! order. `tests/operations/careless.py` does the same, and more, to real members.

use squall_node::Random;

use super::{
    Admission, DirectoryIdentity, bootstrapped_group, new_directory, next_incarnation, send_hello,
};

struct Deployment {
    random: Random,
    members: [DirectoryIdentity; 3],
    /// Copies of the members' directories, which have been written to since.
    copies: Vec<DirectoryIdentity>,
    last_id: u64,
}

impl Deployment {
    fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    /// Exchanges hellos until all have been heard. Members with the right data must never stop.
    fn converge(&mut self) {
        let mut links = [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)];
        for _ in 0..4 {
            self.random.shuffle(&mut links);
            let results = links.map(|(from, to)| {
                let sender = self.members[from].clone();
                send_hello(&sender, &mut self.members[to])
            });
            assert!(
                !results.iter().any(|it| matches!(it, Admission::Misconfigured(_))),
                "{results:?}"
            );
            if results.iter().all(|it| *it == Admission::Admitted) {
                return;
            }
        }
        panic!("the members do not accept each other: {:#?}", self.members);
    }

    fn restart(&mut self, at: usize) {
        let incarnation = self.new_id();
        self.members[at] = next_incarnation(&self.members[at], incarnation);
        self.members[at].checkpoints.clear();
    }

    /// Lets all members write, and hear each other's heartbeats.
    fn write_and_heartbeat(&mut self) {
        for from in 0..3 {
            self.members[from].checkpoint += 1;
            let checkpoint = self.members[from].checkpoint;
            self.members.iter_mut().for_each(|it| it.record_checkpoint(from, checkpoint));
        }
    }

    fn wrong_directory(&mut self, at: usize) -> DirectoryIdentity {
        let (id, incarnation) = (self.new_id(), self.new_id());
        let copies: Vec<_> = self.copies.iter().filter(|copy| copy.me == at).collect();
        let mut wrong = new_directory(at, id);
        match (self.random.below(5), self.random.pick(&copies)) {
            (0, Some(copy)) => return next_incarnation(copy, incarnation),
            (1, _) => wrong.backup_id = id,
            // Another cluster with the same names, which may have been restored from a backup.
            (kind @ (2 | 3), _) => {
                (wrong.group, wrong.backup_id) = (id, if kind == 2 { 0 } else { id });
                wrong.directory_ids =
                    (0..3).map(|it| if it == at { id } else { self.new_id() }).collect();
            }
            _ => {}
        }
        wrong
    }

    /// Runs a member on a wrong directory until it stops, or the operator gives up on it.
    fn run_on_wrong_directory(&mut self, at: usize) {
        let mut wrong = self.wrong_directory(at);
        for _ in 0..8 {
            let peer = &mut self.members[(at + 1 + usize::from(self.random.below(2) == 0)) % 3];
            if self.random.below(2) == 0 {
                let result = send_hello(&wrong, peer);
                assert!(matches!(result, Admission::Refused(_)), "{result:?}: {wrong:#?}");
            } else {
                let result = send_hello(peer, &mut wrong);
                assert_ne!(result, Admission::Admitted, "{wrong:#?}");
                if matches!(result, Admission::Misconfigured(_)) {
                    return;
                }
            }
        }
    }

    fn step(&mut self) {
        let at = *self.random.pick(&[0, 1, 2]).expect("three members");
        match self.random.below(4) {
            0 => self.copies.push(self.members[at].clone()),
            1 => self.restart(at),
            2 => {
                self.run_on_wrong_directory(at);
                self.restart(at);
            }
            _ => {
                self.run_on_wrong_directory(at);
                self.members[at] =
                    DirectoryIdentity { is_replacement: true, ..new_directory(at, self.new_id()) };
            }
        }
        self.converge();
        self.write_and_heartbeat();
    }
}

#[test]
fn no_wrong_directory_is_admitted_and_no_right_one_is_stopped() {
    for seed in 0..1_000 {
        let random = Random::new(seed);
        let mut site = Deployment {
            random,
            members: bootstrapped_group(),
            copies: Vec::new(),
            last_id: 1_000,
        };
        let cluster = site.members[0].group;
        site.converge();
        (0..20).for_each(|_| site.step());
        assert!(site.members.iter().all(|it| it.group == cluster), "seed {seed}");
    }
}
