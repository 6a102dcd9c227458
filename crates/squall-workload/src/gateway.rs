//! Runs a system's production node behind a workload's JSON protocol.
//!
//! A real member receives client requests from a protocol adapter, as binary messages. A gateway
//! takes the adapter's place, so that everything behind it is the code that ships. Like the event
//! loop of a real member, it delivers the requests of a burst together.

use std::borrow::Cow;
use std::sync::Arc;

use squall_node::{
    ActorId, Bytes, Disk, DriverInput, Duration, DynDriver, Effect, Effects, Form, IncomingMessage,
    Instant, Launcher, Moment, Outgoing, Refusal, Sender, StepOutcome, Token, View, Wire,
    WireError, code, splice_ids, write_error_body,
};

/// How long the member stays busy after it is given requests. Those that arrive in the meantime
/// form the next batch.
const TURN_DURATION: Duration = Duration::from_millis(2);

/// The timer that ends a turn. A driver numbers its own timers from 1.
const END_OF_TURN: Token = Token(u64::MAX);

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
    node.with_wrapper(|node, identity| {
        let (members, dialect) = (Arc::clone(&identity.members), D::default());
        Box::new(Gateway { node, members, dialect, busy_until: Instant::ZERO, batch: Vec::new() })
    })
}

struct Gateway<D> {
    node: Box<dyn DynDriver>,
    members: Arc<[ActorId]>,
    dialect: D,
    busy_until: Instant,
    /// The requests of the next turn. The clients' windows bound their number.
    batch: Vec<Request>,
}

/// A request in the system's encoding.
#[derive(Clone)]
struct Request {
    from: Sender,
    name: Cow<'static, str>,
    form: Form,
    body: Vec<u8>,
}

impl Request {
    fn as_incoming_message(&self) -> IncomingMessage<'_> {
        let Self { from: Sender { actor: from, msg_id }, name, form, body } = self;
        IncomingMessage { from: *from, msg_id: *msg_id, in_reply_to: None, name, form: *form, body }
    }
}

impl<D: Dialect> Gateway<D> {
    fn handle_request(
        &mut self,
        at: Moment,
        arrival: IncomingMessage<'_>,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) -> StepOutcome {
        let from = Sender { actor: arrival.from, msg_id: arrival.msg_id };
        let request = D::Json::decode(arrival.name, arrival.form, arrival.body)
            .and_then(|json| self.dialect.request(from, &json).ok_or(WireError::UnknownName));
        let request = match request {
            Ok(request) => request,
            Err(error) => {
                send_error_reply(at, &arrival, error, fx);
                return StepOutcome::Taken;
            }
        };
        let mut body = Vec::new();
        request.encode(&mut body);
        let request = Request { from, name: request.name(), form: request.form(), body };
        if self.batch.is_empty() {
            if at.now >= self.busy_until {
                self.busy_until = at.now + TURN_DURATION;
                return self.node.step(
                    at,
                    DriverInput::Message(request.as_incoming_message()),
                    disk,
                    fx,
                );
            }
            let (token, after) = (END_OF_TURN, self.busy_until.since(at.now));
            let name = fx.observing.then(|| "Turn".to_owned());
            fx.list.push(Effect::Arm { token, after, lineage: at.lineage.child(0), name });
        }
        self.batch.push(request);
        StepOutcome::Taken
    }

    fn deliver_batch(&mut self, at: Moment, disk: &mut dyn Disk, fx: &mut Effects) -> StepOutcome {
        if self.batch.is_empty() {
            return StepOutcome::Stale;
        }
        self.busy_until = at.now + TURN_DURATION;
        let batch = std::mem::take(&mut self.batch);
        self.node.step_batch(
            at,
            &batch.iter().map(Request::as_incoming_message).collect::<Vec<_>>(),
            disk,
            fx,
        );
        StepOutcome::Taken
    }

    fn rewrite_response(&mut self, message: &mut Outgoing) {
        let Ok(native) = D::Native::decode(&message.name, message.form, &message.body) else {
            return;
        };
        let to = Sender { actor: message.to, msg_id: message.in_reply_to };
        let (json, mut body) = (self.dialect.response(to, native), Vec::new());
        json.encode(&mut body);
        (message.name, message.form) = (json.name(), Form::Json);
        message.body = with_reply_id(&body, message.in_reply_to);
    }
}

impl<D: Dialect> DynDriver for Gateway<D> {
    fn step(
        &mut self,
        at: Moment,
        input: DriverInput<'_>,
        disk: &mut dyn Disk,
        fx: &mut Effects,
    ) -> StepOutcome {
        let first = fx.list.len();
        let stepped = match input {
            DriverInput::Message(arrival)
                if arrival.form == Form::Json && arrival.in_reply_to.is_none() =>
            {
                self.handle_request(at, arrival, disk, fx)
            }
            DriverInput::Timer(END_OF_TURN) => self.deliver_batch(at, disk, fx),
            // A client's departure must not overtake its requests.
            DriverInput::PeerGone { .. } | DriverInput::Stop => {
                self.deliver_batch(Moment { lineage: at.lineage.child(0), ..at }, disk, fx);
                self.node.step(at, input, disk, fx)
            }
            input => self.node.step(at, input, disk, fx),
        };
        for effect in &mut fx.list[first..] {
            if let Effect::Send(message) = effect
                && message.form == Form::Binary
                && !self.members.contains(&message.to)
            {
                self.rewrite_response(message);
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

    fn fork(&self) -> Option<Box<dyn DynDriver>> {
        let (members, dialect) = (Arc::clone(&self.members), self.dialect.clone());
        let (busy_until, batch) = (self.busy_until, self.batch.clone());
        Some(Box::new(Self { node: self.node.fork()?, members, dialect, busy_until, batch }))
    }
}

/// Answers a message that is not a request with a definite error, as a driver does.
fn send_error_reply(at: Moment, arrival: &IncomingMessage<'_>, error: WireError, fx: &mut Effects) {
    if arrival.msg_id.is_some() {
        let code = match error {
            WireError::UnknownName => code::NOT_SUPPORTED,
            WireError::Malformed(_) => code::MALFORMED_REQUEST,
        };
        let mut body = Vec::new();
        write_error_body(&Refusal { code, text: format!("{}: {error}", arrival.name) }, &mut body);
        fx.list.push(Effect::Send(Outgoing {
            to: arrival.from,
            msg_id: None,
            in_reply_to: arrival.msg_id,
            name: "error".into(),
            form: Form::Json,
            body: with_reply_id(&body, arrival.msg_id),
            cause: at.event,
            lineage: at.lineage.child(0),
            held_from: None,
        }));
    }
    fx.list.push(Effect::Undecodable { from: arrival.from, name: arrival.name.into(), error });
}

fn with_reply_id(body: &[u8], in_reply_to: Option<u64>) -> Bytes {
    let mut spliced = Vec::new();
    splice_ids(body, None, in_reply_to, &mut spliced);
    Bytes::from(spliced)
}
