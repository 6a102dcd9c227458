//! A [`Protocol`] with its message and connection types erased.

use std::borrow::Cow;
use std::cell::Cell;

use squall_node::{ActorId, Form, IncomingMessage, Outgoing, Sender, View, Wire};

use crate::protocol::{DecodeStep, Protocol, RequestReadiness};
use crate::requests::decode_response;

/// Initial capacity of an encoded request, in bytes.
const REQUEST_CAPACITY: usize = 256;

/// A client request in the node's wire format.
pub(super) struct EncodedRequest {
    pub(super) name: Cow<'static, str>,
    pub(super) form: Form,
    pub(super) body: Vec<u8>,
}

impl EncodedRequest {
    pub(super) fn as_incoming(&self, from: Sender) -> IncomingMessage<'_> {
        let (Self { name, form, body }, Sender { actor: from, msg_id }) = (self, from);
        IncomingMessage { from, msg_id, in_reply_to: None, name, form: *form, body }
    }
}

/// A parsed client request.
pub(super) enum ParsedRequest {
    Encoded(EncodedRequest),
    /// The request is in the slot that the door shares with
    /// [`Direct`](super::direct::DirectDriver).
    Direct {
        is_slow: bool,
    },
}

/// Appends an announcement in the protocol of one client, if that client has subscribed to it.
pub(super) type AnnouncementEncoder<'a> = Box<dyn Fn(ActorId, &mut Vec<u8>) + 'a>;

/// The methods of [`Protocol`], with each connection identified by its actor.
pub(super) trait AnyProtocol {
    /// Resets the state of a connection, when it opens and when it closes.
    fn reset(&mut self, client: ActorId);
    fn accepted_on_second_listener(&mut self, client: ActorId);
    fn decode(&mut self, client: ActorId, bytes: &[u8]) -> DecodeStep<ParsedRequest>;
    fn on_request_numbered(&mut self, client: ActorId, number: u64);
    fn encode_response(
        &mut self,
        number: u64,
        answer: &Outgoing,
        out: &mut Vec<u8>,
    ) -> Option<EncodedRequest>;
    fn is_error_reply(&self, reply: &[u8]) -> bool;
    fn readiness(&self, client: ActorId) -> RequestReadiness;
    fn announcement_encoder(&self, news: &Outgoing) -> Option<AnnouncementEncoder<'_>>;
    fn peer_state_version(&self) -> u64;
    fn encode_peer_state(&self, out: &mut Vec<u8>);
    fn receive_peer_state(&self, member: usize, data: &[u8]);
    fn connection_limit_error(&self) -> Vec<u8>;
    fn output_overflow_error(&self) -> Vec<u8>;
    fn serves_half_closed(&self) -> bool;
    fn on_half_close(&mut self, client: ActorId) -> bool;
    fn summary(&self, node: &View) -> Option<String>;
    fn encode_view(&self, client: ActorId, node: &View, out: &mut Vec<u8>);
}

/// A door and the state of its connections.
pub(super) struct Sessions<'a, D: Protocol> {
    protocol: D,
    /// Where to put direct requests, or `None` if all requests must be encoded.
    slot: Option<&'a Cell<Option<D::Message>>>,
    /// Indexed by actor. Actor IDs are dense and are reused after a disconnect.
    clients: Vec<D::Client>,
}

impl<'a, D: Protocol> Sessions<'a, D> {
    pub(super) const fn new(protocol: D, slot: Option<&'a Cell<Option<D::Message>>>) -> Self {
        Self { protocol, slot, clients: Vec::new() }
    }
}

fn encode_request(request: &impl Wire) -> EncodedRequest {
    let mut body = Vec::with_capacity(REQUEST_CAPACITY);
    request.encode(&mut body);
    EncodedRequest { name: request.name(), form: request.form(), body }
}

impl<D: Protocol> AnyProtocol for Sessions<'_, D> {
    fn reset(&mut self, client: ActorId) {
        match self.clients.get_mut(client.index()) {
            Some(state) => *state = D::Client::default(),
            None => self.clients.resize_with(client.index() + 1, D::Client::default),
        }
    }

    fn accepted_on_second_listener(&mut self, client: ActorId) {
        self.protocol.accepted_on_second_listener(&mut self.clients[client.index()]);
    }

    fn decode(&mut self, client: ActorId, bytes: &[u8]) -> DecodeStep<ParsedRequest> {
        match self.protocol.decode(&mut self.clients[client.index()], bytes) {
            DecodeStep::More => DecodeStep::More,
            DecodeStep::Ask { used, request } => match self.slot {
                Some(slot) if self.protocol.is_direct(&request) => {
                    let is_slow = self.protocol.is_slow_request(&request);
                    slot.set(Some(request));
                    DecodeStep::Ask { used, request: ParsedRequest::Direct { is_slow } }
                }
                _ => DecodeStep::Ask {
                    used,
                    request: ParsedRequest::Encoded(encode_request(&request)),
                },
            },
            DecodeStep::Say { used, bytes } => DecodeStep::Say { used, bytes },
            DecodeStep::Look { used } => DecodeStep::Look { used },
            DecodeStep::Close { bytes } => DecodeStep::Close { bytes },
        }
    }

    fn on_request_numbered(&mut self, client: ActorId, number: u64) {
        self.protocol.asked(&mut self.clients[client.index()], number);
    }

    fn encode_response(
        &mut self,
        number: u64,
        answer: &Outgoing,
        out: &mut Vec<u8>,
    ) -> Option<EncodedRequest> {
        let client = &mut self.clients[answer.to.index()];
        if self.protocol.try_transcode_response(client, number, answer, out) {
            return None;
        }
        self.protocol
            .answer(client, number, decode_response(answer), out)
            .map(|next| encode_request(&next))
    }

    fn is_error_reply(&self, reply: &[u8]) -> bool {
        self.protocol.is_error_reply(reply)
    }

    fn readiness(&self, client: ActorId) -> RequestReadiness {
        self.protocol.takes(&self.clients[client.index()])
    }

    fn announcement_encoder(&self, news: &Outgoing) -> Option<AnnouncementEncoder<'_>> {
        let news =
            decode_response(news).ok().filter(|it| self.protocol.may_have_subscribers(it))?;
        Some(Box::new(move |client, out| {
            self.protocol.announce(&self.clients[client.index()], &news, out);
        }))
    }

    fn peer_state_version(&self) -> u64 {
        self.protocol.shared_version()
    }

    fn encode_peer_state(&self, out: &mut Vec<u8>) {
        self.protocol.share(out);
    }

    fn receive_peer_state(&self, member: usize, data: &[u8]) {
        self.protocol.hear_shared(member, data);
    }

    fn connection_limit_error(&self) -> Vec<u8> {
        self.protocol.full()
    }

    fn output_overflow_error(&self) -> Vec<u8> {
        self.protocol.overflow()
    }

    fn serves_half_closed(&self) -> bool {
        self.protocol.serves_half_closed()
    }

    fn on_half_close(&mut self, client: ActorId) -> bool {
        self.protocol.half_close(&mut self.clients[client.index()])
    }

    fn summary(&self, node: &View) -> Option<String> {
        self.protocol.summary(node)
    }

    fn encode_view(&self, client: ActorId, node: &View, out: &mut Vec<u8>) {
        self.protocol.show(&self.clients[client.index()], node, out);
    }
}
