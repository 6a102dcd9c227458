//! The interface through which routes access the replicated state.

use std::fmt;
use std::marker::PhantomData;

use serde::de::DeserializeOwned;
use squall_node::{Refusal, code};
use squall_tcp::MemberHandle;
use squall_web::Error;

use crate::System;
use crate::state::RouteMessage;

/// A handle to the replicated state, used by one member's routes.
pub struct Group<S> {
    member: MemberHandle<RouteMessage>,
    system: PhantomData<fn() -> S>,
}

impl<S: System> Group<S> {
    pub(crate) const fn new(member: MemberHandle<RouteMessage>) -> Self {
        Self { member, system: PhantomData }
    }

    /// Applies a command to the state. Returns once the change is durable on a majority.
    ///
    /// # Errors
    /// Fails if [`System::apply`] rejects the command or the group is unavailable. The HTTP
    /// response for the error states whether the command may have taken effect.
    pub async fn apply(&self, command: S::Command) -> Result<S::Answer, Error> {
        let text = serde_json::to_vec(&command).map_err(indefinite_error)?;
        self.send_request(RouteMessage::Change(text)).await
    }

    /// Returns the current state, which includes every change acknowledged before the call.
    ///
    /// # Errors
    /// Fails if the group is unavailable.
    pub async fn read(&self) -> Result<S, Error> {
        self.send_request(RouteMessage::Read).await
    }

    async fn send_request<T: DeserializeOwned>(&self, message: RouteMessage) -> Result<T, Error> {
        match self.member.request(message).await? {
            RouteMessage::Response(text) => {
                Ok(serde_json::from_slice(&text).map_err(indefinite_error)?)
            }
            other => {
                Err(indefinite_error(format!("expected a response, but received {other:?}")).into())
            }
        }
    }
}

/// Returns an indefinite error: the request may or may not have taken effect.
fn indefinite_error(why: impl fmt::Display) -> Refusal {
    Refusal { code: code::CRASH, text: why.to_string() }
}

impl<S> Clone for Group<S> {
    fn clone(&self) -> Self {
        Self { member: self.member.clone(), system: PhantomData }
    }
}

impl<S> fmt::Debug for Group<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Group").field("member", &self.member).finish()
    }
}
