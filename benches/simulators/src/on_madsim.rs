//! The loads on madsim. They use TCP, because its datagrams are more expensive and add 1 ms at each
//! end.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use madsim::Config;
use madsim::net::{TcpListener, TcpStream};
use madsim::runtime::{NodeHandle, Runtime};
use madsim::time::{interval, sleep};
use tokio::io::{AsyncReadExt, AsyncWriteExt, Result};

use super::{
    CLUSTER_SIZE, HEARTBEAT_INTERVAL, LATENCY, MESSAGE_BYTES, MESSAGES, decode, encode, rate,
};

/// The simulated seconds per measurement of `idle`.
const SECONDS: u64 = 50_000;

fn runtime() -> Runtime {
    let mut config = Config::default();
    // madsim requires a non-empty range.
    config.net.send_latency = LATENCY..LATENCY + Duration::from_nanos(1);
    Runtime::with_seed_and_config(1, config)
}

const fn address(node: u8) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(10, 0, 0, node + 1)), 1)
}

fn node(runtime: &Runtime, number: u8) -> (NodeHandle, TcpListener) {
    let node = runtime.create_node().ip(address(number).ip()).build();
    let bound = node.spawn(TcpListener::bind(address(number)));
    let listener = runtime.block_on(bound).expect("the task completes").expect("a free port");
    (node, listener)
}

async fn send(stream: &mut TcpStream, number: u64) -> Result<()> {
    stream.write_all(&encode(number)).await?;
    stream.flush().await
}

async fn receive(stream: &mut TcpStream) -> Result<u64> {
    let mut bytes = [0; MESSAGE_BYTES];
    stream.read_exact(&mut bytes).await?;
    Ok(decode(&bytes).expect("the message is complete"))
}

/// Sends a number and waits for its successor, `requests` times.
async fn run_client(requests: u64) -> Result<()> {
    let mut stream = TcpStream::connect(address(1)).await?;
    let mut number = 0;
    for _ in 0..requests {
        send(&mut stream, number).await?;
        number = receive(&mut stream).await? + 1;
    }
    assert_eq!(number, 2 * requests, "every request gets a response");
    Ok(())
}

/// Responds to each number with its successor until the peer disconnects.
async fn serve(mut stream: TcpStream) -> Result<()> {
    loop {
        let number = receive(&mut stream).await?;
        send(&mut stream, number + 1).await?;
    }
}

/// Returns the messages per second. Each request in flight uses its own connection.
pub(crate) fn ping(window: u64) -> f64 {
    let runtime = runtime();
    let (client, _) = node(&runtime, 0);
    let (server, listener) = node(&runtime, 1);
    server.spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            madsim::task::spawn(serve(stream));
        }
    });
    let run = |messages| {
        let requests = messages / 2 / window;
        let tasks: Vec<_> = (0..window).map(|_| client.spawn(run_client(requests))).collect();
        runtime.block_on(async {
            for task in tasks {
                task.await.expect("the task completes").expect("the connection stays open");
            }
        });
    };
    run(MESSAGES / 8);
    rate(MESSAGES, || run(MESSAGES))
}

/// Returns the simulated seconds per CPU second.
pub(crate) fn idle() -> f64 {
    let received = Arc::new(AtomicU64::new(0));
    let runtime = runtime();
    let nodes: Vec<_> = (0..CLUSTER_SIZE).map(|me| node(&runtime, me)).collect();
    for (me, (node, listener)) in (0..).zip(nodes) {
        let received = Arc::clone(&received);
        node.spawn(async move {
            let (mut stream, _) = listener.accept().await.expect("the neighbor connects");
            while receive(&mut stream).await.is_ok() {
                received.fetch_add(1, Ordering::Relaxed);
            }
        });
        node.spawn(async move {
            let mut stream = TcpStream::connect(address((me + 1) % CLUSTER_SIZE)).await?;
            let mut heartbeat = interval(HEARTBEAT_INTERVAL);
            for number in 0.. {
                heartbeat.tick().await;
                send(&mut stream, number).await?;
            }
            Result::Ok(())
        });
    }
    let run = |seconds| runtime.block_on(async { sleep(Duration::from_secs(seconds)).await });
    run(SECONDS / 8);
    let rate = rate(SECONDS, || run(SECONDS));
    super::check_heartbeats(received.load(Ordering::Relaxed), SECONDS / 8 + SECONDS);
    rate
}
