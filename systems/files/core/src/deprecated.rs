//! The former names of public methods, which released programs still use.

use std::sync::Arc;

use bytes::Bytes;
use squall_node::{ActorId, IncomingMessage, Outgoing};

use crate::index::{Command, Response};
use crate::member::NestedMessage;
use crate::{Scheme, ShardError, ShardRequest, Store, Upload};

#[doc(hidden)]
impl Scheme {
    #[deprecated = "use `for_members`"]
    pub const fn of(members: u8) -> Self {
        Self::for_members(members)
    }
}

#[doc(hidden)]
impl NestedMessage {
    #[deprecated = "use `from_outgoing`"]
    pub fn of(message: &Outgoing) -> Self {
        Self::from_outgoing(message)
    }

    #[deprecated = "use `to_incoming`"]
    pub fn arrival(&self, from: ActorId) -> IncomingMessage<'_> {
        self.to_incoming(from)
    }
}

#[doc(hidden)]
impl Store {
    #[deprecated = "use `execute`"]
    pub async fn change(&self, command: Command) -> Result<Response, crate::Error> {
        self.execute(command).await
    }

    #[deprecated = "use `call_shard`"]
    pub async fn shard(
        &self,
        member: u8,
        request: ShardRequest,
        bytes: Bytes,
    ) -> Result<Bytes, ShardError> {
        self.call_shard(member, request, bytes).await
    }

    #[deprecated = "use `run_maintenance`"]
    pub async fn keep_up(self: Arc<Self>) {
        self.run_maintenance().await;
    }
}

#[doc(hidden)]
impl Upload {
    #[deprecated = "use `drive`"]
    pub async fn meanwhile<F: Future>(&mut self, future: F) -> F::Output {
        self.drive(future).await
    }
}
