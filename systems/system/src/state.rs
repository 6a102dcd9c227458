//! Adapts a [`System`] to a `squall_replica` state machine. All data is encoded as JSON.

use std::borrow::Cow;
use std::marker::PhantomData;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use squall_node::binary::put_bytes;
use squall_node::{Form, Refusal, Wire, WireError, code, hash_bytes};
use squall_replica::{ApplyContext, Service, SnapshotSource, State, StateOperation};

use crate::System;

/// A message between the routes and the member.
#[derive(Clone, Debug)]
pub(crate) enum RouteMessage {
    /// A command, encoded as JSON.
    Change(Vec<u8>),
    /// A request to read the whole state.
    Read,
    /// A response, encoded as JSON.
    Response(Vec<u8>),
}

impl RouteMessage {
    fn from_response(value: &impl Serialize) -> Result<Self, Refusal> {
        let text = serde_json::to_vec(value);
        text.map(Self::Response)
            .map_err(|error| Refusal { code: code::ABORT, text: error.to_string() })
    }
}

impl Wire for RouteMessage {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed(match self {
            Self::Change(_) => "change",
            Self::Read => "look",
            Self::Response(_) => "answer",
        })
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        if let Self::Change(text) | Self::Response(text) = self {
            out.extend_from_slice(text);
        }
    }

    fn decode(name: &str, _: Form, body: &[u8]) -> Result<Self, WireError> {
        match name {
            "change" => Ok(Self::Change(body.to_vec())),
            "look" => Ok(Self::Read),
            "answer" => Ok(Self::Response(body.to_vec())),
            _ => Err(WireError::UnknownName),
        }
    }
}

/// A command as stored in the log.
#[derive(Debug)]
pub(crate) struct Entry<C>(C);

impl<C: Serialize + DeserializeOwned> Wire for Entry<C> {
    fn name(&self) -> Cow<'static, str> {
        Cow::Borrowed("change")
    }

    fn form(&self) -> Form {
        Form::Binary
    }

    fn encode(&self, out: &mut Vec<u8>) {
        serde_json::to_writer(out, &self.0)
            .expect("a value parsed from JSON can be serialized again");
    }

    fn decode(_: &str, _: Form, body: &[u8]) -> Result<Self, WireError> {
        serde_json::from_slice(body).map(Self).map_err(to_wire_error)
    }
}

fn to_wire_error(error: serde_json::Error) -> WireError {
    WireError::Malformed(error.to_string())
}

/// A system's state, shared copy-on-write.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedState<S>(Arc<S>);

impl<S: System> State for SharedState<S> {
    type Command = Entry<S::Command>;
    type Answer = RouteMessage;
    type Query = ();
    type View = Arc<S>;

    /// Applies a command to a copy, so that an error or panic leaves the state unchanged. Every
    /// member replays the command at startup and must be able to get past it.
    fn apply(
        &mut self,
        at: ApplyContext,
        Entry(command): &Self::Command,
    ) -> Result<RouteMessage, Refusal> {
        let mut next = S::clone(&self.0);
        let done = panic::catch_unwind(AssertUnwindSafe(|| next.apply(at, command)));
        let text = format!("{} panicked while applying this command", S::NAME);
        let answer =
            RouteMessage::from_response(&done.map_err(|_| Refusal { code: code::ABORT, text })??)?;
        self.0 = Arc::new(next);
        Ok(answer)
    }

    fn view(&self) -> Arc<S> {
        Arc::clone(&self.0)
    }

    fn query(view: &Arc<S>, (): &()) -> Result<RouteMessage, Refusal> {
        RouteMessage::from_response(&**view)
    }

    fn snapshot(view: &Arc<S>, sink: &mut dyn FnMut(&[u8])) {
        let mut text = Vec::new();
        put_bytes(&mut text, &to_json_bytes(&**view));
        sink(&text);
    }

    fn restore(from: &mut SnapshotSource<'_>) -> Result<Self, WireError> {
        serde_json::from_slice(&from.bytes()?)
            .map(|state| Self(Arc::new(state)))
            .map_err(to_wire_error)
    }

    fn digest(&self) -> u64 {
        hash_bytes(&to_json_bytes(&*self.0))
    }

    fn bytes(&self) -> usize {
        self.0.memory_bytes()
    }
}

fn to_json_bytes(state: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(state).expect("all map keys in a state are strings")
}

/// The service that handles requests from the routes.
pub(crate) struct RouteService<S>(PhantomData<S>);

impl<S: System> Service for RouteService<S> {
    type Message = RouteMessage;
    type State = SharedState<S>;

    fn initial() -> SharedState<S> {
        SharedState::default()
    }

    fn ask(request: &RouteMessage) -> Result<StateOperation<SharedState<S>>, Refusal> {
        let refused = |text: String| Refusal { code: code::MALFORMED_REQUEST, text };
        match request {
            RouteMessage::Change(text) => serde_json::from_slice(text)
                .map(|command| StateOperation::Change(Entry(command)))
                .map_err(|error| refused(error.to_string())),
            RouteMessage::Read => Ok(StateOperation::Read(())),
            RouteMessage::Response(_) => {
                Err(refused("expected a request, but received a response".to_owned()))
            }
        }
    }

    fn may_free_space(request: &RouteMessage) -> bool {
        let RouteMessage::Change(text) = request else { return true };
        serde_json::from_slice(text).ok().is_none_or(|command| S::may_free_space(&command))
    }

    fn answer(answer: RouteMessage) -> RouteMessage {
        answer
    }
}
