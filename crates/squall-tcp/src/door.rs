//! How clients speak.

use std::marker::PhantomData;

use squall_node::{Refusal, View, Wire};

/// The language of clients. It has no state but that of a connection.
pub trait Door {
    /// What the node hears and says.
    type Message: Wire;
    /// What is known of a connection.
    type Client: Default;

    /// The next request of a client, from the bytes that have come and were not used yet. After
    /// [`Step::More`] the same bytes come again, with more behind them.
    fn decode(&self, client: &mut Self::Client, bytes: &[u8]) -> Step<Self::Message>;

    /// Puts the node's answer into the client's language.
    fn encode(
        &self,
        client: &Self::Client,
        answer: Result<Self::Message, Refusal>,
        out: &mut Vec<u8>,
    );

    /// Learns the number of the request that [`Step::Ask`] has just made. Answers can come in
    /// another order; [`Door::answer`] gets the number.
    fn asked(&self, _client: &mut Self::Client, _number: u64) {}

    /// Puts the node's answer to the request of this number into the client's language, as
    /// [`Door::encode`]. Or asks for something else in its place, which is answered there.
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

    /// Whether the next request of a client is taken. That may change with each request and answer.
    fn takes(&self, _client: &Self::Client) -> Takes {
        Takes::Next
    }

    /// Puts what the node has [announced](squall_node::Ctx::announce) into the language of a
    /// client, as far as that one listens.
    fn announce(&self, _client: &Self::Client, _news: &Self::Message, _out: &mut Vec<u8>) {}

    /// What somebody hears who is not let in, as there are too many.
    fn full(&self) -> Vec<u8>;

    /// The error for a client that is disconnected because it keeps sending without reading.
    fn overflow(&self) -> Vec<u8> {
        Vec::new()
    }

    /// Whether a client that has closed its sending side is still served while the door
    /// [takes](Door::takes) its next request later. The node is then told
    /// [`PeerHint::Refused`](squall_node::PeerHint::Refused), and must answer without blocking.
    fn serves_half_closed(&self) -> bool {
        false
    }

    /// A client has closed its sending side. Returns whether the node must count it as present
    /// until its requests are answered; otherwise the node hears at once that it has left.
    fn half_close(&self, _client: &mut Self::Client) -> bool {
        false
    }

    /// What people should know of the node, in one sentence. It is reported whenever it changes.
    fn summary(&self, _node: &View) -> Option<String> {
        None
    }

    /// Answers [`Step::Look`] with what the node shows of itself.
    fn show(&self, client: &Self::Client, node: &View, out: &mut Vec<u8>);

    /// Whether there is an address for clients at all.
    fn is_open(&self) -> bool {
        true
    }
}

/// The door of a member whose only clients are other threads: see
/// [`MemberHandle`](crate::MemberHandle). `Options::clients` says nothing then.
#[derive(Clone, Copy, Debug)]
pub struct Closed<M>(PhantomData<fn(M) -> M>);

impl<M> Default for Closed<M> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<M: Wire> Door for Closed<M> {
    type Message = M;
    type Client = ();

    fn decode(&self, (): &mut (), _bytes: &[u8]) -> Step<M> {
        Step::Close { bytes: Vec::new() }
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

/// Whether the next request of a client is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Takes {
    /// Yes.
    Next,
    /// Not before the last one is answered.
    Later,
    /// Never: the connection is over, and what is open is not answered.
    Nothing,
}

/// What the bytes of a client are. `used` says how many of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step<M> {
    /// Not enough for a request.
    More,
    /// A request for the node.
    Ask {
        /// Bytes of it.
        used: usize,
        /// What the node hears.
        request: M,
    },
    /// A request that needs no node.
    Say {
        /// Bytes of it.
        used: usize,
        /// The answer.
        bytes: Vec<u8>,
    },
    /// Somebody wants to know how the node is.
    Look {
        /// Bytes of it.
        used: usize,
    },
    /// The connection is over, after this was said.
    Close {
        /// The last words.
        bytes: Vec<u8>,
    },
}
