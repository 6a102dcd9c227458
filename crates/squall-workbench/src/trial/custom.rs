//! Your own workload: the requests that clients send, and the guarantee about their responses.
//!
//! ```
//! use serde::{Deserialize, Serialize};
//! use squall_node::Random;
//! use squall_workbench::custom::{Operation, Violation, Workload};
//!
//! #[derive(Serialize, Deserialize)]
//! #[serde(tag = "type", rename_all = "snake_case")]
//! enum Message {
//!     Take,
//!     TakeOk { ticket: u64 },
//! }
//!
//! struct Tickets;
//!
//! impl Workload for Tickets {
//!     type Message = Message;
//!     const NAME: &str = "tickets";
//!     const GUARANTEE: &str = "a later request gets a higher ticket";
//!     const WRITES: &[&str] = &["take"];
//!
//!     fn request(_number: u64, _random: &mut Random) -> Message {
//!         Message::Take
//!     }
//!
//!     fn check(history: &[Operation<Message>]) -> Result<(), Violation> {
//!         let ticket = |operation: &Operation<Message>| match operation.response {
//!             Some(Message::TakeOk { ticket }) => Some(ticket),
//!             _ => None,
//!         };
//!         for later in history.iter().filter(|it| it.response.is_some()) {
//!             let is_bad = |it: &&Operation<_>| it.precedes(later) && ticket(it) >= ticket(later);
//!             if let Some(earlier) = history.iter().find(is_bad) {
//!                 return Err(Violation::new("the tickets went backward", [earlier, later]));
//!             }
//!         }
//!         Ok(())
//!     }
//! }
//! ```

use std::any::TypeId;
use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use squall_check::{Anomaly, Class, OpRef, Outcome};
use squall_collections::sort;
use squall_history::Kind;
use squall_node::Random;
use squall_stdio::serde_wire::to_json;
use squall_workload::{Body, CheckerInput, Function, Machine, Request, Turn};

use crate::plan::workloads;

/// A workload for [`Trial::for_workload`](crate::Trial::for_workload).
///
/// A node answers a request of the type `f` with a message of the type `f_ok`, or with an error.
/// Errors count against its availability, so report a regular refusal, such as "sold out", in the
/// response instead.
pub trait Workload: 'static {
    /// The requests and responses: an enum with `#[serde(tag = "type")]`, usually the node's own
    /// message type.
    type Message: Serialize + DeserializeOwned;

    /// The name in plans and directories: letters, digits, dashes and underscores.
    const NAME: &str;
    /// The guarantee, as worded in reports.
    const GUARANTEE: &str;
    /// The types of the requests that can change something.
    const WRITES: &[&str];
    /// The types of the other requests.
    const READS: &[&str] = &[];

    /// Returns the request with this number, counted from 0 in each run. It must depend on nothing
    /// but the arguments, so that shrinking can remove other requests.
    fn request(number: u64, random: &mut Random) -> Self::Message;

    /// Returns the request that every client sends after the faults have ended and the nodes have
    /// recovered, if any.
    #[must_use]
    fn final_request() -> Option<Self::Message> {
        None
    }

    /// Checks the operations of one run, which are in the order of their requests.
    ///
    /// # Errors
    /// Returns the first violation of the guarantee.
    fn check(history: &[Operation<Self::Message>]) -> Result<(), Violation>;
}

/// A request and its outcome.
#[derive(Debug)]
#[non_exhaustive]
pub struct Operation<M> {
    /// The request.
    pub request: M,
    /// The response, if the operation succeeded.
    pub response: Option<M>,
    /// Whether the operation certainly had no effect. One that has neither failed nor a response
    /// may take effect at any time after its request, or never.
    pub has_failed: bool,
    /// The node that received the request.
    pub node: String,
    /// Whether this is a [final request](Workload::final_request).
    pub is_final: bool,
    /// The positions of the request and of its definite outcome in the history.
    span: (usize, Option<usize>),
    reference: OpRef,
}

impl<M> Operation<M> {
    /// Returns whether this operation succeeded or failed before `other` began.
    #[must_use]
    pub fn precedes(&self, other: &Self) -> bool {
        self.span.1.is_some_and(|end| end < other.span.0)
    }
}

/// A violation of a workload's guarantee.
#[derive(Debug)]
pub struct Violation {
    title: String,
    proof: Vec<OpRef>,
}

impl Violation {
    /// Creates a violation from one sentence and the operations that prove it. Reports show these
    /// operations, and shrinking starts from them.
    pub fn new<'h, M: 'h>(
        title: impl Into<String>,
        proof: impl IntoIterator<Item = &'h Operation<M>>,
    ) -> Self {
        let mut proof: Vec<_> = proof.into_iter().map(|it| it.reference.clone()).collect();
        sort::by_key(&mut proof, |operation| operation.invoke);
        Self { title: title.into(), proof }
    }
}

/// Makes a workload known to plans, and returns its description.
#[track_caller]
pub(super) fn register<W: Workload>() -> &'static workloads::Workload {
    let (name, is_allowed) = (W::NAME, |c: char| c.is_ascii_alphanumeric() || "-_".contains(c));
    assert!(
        name.chars().all(is_allowed) && !["", "latest", "current"].contains(&name),
        "a workload cannot be called {name:?}: use letters, digits, dashes and underscores"
    );
    let writes = W::WRITES.iter().map(|name| Function { name, is_idempotent: false });
    let reads = W::READS.iter().map(|name| Function { name, is_idempotent: true });
    let workload = workloads::Workload {
        name,
        help: W::GUARANTEE,
        functions: Vec::from_iter(writes.chain(reads)).leak(),
        has_final: W::final_request().is_some(),
        shows_progress: false,
        keeps_client: false,
        concurrency_per_node: 1,
        timeout_ms: None,
        machine: |_| Box::new(Clients::<W>(PhantomData)),
        check: check::<W>,
        figures: &[],
        options: &[],
        promise: W::GUARANTEE,
        rpcs: "a request of the type f gets a response of the type f_ok",
    };
    match workloads::register(TypeId::of::<W>(), workload) {
        Some(workload) => workload,
        None => panic!("another workload is already called {name}"),
    }
}

/// The clients of a workload. In the history, a value is a message without its `type`.
struct Clients<W>(PhantomData<fn() -> W>);

impl<W: Workload> Machine for Clients<W> {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        Some(to_request::<W>(&W::request(at.slot, random)))
    }

    fn last(&mut self, _: Turn) -> Option<Request> {
        W::final_request().as_ref().map(to_request::<W>)
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let field =
            |key| Some((str::to_owned(key), serde_json::from_str(reply.field(key)?.get()).ok()?));
        let fields = Value::Object(reply.unknown_keys(&[]).filter_map(field).collect()).to_string();
        parse::<W>(&format!("{}_ok", request.f), &fields).map_err(|error| error.to_string())?;
        Ok(fields)
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(Self(PhantomData))
    }
}

fn to_request<W: Workload>(message: &W::Message) -> Request {
    let mut json = to_json(message);
    let Some(f) = W::WRITES.iter().chain(W::READS).find(|name| **name == json.kind()) else {
        panic!("{} sends {:?}, which is in neither WRITES nor READS", W::NAME, json.kind());
    };
    json.0.as_object_mut().map(|fields| fields.remove("type"));
    Request::from_map(f, &json.0)
}

fn parse<W: Workload>(name: &str, fields: &str) -> serde_json::Result<W::Message> {
    let mut fields: Map<String, Value> = serde_json::from_str(fields)?;
    fields.insert("type".to_owned(), name.into());
    serde_json::from_value(fields.into())
}

static VIOLATION: Class =
    Class::new("violation", 5, "the check of the workload rejected these operations", "");

fn check<W: Workload>(seen: &CheckerInput<'_>) -> Outcome {
    let message = |name: &str, value: &squall_history::Value| {
        parse::<W>(name, &value.to_json())
            .unwrap_or_else(|error| panic!("{} cannot read its own {name}: {error}", W::NAME))
    };
    let convert = |operation: &squall_history::Operation<'_>| {
        let (f, response) = (operation.f(), operation.completion.filter(|it| it.kind == Kind::Ok));
        Operation {
            request: message(f, &operation.invocation.value),
            response: response.map(|event| message(&format!("{f}_ok"), &event.value)),
            has_failed: operation.outcome() == Kind::Fail,
            node: operation.invocation.node.as_deref().unwrap_or_default().to_owned(),
            is_final: operation.is_final(),
            span: (operation.start, operation.end),
            reference: OpRef::from_operation(operation),
        }
    };
    let operations = seen.history.operations().list;
    let history: Vec<_> =
        operations.iter().filter(|it| it.invocation.process.is_client()).map(convert).collect();
    let anomaly = W::check(&history).err().map(|it| Anomaly::new(&VIOLATION, it.title, it.proof));
    Outcome::from_anomaly(anomaly, history.iter().filter(|it| it.response.is_some()).count())
}
