//! Removing one cause does not change any other random draws.

use squall_node::{Ctx, Effect, Input, Lineage};

use crate::rig::{CLIENT, N1, N2, Rig, ScriptedNode, scripted_rig, test_message};

/// Forwards a message twice to one peer, with a random draw each time, and once to the other.
fn forward_handler(ctx: &mut Ctx<'_, ScriptedNode>, input: &Input<ScriptedNode>) {
    let Input::Message { body, .. } = input else { return };
    let draw = ctx.random().below(1_000_000);
    ctx.send(N1, &test_message("hop", draw));
    if body.0 == "both" {
        ctx.send(N1, &test_message("aside", 0));
    }
    ctx.send(N1, &test_message("hop", ctx.random().below(1_000_000)));
    ctx.send(N2, &test_message("hop", 0));
}

fn deliver_with_lineage(
    rig: &mut Rig<ScriptedNode>,
    name: &str,
    lineage: u64,
) -> Vec<(String, Lineage)> {
    rig.lineage = lineage;
    let lines = rig.deliver(CLIENT, None, (name, 0));
    let sent = rig.effects.iter().map(|effect| match effect {
        Effect::Send(message) => message.lineage,
        other => panic!("{other:?}"),
    });
    lines.into_iter().zip(sent).collect()
}

#[test]
fn draws_depend_only_on_the_cause_of_a_message() {
    let mut all = scripted_rig(forward_handler);
    let first = deliver_with_lineage(&mut all, "go", 100);
    let second = deliver_with_lineage(&mut all, "go", 200);
    let mut without = scripted_rig(forward_handler);
    assert_eq!(deliver_with_lineage(&mut without, "go", 200), second);
    assert!(first.iter().zip(&second).all(|(a, b)| a.1 != b.1));
}

#[test]
fn siblings_are_distinguished_by_receiver_name_and_ordinal() {
    let mut rig = scripted_rig(forward_handler);
    let plain = deliver_with_lineage(&mut rig, "go", 100);
    let mut distinct: Vec<_> = plain.iter().map(|it| it.1).collect();
    distinct.sort_unstable();
    distinct.dedup();
    assert_eq!(distinct.len(), plain.len());
    // Sending another message in between does not change the lineage of the siblings.
    let mut more = deliver_with_lineage(&mut rig, "both", 100);
    more.remove(1);
    assert_eq!(more, plain);
}
