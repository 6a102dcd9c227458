mod careless;

use super::*;

/// Returns member `me` of a three-member cluster, with a new directory whose ID is `number`.
fn member(me: usize, number: u64) -> Directory {
    let mut disks = vec![0; 3];
    disks[me] = number;
    let names = ["a", "b", "c"].map(str::to_owned).to_vec();
    let (replaced, ungrouped_members) = (Vec::new(), BTreeSet::new());
    let (lives, heard, incarnation) = (vec![100 * number], vec![(0, 0); 3], 0);
    Directory {
        names,
        founders: 3,
        named: 3,
        has_list: false,
        origin: 0,
        invited_by: 0,
        is_on_probation: false,
        checkpoint: 0,
        checkpoints: BTreeMap::new(),
        me,
        number,
        recovers: false,
        group: 0,
        disks,
        replaced,
        ungrouped_members,
        lives,
        heard,
        incarnation,
    }
}

fn greet(from: &Directory, to: &mut Directory) -> Admission {
    let hello = from.hello(7, to.me);
    let standing = to.check_former_peer(&hello, true).unwrap_or_else(|| to.greet(&hello));
    if standing == Admission::Heard {
        to.hear(&hello);
    }
    standing
}

/// Returns the same directory in its next incarnation.
fn restarted(directory: &Directory, life: u64) -> Directory {
    let mut next = directory.clone();
    next.lives.push(life);
    next.incarnation += 1;
    next
}

#[track_caller]
fn assert_refused(standing: &Admission, says: &str) {
    assert!(matches!(standing, Admission::Refused(why) if why.contains(says)), "{standing:?}");
}

#[track_caller]
fn assert_mistaken(standing: &Admission, says: &str) {
    assert!(matches!(standing, Admission::Mistaken(why) if why.contains(says)), "{standing:?}");
}

fn group() -> [Directory; 3] {
    let [mut a, mut b, mut c] = [(0, 1), (1, 2), (2, 3)].map(|(me, disk)| member(me, disk));
    assert_eq!(greet(&b, &mut c), Admission::Waits);
    assert_eq!(greet(&b, &mut a), Admission::Waits);
    assert_eq!(a.missing().unwrap().split(':').next(), Some("waiting for c"));
    assert_eq!((greet(&c, &mut a), a.missing()), (Admission::Waits, None));
    assert_eq!(greet(&a, &mut b), Admission::Heard);
    // Any member can pass the group ID to one that does not have it yet.
    assert_eq!(greet(&c, &mut b), Admission::Waits);
    assert_eq!(greet(&b, &mut c), Admission::Heard);
    assert!(a.group != 0 && a.group == b.group && b.group == c.group);
    assert_eq!((&a.disks, &b.disks, &c.disks), (&vec![1, 2, 3], &a.disks, &a.disks));
    [a, b, c]
}

#[test]
fn a_member_without_its_files_is_told_and_comes_back_by_recovery() {
    let [mut a, mut b, mut c] = group();
    let mut anew = member(1, 20);
    assert_refused(&greet(&anew, &mut a), "b has lost its data");
    assert_mistaken(&greet(&a, &mut anew), "b has lost its data: a has a different directory");
    assert_eq!(anew.group, 0);
    anew.recovers = true;
    assert_eq!(greet(&anew, &mut a), Admission::Waits);
    assert_eq!(greet(&a, &mut anew), Admission::Heard);
    assert_eq!(greet(&anew, &mut a), Admission::Heard);
    // A member that has not learned of the recovery yet does no harm.
    assert_eq!(greet(&c, &mut anew), Admission::Heard);
    assert_eq!(greet(&anew, &mut c), Admission::Heard);
    // The replaced directory is rejected.
    assert_refused(&greet(&b, &mut c), "b has outdated data");
    assert_mistaken(&greet(&a, &mut b), "b has outdated data");
    // A recovered directory is also rejected after a later recovery has replaced it.
    let mut again = member(1, 21);
    again.recovers = true;
    assert_eq!(greet(&a, &mut again), Admission::Heard);
    assert_eq!(greet(&again, &mut a), Admission::Heard);
    assert_refused(&greet(&anew, &mut a), "b has outdated data");
}

#[test]
fn an_old_copy_of_its_files_is_found_out_by_whoever_has_heard_a_later_life() {
    let [mut a, mut b, mut c] = group();
    let mut later = restarted(&a, 1);
    assert_eq!(
        (greet(&later, &mut b), greet(&b, &mut later)),
        (Admission::Heard, Admission::Heard)
    );
    for copy in [restarted(&a, 2), restarted(&restarted(&a, 2), 3)] {
        assert_refused(&greet(&copy, &mut b), "a has an old copy");
        assert_mistaken(&greet(&b, &mut copy.clone()), "a has an old copy of its data: b has");
        // A member that missed the later incarnation cannot detect the copy, even after a restart.
        let mut c = restarted(&c, 4);
        assert_eq!(greet(&copy, &mut c), Admission::Heard);
        assert_eq!(greet(&c, &mut copy.clone()), Admission::Heard);
    }
    // The current directory is always accepted, regardless of restarts.
    let mut next = restarted(&later, 5);
    assert_eq!((greet(&next, &mut b), greet(&next, &mut c)), (Admission::Heard, Admission::Heard));
    assert_eq!((greet(&b, &mut next), greet(&c, &mut next)), (Admission::Heard, Admission::Heard));
    a = (6..200).fold(next, |it, life| {
        let mut it = restarted(&it, life);
        let surplus = it.lives.len().saturating_sub(LIVES_MAX);
        it.lives.drain(..surplus);
        it
    });
    assert_eq!((greet(&a, &mut b), greet(&b, &mut a)), (Admission::Heard, Admission::Heard));
    // Older releases send no incarnation IDs.
    let hello = Hello { lives: Vec::new(), heard: Vec::new(), ..a.hello(7, 1) };
    assert_eq!(b.greet(&hello), Admission::Heard);
}

#[test]
fn a_member_that_comes_later_gets_its_place_from_the_first_one() {
    let mut all =
        [(0, 1), (1, 2), (2, 3)].map(|(me, disk)| Directory { founders: 2, ..member(me, disk) });
    let [a, b, c] = &mut all;
    assert_eq!((greet(b, a), greet(a, b)), (Admission::Waits, Admission::Heard));
    assert!(a.group != 0 && a.group == b.group, "two founders are enough");
    // Only the first member admits new ones, so two directories cannot get the same name.
    assert_eq!((greet(c, b), greet(b, c), c.group), (Admission::Waits, Admission::Waits, 0));
    assert_eq!((greet(c, a), greet(a, c)), (Admission::Waits, Admission::Heard));
    assert_eq!((c.group, greet(c, a), greet(c, b)), (a.group, Admission::Heard, Admission::Heard));
    let mut other = Directory { founders: 2, ..member(2, 30) };
    assert_refused(&greet(&other, a), "c has lost its data");
    assert_mistaken(&greet(a, &mut other), "c has lost its data: a has a different directory");
    // Members started with a shorter member list are accepted too.
    let (mut short, long) = (b.clone(), b.hello(7, 0));
    short.disks.pop();
    assert_eq!((greet(&short, a), a.greet(&long)), (Admission::Heard, Admission::Heard));
}

#[test]
fn files_know_their_member_when_others_were_added() {
    let names = ["a", "b", "c", "d"].map(str::to_owned);
    assert_eq!(identity("b", &names[..2], 2), "b of a,b");
    assert_eq!(identity("b", &names, 2), "b of a,b and c,d");
    assert_eq!(grown(b"b of a,b", "b", &names, 2), Some(2));
    assert_eq!(grown(b"b of a,b and c", "b", &names, 2), Some(3));
    for other in ["b of a,b,c", "a of a,b", "b of a,b and d", "b of a,b and c,d,e"] {
        assert_eq!(grown(other.as_bytes(), "b", &names, 2), None, "{other}");
    }
}

#[test]
fn a_new_group_has_nothing_to_recover() {
    let [mut a, mut b, mut c] = [(0, 1), (1, 2), (2, 3)].map(|(me, disk)| member(me, disk));
    b.recovers = true;
    assert_eq!((greet(&c, &mut a), greet(&b, &mut a)), (Admission::Waits, Admission::Waits));
    assert_eq!(a.missing().unwrap().split(':').next(), Some("waiting for b"));
    // The third member may still belong to a group.
    assert_eq!(greet(&a, &mut b), Admission::Waits);
    assert_mistaken(&greet(&c, &mut b), "b has nothing to recover");
    let mut b = member(1, 20);
    assert_eq!((greet(&b, &mut a), a.missing()), (Admission::Waits, None));
    assert_eq!((greet(&a, &mut b), greet(&a, &mut c)), (Admission::Heard, Admission::Heard));
}

#[test]
fn groups_keep_to_themselves() {
    let ([mut a, mut b, _], [_, mut other, _]) = (group(), group());
    other.group ^= 1;
    assert_refused(&greet(&other, &mut a), "data from different groups");
    assert_refused(&greet(&a, &mut other), "data from different groups");
    assert_refused(&b.greet(&a.hello(7, 2)), "a expected a different member");
    assert_eq!((a.disks, b.disks), (vec![1, 2, 3], vec![1, 2, 3]));
}

#[test]
fn founders_must_be_restored_from_the_same_backup() {
    let restored = Directory { origin: 7, ..member(0, 1) };
    assert_refused(&greet(&restored, &mut member(1, 2)), "not restored from the same backup");
    assert_eq!(greet(&restored, &mut Directory { origin: 7, ..member(1, 2) }), Admission::Waits);
}

#[test]
fn a_restored_directory_never_joins_a_running_cluster() {
    let [mut a, ..] = group();
    let mut restored = Directory { origin: 7, ..member(1, 20) };
    assert_refused(&greet(&restored, &mut a), "b holds a restored backup");
    assert_mistaken(&greet(&a, &mut restored), "b holds a restored backup");
    let error = restored.await_group(0, true).unwrap_err().to_string();
    assert!(error.contains("--recover with an empty directory"), "{error}");
}

#[test]
fn a_straggler_does_not_stop_a_restored_cluster() {
    let [old, ..] = group();
    let mut hello = old.hello(7, 1);
    hello.notice.has_majority = Some(false);
    let restored = Directory { origin: 7, ..member(1, 20) };
    assert_refused(&restored.check_former_peer(&hello, true).unwrap(), "replaced by a restored");
    hello.notice.has_majority = Some(true);
    assert_eq!(Directory { group: 9, ..restored }.check_former_peer(&hello, true), None);
}

#[test]
fn a_wiped_founder_stops_when_an_added_member_reaches_it() {
    let [_, added, _] = group();
    let mut wiped = Directory { founders: 1, ..member(0, 10) };
    wiped.await_group(0, false).unwrap();
    assert_eq!(wiped.group, 0, "it must wait for objections");
    assert_mistaken(&greet(&added, &mut wiped.clone()), "a has lost its data: b has");
    wiped.end_probation();
    assert_mistaken(&greet(&added, &mut wiped.clone()), "has founded a second cluster");
    let mut deliberate = Directory { has_list: true, ..wiped };
    assert_refused(&greet(&added, &mut deliberate), "different groups");
}

#[test]
fn a_copy_of_a_running_member_is_recognized_by_its_checkpoint() {
    let [a, mut b, _] = group();
    let (copy, current) =
        (Directory { checkpoint: 3, ..a.clone() }, Directory { checkpoint: 8, ..a });
    assert_eq!(greet(&current, &mut b), Admission::Heard);
    b.record_checkpoint(0, 8);
    assert_refused(&greet(&restarted(&copy, 1), &mut b), "a has an old copy");
    assert_mistaken(&greet(&b, &mut restarted(&copy, 1)), "a has an old copy");
    assert_eq!(greet(&b, &mut restarted(&current, 1)), Admission::Heard);
}

#[test]
fn a_member_recovers_only_into_the_cluster_that_it_joined() {
    let [a, ..] = group();
    let mut b = Directory { recovers: true, invited_by: a.group ^ 1, ..member(1, 20) };
    assert_refused(&greet(&a, &mut b), "another cluster");
    b.invited_by = a.group;
    assert_eq!(greet(&a, &mut b), Admission::Heard);
}
