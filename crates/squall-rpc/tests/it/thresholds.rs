//! Compares batches with single calls, around their limits. See `contributing/fast-paths.md`.

use std::sync::atomic::Ordering::Relaxed;

use serde_json::{Value, json};
use squall_node::Random;
use squall_rpc::{Client, Context, Duration, Encoding, Error, Instant, Policy, Server, net};
use tokio::task::JoinSet;

use crate::{Counter, Demo, DemoClient, serve};

const BATCH_MAX: u64 = 1_000;
const WRITE_BATCH_BYTES: u64 = 64 << 10;
const IN_FLIGHT_MAX: u64 = 1_024;
/// An upper bound on the size of a frame without its value.
const ENVELOPE_BYTES_MAX: u64 = 128;

/// Returns additions, of which some fail and some are notifications. The count is also the seed.
fn seeded_requests(count: u64) -> Vec<Value> {
    let mut random = Random::new(count);
    let request = |id: u64| {
        let mut request = json!({ "jsonrpc": "2.0", "method": "add", "params": [random.below(5)] });
        if random.below(4) > 0 {
            request["id"] = id.into();
        }
        request
    };
    (0..count).map(request).collect()
}

#[tokio::test]
async fn a_batch_equals_its_single_calls_or_has_no_effect() {
    for count in BATCH_MAX - 1..=BATCH_MAX + 1 {
        let batched = Counter::default();
        let server = Server::new(batched.clone().dispatcher(), 1);
        let response = server.handle(seeded_requests(count).into(), Instant(0)).await.unwrap();
        if count > BATCH_MAX {
            assert_eq!(response["error"]["code"], Error::INVALID_REQUEST);
            assert_eq!(batched.0.load(Relaxed), 0);
            continue;
        }

        let plain = Counter::default();
        let server = Server::new(plain.clone().dispatcher(), 1);
        let mut expected = Vec::new();
        for request in seeded_requests(count) {
            expected.extend(server.handle(request, Instant(0)).await);
        }
        assert_eq!(response, Value::Array(expected));
        assert_eq!(batched.0.load(Relaxed), plain.0.load(Relaxed));
    }
}

#[tokio::test]
async fn calls_that_share_a_write_get_their_own_results() {
    let mut random = Random::new(1);
    let mut sizes = Vec::from_iter(WRITE_BATCH_BYTES - ENVELOPE_BYTES_MAX..=WRITE_BATCH_BYTES);
    sizes.extend((0..=IN_FLIGHT_MAX).map(|_| random.below(100)));
    random.shuffle(&mut sizes);

    // A retry would hide a lost frame.
    let mut policy = Policy::default();
    policy.timeout = Duration::from_secs(120);
    policy.attempt_timeout = policy.timeout;
    let transport = net::Tcp::new(serve().await.1, Encoding::MessagePack);
    let demo = DemoClient(Client::with_policy(transport, policy));

    let context = Context::default();
    let mut calls = JoinSet::new();
    for size in sizes {
        let value = json!([random.next_u64(), "x".repeat(usize::try_from(size).unwrap())]);
        let demo = demo.clone();
        calls.spawn(async move {
            assert!(demo.echo(context, value.clone()).await.unwrap() == value, "{size} bytes");
        });
    }
    calls.join_all().await;
}
