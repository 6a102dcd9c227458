//! The client's side of the protocol: deadlines, retries and tokens.

use std::fmt;
use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::Poll;

use serde_json::Value;

use crate::message::{self, Request};
use crate::tokens::OPEN_SESSION;
use crate::{BoxFuture, Context, Duration, Error, Instant, Outcome, lock};

/// A way to reach one server, together with the clock and the randomness that belong to it.
pub trait Transport: Send + Sync + 'static {
    /// Sends a request once, and waits for the response with the same `id`.
    fn exchange(
        &self,
        request: Value,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Value, TransportError>>;

    /// Returns the time on a monotonic clock.
    fn now(&self) -> Instant;

    /// Waits for a random time of at most `limit`.
    fn sleep_up_to(&self, limit: Duration) -> BoxFuture<'_, ()>;

    /// Waits for exactly `time`. With this timer, the client keeps waiting for an attempt while it
    /// sends the next one, so a slow handler succeeds at any time before the deadline. The default
    /// has none, and the client then gives up each attempt before the next.
    fn sleep(&self, time: Duration) -> Option<BoxFuture<'_, ()>> {
        let _ = time;
        None
    }

    /// Returns whether one request may arrive twice.
    fn may_duplicate(&self) -> bool {
        false
    }
}

/// The reason why a transport has no response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransportError {
    /// The request certainly did not reach the server.
    NotSent(String),
    /// The request may have reached the server.
    NoResponse(String),
}

/// How a method may be retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetrySemantics {
    /// Running the call twice is harmless.
    Idempotent,
    /// The call carries a token, so that the server runs it at most once. If the server does not
    /// support tokens, the call is retried only if it was certainly not sent.
    AtMostOnce,
}

/// A client's timeouts and retry limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Policy {
    /// The longest time for a call, with all its retries. Default: 10 s.
    pub timeout: Duration,
    /// How long to wait for a response before trying again. For an idempotent call, it doubles
    /// whenever it runs out. Default: 2 s.
    pub attempt_timeout: Duration,
    /// The longest pause before the first retry. It doubles with each further one. Default: 20 ms.
    pub backoff: Duration,
    /// The limit for that doubling. Default: 1 s.
    pub backoff_max: Duration,
    /// The number of retries that 100 calls add to the budget. Default: 10.
    pub retry_percent: u32,
    /// The size of the budget, which starts full. Default: 10 retries.
    pub retry_burst: u32,
}

impl Default for Policy {
    fn default() -> Self {
        Self {
            timeout: Duration::from_secs(10),
            attempt_timeout: Duration::from_secs(2),
            backoff: Duration::from_millis(20),
            backoff_max: Duration::from_secs(1),
            retry_percent: 10,
            retry_burst: 10,
        }
    }
}

/// An untyped client for one server. Clones share the connection, the session and the budget.
#[derive(Clone)]
pub struct Client {
    transport: Arc<dyn Transport>,
    policy: Policy,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    last_id: u64,
    /// The part of the retry budget that is used up, in hundredths of a retry.
    spent_retry_budget: u64,
    session: Option<String>,
    /// Whether the server has shown that it does not support sessions.
    lacks_sessions: bool,
}

/// A call in progress.
struct Call<'a> {
    method: &'a str,
    params: Value,
    token: Option<String>,
    deadline: Instant,
    /// Whether a repeated request is harmless.
    is_repeatable: bool,
    /// Whether any attempt so far may have run.
    may_have_run: bool,
}

type ResponseFuture<'a> = BoxFuture<'a, Result<Value, TransportError>>;

/// The attempts of a call that are overdue, but may still get a response.
#[derive(Default)]
struct OverdueAttempts<'a>(Vec<ResponseFuture<'a>>);

impl OverdueAttempts<'_> {
    /// Returns the first response to an overdue attempt, or else the output of `other`.
    async fn race<T>(&mut self, mut other: impl Future<Output = T> + Unpin) -> Result<Value, T> {
        poll_fn(|cx| {
            let mut response = None;
            self.0.retain_mut(|exchange| match exchange.as_mut().poll(cx) {
                Poll::Ready(result) => {
                    response = response.take().or(result.ok().filter(|it| !is_in_progress(it)));
                    false
                }
                Poll::Pending => true,
            });
            match response {
                Some(response) => Poll::Ready(Ok(response)),
                None => std::pin::Pin::new(&mut other).poll(cx).map(Err),
            }
        })
        .await
    }

    /// Waits until an attempt has a response, or all have failed.
    async fn wait_for_any(&mut self) -> Option<Value> {
        while let Some(newest) = self.0.pop() {
            match self.race(newest).await {
                Ok(response) | Err(Ok(response)) if !is_in_progress(&response) => {
                    return Some(response);
                }
                _ => {}
            }
        }
        None
    }
}

fn is_in_progress(response: &Value) -> bool {
    response["error"]["code"] == Error::IN_PROGRESS
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("policy", &self.policy).finish_non_exhaustive()
    }
}

fn mark_not_executed(error: Error) -> Error {
    Error { outcome: Outcome::NotExecuted, ..error }
}

impl Client {
    /// Creates a client with the default policy.
    pub fn new(transport: impl Transport) -> Self {
        Self::with_policy(transport, Policy::default())
    }

    /// Creates a client.
    pub fn with_policy(transport: impl Transport, policy: Policy) -> Self {
        Self { transport: Arc::new(transport), policy, state: Arc::default() }
    }

    /// Calls a method, and retries it while that is safe and the deadline and budget allow.
    ///
    /// # Errors
    /// Returns the last attempt's error, with an outcome that accounts for all attempts.
    pub async fn call(
        &self,
        context: Context,
        (method, semantics): (&str, RetrySemantics),
        params: Value,
    ) -> Result<Value, Error> {
        let latest = self.transport.now() + self.policy.timeout;
        let deadline = context.deadline.map_or(latest, |deadline| deadline.min(latest));
        self.refund_retry_budget(self.policy.retry_percent.into());
        let mut call = Call {
            method,
            params,
            token: None,
            deadline,
            is_repeatable: true,
            may_have_run: false,
        };
        let result = match semantics {
            RetrySemantics::Idempotent => self.call_with_retries(&mut call).await,
            RetrySemantics::AtMostOnce => self.call_at_most_once(&mut call).await,
        };
        result.map_err(|error| Error { is_from_call: true, ..error })
    }

    async fn call_at_most_once(&self, call: &mut Call<'_>) -> Result<Value, Error> {
        let mut is_renewed = false;
        loop {
            let session = self.ensure_session(call.deadline).await.map_err(mark_not_executed)?;
            call.token = session.as_ref().map(|session| format!("{session}:{}", self.next_id()));
            call.is_repeatable = session.is_some();
            let error = match self.call_with_retries(call).await {
                Err(error) if error.code == Error::UNKNOWN_TOKEN && session.is_some() => error,
                result => return result,
            };
            lock(&self.state).session.take_if(|current| Some(&*current) == session.as_ref());
            // If the server rejected the only copy of the request, the call has not run.
            if call.may_have_run || self.transport.may_duplicate() {
                return Err(error);
            } else if std::mem::replace(&mut is_renewed, true) {
                return Err(mark_not_executed(error));
            }
        }
    }

    /// Returns the current session, after opening one if necessary, or `None` if the server has
    /// none.
    async fn ensure_session(&self, deadline: Instant) -> Result<Option<String>, Error> {
        {
            let state = lock(&self.state);
            if state.session.is_some() || state.lacks_sessions {
                return Ok(state.session.clone());
            }
        }
        let (method, params) = (OPEN_SESSION, Value::Null);
        let mut call = Call {
            method,
            params,
            token: None,
            deadline,
            is_repeatable: true,
            may_have_run: false,
        };
        let session = match self.call_with_retries(&mut call).await {
            Ok(session) => session.as_str().map(str::to_owned),
            Err(error) if error.code == Error::METHOD_NOT_FOUND => None,
            Err(error) => return Err(error),
        };
        let mut state = lock(&self.state);
        state.lacks_sessions = session.is_none();
        state.session.clone_from(&session);
        Ok(session)
    }

    async fn call_with_retries(&self, call: &mut Call<'_>) -> Result<Value, Error> {
        let (mut backoff, mut timeout) = (self.policy.backoff, self.policy.attempt_timeout);
        let (mut overdue, mut is_paid) = (OverdueAttempts::default(), false);
        let result = loop {
            let sent = self.transport.now();
            let error = match self.send_attempt(call, timeout, &mut overdue).await {
                Err(error) if matches!(error.code, Error::NO_RESPONSE | Error::IN_PROGRESS) => {
                    error
                }
                result => break result,
            };
            call.may_have_run |= error.outcome == Outcome::Unknown;
            let is_safe = call.is_repeatable || !call.may_have_run;
            let now = self.transport.now();
            let left = call.deadline.since(now);
            // Asking a responsive server about a running call repeats no work, so it is free.
            let is_poll = error.code == Error::IN_PROGRESS;
            if is_poll && is_paid {
                self.refund_retry_budget(100);
            }
            is_paid = !is_poll;
            if !(is_safe && left.as_millis() > 0 && (is_poll || self.try_spend_retry_budget())) {
                break overdue.wait_for_any().await.map_or(Err(error), message::parse_response);
            } else if call.token.is_none() && now.since(sent) >= timeout {
                timeout = timeout.saturating_mul(2);
            }
            match overdue.race(self.transport.sleep_up_to(backoff.min(left))).await {
                Ok(response) => break message::parse_response(response),
                Err(()) => backoff = backoff.saturating_mul(2).min(self.policy.backoff_max),
            }
        };
        result.map_err(|error| {
            // Only a token proves that a handler's error applies to all attempts.
            let is_final = error.outcome == Outcome::Failed && call.token.is_some();
            let is_unknown = call.may_have_run && !is_final;
            if is_unknown { Error { outcome: Outcome::Unknown, ..error } } else { error }
        })
    }

    /// Sends the request, and waits for `patience`.
    async fn send_attempt<'a>(
        &'a self,
        call: &Call<'_>,
        patience: Duration,
        overdue: &mut OverdueAttempts<'a>,
    ) -> Result<Value, Error> {
        let left = call.deadline.since(self.transport.now());
        if left.as_millis() == 0 {
            return Err(mark_not_executed(Error::new(
                Error::NO_RESPONSE,
                "The deadline has passed",
            )));
        }
        let request = Request {
            id: Some(self.next_id().into()),
            method: call.method.to_owned(),
            params: call.params.clone(),
            timeout: Some(left),
            token: call.token.clone(),
        };
        // A call that cannot be repeated has nothing to gain from giving up early.
        let patience = if call.is_repeatable { left.min(patience) } else { left };
        let timer = (patience < left).then(|| self.transport.sleep(patience)).flatten();
        let timeout = if timer.is_some() { left } else { patience };
        let mut exchange = self.transport.exchange(request.into_json(), timeout);
        let mut timer = timer.unwrap_or_else(|| Box::pin(std::future::pending()));
        let own = poll_fn(|cx| match exchange.as_mut().poll(cx) {
            Poll::Ready(result) => Poll::Ready(Some(result)),
            Poll::Pending => timer.as_mut().poll(cx).map(|()| None),
        });
        let Some(result) = overdue.race(own).await.map_or_else(|own| own, |it| Some(Ok(it))) else {
            overdue.0.push(exchange);
            return Err(Error::new(Error::NO_RESPONSE, "The server did not respond in time"));
        };
        match result {
            Ok(response) => message::parse_response(response),
            Err(TransportError::NotSent(why)) => {
                Err(mark_not_executed(Error::new(Error::NO_RESPONSE, why)))
            }
            Err(TransportError::NoResponse(why)) => Err(Error::new(Error::NO_RESPONSE, why)),
        }
    }

    fn next_id(&self) -> u64 {
        let mut state = lock(&self.state);
        state.last_id += 1;
        state.last_id
    }

    /// Adds hundredths of a retry to the budget.
    fn refund_retry_budget(&self, hundredths: u64) {
        let mut state = lock(&self.state);
        state.spent_retry_budget = state.spent_retry_budget.saturating_sub(hundredths);
    }

    /// Takes one retry from the budget. Returns false if it is used up.
    fn try_spend_retry_budget(&self) -> bool {
        let mut state = lock(&self.state);
        let is_available =
            state.spent_retry_budget + 100 <= u64::from(self.policy.retry_burst) * 100;
        state.spent_retry_budget += if is_available { 100 } else { 0 };
        is_available
    }
}
