//! A user's own workload, with messages that are plain serde types.

use std::panic::catch_unwind;

use serde::{Deserialize, Serialize};
use squall_node::{Ctx, Form, Input, Never, Node, Random, View, Wire, WireError};
use squall_workbench::custom::{Operation, Violation, Workload};
use squall_workbench::{RunVerdict, Trial};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
enum Message {
    Take {},
    TakeOk { ticket: u64 },
}

squall_stdio::impl_wire!(Message);

/// Numbers tickets in a log, whose last record it may acknowledge too early.
struct Dispenser {
    waits_for_sync: bool,
}

impl Node for Dispenser {
    type Message = Message;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, .. } = input else { return };
        let ticket = ctx.disk().append("tickets", 0, 0, &[]).unwrap();
        let position = if self.waits_for_sync { ctx.position() } else { ctx.durable() };
        ctx.reply_after(position, from, &Message::TakeOk { ticket });
    }
}

/// Numbers tickets in memory. If it `diverges`, the digest of its replica is its own ID.
#[derive(Default)]
struct Replica {
    diverges: bool,
    ticket: u64,
    digest: u64,
}

impl Node for Replica {
    type Message = Message;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, .. } = input else { return };
        if self.diverges {
            self.digest = u64::from(ctx.me().0);
        }
        self.ticket += 1;
        ctx.reply(from, &Message::TakeOk { ticket: self.ticket });
    }

    fn view(&self, out: &mut View) {
        out.set_replica_digest("state", self.digest);
    }
}

struct Tickets<const COPY: u8>;

impl<const COPY: u8> Workload for Tickets<COPY> {
    type Message = Message;
    const NAME: &str = if COPY < 2 { "tickets" } else { "lin-kv" };
    const GUARANTEE: &str = "no node issues a ticket twice";
    const WRITES: &[&str] = &["take"];

    fn request(_: u64, _: &mut Random) -> Message {
        Message::Take {}
    }

    fn final_request() -> Option<Message> {
        Some(Message::Take {})
    }

    fn check(history: &[Operation<Message>]) -> Result<(), Violation> {
        for later in history.iter().filter(|it| it.response.is_some()) {
            let is_same =
                |it: &&Operation<_>| (&it.node, &it.response) == (&later.node, &later.response);
            if let Some(earlier) = history.iter().filter(is_same).find(|it| it.precedes(later)) {
                return Err(Violation::new("a ticket was issued twice", [earlier, later]));
            }
        }
        Ok(())
    }
}

#[test]
fn a_hunt_finds_shrinks_and_saves_an_acknowledgment_before_the_sync() {
    let store = tempfile::tempdir().unwrap();
    let trial = |waits_for_sync| {
        Trial::for_workload(Tickets::<0>, move || Dispenser { waits_for_sync }).store(store.path())
    };
    let passed = trial(true).hunt(100);
    passed.assert_held();
    assert!(passed.runs == 100 && passed.faults["kill"] > 0, "{passed}");
    assert!(!passed.faults.contains_key("disk"), "{:?}", passed.faults);

    let report = trial(false).hunt(500);
    let (text, finding) = (report.to_string(), report.finding.unwrap());
    assert!(text.contains("a ticket was issued twice") && text.contains("squall view "), "{text}");
    assert!(finding.operation_count() <= 3 && finding.fault_count() == 1, "{text}");
    let dir = finding.dir.unwrap();
    assert_eq!(trial(false).replay(&dir).unwrap().hash, finding.run.hash);
    assert_eq!(trial(false).replay(dir.join("plan.json")).unwrap().verdict, RunVerdict::Broken);
    trial(true).assert_replay_held(&dir);

    let other = Trial::new("echo", || Dispenser { waits_for_sync: true }).replay(&dir);
    assert!(other.unwrap_err().to_string().ends_with("for the workload tickets, not echo"));
}

// Observations: diverged-replicas
#[test]
fn replicas_that_differ_at_the_end_are_a_violation_although_no_client_notices() {
    for (diverges, verdict, expected_codes) in
        [(true, RunVerdict::Broken, vec!["replicated"]), (false, RunVerdict::Held, vec![])]
    {
        let node = move || Replica { diverges, ..Replica::default() };
        let checked = Trial::for_workload(Tickets::<0>, node).run(1).unwrap();

        let codes = Vec::from_iter(checked.findings.iter().map(|(finding, _)| finding.code));
        assert_eq!((checked.verdict, codes), (verdict, expected_codes));
    }
}

#[test]
fn a_workload_cannot_take_the_name_of_another() {
    let node = || Dispenser { waits_for_sync: true };
    drop(Trial::for_workload(Tickets::<0>, node));
    assert!(catch_unwind(|| Trial::for_workload(Tickets::<1>, node)).is_err());
    assert!(catch_unwind(|| Trial::for_workload(Tickets::<2>, node)).is_err());
}

#[test]
fn a_serde_message_ignores_ids_and_tells_an_unknown_type_from_a_wrong_field() {
    let decode = |name: &str, rest: &str| {
        Message::decode(name, Form::Json, format!(r#"{{"type":"{name}",{rest}}}"#).as_bytes())
    };
    assert_eq!(decode("take", r#""msg_id":1"#), Ok(Message::Take {}));
    assert_eq!(decode("give", r#""msg_id":1"#), Err(WireError::UnknownName));
    assert!(matches!(decode("take_ok", r#""ticket":"x""#), Err(WireError::Malformed(_))));
}
