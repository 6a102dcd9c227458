//! Protocol adapters between clients and a node.

use std::marker::PhantomData;

use squall_node::{Outgoing, Refusal, View, Wire};

/// The field with the cluster's ID, in the view that [`Protocol::show`] receives.
pub const CLUSTER_ID_FIELD: &str = "squall_cluster_id";

/// An adapter for a client protocol. All of its state is per connection.
pub trait Protocol {
    /// The node's message type.
    type Message: Wire;
    /// The per-connection state.
    type Client: Default;

    /// Called for a new connection to the [second listener](crate::Member::add_client_listener).
    fn accepted_on_second_listener(&self, _client: &mut Self::Client) {}

    /// Parses a client's next request from its unconsumed input. After [`DecodeStep::More`], it is
    /// called again with the same bytes followed by new ones.
    fn decode(&self, client: &mut Self::Client, bytes: &[u8]) -> DecodeStep<Self::Message>;

    /// Encodes the node's response in the client's protocol.
    fn encode(
        &self,
        client: &Self::Client,
        answer: Result<Self::Message, Refusal>,
        out: &mut Vec<u8>,
    );

    /// Returns whether `request` can be handed to the node without being encoded and decoded again.
    /// It must be one that decoding would accept, and at most a few KiB larger than its input.
    fn is_direct(&self, _request: &Self::Message) -> bool {
        false
    }

    /// Returns whether the node may need a long time for a direct request. Other direct requests
    /// are delivered in batches, and the member notices the time only between those.
    fn is_slow_request(&self, _request: &Self::Message) -> bool {
        false
    }

    /// Receives the number assigned to the request just returned by [`DecodeStep::Ask`]. Responses
    /// may arrive out of order, so [`Protocol::answer`] receives the same number.
    fn asked(&self, _client: &mut Self::Client, _number: u64) {}

    /// Encodes the response to the request with this number, like [`Protocol::encode`].
    /// Alternatively, returns a follow-up request, whose response is sent instead.
    fn answer(
        &self,
        client: &mut Self::Client,
        _number: u64,
        answer: Result<Self::Message, Refusal>,
        out: &mut Vec<u8>,
    ) -> Option<Self::Message> {
        self.encode(client, answer, out);
        None
    }

    /// Like [`Protocol::answer`], but translates the response without decoding it. Returns `false`,
    /// without any effect, if the response should be decoded and passed to that method.
    fn try_transcode_response(
        &self,
        _client: &mut Self::Client,
        _number: u64,
        _response: &Outgoing,
        _out: &mut Vec<u8>,
    ) -> bool {
        false
    }

    /// Returns whether an encoded reply counts as an error in the metrics, although the node did
    /// not refuse the request.
    fn is_error_reply(&self, _reply: &[u8]) -> bool {
        false
    }

    /// Returns whether to accept the client's next request. The result may change with each request
    /// and response.
    fn takes(&self, _client: &Self::Client) -> RequestReadiness {
        RequestReadiness::Next
    }

    /// Encodes an [announcement](squall_node::Ctx::announce) from the node, if this client is
    /// subscribed to it.
    fn announce(&self, _client: &Self::Client, _news: &Self::Message, _out: &mut Vec<u8>) {}

    /// Returns `false` if no client is subscribed to an announcement, which saves asking each one.
    fn may_have_subscribers(&self, _news: &Self::Message) -> bool {
        true
    }

    /// Returns the version of the data that this door shares with the other members' doors. It is 0
    /// until there is any.
    fn shared_version(&self) -> u64 {
        0
    }

    /// Encodes the shared data. It is not logged or stored, and reaches only connected members.
    fn share(&self, _out: &mut Vec<u8>) {}

    /// Replaces the data that another member has shared. `data` is empty once it has disconnected.
    fn hear_shared(&self, _member: usize, _data: &[u8]) {}

    /// Returns the error for a client that is rejected because the connection limit is reached.
    fn full(&self) -> Vec<u8>;

    /// Returns the error for a client that is disconnected for sending without reading.
    fn overflow(&self) -> Vec<u8> {
        Vec::new()
    }

    /// Returns whether to keep serving a client that has closed its sending side while the door
    /// [defers](Protocol::takes) its next request. The node then receives
    /// [`PeerHint::Refused`](squall_node::PeerHint::Refused), and must respond without blocking.
    fn serves_half_closed(&self) -> bool {
        false
    }

    /// Called when a client closes its sending side. Returns whether the node must treat it as
    /// connected until its requests are answered; otherwise the node is notified immediately.
    fn half_close(&self, _client: &mut Self::Client) -> bool {
        false
    }

    /// Returns a one-sentence summary of the node's state, which is logged whenever it changes.
    fn summary(&self, _node: &View) -> Option<String> {
        None
    }

    /// Encodes the response to [`DecodeStep::Look`] from the node's view.
    fn show(&self, client: &Self::Client, node: &View, out: &mut Vec<u8>);

    /// Returns whether the member listens for client connections.
    fn is_open(&self) -> bool {
        true
    }
}

/// The door of a member whose only clients are other threads; see
/// [`MemberHandle`](crate::MemberHandle). `Options::clients` is ignored.
#[derive(Clone, Copy, Debug)]
pub struct NoProtocol<M>(PhantomData<fn(M) -> M>);

impl<M> Default for NoProtocol<M> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<M: Wire> Protocol for NoProtocol<M> {
    type Message = M;
    type Client = ();

    fn decode(&self, (): &mut (), _bytes: &[u8]) -> DecodeStep<M> {
        DecodeStep::Close { bytes: Vec::new() }
    }

    fn encode(&self, (): &(), _answer: Result<M, Refusal>, _out: &mut Vec<u8>) {}

    fn full(&self) -> Vec<u8> {
        Vec::new()
    }

    fn show(&self, (): &(), _node: &View, _out: &mut Vec<u8>) {}

    fn is_open(&self) -> bool {
        false
    }
}

/// Whether a door accepts a client's next request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestReadiness {
    /// Accept the next request now.
    Next,
    /// Wait until the previous request has been answered.
    Later,
    /// Close the connection without answering the outstanding requests.
    Nothing,
}

/// The result of parsing a client's input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DecodeStep<M> {
    /// The input does not contain a complete request yet.
    More,
    /// A request for the node.
    Ask {
        /// Number of input bytes consumed.
        used: usize,
        /// The message to deliver to the node.
        request: M,
    },
    /// A request that the door answers without the node.
    Say {
        /// Number of input bytes consumed.
        used: usize,
        /// The encoded response.
        bytes: Vec<u8>,
    },
    /// A request for the node's status.
    Look {
        /// Number of input bytes consumed.
        used: usize,
    },
    /// Send a final response and close the connection.
    Close {
        /// The bytes to send before closing.
        bytes: Vec<u8>,
    },
}
