//! Groups of members under crashes, loss, partitions and pauses.

#![allow(clippy::unwrap_used, reason = "a test ends where something is not as it set it up")]

mod network;
mod thresholds;

use std::collections::BTreeSet;

use squall_node::Duration;
use squall_swim::{Config, State};

use self::network::{Network, member_index};

#[test]
fn with_loss_every_crash_is_detected_and_no_healthy_member_is_declared_dead() {
    // The long run is `SEEDS=20 cargo test -p squall-swim with_loss`.
    for seed in 0..std::env::var("SEEDS").map_or(1, |seeds| seeds.parse().unwrap()) {
        let mut network = Network::new(200, Config::default(), seed);
        network.loss_percent = 10;
        for victim in 1..=10 {
            network.members[victim] = None;
            network.run(60);
            assert!(network.has_converged(), "seed {seed}, crash {victim}");
            assert_eq!(
                network.members_declared_dead(),
                BTreeSet::from_iter(1..=victim),
                "seed {seed}"
            );
        }
    }
}

#[test]
fn the_load_per_member_does_not_grow_with_the_group() {
    // The long run is `MEMBERS=2000 cargo test -p squall-swim the_load -- --nocapture`.
    let most = std::env::var("MEMBERS").map_or(300, |count| count.parse().unwrap());
    let [small, large] = [20, most].map(|count| {
        let mut network = Network::new(count, Config::default(), 1);
        // Let the gossip about the joins die down.
        network.run(30);
        (network.pings, network.packets) = (0, 0);
        network.run(60);
        [network.pings, network.packets].map(|total| total / count as u64)
    });
    println!("probes and packets per member and minute: {small:?} of 20, {large:?} of {most}");
    assert_eq!([small[0], large[0]], [60, 60]);
    assert!(small[1].abs_diff(large[1]) <= 2, "{small:?} {large:?}");
}

#[test]
fn a_partition_heals_by_itself() {
    for (seed, cut) in (0..10).zip([1, 3, 10, 15, 19].into_iter().cycle()) {
        let mut network = Network::new(20, Config::default(), seed);
        network.cut = cut;
        network.run(600);
        assert_eq!(network.members_declared_dead().len(), 20, "seed {seed}");
        // The seed address must not be needed.
        (network.cut, network.members[0]) = (0, network.members[0].take().filter(|_| cut == 1));
        network.run_until_converged(90);
    }
}

#[test]
fn a_restarted_member_returns_and_one_that_leaves_is_never_suspected() {
    let mut network = Network::new(10, Config::default(), 1);
    network.members[3] = None;
    network.run_until_converged(30);
    network.start(3);
    network.run_until_converged(3);

    network.changes.clear();
    network.members[5].as_mut().unwrap().leave();
    network.flush(5);
    network.run(1);
    network.members[5] = None;
    network.run(60);
    let changes = network.changes.iter().map(|(_, _, claim)| (member_index(claim), claim.state));
    assert_eq!(changes.collect::<Vec<_>>(), [(5, State::Left); 9]);
}

#[test]
fn dead_members_are_forgotten_for_good() {
    let mut config = Config::default();
    config.forget_after = Duration::from_secs(60);
    let mut network = Network::new(10, config, 1);
    network.members[3] = None;
    network.run(300);
    assert!(network.members.iter().flatten().all(|member| member.members().count() == 9));
}

#[test]
fn a_briefly_paused_member_refutes_its_suspicion() {
    let mut network = Network::new(10, Config::default(), 1);
    for _ in 0..20 {
        network.paused[4] = network.now + Duration::from_secs(3);
        network.run(20);
    }
    assert!(network.changes.iter().any(|(_, _, claim)| claim.state == State::Suspect));
    assert_eq!(network.members_declared_dead(), BTreeSet::new());
}

#[test]
fn lifeguard_keeps_an_isolated_member_from_condemning_the_group() {
    let mut plain = Config::default();
    (plain.slowness_max, plain.unconfirmed_factor) = (0, 1);
    let [with, without] = [Config::default(), plain].map(|config| {
        let mut network = Network::new(30, config, 1);
        network.cut = 1;
        network.run(20);
        network.cut = 0;
        network.run_until_converged(90);
        network.members_declared_dead().into_iter().filter(|member| *member != 0).count()
    });
    assert!(with == 0 && without >= 10, "{with} with Lifeguard, {without} without");
}
