//! The clients and the checker of `rpc`: clients look up users that only the servers know.

use serde_json::{Value, json};
use squall_check::{Anomaly, Class, OpRef, Outcome};
use squall_history::{Kind, Operation};
use squall_node::Random;
use squall_workload::{
    Body, CheckerInput, Function, Machine, Request, Turn, Workload, field, truncate_for_display,
};
use squall_world::Plan;

use super::server::{self, SERVERS};

pub(super) static RPC: Workload = Workload {
    name: "rpc",
    help: "client stubs call old and new servers over byte streams",
    functions: &[Function { name: "lookup", is_idempotent: true }],
    has_final: false,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| Box::new(RpcClients { servers: SERVERS.names(plan) }),
    check,
    figures: &[],
    options: &["servers"],
    promise: "every lookup returns what its server knows about that user",
    rpcs: "lookup {\"server\":str,\"id\":int} -> lookup_ok {\"name\":str,\"email\":str}: the \
         result of the JSON-RPC method get_user(id, with_email), with null as the email if the \
         server is too old for that parameter. A server answers connect with {connection}, accepts \
         write {connection, hex}, and answers read {connection} with {hex}. Each message on that \
         stream follows its length, a big-endian 32-bit number",
};

const USER_COUNT: u64 = 1_000_000;

static WRONG_USER: Class = Class::new(
    "wrong-user",
    5,
    "A lookup returned a name that is not this user's.",
    "Match each response to its request by id, and decode only complete frames.",
);
static WRONG_EMAIL: Class = Class::new(
    "wrong-email",
    3,
    "A lookup returned no email address although its server has one, or the wrong one.",
    "Pass with_email to every server that accepts it.",
);
static FAILED_CALL: Class = Class::new(
    "failed-call",
    3,
    "A lookup failed although no fault was active and its server works.",
    "Keep incomplete frames for the next read, and call old servers without the new parameter.",
);

#[derive(Clone)]
struct RpcClients {
    servers: &'static [String],
}

pub(super) fn lookup_request(server: &str, id: u64) -> Request {
    Request::from_map("lookup", &json!({ "server": server, "id": id }))
}

impl Machine for RpcClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        let server = random.pick(self.servers).filter(|_| !at.is_down)?;
        Some(lookup_request(server, random.below(USER_COUNT)))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let mut event: Value = serde_json::from_str(&request.value).unwrap_or_default();
        for name in ["name", "email"] {
            let text = field(reply, name)?.get();
            event[name] = match reply.text(name) {
                Some(text) => text.into(),
                None if name == "email" && text == "null" => Value::Null,
                None => {
                    return Err(format!(
                        "{name:?} must be a string, got {}",
                        truncate_for_display(text)
                    ));
                }
            };
        }
        reply.deny_unknown_keys(&["name", "email"]).map(|()| event.to_string())
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}

fn check(seen: &CheckerInput<'_>) -> Outcome {
    let operations = seen.history.operations();
    let (succeeded, failed): (Vec<&Operation<'_>>, Vec<_>) =
        operations.list.iter().partition(|op| op.outcome() == Kind::Ok);
    // The servers and their streams never fail, so only a fault of the node itself is an excuse.
    let failure = failed.into_iter().find(|op: &&Operation<'_>| {
        op.completion.is_some_and(|done| !squall_check::in_force(seen.faults, 0, done.time))
    });
    let failure = failure.map(|op| {
        let server = op.invocation.value.get("server").and_then(|name| name.as_text());
        let title = format!("a lookup on {} failed without any fault", server.unwrap_or_default());
        Anomaly::new(&FAILED_CALL, title, vec![OpRef::from_operation(op)])
    });
    let mismatch = succeeded.iter().find_map(|op| find_mismatch(seen.plan, op));
    Outcome::from_anomaly(mismatch.or(failure), succeeded.len())
}

fn find_mismatch(plan: &Plan, op: &Operation<'_>) -> Option<Anomaly> {
    let text = |name| op.value().get(name).and_then(|value| value.as_text());
    let (id, server) = (op.value().get("id")?.as_int()?, text("server")?);
    let index = SERVERS.names(plan).iter().position(|name| name == server)?;
    let (name, email) = server::generate_user(plan.seed, id.cast_unsigned());
    let email = server::has_new_schema(plan, index as u64).then_some(email.as_str());
    let (class, field, expected) = match text("name") == Some(&name) {
        true => (&WRONG_EMAIL, "email", email),
        false => (&WRONG_USER, "name", Some(name.as_str())),
    };
    (text(field) != expected).then(|| {
        let (got, expected) =
            (truncate_for_display(&json!(text(field)).to_string()), json!(expected));
        let title = format!("user {id} has the {field} {expected} on {server}, not {got}");
        Anomaly::new(class, title, vec![OpRef::from_operation(op)])
    })
}
