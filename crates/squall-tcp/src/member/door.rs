//! A [`Door`] with its message and connection types erased.

use std::borrow::Cow;
use std::cell::Cell;

use squall_node::{ActorId, Arrival, Form, Outgoing, Sender, View, Wire};

use crate::door::{Door, Step, Takes};
use crate::requests::read_answer;

/// Initial capacity of an encoded request, in bytes.
const REQUEST_CAPACITY: usize = 256;

/// A client request in the node's wire format.
pub(super) struct Encoded {
    pub(super) name: Cow<'static, str>,
    pub(super) form: Form,
    pub(super) body: Vec<u8>,
}

impl Encoded {
    pub(super) fn arrival(&self, from: Sender) -> Arrival<'_> {
        let (Self { name, form, body }, Sender { actor: from, msg_id }) = (self, from);
        Arrival { from, msg_id, in_reply_to: None, name, form: *form, body }
    }
}

/// A parsed client request.
pub(super) enum Parsed {
    Encoded(Encoded),
    /// The request is in the slot that the door shares with [`Direct`](super::direct::Direct).
    Direct {
        is_slow: bool,
    },
}

/// Appends an announcement in the protocol of one client, if that client has subscribed to it.
pub(super) type Announcer<'a> = Box<dyn Fn(ActorId, &mut Vec<u8>) + 'a>;

/// The methods of [`Door`], with each connection identified by its actor.
pub(super) trait AnyDoor {
    /// Resets the state of a connection, when it opens and when it closes.
    fn reset(&mut self, client: ActorId);
    fn decode(&mut self, client: ActorId, bytes: &[u8]) -> Step<Parsed>;
    fn asked(&mut self, client: ActorId, number: u64);
    fn answer(&mut self, number: u64, answer: &Outgoing, out: &mut Vec<u8>) -> Option<Encoded>;
    fn takes(&self, client: ActorId) -> Takes;
    fn announcer(&self, news: &Outgoing) -> Option<Announcer<'_>>;
    fn shared_version(&self) -> u64;
    fn share(&self, out: &mut Vec<u8>);
    fn hear_shared(&self, member: usize, data: &[u8]);
    fn full(&self) -> Vec<u8>;
    fn overflow(&self) -> Vec<u8>;
    fn serves_half_closed(&self) -> bool;
    fn half_close(&mut self, client: ActorId) -> bool;
    fn summary(&self, node: &View) -> Option<String>;
    fn show(&self, client: ActorId, node: &View, out: &mut Vec<u8>);
}

/// A door and the state of its connections.
pub(super) struct Sessions<'a, D: Door> {
    door: D,
    /// Where to put direct requests, or `None` if all requests must be encoded.
    slot: Option<&'a Cell<Option<D::Message>>>,
    /// Indexed by actor. Actor IDs are dense and are reused after a disconnect.
    clients: Vec<D::Client>,
}

impl<'a, D: Door> Sessions<'a, D> {
    pub(super) const fn new(door: D, slot: Option<&'a Cell<Option<D::Message>>>) -> Self {
        Self { door, slot, clients: Vec::new() }
    }
}

fn encode(request: &impl Wire) -> Encoded {
    let mut body = Vec::with_capacity(REQUEST_CAPACITY);
    request.encode(&mut body);
    Encoded { name: request.name(), form: request.form(), body }
}

impl<D: Door> AnyDoor for Sessions<'_, D> {
    fn reset(&mut self, client: ActorId) {
        match self.clients.get_mut(client.index()) {
            Some(state) => *state = D::Client::default(),
            None => self.clients.resize_with(client.index() + 1, D::Client::default),
        }
    }

    fn decode(&mut self, client: ActorId, bytes: &[u8]) -> Step<Parsed> {
        match self.door.decode(&mut self.clients[client.index()], bytes) {
            Step::More => Step::More,
            Step::Ask { used, request } => match self.slot {
                Some(slot) if self.door.is_direct(&request) => {
                    let is_slow = self.door.is_slow(&request);
                    slot.set(Some(request));
                    Step::Ask { used, request: Parsed::Direct { is_slow } }
                }
                _ => Step::Ask { used, request: Parsed::Encoded(encode(&request)) },
            },
            Step::Say { used, bytes } => Step::Say { used, bytes },
            Step::Look { used } => Step::Look { used },
            Step::Close { bytes } => Step::Close { bytes },
        }
    }

    fn asked(&mut self, client: ActorId, number: u64) {
        self.door.asked(&mut self.clients[client.index()], number);
    }

    fn answer(&mut self, number: u64, answer: &Outgoing, out: &mut Vec<u8>) -> Option<Encoded> {
        let client = &mut self.clients[answer.to.index()];
        if self.door.transcode(client, number, answer, out) {
            return None;
        }
        self.door.answer(client, number, read_answer(answer), out).map(|next| encode(&next))
    }

    fn takes(&self, client: ActorId) -> Takes {
        self.door.takes(&self.clients[client.index()])
    }

    fn announcer(&self, news: &Outgoing) -> Option<Announcer<'_>> {
        let news = read_answer(news).ok()?;
        Some(Box::new(move |client, out| {
            self.door.announce(&self.clients[client.index()], &news, out);
        }))
    }

    fn shared_version(&self) -> u64 {
        self.door.shared_version()
    }

    fn share(&self, out: &mut Vec<u8>) {
        self.door.share(out);
    }

    fn hear_shared(&self, member: usize, data: &[u8]) {
        self.door.hear_shared(member, data);
    }

    fn full(&self) -> Vec<u8> {
        self.door.full()
    }

    fn overflow(&self) -> Vec<u8> {
        self.door.overflow()
    }

    fn serves_half_closed(&self) -> bool {
        self.door.serves_half_closed()
    }

    fn half_close(&mut self, client: ActorId) -> bool {
        self.door.half_close(&mut self.clients[client.index()])
    }

    fn summary(&self, node: &View) -> Option<String> {
        self.door.summary(node)
    }

    fn show(&self, client: ActorId, node: &View, out: &mut Vec<u8>) {
        self.door.show(&self.clients[client.index()], node, out);
    }
}
