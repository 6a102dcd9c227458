mod operator_errors;

use squall_collections::{SortedMap, SortedSet};

use super::*;

/// Returns member `me` of a three-member cluster, with a new directory whose ID is `id`.
fn new_directory(me: usize, id: u64) -> DirectoryIdentity {
    let mut directory_ids = vec![0; 3];
    directory_ids[me] = id;
    let names = ["a", "b", "c"].map(str::to_owned).to_vec();
    let (replaced, ungrouped_members) = (Vec::new(), SortedSet::new());
    let (incarnation_ids, peer_incarnations, incarnation) = (vec![100 * id], vec![(0, 0); 3], 0);
    DirectoryIdentity {
        names,
        founders: 3,
        named_count: 3,
        has_member_list: false,
        backup_id: 0,
        expected_group: 0,
        is_in_grace_period: false,
        checkpoint: 0,
        checkpoints: SortedMap::new(),
        me,
        id,
        is_replacement: false,
        group: 0,
        directory_ids,
        replaced,
        ungrouped_members,
        incarnation_ids,
        peer_incarnations,
        incarnation,
    }
}

fn send_hello(from: &DirectoryIdentity, to: &mut DirectoryIdentity) -> Admission {
    let hello = from.build_hello(7, to.me);
    let standing = to.check_former_peer(&hello, true).unwrap_or_else(|| to.admit(&hello));
    if standing == Admission::Admitted {
        to.record_peer_incarnation(&hello);
    }
    standing
}

/// Returns the same directory in its next incarnation.
fn next_incarnation(directory: &DirectoryIdentity, incarnation: u64) -> DirectoryIdentity {
    let mut next = directory.clone();
    next.incarnation_ids.push(incarnation);
    next.incarnation += 1;
    next
}

#[track_caller]
fn assert_refused(standing: &Admission, expected: &str) {
    assert!(matches!(standing, Admission::Refused(why) if why.contains(expected)), "{standing:?}");
}

#[track_caller]
fn assert_wrong_directory(standing: &Admission, expected: &str) {
    assert!(
        matches!(standing, Admission::Misconfigured(why) if why.contains(expected)),
        "{standing:?}"
    );
}

fn bootstrapped_group() -> [DirectoryIdentity; 3] {
    let [mut a, mut b, mut c] = [(0, 1), (1, 2), (2, 3)].map(|(me, disk)| new_directory(me, disk));
    assert_eq!(send_hello(&b, &mut c), Admission::Deferred);
    assert_eq!(send_hello(&b, &mut a), Admission::Deferred);
    assert_eq!(a.describe_missing_founders().unwrap().split(':').next(), Some("waiting for c"));
    assert_eq!(
        (send_hello(&c, &mut a), a.describe_missing_founders()),
        (Admission::Deferred, None)
    );
    assert_eq!(send_hello(&a, &mut b), Admission::Admitted);
    // Any member can pass the group ID to one that does not have it yet.
    assert_eq!(send_hello(&c, &mut b), Admission::Deferred);
    assert_eq!(send_hello(&b, &mut c), Admission::Admitted);
    assert!(a.group != 0 && a.group == b.group && b.group == c.group);
    assert_eq!(
        (&a.directory_ids, &b.directory_ids, &c.directory_ids),
        (&vec![1, 2, 3], &a.directory_ids, &a.directory_ids)
    );
    [a, b, c]
}

#[test]
fn a_member_without_its_files_is_told_and_comes_back_by_recovery() {
    let [mut a, mut b, mut c] = bootstrapped_group();
    let mut anew = new_directory(1, 20);
    assert_refused(&send_hello(&anew, &mut a), "b has lost its data");
    assert_wrong_directory(
        &send_hello(&a, &mut anew),
        "b has lost its data: a has a different directory",
    );
    assert_eq!(anew.group, 0);
    anew.is_replacement = true;
    assert_eq!(send_hello(&anew, &mut a), Admission::Deferred);
    assert_eq!(send_hello(&a, &mut anew), Admission::Admitted);
    assert_eq!(send_hello(&anew, &mut a), Admission::Admitted);
    // A member that has not learned of the recovery yet does no harm.
    assert_eq!(send_hello(&c, &mut anew), Admission::Admitted);
    assert_eq!(send_hello(&anew, &mut c), Admission::Admitted);
    // The replaced directory is rejected.
    assert_refused(&send_hello(&b, &mut c), "b has outdated data");
    assert_wrong_directory(&send_hello(&a, &mut b), "b has outdated data");
    // A recovered directory is also rejected after a later recovery has replaced it.
    let mut again = new_directory(1, 21);
    again.is_replacement = true;
    assert_eq!(send_hello(&a, &mut again), Admission::Admitted);
    assert_eq!(send_hello(&again, &mut a), Admission::Admitted);
    assert_refused(&send_hello(&anew, &mut a), "b has outdated data");
}

#[test]
fn an_old_copy_of_its_files_is_found_out_by_whoever_has_heard_a_later_life() {
    let [mut a, mut b, mut c] = bootstrapped_group();
    let mut later = next_incarnation(&a, 1);
    assert_eq!(
        (send_hello(&later, &mut b), send_hello(&b, &mut later)),
        (Admission::Admitted, Admission::Admitted)
    );
    for copy in [next_incarnation(&a, 2), next_incarnation(&next_incarnation(&a, 2), 3)] {
        assert_refused(&send_hello(&copy, &mut b), "a has an old copy");
        assert_wrong_directory(
            &send_hello(&b, &mut copy.clone()),
            "a has an old copy of its data: b has",
        );
        // A member that missed the later incarnation cannot detect the copy, even after a restart.
        let mut c = next_incarnation(&c, 4);
        assert_eq!(send_hello(&copy, &mut c), Admission::Admitted);
        assert_eq!(send_hello(&c, &mut copy.clone()), Admission::Admitted);
    }
    // The current directory is always accepted, regardless of restarts.
    let mut next = next_incarnation(&later, 5);
    assert_eq!(
        (send_hello(&next, &mut b), send_hello(&next, &mut c)),
        (Admission::Admitted, Admission::Admitted)
    );
    assert_eq!(
        (send_hello(&b, &mut next), send_hello(&c, &mut next)),
        (Admission::Admitted, Admission::Admitted)
    );
    a = (6..200).fold(next, |it, incarnation| {
        let mut it = next_incarnation(&it, incarnation);
        let surplus = it.incarnation_ids.len().saturating_sub(INCARNATIONS_MAX);
        it.incarnation_ids.drain(..surplus);
        it
    });
    assert_eq!(
        (send_hello(&a, &mut b), send_hello(&b, &mut a)),
        (Admission::Admitted, Admission::Admitted)
    );
    // Older releases send no incarnation IDs.
    let hello =
        Hello { incarnation_ids: Vec::new(), peer_incarnations: Vec::new(), ..a.build_hello(7, 1) };
    assert_eq!(b.admit(&hello), Admission::Admitted);
}

#[test]
fn a_member_that_comes_later_gets_its_place_from_the_first_one() {
    let mut all = [(0, 1), (1, 2), (2, 3)]
        .map(|(me, disk)| DirectoryIdentity { founders: 2, ..new_directory(me, disk) });
    let [a, b, c] = &mut all;
    assert_eq!((send_hello(b, a), send_hello(a, b)), (Admission::Deferred, Admission::Admitted));
    assert!(a.group != 0 && a.group == b.group, "two founders are enough");
    // Only the first member admits new ones, so two directories cannot get the same name.
    assert_eq!(
        (send_hello(c, b), send_hello(b, c), c.group),
        (Admission::Deferred, Admission::Deferred, 0)
    );
    assert_eq!((send_hello(c, a), send_hello(a, c)), (Admission::Deferred, Admission::Admitted));
    assert_eq!(
        (c.group, send_hello(c, a), send_hello(c, b)),
        (a.group, Admission::Admitted, Admission::Admitted)
    );
    let mut other = DirectoryIdentity { founders: 2, ..new_directory(2, 30) };
    assert_refused(&send_hello(&other, a), "c has lost its data");
    assert_wrong_directory(
        &send_hello(a, &mut other),
        "c has lost its data: a has a different directory",
    );
    // Members started with a shorter member list are accepted too.
    let (mut short, long) = (b.clone(), b.build_hello(7, 0));
    short.directory_ids.pop();
    assert_eq!((send_hello(&short, a), a.admit(&long)), (Admission::Admitted, Admission::Admitted));
}

#[test]
fn files_know_their_member_when_others_were_added() {
    let names = ["a", "b", "c", "d"].map(str::to_owned);
    assert_eq!(identity_text("b", &names[..2], 2), "b of a,b");
    assert_eq!(identity_text("b", &names, 2), "b of a,b and c,d");
    assert_eq!(previous_member_count(b"b of a,b", "b", &names, 2), Some(2));
    assert_eq!(previous_member_count(b"b of a,b and c", "b", &names, 2), Some(3));
    for other in ["b of a,b,c", "a of a,b", "b of a,b and d", "b of a,b and c,d,e"] {
        assert_eq!(previous_member_count(other.as_bytes(), "b", &names, 2), None, "{other}");
    }
}

#[test]
fn a_new_group_has_nothing_to_recover() {
    let [mut a, mut b, mut c] = [(0, 1), (1, 2), (2, 3)].map(|(me, disk)| new_directory(me, disk));
    b.is_replacement = true;
    assert_eq!(
        (send_hello(&c, &mut a), send_hello(&b, &mut a)),
        (Admission::Deferred, Admission::Deferred)
    );
    assert_eq!(a.describe_missing_founders().unwrap().split(':').next(), Some("waiting for b"));
    // The third member may still belong to a group.
    assert_eq!(send_hello(&a, &mut b), Admission::Deferred);
    assert_wrong_directory(&send_hello(&c, &mut b), "b has nothing to recover");
    let mut b = new_directory(1, 20);
    assert_eq!(
        (send_hello(&b, &mut a), a.describe_missing_founders()),
        (Admission::Deferred, None)
    );
    assert_eq!(
        (send_hello(&a, &mut b), send_hello(&a, &mut c)),
        (Admission::Admitted, Admission::Admitted)
    );
}

#[test]
fn groups_keep_to_themselves() {
    let ([mut a, mut b, _], [_, mut other, _]) = (bootstrapped_group(), bootstrapped_group());
    other.group ^= 1;
    assert_refused(&send_hello(&other, &mut a), "data from different groups");
    assert_refused(&send_hello(&a, &mut other), "data from different groups");
    assert_refused(&b.admit(&a.build_hello(7, 2)), "a expected a different member");
    assert_eq!((a.directory_ids, b.directory_ids), (vec![1, 2, 3], vec![1, 2, 3]));
}

#[test]
fn founders_must_be_restored_from_the_same_backup() {
    let restored = DirectoryIdentity { backup_id: 7, ..new_directory(0, 1) };
    assert_refused(
        &send_hello(&restored, &mut new_directory(1, 2)),
        "not restored from the same backup",
    );
    assert_eq!(
        send_hello(&restored, &mut DirectoryIdentity { backup_id: 7, ..new_directory(1, 2) }),
        Admission::Deferred
    );
}

#[test]
fn a_restored_directory_never_joins_a_running_cluster() {
    let [mut a, ..] = bootstrapped_group();
    let mut restored = DirectoryIdentity { backup_id: 7, ..new_directory(1, 20) };
    assert_refused(&send_hello(&restored, &mut a), "b holds a restored backup");
    assert_wrong_directory(&send_hello(&a, &mut restored), "b holds a restored backup");
    let error = restored.init_ungrouped(0, true).unwrap_err().to_string();
    assert!(error.contains("--recover with an empty directory"), "{error}");
}

#[test]
fn a_straggler_does_not_stop_a_restored_cluster() {
    let [old, ..] = bootstrapped_group();
    let mut hello = old.build_hello(7, 1);
    hello.notice.has_majority = Some(false);
    let restored = DirectoryIdentity { backup_id: 7, ..new_directory(1, 20) };
    assert_refused(&restored.check_former_peer(&hello, true).unwrap(), "replaced by a restored");
    hello.notice.has_majority = Some(true);
    assert_eq!(DirectoryIdentity { group: 9, ..restored }.check_former_peer(&hello, true), None);
}

#[test]
fn a_wiped_founder_stops_when_an_added_member_reaches_it() {
    let [_, added, _] = bootstrapped_group();
    let mut wiped = DirectoryIdentity { founders: 1, ..new_directory(0, 10) };
    wiped.init_ungrouped(0, false).unwrap();
    assert_eq!(wiped.group, 0, "it must wait for objections");
    assert_wrong_directory(&send_hello(&added, &mut wiped.clone()), "a has lost its data: b has");
    wiped.end_grace_period();
    assert_wrong_directory(&send_hello(&added, &mut wiped.clone()), "has founded a second cluster");
    let mut deliberate = DirectoryIdentity { has_member_list: true, ..wiped };
    assert_refused(&send_hello(&added, &mut deliberate), "different groups");
}

#[test]
fn a_copy_of_a_running_member_is_recognized_by_its_checkpoint() {
    let [a, mut b, _] = bootstrapped_group();
    let (copy, current) = (
        DirectoryIdentity { checkpoint: 3, ..a.clone() },
        DirectoryIdentity { checkpoint: 8, ..a },
    );
    assert_eq!(send_hello(&current, &mut b), Admission::Admitted);
    b.record_checkpoint(0, 8);
    assert_refused(&send_hello(&next_incarnation(&copy, 1), &mut b), "a has an old copy");
    assert_wrong_directory(&send_hello(&b, &mut next_incarnation(&copy, 1)), "a has an old copy");
    assert_eq!(send_hello(&b, &mut next_incarnation(&current, 1)), Admission::Admitted);
}

#[test]
fn a_member_recovers_only_into_the_cluster_that_it_joined() {
    let [a, ..] = bootstrapped_group();
    let mut b = DirectoryIdentity {
        is_replacement: true,
        expected_group: a.group ^ 1,
        ..new_directory(1, 20)
    };
    assert_refused(&send_hello(&a, &mut b), "another cluster");
    b.expected_group = a.group;
    assert_eq!(send_hello(&a, &mut b), Admission::Admitted);
}
