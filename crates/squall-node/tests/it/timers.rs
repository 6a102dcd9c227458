//! A timer is keyed by its value, and its token identifies the generation.

use squall_node::{Duration, Input, StepOutcome};

use crate::rig::{CLIENT, scripted_rig, test_message};

#[test]
fn a_timer_that_was_replaced_or_disarmed_never_fires() {
    let mut rig = scripted_rig(|ctx, input| match input {
        Input::Message { body, .. } if body.0 == "arm" => {
            ctx.arm(Duration::from_millis(5), u32::try_from(body.1).unwrap());
        }
        Input::Message { body, .. } => ctx.disarm(u32::try_from(body.1).unwrap()),
        Input::Timer(timer) => ctx.send(CLIENT, &test_message("fired", u64::from(*timer))),
        _ => {}
    });
    rig.start();
    assert_eq!(rig.deliver(CLIENT, None, ("arm", 7)), ["arm 1 5ms"]);
    assert_eq!(rig.deliver(CLIENT, None, ("arm", 8)), ["arm 2 5ms"]);
    assert_eq!(rig.deliver(CLIENT, None, ("arm", 7)), ["arm 3 5ms"]);
    assert!(rig.fire_timer(1).is_empty());
    assert_eq!(rig.last_outcome, StepOutcome::Stale);
    assert_eq!(rig.fire_timer(3), ["@3 fired 7"]);
    assert!(rig.fire_timer(3).is_empty(), "a token is good once");
    rig.deliver(CLIENT, None, ("disarm", 8));
    assert!(rig.fire_timer(2).is_empty());
    assert_eq!(rig.last_outcome, StepOutcome::Stale);
    assert!(rig.fire_timer(99).is_empty(), "a token of another life");
}

#[test]
fn a_timer_may_be_armed_again_by_its_own_handler() {
    let mut rig = scripted_rig(|ctx, input| match input {
        Input::Start | Input::Timer(_) => ctx.arm(Duration::from_millis(1), 0),
        _ => {}
    });
    assert_eq!(rig.start(), ["arm 1 1ms"]);
    for token in 1..10 {
        assert_eq!(rig.fire_timer(token), [format!("arm {} 1ms", token + 1)]);
    }
}
