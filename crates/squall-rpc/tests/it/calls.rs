//! Retries, tokens and deadlines, over a scripted transport with its own clock.

use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use squall_rpc::{
    BoxFuture, Client, Context, Duration, Error, Instant, Outcome, Policy, Server, Transport,
    TransportError, service,
};

use crate::{Counter, Demo, DemoClient};

#[derive(Clone, Copy, PartialEq)]
enum AttemptOutcome {
    Deliver,
    Refuse,
    LoseResponse,
    LoseResponseAndRestart,
}

#[derive(Clone)]
struct ScriptedTransport {
    counter: Counter,
    state: Arc<Mutex<State>>,
}

struct State {
    server: Server,
    outcomes: VecDeque<AttemptOutcome>,
    now: Instant,
    attempts: u64,
}

impl ScriptedTransport {
    fn new() -> Self {
        let counter = Counter::default();
        let server = Server::new(counter.clone().dispatcher(), 0);
        let state = State { server, outcomes: VecDeque::new(), now: Instant(0), attempts: 0 };
        Self { counter, state: Arc::new(Mutex::new(state)) }
    }

    /// Returns a client that has a session, and whose next attempts have these fates.
    async fn client(&self, fates: &[AttemptOutcome]) -> DemoClient {
        let demo = DemoClient(Client::new(self.clone()));
        assert_eq!(demo.add(Context::default(), 0).await.unwrap_err().outcome, Outcome::Failed);
        let mut state = self.state.lock().unwrap();
        (state.outcomes, state.attempts) = (fates.iter().copied().collect(), 0);
        demo
    }

    fn restart(&self) {
        self.state.lock().unwrap().server = Server::new(self.counter.clone().dispatcher(), 1);
    }
}

impl Transport for ScriptedTransport {
    fn exchange(
        &self,
        request: Value,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Value, TransportError>> {
        Box::pin(async move {
            let (server, fate) = {
                let mut state = self.state.lock().unwrap();
                state.attempts += 1;
                (
                    state.server.clone(),
                    state.outcomes.pop_front().unwrap_or(AttemptOutcome::Deliver),
                )
            };
            if fate == AttemptOutcome::Refuse {
                return Err(TransportError::NotSent("refused".to_owned()));
            }
            let response = server.handle(request, self.now()).await.unwrap();
            match fate {
                AttemptOutcome::Deliver => return Ok(response),
                AttemptOutcome::LoseResponseAndRestart => self.restart(),
                AttemptOutcome::Refuse | AttemptOutcome::LoseResponse => {}
            }
            self.sleep_up_to(timeout).await;
            Err(TransportError::NoResponse("lost".to_owned()))
        })
    }

    fn now(&self) -> Instant {
        self.state.lock().unwrap().now
    }

    fn sleep_up_to(&self, limit: Duration) -> BoxFuture<'_, ()> {
        let mut state = self.state.lock().unwrap();
        state.now = state.now + limit;
        Box::pin(async {})
    }
}

#[tokio::test]
async fn a_retry_gets_the_first_attempts_result() {
    let script = ScriptedTransport::new();
    let demo = script
        .client(&[
            AttemptOutcome::LoseResponse,
            AttemptOutcome::Refuse,
            AttemptOutcome::LoseResponse,
        ])
        .await;
    assert_eq!(demo.add(Context::default(), 5).await, Ok(5));
    assert_eq!(script.counter.0.load(Relaxed), 5);
}

#[tokio::test]
async fn a_restarted_server_answers_an_earlier_token_with_outcome_unknown() {
    let script = ScriptedTransport::new();
    let demo = script.client(&[AttemptOutcome::LoseResponseAndRestart]).await;
    let error = demo.add(Context::default(), 5).await.unwrap_err();
    assert_eq!((error.code, error.outcome), (Error::UNKNOWN_TOKEN, Outcome::Unknown));
    assert_eq!(demo.add(Context::default(), 1).await, Ok(6));
}

#[tokio::test]
async fn a_restart_between_calls_goes_unnoticed() {
    let script = ScriptedTransport::new();
    let demo = script.client(&[]).await;
    script.restart();
    assert_eq!(demo.add(Context::default(), 5).await, Ok(5));
}

#[tokio::test]
async fn one_lost_response_makes_the_outcome_unknown() {
    for (first, outcome) in [
        (AttemptOutcome::Refuse, Outcome::NotExecuted),
        (AttemptOutcome::LoseResponse, Outcome::Unknown),
    ] {
        let demo = ScriptedTransport::new()
            .client(&[&[first][..], &[AttemptOutcome::Refuse; 99]].concat())
            .await;
        assert_eq!(demo.add(Context::default(), 5).await.unwrap_err().outcome, outcome);
    }
}

#[tokio::test]
async fn the_budget_limits_retries_to_a_tenth_of_the_calls() {
    let script = ScriptedTransport::new();
    let demo = script.client(&[AttemptOutcome::Refuse; 10_000]).await;
    for _ in 0..1_000 {
        demo.get_data(Context::default()).await.unwrap_err();
    }
    let retries = script.state.lock().unwrap().attempts - 1_000;
    assert_eq!(retries, u64::from(Policy::default().retry_burst) + 99);
}

#[tokio::test]
async fn a_discarded_result_never_lets_its_call_run_again() {
    let server = Server::new(Counter::default().dispatcher(), 0);
    let call = async |method: &str, params: Value, token: Value| {
        let mut request = json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": params });
        request.as_object_mut().unwrap().extend(token.is_string().then(|| ("token".into(), token)));
        server.handle(request, Instant(0)).await.unwrap()
    };
    let session = call("rpc.session", Value::Null, Value::Null).await;
    let token = |number: u32| json!(format!("{}:{number}", session["result"].as_str().unwrap()));
    assert_eq!(call("add", json!([1]), token(0)).await["result"], 1);
    for number in 1..=5 {
        call("echo", json!(["x".repeat(15 << 20)]), token(number)).await;
    }
    assert_eq!(call("add", json!([1]), token(0)).await["error"]["code"], Error::UNKNOWN_TOKEN);
    assert_eq!(call("add", json!([1]), token(6)).await["result"], 2);
}

service! {
    trait Front, stub FrontClient {
        idempotent fn relay() -> Option<u64>;
    }
}

impl Front for DemoClient {
    async fn relay(&self, context: Context) -> Result<Option<u64>, Error> {
        self.deadline(context).await
    }
}

#[tokio::test]
async fn a_nested_call_inherits_the_deadline_and_its_error_is_wrapped() {
    let (front, back) = (ScriptedTransport::new(), ScriptedTransport::new());
    let relay = back.client(&[AttemptOutcome::Refuse]).await;
    front.state.lock().unwrap().server = Server::new(Front::dispatcher(relay), 0);
    let client = FrontClient(Client::new(front));
    let deadline = Instant(0) + Duration::from_millis(300);
    assert_eq!(
        client.relay(Context::default().with_deadline(deadline)).await,
        Ok(Some(deadline.0))
    );
    assert!(back.now() > Instant(0), "the nested call was retried after a pause");

    back.state.lock().unwrap().outcomes = [AttemptOutcome::Refuse; 99].into();
    let error = client.relay(Context::default().with_deadline(deadline)).await.unwrap_err();
    assert_eq!((error.code, error.outcome), (Error::INTERNAL_ERROR, Outcome::Unknown));
    assert_eq!(back.now(), deadline);
}
