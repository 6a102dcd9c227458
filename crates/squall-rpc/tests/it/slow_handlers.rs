//! Handlers that take longer than one attempt, in virtual time.

use std::future::poll_fn;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::Poll;

use squall_node::ActorId;
use squall_rpc::sim::Endpoint;
use squall_rpc::{Client, Context, Duration, Error, Instant, Server, service};

service! {
    trait Work, stub WorkClient {
        idempotent fn read(ms: u64) -> u64;
        once fn write(ms: u64) -> u64;
    }
}

#[derive(Clone, Default)]
struct Worker {
    now_ms: Arc<AtomicU64>,
    writes: Arc<AtomicU64>,
}

impl Work for Worker {
    async fn read(&self, _: Context, ms: u64) -> Result<u64, Error> {
        let end = self.now_ms.load(Relaxed) + ms;
        poll_fn(|_| if self.now_ms.load(Relaxed) < end { Poll::Pending } else { Poll::Ready(()) })
            .await;
        Ok(ms)
    }

    async fn write(&self, context: Context, ms: u64) -> Result<u64, Error> {
        self.writes.fetch_add(1, Relaxed);
        self.read(context, ms).await
    }
}

/// There are more calls than the budget has retries.
#[test]
fn slow_calls_succeed_at_any_time_before_their_deadline() {
    let (worker, mut endpoint) = (Worker::default(), Endpoint::new(1));
    endpoint.serve(Server::new(worker.clone().dispatcher(), 0));
    let client = WorkClient(Client::new(endpoint.transport(ActorId(0))));
    let results = Arc::new(Mutex::new(Vec::new()));
    for (ms, is_write) in (1..=40).map(|n| (n * 245, n % 2 == 0)) {
        let (client, results, context) = (client.clone(), Arc::clone(&results), Context::default());
        endpoint.spawn(async move {
            let result = if is_write {
                client.write(context, ms).await
            } else {
                client.read(context, ms).await
            };
            results.lock().unwrap().push(result == Ok(ms));
        });
    }
    for ms in (0..10_000).step_by(10) {
        worker.now_ms.store(ms, Relaxed);
        let now = Instant(0) + Duration::from_millis(ms);
        for (to, message) in endpoint.advance(now).messages {
            endpoint.receive(to, message, now);
        }
    }
    assert_eq!(*results.lock().unwrap(), [true; 40]);
    assert_eq!(worker.writes.load(Relaxed), 20);
}
