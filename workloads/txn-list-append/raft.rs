//! `raft-txn`: transactions on lists and registers as a replicated state machine.
//!
//! Each transaction is one command in the replicated log. It takes effect atomically between its
//! request and its response, so transactions are strictly serializable. The leader serves read-only
//! transactions without a log entry.

use std::sync::Arc;

use squall_node::{Refusal, WireError, code};
use squall_replica::{ApplyContext, Replicated, Service, SnapshotSource, State, StateOperation};

use squall_workload::replicated;

use crate::lin_kv::raft;
use crate::txn_list_append::node::{Keys, Message, Step, apply_step};

/// The node: `Replicated<Store>`.
pub type Node = Replicated<Store>;

/// Creates the node. Accepts the arguments of [`raft::new`].
///
/// # Errors
/// If an argument is unknown or has an invalid value.
pub fn new(args: &[String]) -> Result<Node, String> {
    replicated::parse_options(args).map(Replicated::new)
}

/// The values of all keys.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Store(Arc<Keys>);

impl Store {
    /// Evaluates the steps, and returns their results and the new values of the keys that they
    /// touch.
    fn evaluate(&self, steps: &[Step]) -> Result<(Vec<Step>, Keys), Refusal> {
        let touched = steps.iter().map(|[_, key, _]| key.to_string());
        let touched = touched.filter_map(|key| Some((key.clone(), self.0.get(&key)?.clone())));
        let mut keys: Keys = touched.collect();
        let done: Result<Vec<Step>, String> =
            steps.iter().map(|step| apply_step(&mut keys, step)).collect();
        let done = done.map_err(|text| Refusal { code: code::MALFORMED_REQUEST, text })?;
        Ok((done, keys))
    }
}

impl Service for Store {
    type Message = Message;
    type State = Self;

    fn initial() -> Self {
        Self::default()
    }

    fn ask(request: &Message) -> Result<StateOperation<Self>, Refusal> {
        match request {
            Message::Txn(steps) if steps.iter().all(|step| step[0] == "r") => {
                Ok(StateOperation::Read(steps.clone()))
            }
            Message::Txn(_) => Ok(StateOperation::Change(request.clone())),
            Message::TxnOk(_) | Message::Service(_) => {
                let text = "only txn is served here".to_owned();
                Err(Refusal { code: code::NOT_SUPPORTED, text })
            }
        }
    }

    fn answer(answer: Message) -> Message {
        answer
    }
}

impl State for Store {
    type Command = Message;
    type Answer = Message;
    type Query = Vec<Step>;
    type View = Self;

    fn apply(&mut self, _at: ApplyContext, command: &Message) -> Result<Message, Refusal> {
        let Message::Txn(steps) = command else {
            return Err(Refusal { code: code::NOT_SUPPORTED, text: "no command".to_owned() });
        };
        let (done, keys) = self.evaluate(steps)?;
        Arc::make_mut(&mut self.0).extend(keys);
        Ok(Message::TxnOk(done))
    }

    fn view(&self) -> Self {
        self.clone()
    }

    fn query(view: &Self, steps: &Vec<Step>) -> Result<Message, Refusal> {
        view.evaluate(steps).map(|(done, _)| Message::TxnOk(done))
    }

    fn snapshot(view: &Self, sink: &mut dyn FnMut(&[u8])) {
        raft::write_string_map(json_entries(&view.0), sink);
    }

    fn restore(from: &mut SnapshotSource<'_>) -> Result<Self, WireError> {
        let value = |(key, text): (String, String)| {
            let value = serde_json::from_str(&text);
            Ok((key, value.map_err(|error| WireError::Malformed(error.to_string()))?))
        };
        let keys = raft::read_string_map(from)?.into_iter().map(value);
        Ok(Self(Arc::new(keys.collect::<Result<_, _>>()?)))
    }

    fn digest(&self) -> u64 {
        raft::string_map_digest(json_entries(&self.0))
    }
}

/// Returns the keys and values as JSON text.
fn json_entries(keys: &Keys) -> impl ExactSizeIterator<Item = (&String, String)> {
    keys.iter().map(|(key, value)| (key, value.to_string()))
}
