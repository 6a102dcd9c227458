//! Tests of quorum calls, and of the quorum arithmetic against its definition.

use proptest::prelude::*;
use squall_node::{
    ActorId, Ctx, Duration, Input, Policy, Quorum, QuorumOutcome, QuorumRequest, QuorumRequirement,
    QuorumResult,
};

use crate::rig::{CLIENT, ME, N1, N2, Rig, ScriptedNode, scripted_rig, test_message};

/// Starts the kind of quorum call that the message name selects. If the message's number is 1,
/// writes to disk first.
fn quorum_call_handler(ctx: &mut Ctx<'_, ScriptedNode>, input: &Input<ScriptedNode>) {
    match input {
        Input::Message { body, .. } => {
            if body.1 == 1 {
                ctx.disk().put("x", b"x").unwrap();
            }
            let all = [N2, ME, N1, N2];
            let need = match &*body.0 {
                "count" => QuorumRequirement::Count(2),
                "others" => QuorumRequirement::Count(2),
                "joint" => QuorumRequirement::Joint(vec![ME, N1], vec![N2, ME]),
                "alone" => QuorumRequirement::Majority(vec![ME]),
                _ => QuorumRequirement::Majority(vec![ME, N1, N2]),
            };
            let peers = if body.0 == "others" { &[N1, N2][..] } else { &all[..] };
            let counts: Option<fn(&crate::rig::TestMessage) -> bool> =
                (body.0 == "even").then_some(|answer| answer.1 % 2 == 0);
            let policy = Policy::once(Duration::from_millis(10));
            ctx.call_quorum_where(
                QuorumRequest { peers, need, policy, counts },
                &test_message("ask", 0),
                "round",
            );
        }
        Input::Quorum { outcome: QuorumOutcome { result, answers, refusals }, .. } => {
            let name = match result {
                QuorumResult::Reached => "reached",
                QuorumResult::Impossible => "impossible",
                QuorumResult::TimedOut => "timed-out",
            };
            ctx.send(CLIENT, &test_message(name, (answers.len() * 10 + refusals.len()) as u64));
        }
        _ => {}
    }
}

fn start_quorum_call(kind: &'static str, writes: u64) -> (Rig<ScriptedNode>, Vec<String>) {
    let mut rig = scripted_rig(quorum_call_handler);
    rig.start();
    let effects = rig.deliver(CLIENT, None, (kind, writes));
    (rig, effects)
}

const SENT_TO_BOTH: [&str; 3] = ["@1 ask 0 id=1", "@2 ask 0 id=2", "arm 1 10ms"];

#[test]
fn requests_go_to_peers_in_id_order_and_never_to_the_caller() {
    for kind in ["majority", "count", "others", "joint"] {
        assert_eq!(start_quorum_call(kind, 0).1, SENT_TO_BOTH);
    }
}

#[test]
fn the_caller_counts_when_its_writes_are_durable() {
    let (mut rig, effects) = start_quorum_call("majority", 0);
    assert_eq!(effects, SENT_TO_BOTH);
    assert_eq!(rig.deliver_response(N2, 2, ("ok", 0)), ["@3 reached 10"], "nothing was written");
    assert_eq!(rig.deliver_response(N1, 1, ("ok", 0)), ["late @1 re=1"]);

    let (mut rig, effects) = start_quorum_call("majority", 1);
    assert_eq!(effects, ["arm 1 10ms"], "the requests are held");
    rig.flush();
    // A peer cannot respond to a request that is still held, but a World may deliver such a
    // response anyway.
    assert!(rig.deliver_response(N2, 2, ("ok", 0)).is_empty());
    assert_eq!(rig.complete_sync(1)[2..], ["@3 reached 10"]);

    let (mut rig, _) = start_quorum_call("alone", 1);
    rig.flush();
    assert_eq!(rig.complete_sync(1).last().unwrap(), "@3 reached 0");
    assert_eq!(start_quorum_call("alone", 0).1.last().unwrap(), "@3 reached 0", "in the same step");
}

#[test]
fn only_requested_peers_count_and_each_counts_once() {
    let (mut rig, _) = start_quorum_call("others", 0);
    assert!(rig.deliver_response(N1, 1, ("ok", 0)).is_empty());
    assert_eq!(rig.deliver_response(N1, 1, ("ok", 0)), ["late @1 re=1"]);
    assert_eq!(rig.deliver_response(CLIENT, 2, ("ok", 0)), ["late @3 re=2"]);
    assert_eq!(rig.deliver_response(N2, 2, ("ok", 0)), ["@3 reached 20"]);
}

#[test]
fn too_many_refusals_make_the_quorum_impossible() {
    let (mut rig, _) = start_quorum_call("majority", 0);
    assert!(rig.deliver_response(N1, 1, ("error", 11)).is_empty());
    assert_eq!(rig.deliver_response(N2, 2, ("error", 11)), ["@3 impossible 2"]);
    let (mut rig, _) = start_quorum_call("others", 0);
    assert_eq!(rig.deliver_response(N1, 1, ("error", 11)), ["@3 impossible 1"]);
}

#[test]
fn response_that_fails_the_filter_is_a_refusal() {
    let (mut rig, _) = start_quorum_call("even", 0);
    assert!(rig.deliver_response(N1, 1, ("ok", 3)).is_empty());
    assert_eq!(rig.deliver_response(N2, 2, ("ok", 4)), ["@3 reached 11"]);
}

#[test]
fn a_joint_quorum_needs_both_majorities() {
    let (mut rig, _) = start_quorum_call("joint", 0);
    assert!(rig.deliver_response(N1, 1, ("ok", 0)).is_empty());
    assert_eq!(rig.deliver_response(N2, 2, ("ok", 0)), ["@3 reached 20"]);
    let (mut rig, _) = start_quorum_call("joint", 0);
    assert_eq!(rig.deliver_response(N2, 2, ("error", 1)), ["@3 impossible 1"]);
}

#[test]
fn timeout_returns_the_responses_so_far() {
    let (mut rig, _) = start_quorum_call("others", 0);
    rig.deliver_response(N1, 1, ("ok", 0));
    assert_eq!(rig.fire_timer(1), ["@3 timed-out 10"]);
    assert_eq!(rig.deliver_response(N2, 2, ("ok", 0)), ["late @2 re=2"]);
}

/// Generates member ids of a small cluster, in any order and possibly with duplicates.
fn arb_members() -> impl Strategy<Value = Vec<ActorId>> {
    prop::collection::vec((0..7_u32).prop_map(ActorId), 0..7)
}

/// Returns whether `yes` contains more than half of the distinct members.
fn is_majority(members: &[ActorId], yes: &[ActorId]) -> bool {
    let mut distinct = members.to_vec();
    distinct.sort_unstable();
    distinct.dedup();
    distinct.iter().filter(|it| yes.contains(it)).count() * 2 > distinct.len()
}

proptest! {
    /// By definition, a quorum is reached if the yes votes suffice, and impossible if the yes votes
    /// and all outstanding votes together would not.
    #[test]
    fn quorum_arithmetic_matches_its_definition(
        kind in 0..3_u8,
        (count, old, new) in (0..8_usize, arb_members(), arb_members()),
        words in prop::collection::vec((0..7_u32, any::<bool>()), 0..12),
    ) {
        let everybody: Vec<_> = (0..7).map(ActorId).collect();
        let need = match kind {
            0 => QuorumRequirement::Count(count),
            1 => QuorumRequirement::Majority(old.clone()),
            _ => QuorumRequirement::Joint(old.clone(), new.clone()),
        };
        let suffice = |yes: &[ActorId]| match kind {
            0 => yes.len() >= count,
            1 => is_majority(&old, yes),
            _ => is_majority(&old, yes) && is_majority(&new, yes),
        };
        let mut quorum = Quorum::new(need, everybody.len());
        let (mut yes, mut no) = (Vec::new(), Vec::new());
        for (member, agrees) in words {
            let member = ActorId(member);
            let is_first = !yes.contains(&member) && !no.contains(&member);
            prop_assert_eq!(quorum.has_voted(member), !is_first);
            match agrees {
                true => quorum.record_yes(member),
                false => quorum.record_no(member),
            }
            if is_first {
                (if agrees { &mut yes } else { &mut no }).push(member);
            }
            let best: Vec<_> = everybody.iter().copied().filter(|it| !no.contains(it)).collect();
            prop_assert_eq!(quorum.is_reached(), suffice(&yes));
            prop_assert_eq!(quorum.is_impossible(), !suffice(&best));
        }
    }
}
