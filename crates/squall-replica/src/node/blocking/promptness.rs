//! Serves blocked requests right after the command that they wait for, before a later one in the
//! same batch can undo it.

use alloc::vec::Vec;

use squall_node::{Ctx, code};

use super::super::{Group, Options, Replicated};
use crate::message::Message;
use crate::service::Service;
use crate::state::State;

impl<S: Service> Group<S> {
    /// Returns the topics that a request will touch, if this member leads and has blocked requests.
    pub(in crate::node) fn expected_topics(&self, message: &Message<S::Message>) -> Vec<u64> {
        let mut topics = Vec::new();
        let request = match message {
            _ if self.blocking.due.is_empty() || !self.raft.is_leader() => return topics,
            Message::Client(request) => request,
            Message::Forward(forward) | Message::Proxy(forward) => &forward.request,
            _ => return topics,
        };
        S::expected_topics(&self.state.state, request, &mut topics);
        topics
    }

    /// Logs an attempt of the first command that waits on each topic, if it is this member's.
    pub(in crate::node) fn attempt_blocked_commands(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        topics: Vec<u64>,
        options: &Options,
    ) {
        if !topics.is_empty() {
            for topic in topics {
                if self.blocking.older_rival(topic, ctx.now()).is_none() {
                    self.blocking.wake_next_command(topic);
                }
            }
            self.serve_blocking_requests(ctx, options);
        }
    }

    /// Runs the queries that the last command has woken, and keeps their results.
    pub(in crate::node) fn run_blocked_queries(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        if self.blocking.query_count == 0 {
            return;
        }
        self.wake_touched_topics(ctx);
        for number in core::mem::take(&mut self.blocking.woken_queries) {
            let Some(wait) = self.blocking.requests.get_mut(&number) else { continue };
            let Some(query) = wait.query.as_ref().filter(|_| wait.has_reached_read_index) else {
                continue;
            };
            match self.state.state.query_now(query) {
                Err(refusal) if refusal.code == code::NOT_YET && wait.outcome.is_none() => {
                    let deadline = wait.deadline;
                    self.blocking.woken.remove(&number);
                    self.blocking.park(number, deadline, false);
                }
                Ok(answer) => {
                    wait.outcome.get_or_insert(Ok(Message::Client(S::answer(answer))));
                }
                Err(_) => {}
            }
        }
    }
}
