//! The release rule: a response is sent only once all earlier writes are durable.

use squall_node::{Ctx, Disk, DriverInput, Input, Position, Rules, StepOutcome};

use crate::rig::{CLIENT, N1, Rig, ScriptedNode, scripted_rig, test_message};

/// Votes once, and responds to repeated requests without writing again.
fn vote_handler(ctx: &mut Ctx<'_, ScriptedNode>, input: &Input<ScriptedNode>) {
    let Input::Message { from, body } = input else { return };
    if ctx.disk().get("vote").unwrap().is_none() {
        ctx.disk().put("vote", &body.1.to_le_bytes()).unwrap();
    }
    ctx.reply(*from, &test_message("voted", body.1));
}

/// Returns the responses sent before the sync completes, and those sent when it completes.
fn request_vote_twice(rules: Rules) -> (Vec<String>, Vec<String>) {
    let mut rig = Rig::new(ScriptedNode::new(vote_handler), 0, rules);
    let mut early = rig.start();
    early.extend(rig.deliver(N1, Some(7), ("vote", 5)));
    assert_eq!(rig.flush(), ["sync 1"]);
    // The repeated request writes nothing.
    early.extend(rig.deliver(N1, Some(8), ("vote", 5)));
    assert!(rig.flush().is_empty(), "one sync at a time");
    (early, rig.complete_sync(1))
}

#[test]
fn a_repeated_vote_does_not_overtake_the_sync_of_the_vote() {
    let (early, then) = request_vote_twice(Rules::default());
    assert!(early.is_empty(), "{early:?}");
    assert_eq!(then, ["@1 voted 5 re=7 held 2ms", "@1 voted 5 re=8 held 3ms"]);
}

#[test]
fn repeated_vote_overtakes_the_sync_with_the_rule_disabled() {
    let (early, then) = request_vote_twice(Rules { release_before_sync: true, ..Rules::default() });
    assert_eq!(early, ["@1 voted 5 re=7", "@1 voted 5 re=8"]);
    assert!(then.is_empty());
}

#[test]
fn without_writes_messages_are_sent_immediately() {
    let mut rig = scripted_rig(|ctx, input| {
        if let Input::Message { from, .. } = input {
            ctx.reply(*from, &test_message("a", 1));
            ctx.send(N1, &test_message("b", 2));
        }
    });
    assert!(rig.start().is_empty());
    for id in 1..4 {
        assert_eq!(
            rig.deliver(CLIENT, Some(id), ("go", 0)),
            [format!("@3 a 1 re={id}"), "@1 b 2".to_owned()]
        );
        assert!(rig.flush().is_empty());
    }
}

#[test]
fn writes_during_a_sync_wait_for_the_next_one() {
    let mut rig = scripted_rig(vote_handler);
    rig.start();
    rig.deliver(CLIENT, Some(1), ("vote", 5));
    assert_eq!(rig.flush(), ["sync 1"]);
    rig.disk.cells.clear();
    rig.deliver(CLIENT, Some(2), ("vote", 6));
    assert_eq!(rig.complete_sync(1), ["@3 voted 5 re=1 held 2ms"]);
    assert_eq!(rig.flush(), ["sync 2"]);
    assert_eq!(rig.complete_sync(2), ["@3 voted 6 re=2 held 3ms"]);
    assert!(rig.flush().is_empty());
}

#[test]
fn send_after_waits_only_for_the_given_position() {
    let mut rig = scripted_rig(|ctx, input| match input {
        Input::Message { body, .. } if body.0 == "write" => {
            ctx.disk().append("log", 0, 0, b"x").unwrap();
            ctx.send(N1, &test_message("wrote", ctx.position().0));
        }
        Input::Message { from, body } => {
            let position = Position(body.1);
            ctx.reply(*from, &test_message("all", 0));
            ctx.reply_after(position, *from, &test_message("after", body.1));
            ctx.send_after(position, N1, &test_message("after", body.1));
        }
        _ => {}
    });
    rig.start();
    assert!(rig.deliver(CLIENT, None, ("write", 0)).is_empty());
    rig.flush();
    assert!(rig.deliver(CLIENT, None, ("write", 0)).is_empty());
    // Position 0 is always durable, so these two messages overtake all held ones.
    assert_eq!(rig.deliver(CLIENT, Some(1), ("read", 0)), ["@3 after 0 re=1", "@1 after 0"]);
    // A position beyond the last write is clamped to the current position.
    assert!(rig.deliver(CLIENT, Some(2), ("read", 1)).is_empty());
    assert!(rig.deliver(CLIENT, Some(3), ("read", 99)).is_empty());
    assert_eq!(rig.driver.held_count(), 2 + 1 + 3 + 3);
    assert_eq!(
        rig.complete_sync(1),
        ["@1 wrote 1 held 2ms", "@3 after 1 re=2 held 5ms", "@1 after 1 held 5ms"]
    );
    rig.flush();
    // Held messages are released in the order in which they were queued.
    assert_eq!(
        rig.complete_sync(2),
        [
            "@1 wrote 2 held 3ms",
            "@3 all 0 re=1 held 4ms",
            "@3 all 0 re=2 held 5ms",
            "@3 all 0 re=3 held 6ms",
            "@3 after 99 re=3 held 6ms",
            "@1 after 99 held 6ms",
        ]
    );
}

#[test]
fn send_early_does_not_wait_and_durability_is_notified() {
    let mut rig = scripted_rig(|ctx, input| match input {
        Input::Message { body, .. } if body.0 == "append" => {
            ctx.send(N1, &test_message("held", 1));
            ctx.disk().append("log", 0, 0, b"x").unwrap();
            ctx.send_early(N1, &test_message("early", 2));
        }
        Input::Message { .. } => ctx.notify_when_durable(),
        Input::Synced(position) => ctx.send(N1, &test_message("synced", position.0)),
        _ => {}
    });
    rig.start();
    assert_eq!(rig.deliver(CLIENT, None, ("append", 0)), ["@1 early 2"]);
    rig.flush();
    assert!(rig.deliver(CLIENT, None, ("tell", 0)).is_empty());
    assert_eq!(rig.complete_sync(1), ["@1 held 1 held 2ms", "@1 synced 1"]);
    assert_eq!(rig.take_inputs().last().unwrap(), "Synced 1");
    // Everything is already durable, so there is no further notification.
    assert!(rig.deliver(CLIENT, None, ("tell", 0)).is_empty());
    assert!(rig.flush().is_empty());
    assert!(rig.take_inputs().iter().all(|it| !it.starts_with("Synced")));
}

#[test]
fn incarnation_with_inherited_unsynced_writes_syncs_before_responding() {
    fn echo(ctx: &mut Ctx<'_, ScriptedNode>, input: &Input<ScriptedNode>) {
        if let Input::Message { from, .. } = input {
            let vote = ctx.disk().get("vote").unwrap();
            ctx.reply(*from, &test_message("voted", vote.map_or(0, |it| u64::from(it[0]))));
        }
    }
    let mut disk = crate::rig::MapDisk::default();
    disk.put("vote", &[5]).unwrap();
    // The node is killed and restarted repeatedly before any sync completes.
    for incarnation in 1..4 {
        let mut rig = Rig::new(ScriptedNode::new(echo), incarnation, Rules::default());
        rig.disk = disk.clone();
        assert!(rig.start().is_empty());
        assert!(rig.deliver(CLIENT, Some(1), ("ask", 0)).is_empty(), "the vote may still be lost");
        assert_eq!(rig.flush(), ["sync 1"]);
        assert!(rig.deliver(CLIENT, Some(2), ("ask", 0)).is_empty());
        if incarnation == 3 {
            let held = ["@3 voted 5 re=1 held 2ms", "@3 voted 5 re=2 held 3ms"];
            assert_eq!(rig.complete_sync(1), held);
        }
    }
}

#[test]
fn a_failed_sync_halts_the_node_for_good() {
    let mut rig = scripted_rig(vote_handler);
    rig.start();
    rig.deliver(CLIENT, Some(1), ("vote", 5));
    rig.flush();
    assert_eq!(rig.step(DriverInput::SyncFailed), ["halt: a sync of the disk failed"]);
    assert_eq!(rig.driver.held_count(), 0);
    for again in
        [rig.complete_sync(1), rig.deliver(CLIENT, Some(2), ("vote", 5)), rig.fire_timer(1)]
    {
        assert!(again.is_empty());
        assert_eq!(rig.last_outcome, StepOutcome::Stale);
    }
    assert!(rig.flush().is_empty());
}

#[test]
fn a_refusal_waits_like_a_reply() {
    let mut rig = scripted_rig(|ctx, input| {
        if let Input::Message { from, .. } = input {
            ctx.disk().put("vote", b"x").unwrap();
            ctx.refuse(*from, 22, "not \"equal\"");
        }
    });
    rig.start();
    assert!(rig.deliver(CLIENT, Some(4), ("cas", 0)).is_empty());
    rig.flush();
    assert_eq!(rig.complete_sync(1), ["@3 error 22 re=4 held 2ms"]);
}

#[test]
fn unknown_request_gets_a_definite_error() {
    let mut rig = scripted_rig(|_, _| {});
    rig.start();
    assert_eq!(
        rig.deliver(CLIENT, Some(4), ("gibberish", 0)),
        ["@3 error 10 re=4", "no word @3 gibberish: no message of this type is understood here"]
    );
    let effects = rig.deliver(CLIENT, None, ("gibberish", 0));
    assert_eq!(effects.len(), 1, "nobody waits: {effects:?}");
    assert_eq!(rig.take_inputs(), ["Start"]);
}

#[test]
fn halting_discards_all_messages_including_those_of_the_same_step() {
    let mut rig = scripted_rig(|ctx, input| {
        let Input::Message { body, .. } = input else { return };
        ctx.disk().append("log", 0, 0, b"x").unwrap();
        ctx.send(N1, &test_message("held", 1));
        ctx.send_early(N1, &test_message("early", 2));
        if body.0 == "last" {
            ctx.halt("nothing is certain any more");
            ctx.halt("and a second reason does not count");
        }
    });
    rig.start();
    assert_eq!(rig.deliver(CLIENT, None, ("first", 0)), ["@1 early 2"]);
    assert_eq!(rig.flush(), ["sync 1"]);
    assert_eq!(rig.deliver(CLIENT, None, ("last", 0)), ["halt: nothing is certain any more"]);
    assert!(rig.complete_sync(1).is_empty(), "what has waited never leaves");
    assert_eq!(rig.last_outcome, StepOutcome::Stale);
    assert!(rig.deliver(CLIENT, Some(1), ("first", 0)).is_empty());
}

#[test]
fn device_write_failure_halts_the_node_even_if_ignored() {
    let mut rig = scripted_rig(|ctx, input| {
        if let Input::Message { from, .. } = input {
            let written = ctx.disk().compact("log", 1);
            assert!(written.is_err());
            ctx.reply_after(Position(0), *from, &test_message("done", 1));
        }
    });
    rig.start();
    // An error such as a full disk or an unknown record is not fatal, so the node continues.
    assert_eq!(rig.deliver(CLIENT, Some(1), ("go", 0)), ["@3 done 1 re=1"]);
    rig.disk.is_failing = true;
    assert_eq!(
        rig.deliver(CLIENT, Some(2), ("go", 0)),
        ["halt: a write to the disk: the device failed: no answer"]
    );
}
