//! Placement of groups on members as members join and leave.

use squall_node::ActorId;
use squall_raft::{Index, Members};
use squall_replica::groups::{Layout, Move, Placement};

/// Performs moves one at a time, as the group leaders would, until none is left. Returns the number
/// of replicas created. `at` is the index of the last log entry.
fn rebalance_fully(places: &mut Placement, copies: usize, at: &mut Index) -> usize {
    let mut made = 0;
    loop {
        *at = at.next();
        assert!(at.0 < 1_000, "it never ends: {places:?}");
        let next = places.next_move(copies, |_| true, |_| true);
        let Some(Move { group, from, to }) = next else { return made };
        let mut members = places.members(group).unwrap().clone();
        match to {
            Some(to) if members.learners.contains(&to) => {
                members.voters.push(to);
                members.learners.clear();
            }
            Some(to) => {
                members.learners.push(to);
                made += 1;
            }
            None => {}
        }
        members.voters.retain(|it| Some(*it) != from);
        places.record_group_members(group, *at, &members);
    }
}

/// Returns the number of groups on each member.
fn groups_per_member(places: &Placement, members: u32) -> Vec<usize> {
    (0..members).map(|member| places.groups_hosted_by(ActorId(member)).len()).collect()
}

#[test]
fn few_replicas_move_when_members_join_and_leave() {
    let layout = Layout::standard();
    let founders = [0, 1, 2].map(ActorId);
    let mut places = Placement::new(layout, &founders);
    let mut at = Index(0);
    assert_eq!(rebalance_fully(&mut places, 3, &mut at), 0);
    assert_eq!(groups_per_member(&places, 3), [12, 12, 12]);
    // Of the 36 replicas, only those assigned to the new member are moved.
    for (newcomer, made) in [(3, 9), (4, 7), (5, 6), (6, 5), (7, 4), (8, 4)] {
        assert!(places.set_membership(ActorId(newcomer), true));
        assert_eq!(rebalance_fully(&mut places, 3, &mut at), made);
        let loads = groups_per_member(&places, newcomer + 1);
        assert!(loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 1, "{loads:?}");
    }
    // A member that leaves ends up with no replicas, and the others take them all over.
    assert!(places.set_membership(ActorId(1), false) && !places.set_membership(ActorId(1), false));
    assert_eq!(rebalance_fully(&mut places, 3, &mut at), 4);
    let loads = groups_per_member(&places, 9);
    assert_eq!((loads[1], loads.iter().sum()), (0, 36), "{loads:?}");
    for group in 0..layout.groups {
        let members = places.members(group).unwrap();
        assert_eq!((members.all_nodes().len(), members.voters.len()), (3, 3), "nobody twice");
    }
}

#[test]
fn unreachable_member_is_not_assigned_a_group() {
    let mut places = Placement::new(Layout::standard(), &[0, 1, 2].map(ActorId));
    places.set_membership(ActorId(3), true);
    let is_there = |member: ActorId| member != ActorId(3);
    assert_eq!(places.next_move(3, |_| true, is_there), None);
    let begun =
        Members { learners: vec![ActorId(3)], ..Members::from_voters(&[0, 1, 2].map(ActorId)) };
    places.record_group_members(5, Index(1), &begun);
    // The learner became unreachable before it caught up.
    let given_up = Move { group: 5, from: None, to: None };
    assert_eq!(places.next_move(3, |_| true, is_there), Some(given_up));
    // Other groups wait for this move, unless its group has no leader.
    let next = places.next_move(3, |group| group != 5, |_| true).unwrap();
    assert_eq!((next.group, next.to), (0, Some(ActorId(3))));
}
