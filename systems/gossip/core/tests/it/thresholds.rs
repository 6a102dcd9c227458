//! Views of sizes around the capacity of one packet. See `contributing/fast-paths.md`.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use squall_node::{Instant, Random};
use squall_swim::{Body, Claim, Config, Identity, Output, Packet, State, Swim};

/// With the names below, these views fill from a part of one packet to more than three.
const MEMBER_COUNTS: RangeInclusive<u64> = 1..=100;
/// An upper bound on the packets that one transfer needs.
const PACKETS_MAX: usize = 20;

fn alive(name: &str) -> Claim {
    let member = Identity::new(name, name).unwrap();
    Claim { member, incarnation: 0, state: State::Alive, accuser: None }
}

/// Returns a member that has just learned of `count` others. The count is also the seed.
fn informed_member(count: u64) -> Swim {
    let mut random = Random::new(count);
    let mut name = |at| format!("{at}{}", "x".repeat(usize::try_from(random.below(30)).unwrap()));
    let claims: Vec<_> = (0..count).map(|at| alive(&name(at))).collect();

    let mut member = Swim::new(alive("old").member, Config::default(), count, Instant(0));
    member.receive(Packet { sender: claims[0].clone(), body: Body::Gossip, claims }, Instant(0));
    member
}

/// Delivers the packets of one kind to `to`, and drops all others.
fn deliver(from: &mut Swim, to: &mut Swim, is_wanted: fn(&Body) -> bool) {
    for output in from.take_output() {
        if let Output::Send(_, packet) = output
            && is_wanted(&packet.body)
        {
            to.receive(packet, Instant(0));
        }
    }
}

fn names(member: &Swim) -> BTreeSet<&str> {
    member.members().map(|claim| claim.member.name()).collect()
}

#[test]
fn pages_alone_transfer_the_whole_view() {
    for count in MEMBER_COUNTS {
        let mut old = informed_member(count);
        let mut new = Swim::new(alive("new").member, Config::default(), count, Instant(0));
        new.join("old");
        new.tick(Instant(0));

        for _ in 0..PACKETS_MAX {
            deliver(&mut new, &mut old, |body| matches!(body, Body::Pull(..)));
            deliver(&mut old, &mut new, |body| matches!(body, Body::Page(..)));
        }
        assert_eq!(names(&new), names(&old), "{count} members");
    }
}

#[test]
fn piggybacked_claims_alone_transfer_the_whole_view() {
    for count in MEMBER_COUNTS {
        let mut old = informed_member(count);
        let mut new = Swim::new(alive("new").member, Config::default(), count, Instant(0));

        for _ in 0..PACKETS_MAX {
            let body = Body::Ping(1, "old".into());
            old.receive(Packet { sender: alive("new"), body, claims: Vec::new() }, Instant(0));
            deliver(&mut old, &mut new, |body| matches!(body, Body::Ack(_)));
        }
        assert_eq!(names(&new), names(&old), "{count} members");
    }
}
