//! Timers. The node's timer value is the key, and the token is its generation.

use alloc::format;
use alloc::string::String;

use super::Token;
use super::calls::CallId;
use super::core::Core;
use crate::{Duration, Effect, Effects, Input, Node};

/// The meaning of a timer token.
#[derive(Clone, Copy)]
pub(super) enum Due<T> {
    /// A timer armed by the node.
    Timer(T),
    /// The current attempt of a call has timed out.
    Attempt(CallId),
    /// The backoff before the next attempt of a call has elapsed.
    Retry(CallId),
    /// A call may send its hedged second copy.
    Hedge(CallId),
}

/// Number of expired timers that may accumulate without triggering a cleanup.
const RUN_OUT_MAX: usize = 16;

impl<N: Node> Core<N> {
    pub(crate) fn arm(&mut self, after: Duration, timer: N::Timer, fx: &mut Effects) {
        let name = if fx.observing { Some(format!("{timer:?}")) } else { None };
        let token = self.arm_due(after, Due::Timer(timer), name, fx);
        if let Some(replaced) = self.timers.insert(timer, token) {
            self.due.remove(&replaced);
        } else if self.timers.len() > 2 * self.due.places() + RUN_OUT_MAX {
            self.timers.retain(|_, token| self.due.get_mut(token).is_some());
        }
    }

    pub(crate) fn disarm(&mut self, timer: N::Timer) {
        if let Some(token) = self.timers.remove(&timer) {
            self.due.remove(&token);
        }
    }

    pub(super) fn arm_due(
        &mut self,
        after: Duration,
        due: Due<N::Timer>,
        mut name: Option<String>,
        fx: &mut Effects,
    ) -> Token {
        let (token, lineage) = self.next_token();
        self.due.push(token, due);
        fx.add(|| Effect::Arm { token, after, lineage, name: name.take() });
        token
    }

    /// Handles an expired timeout, backoff or hedge delay.
    #[inline(never)]
    pub(super) fn go_on(&mut self, due: Due<N::Timer>, fx: &mut Effects) {
        match due {
            Due::Timer(timer) => self.ready.push_back(Input::Timer(timer)),
            Due::Attempt(call) => self.attempt_over(call, fx),
            Due::Retry(call) => self.attempt(call, fx),
            Due::Hedge(call) => self.copy(call, fx),
        }
    }
}
