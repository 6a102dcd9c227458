//! The server's side of the protocol, without any I/O.

use std::fmt;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};
use std::task::Poll;

use serde_json::Value;

use crate::message::{Request, build_response, invalid_request};
use crate::tokens::{ClaimOutcome, IdempotencyTable, OPEN_SESSION};
use crate::{Context, Dispatcher, Error, Instant, Params, lock};

/// Maximum number of requests in a batch. A larger one is rejected as a whole.
const BATCH_MAX: usize = 1_000;

/// A service, and the record of its calls. Clones share both, so one server can have several
/// listeners.
#[derive(Clone)]
pub struct Server {
    dispatcher: Arc<dyn Dispatcher>,
    tokens: Arc<Mutex<IdempotencyTable>>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").finish_non_exhaustive()
    }
}

impl Server {
    /// Creates a server. `epoch` must differ from that of every earlier server at the same address,
    /// or a call may run again after a restart. A random number will do.
    pub fn new(dispatcher: impl Dispatcher, epoch: u64) -> Self {
        Self {
            dispatcher: Arc::new(dispatcher),
            tokens: Arc::new(Mutex::new(IdempotencyTable::new(epoch))),
        }
    }

    /// Handles a request or a batch that arrived at `now`. Returns the response, unless the message
    /// contains only notifications. The requests of a batch run in order.
    pub async fn handle(&self, message: Value, now: Instant) -> Option<Value> {
        let Value::Array(batch) = message else { return self.handle_request(message, now).await };
        if !(1..=BATCH_MAX).contains(&batch.len()) {
            let why = format!("a batch must have 1 to {BATCH_MAX} requests");
            return Some(build_response(Value::Null, Err(invalid_request(&why))));
        }
        let mut responses = Vec::new();
        for request in batch {
            responses.extend(self.handle_request(request, now).await);
        }
        (!responses.is_empty()).then(|| responses.into())
    }

    async fn handle_request(&self, message: Value, now: Instant) -> Option<Value> {
        let Request { id, method, params, timeout, token } = match Request::parse(message) {
            Ok(request) => request,
            Err(response) => return Some(response),
        };
        if method == OPEN_SESSION {
            return Some(build_response(id?, Ok(lock(&self.tokens).open_session().into())));
        }
        let context = Context { deadline: timeout.map(|timeout| now + timeout) };
        let claim = token.map(|token| lock(&self.tokens).claim(&token));
        let result = match claim {
            None => self.run_handler(context, &method, params).await,
            Some(ClaimOutcome::Replay(result)) => result,
            Some(ClaimOutcome::Run(key)) => {
                let result = self.run_handler(context, &method, params).await;
                lock(&self.tokens).finish(key, &result);
                result
            }
        };
        Some(build_response(id?, result))
    }

    /// Runs a handler, and turns its panic into an error.
    async fn run_handler(
        &self,
        context: Context,
        method: &str,
        params: Value,
    ) -> Result<Value, Error> {
        let mut call = self.dispatcher.dispatch(context, method, Params::new(params));
        let panicked = |_| Poll::Ready(Err(Error::new(Error::INTERNAL_ERROR, "Internal error")));
        let result = poll_fn(|task| {
            catch_unwind(AssertUnwindSafe(|| call.as_mut().poll(task))).unwrap_or_else(panicked)
        });
        result.await.map_err(Error::wrap_if_nested)
    }
}
