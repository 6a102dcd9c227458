//! Calls to a single peer: ids, retries, and completing exactly once.

use squall_node::{CallError, Duration, Input, Policy, Rules};

use crate::rig::{CLIENT, N1, N2, Rig, ScriptedNode, scripted_rig, test_message};

const NO_RETRY: Policy = Policy::once(Duration::from_millis(10));

fn caller_rig(policy: fn() -> Policy) -> Rig<ScriptedNode> {
    // A handler cannot capture variables, so the message name selects the policy.
    let id = if policy() == retry_policy() { "patient" } else { "go" };
    let mut rig = scripted_rig(|ctx, input| match input {
        Input::Message { body, .. } => {
            let policy = match &*body.0 {
                "go" => NO_RETRY,
                "patient" => retry_policy(),
                "hedge" => Policy { hedge_after: Some(Duration::from_millis(2)), ..NO_RETRY },
                _ => Policy::forever(Duration::from_millis(10)),
            };
            if body.1 == 1 {
                ctx.disk().put("x", b"x").unwrap();
            }
            ctx.call(N1, &test_message("ask", body.1), policy, "question");
        }
        Input::Reply { outcome, .. } => {
            let said = match outcome {
                Ok((_, answer)) => answer.clone(),
                Err(CallError::Timeout) => test_message("timeout", 0),
                Err(CallError::Refused(refusal)) => test_message("refused", refusal.code),
                Err(CallError::Malformed(_)) => test_message("malformed", 0),
            };
            ctx.send(CLIENT, &said);
        }
        _ => {}
    });
    rig.start();
    rig.deliver(CLIENT, None, (id, 0));
    rig
}

fn retry_policy() -> Policy {
    Policy {
        retries: 2,
        backoff_min: Duration::from_millis(4),
        backoff_max: Duration::from_millis(6),
        ..NO_RETRY
    }
}

#[test]
fn first_response_completes_a_call_and_later_ones_are_late() {
    let mut rig = caller_rig(|| NO_RETRY);
    assert_eq!(rig.driver.calls_count(), 1);
    assert_eq!(rig.deliver_response(N2, 2, ("ok", 4)), ["late @2 re=2"], "that id was never used");
    assert_eq!(rig.deliver_response(N1, 1, ("ok", 5)), ["@3 ok 5"]);
    assert_eq!(rig.deliver_response(N1, 1, ("ok", 5)), ["late @1 re=1"]);
    assert!(rig.fire_timer(1).is_empty(), "the time-out is off");
    assert_eq!(rig.driver.calls_count(), 0);
    assert_eq!(rig.take_inputs()[2], r#"Reply "question" Ok((@1, TestMessage("ok", 5)))"#);
}

#[test]
fn error_or_undecodable_response_completes_a_call() {
    for (name, expected) in [("error", "@3 refused 20"), ("gibberish", "@3 malformed 0")] {
        let effects = caller_rig(|| NO_RETRY).deliver_response(N1, 1, (name, 20));
        assert_eq!(effects.last().unwrap(), expected);
    }
}

#[test]
fn a_call_without_an_answer_times_out() {
    let mut rig = caller_rig(|| NO_RETRY);
    assert_eq!(rig.fire_timer(1), ["@3 timeout 0"]);
    assert_eq!(rig.deliver_response(N1, 1, ("ok", 5)), ["late @1 re=1"]);
}

#[test]
fn retries_back_off_and_use_fresh_ids() {
    let mut rig = caller_rig(retry_policy);
    let pause = |lines: Vec<String>, from: u64, upto: u64| {
        let [line] = &lines[..] else { panic!("{lines:?}") };
        let (_, ns) = line.split_once(' ').unwrap().1.split_once(' ').unwrap();
        let us: u64 = ns.trim_end_matches("ns").trim_end_matches("us").parse().unwrap();
        let ns = if line.ends_with("ns") { us } else { us * 1000 };
        assert!((from..=upto).contains(&ns), "{line}");
    };
    pause(rig.fire_timer(1), 2_000_000, 4_000_000);
    assert_eq!(rig.fire_timer(2), ["@1 ask 0 id=2", "arm 3 10ms"]);
    // The backoff doubles, but is capped at the maximum.
    pause(rig.fire_timer(3), 3_000_000, 6_000_000);
    assert_eq!(rig.fire_timer(4), ["@1 ask 0 id=3", "arm 5 10ms"]);
    let mut late = Rig::clone(&rig);
    assert_eq!(rig.fire_timer(5), ["@3 timeout 0"]);
    // A response to any attempt completes the call.
    assert_eq!(late.deliver_response(N1, 1, ("ok", 5)), ["@3 ok 5"]);
    assert_eq!(late.deliver_response(N1, 3, ("ok", 5)), ["late @1 re=3"]);
}

#[test]
fn retry_waits_only_for_the_writes_before_the_first_attempt() {
    let mut rig = caller_rig(|| NO_RETRY);
    rig.deliver_response(N1, 1, ("ok", 0));
    assert_eq!(rig.deliver(CLIENT, None, ("forever", 1)), ["arm 2 10ms"], "the request is held");
    rig.flush();
    // The request times out while it is held, so the retry is held too.
    assert_eq!(rig.fire_timer(2), ["arm 3 10ms"]);
    assert_eq!(rig.complete_sync(1), ["@1 ask 1 id=2 held 4ms", "@1 ask 1 id=3 held 5ms"]);
    // A later write does not delay the retry of an earlier call.
    assert_eq!(rig.deliver(CLIENT, None, ("forever", 1)), ["arm 4 10ms"]);
    assert_eq!(rig.fire_timer(3), ["@1 ask 1 id=5", "arm 5 10ms"]);
}

#[test]
fn hedged_request_runs_alongside_the_original() {
    let mut rig = caller_rig(|| NO_RETRY);
    rig.fire_timer(1);
    assert_eq!(
        rig.deliver(CLIENT, None, ("hedge", 0)),
        ["@1 ask 0 id=2", "arm 2 10ms", "arm 3 2ms"]
    );
    assert_eq!(rig.fire_timer(3), ["@1 ask 0 id=3"]);
    assert_eq!(rig.deliver_response(N1, 3, ("ok", 1)), ["@3 ok 1"]);
    assert_eq!(rig.deliver_response(N1, 2, ("ok", 1)), ["late @1 re=2"]);
    rig.deliver(CLIENT, None, ("hedge", 0));
    assert_eq!(rig.deliver_response(N1, 4, ("ok", 1)), ["@3 ok 1"]);
    assert!(rig.fire_timer(5).is_empty(), "an answered call needs no second copy");
}

#[test]
fn response_to_a_previous_incarnation_never_matches() {
    for incarnation in [0, 1, 7] {
        let act = caller_rig(|| NO_RETRY).driver.node().clone();
        let mut rig = Rig::new(act, incarnation, Rules::default());
        let id = (u64::from(incarnation) << 32).max(1);
        let effects = rig.deliver(CLIENT, None, ("go", 0));
        assert_eq!(effects, [format!("@1 ask 0 id={id}"), "arm 1 10ms".to_owned()]);
        if incarnation > 0 {
            assert_eq!(rig.deliver_response(N1, 1, ("ok", 0)), ["late @1 re=1"]);
        }
    }
}

#[test]
fn endless_retries_use_bounded_memory() {
    let mut rig = caller_rig(|| NO_RETRY);
    rig.fire_timer(1);
    rig.deliver(CLIENT, None, ("forever", 0));
    for token in 2..1002 {
        let effects = rig.fire_timer(token);
        assert_eq!(effects.len(), 2, "{effects:?}");
    }
    assert_eq!(
        rig.deliver_response(N1, 2, ("ok", 1)),
        ["late @1 re=2"],
        "too old to be remembered"
    );
    assert_eq!(rig.deliver_response(N1, 1000, ("ok", 1)), ["@3 ok 1"]);
}
