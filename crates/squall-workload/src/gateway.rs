//! Runs a system's production node behind a workload's JSON protocol.
//!
//! A real member receives client requests from a protocol adapter, as binary messages. A gateway
//! takes the adapter's place, so that everything behind it is the code that ships.

use std::sync::Arc;

use squall_node::{
    ActorId, Arrival, Bytes, Disk, Drive, DriverInput, Effect, Effects, Form, Launcher, Moment,
    Outgoing, Refusal, Sender, Stepped, View, Wire, WireError, code, error_body, splice_ids,
};

/// Translates between a workload's messages and a system's.
pub trait Dialect: Clone + Default + 'static {
    /// The workload's requests and responses.
    type Json: Wire;
    /// The system's requests and responses.
    type Native: Wire;

    /// Translates a request, or returns `None` if the message is not one.
    fn request(&mut self, from: Sender, request: &Self::Json) -> Option<Self::Native>;

    /// Translates the response to a request.
    fn response(&mut self, to: Sender, response: Self::Native) -> Self::Json;
}

/// Puts a gateway that speaks `D` in front of a node.
#[must_use]
pub fn gateway<D: Dialect>(node: Launcher) -> Launcher {
    node.wrapped(|node, identity| {
        Box::new(Gateway { node, members: Arc::clone(&identity.members), dialect: D::default() })
    })
}

struct Gateway<D> {
    node: Box<dyn Drive>,
    members: Arc<[ActorId]>,
    dialect: D,
}

impl<D: Dialect> Gateway<D> {
    fn request(
        &mut self,
        at: Moment,
        arrival: Arrival<'_>,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) -> Stepped {
        let from = Sender { actor: arrival.from, msg_id: arrival.msg_id };
        let request = D::Json::decode(arrival.name, arrival.form, arrival.body)
            .and_then(|json| self.dialect.request(from, &json).ok_or(WireError::UnknownName));
        match request {
            Ok(request) => {
                let (name, mut body) = (request.name(), Vec::new());
                request.encode(&mut body);
                let native = Arrival { name: &name, form: request.form(), body: &body, ..arrival };
                self.node.step(at, DriverInput::Message(native), disk, fx)
            }
            Err(error) => {
                reject(at, &arrival, error, fx);
                Stepped::Taken
            }
        }
    }

    fn respond(&mut self, message: &mut Outgoing) {
        let Ok(native) = D::Native::decode(&message.name, message.form, &message.body) else {
            return;
        };
        let to = Sender { actor: message.to, msg_id: message.in_reply_to };
        let (json, mut body) = (self.dialect.response(to, native), Vec::new());
        json.encode(&mut body);
        (message.name, message.form) = (json.name(), Form::Json);
        message.body = with_id(&body, message.in_reply_to);
    }
}

impl<D: Dialect> Drive for Gateway<D> {
    fn step(
        &mut self,
        at: Moment,
        input: DriverInput<'_>,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) -> Stepped {
        let first = fx.list.len();
        let stepped = match input {
            DriverInput::Message(arrival)
                if arrival.form == Form::Json && arrival.in_reply_to.is_none() =>
            {
                self.request(at, arrival, disk, fx)
            }
            input => self.node.step(at, input, disk, fx),
        };
        for effect in &mut fx.list[first..] {
            if let Effect::Send(message) = effect
                && message.form == Form::Binary
                && !self.members.contains(&message.to)
            {
                self.respond(message);
            }
        }
        stepped
    }

    fn flush(&mut self, fx: &mut Effects) {
        self.node.flush(fx);
    }

    fn view(&self) -> View {
        self.node.view()
    }

    fn meet(&mut self, name: &str) -> ActorId {
        self.node.meet(name)
    }

    fn name(&self, actor: ActorId) -> Option<&str> {
        self.node.name(actor)
    }

    fn limit_memory(&mut self, bytes: usize) {
        self.node.limit_memory(bytes);
    }

    fn fork(&self) -> Option<Box<dyn Drive>> {
        let (members, dialect) = (Arc::clone(&self.members), self.dialect.clone());
        Some(Box::new(Self { node: self.node.fork()?, members, dialect }))
    }
}

/// Answers a message that is not a request with a definite error, as a driver does.
fn reject(at: Moment, arrival: &Arrival<'_>, error: WireError, fx: &mut Effects) {
    if arrival.msg_id.is_some() {
        let code = match error {
            WireError::UnknownName => code::NOT_SUPPORTED,
            WireError::Malformed(_) => code::MALFORMED_REQUEST,
        };
        let mut body = Vec::new();
        error_body(&Refusal { code, text: format!("{}: {error}", arrival.name) }, &mut body);
        fx.list.push(Effect::Send(Outgoing {
            to: arrival.from,
            msg_id: None,
            in_reply_to: arrival.msg_id,
            name: "error".into(),
            form: Form::Json,
            body: with_id(&body, arrival.msg_id),
            cause: at.event,
            lineage: at.lineage.child(0),
            held_from: None,
        }));
    }
    fx.list.push(Effect::Undecodable { from: arrival.from, name: arrival.name.into(), error });
}

fn with_id(body: &[u8], in_reply_to: Option<u64>) -> Bytes {
    let mut spliced = Vec::new();
    splice_ids(body, None, in_reply_to, &mut spliced);
    Bytes::from(spliced)
}
