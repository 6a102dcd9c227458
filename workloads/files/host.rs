//! Runs a store's futures inside a simulated node. They queue their requests, and the node carries
//! those out.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, mpsc};
use std::task::{Context, Wake, Waker};

use futures_channel::oneshot;
use futures_util::future::{BoxFuture, pending};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use squall_node::{Duration, Instant, Refusal, Sender};
use squall_shards::index::{Query, Request, Response};
use squall_shards::{Bytes, Host, ShardError, ShardName, ShardRequest};
use squall_stdio::Json;
use squall_workload::rules::Rules;

use super::rules::{ALL_SHARDS, OPEN_WRITES};

pub(super) type IndexReply = oneshot::Sender<Result<Response, Refusal>>;
pub(super) type ShardReply = oneshot::Sender<Result<Bytes, ShardError>>;

/// Work for the node.
pub(super) enum Action {
    Index(Request, IndexReply),
    Shard(u8, ShardRequest, Bytes, ShardReply),
    List(oneshot::Sender<Vec<ShardName>>),
    Sleep(Duration, oneshot::Sender<()>),
    Respond(Sender, Result<Json, Refusal>),
}

#[derive(Clone)]
pub(super) struct SimulatedHost {
    pub(super) actions: mpsc::Sender<Action>,
    pub(super) now_ns: Arc<AtomicU64>,
    pub(super) rules: Rules,
}

impl SimulatedHost {
    fn submit_action<T: Send + 'static>(
        &self,
        action: impl FnOnce(oneshot::Sender<T>) -> Action,
    ) -> BoxFuture<'static, T> {
        let (reply, response) = oneshot::channel();
        self.actions.send(action(reply)).ok();
        Box::pin(async {
            match response.await {
                Ok(response) => response,
                Err(_) => pending().await,
            }
        })
    }

    /// The mistake of treating every shard that the index does not name as garbage.
    async fn treat_unindexed_as_garbage(
        &self,
        mut names: Vec<ShardName>,
    ) -> Result<Response, Refusal> {
        let query = Query::Layouts(names.iter().map(|name| name.extent).collect());
        let response =
            self.submit_action(|reply| Action::Index(Request::Read(query), reply)).await?;
        let Response::Layouts(layouts) = response else { return Ok(response) };
        names.retain(|name| !layouts.iter().any(|(_, layout)| layout.version == name.version));
        Ok(Response::Shards(names))
    }
}

impl Host for SimulatedHost {
    fn index(&self, request: Request) -> BoxFuture<'_, Result<Response, Refusal>> {
        match request {
            Request::Read(Query::Garbage(_, names)) if !self.rules.is_enabled(&OPEN_WRITES) => {
                self.treat_unindexed_as_garbage(names).boxed()
            }
            _ => self.submit_action(|reply| Action::Index(request, reply)),
        }
    }

    fn shard(
        &self,
        member: u8,
        request: ShardRequest,
        bytes: Bytes,
    ) -> BoxFuture<'_, Result<Bytes, ShardError>> {
        let response = self.submit_action(|reply| Action::Shard(member, request, bytes, reply));
        match request {
            ShardRequest::Put(_) if !self.rules.is_enabled(&ALL_SHARDS) => {
                Box::pin(async { Ok(Bytes::new()) })
            }
            _ => response,
        }
    }

    fn list(&self, group: u32) -> BoxFuture<'_, Option<Vec<ShardName>>> {
        if group == 0 {
            self.submit_action(Action::List).map(Some).boxed()
        } else {
            Box::pin(async { None })
        }
    }

    fn is_nearly_full(&self) -> bool {
        !self.rules.is_enabled(&OPEN_WRITES)
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'_, ()> {
        self.submit_action(|reply| Action::Sleep(time, reply))
    }

    fn now(&self) -> Instant {
        Instant(self.now_ns.load(Relaxed))
    }
}

/// Polls futures in the order in which they are woken, which is deterministic.
#[derive(Default)]
pub(super) struct Tasks {
    pub(super) running: FuturesUnordered<BoxFuture<'static, ()>>,
    woken: Arc<WakeFlag>,
}

#[derive(Default)]
struct WakeFlag(AtomicBool);

impl Wake for WakeFlag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Relaxed);
    }
}

impl Tasks {
    /// Runs until every task waits for the node.
    pub(super) fn run(&mut self) {
        let waker = Waker::from(Arc::clone(&self.woken));
        loop {
            let polled = self.running.poll_next_unpin(&mut Context::from_waker(&waker));
            if !self.woken.0.swap(false, Relaxed) && polled != std::task::Poll::Ready(Some(())) {
                return;
            }
        }
    }
}
