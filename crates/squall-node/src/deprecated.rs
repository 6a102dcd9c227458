//! The former names of public methods, which released programs still use.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt::Display;

use crate::{
    ActorId, Bytes, Ctx, Driver, Duration, DynDriver, Effects, Identity, IncomingMessage, Launcher,
    Nested, NestingHost, Node, Outgoing, PeerHint, Quorum, Refusal, Sender, Token, View,
};

#[doc(hidden)]
impl<N: Node> Ctx<'_, N> {
    #[deprecated = "use `notify_when_durable`"]
    pub fn tell_when_durable(&mut self) {
        self.notify_when_durable();
    }
}

#[doc(hidden)]
impl Launcher {
    #[deprecated = "use `with_wrapper`"]
    pub fn wrapped(self, wrap: fn(Box<dyn DynDriver>, &Identity) -> Box<dyn DynDriver>) -> Self {
        self.with_wrapper(wrap)
    }
}

#[doc(hidden)]
impl<N: Node> Driver<N> {
    #[deprecated = "use `register_actor`"]
    pub fn meet(&mut self, name: &str) -> ActorId {
        self.register_actor(name)
    }
}

#[doc(hidden)]
impl<N: Node> Nested<N> {
    #[deprecated = "use `take_responses`"]
    pub fn take_answers(&mut self) -> Vec<Outgoing> {
        self.take_responses()
    }
}

#[doc(hidden)]
impl<O: NestingHost> Ctx<'_, O> {
    #[deprecated = "use `deliver_to_inner`"]
    pub fn hear_inner<N: Node>(&mut self, inner: &mut Nested<N>, arrival: IncomingMessage<'_>) {
        self.deliver_to_inner(inner, arrival);
    }

    #[deprecated = "use `deliver_request_to_inner`"]
    pub fn ask_inner<N: Node>(&mut self, inner: &mut Nested<N>, from: Sender, body: N::Message) {
        self.deliver_request_to_inner(inner, from, body);
    }

    #[deprecated = "use `fire_inner_timer`"]
    pub fn ring_inner<N: Node>(&mut self, inner: &mut Nested<N>, token: Token) {
        self.fire_inner_timer(inner, token);
    }

    #[deprecated = "use `notify_inner_peer_gone`"]
    pub fn miss_inner<N: Node>(&mut self, inner: &mut Nested<N>, peer: ActorId, hint: PeerHint) {
        self.notify_inner_peer_gone(inner, peer, hint);
    }

    #[deprecated = "use `notify_inner_synced`"]
    pub fn sync_inner<N: Node>(&mut self, inner: &mut Nested<N>) {
        self.notify_inner_synced(inner);
    }
}

#[doc(hidden)]
impl Effects {
    #[deprecated = "use `recycle_buffer`"]
    pub fn reuse(&mut self, body: &mut Bytes) {
        self.recycle_buffer(body);
    }
}

#[doc(hidden)]
impl Quorum {
    #[deprecated = "use `record_yes`"]
    pub fn yes(&mut self, member: ActorId) {
        self.record_yes(member);
    }

    #[deprecated = "use `record_no`"]
    pub fn no(&mut self, member: ActorId) {
        self.record_no(member);
    }

    #[deprecated = "use `has_voted`"]
    pub fn has_heard(&self, member: ActorId) -> bool {
        self.has_voted(member)
    }
}

#[doc(hidden)]
impl Refusal {
    #[deprecated = "use `is_state_error`"]
    pub const fn is_of_the_state(&self) -> bool {
        self.is_state_error()
    }
}

#[doc(hidden)]
impl Duration {
    #[deprecated = "use `saturating_mul`"]
    pub const fn times(self, n: u64) -> Self {
        self.saturating_mul(n)
    }
}

#[doc(hidden)]
impl View {
    #[deprecated = "use `set_display`"]
    pub fn show(&mut self, name: impl Into<Cow<'static, str>>, value: impl Display) {
        self.set_display(name, value);
    }

    #[deprecated = "use `set_replica_digest`"]
    pub fn replicated(&mut self, name: &'static str, digest: u64) {
        self.set_replica_digest(name, digest);
    }
}
