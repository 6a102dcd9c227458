//! The loads on turmoil.

use std::cell::Cell;
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::interval;
use turmoil::net::UdpSocket;
use turmoil::{Builder, Sim};

use super::{
    CLUSTER_SIZE, HEARTBEAT_INTERVAL, LATENCY, MESSAGE_BYTES, MESSAGES, decode, encode, rate,
};

const PORT: u16 = 1;
/// The simulated seconds per measurement of `idle`.
const SECONDS: u64 = 40;

fn simulation<'a>() -> Sim<'a> {
    Builder::new()
        .rng_seed(1)
        .simulation_duration(Duration::MAX)
        .min_message_latency(LATENCY)
        .max_message_latency(LATENCY)
        .build()
}

async fn socket() -> UdpSocket {
    UdpSocket::bind((Ipv4Addr::UNSPECIFIED, PORT)).await.expect("a free port")
}

/// Responds to each number with its successor, forever.
async fn serve(socket: &UdpSocket, received: &Cell<u64>) -> turmoil::Result {
    let mut bytes = [0; MESSAGE_BYTES];
    loop {
        let (_, from) = socket.recv_from(&mut bytes).await?;
        received.set(received.get() + 1);
        let number = decode(&bytes).expect("the message is complete");
        socket.send_to(&encode(number + 1), from).await?;
    }
}

/// Returns the messages per second.
pub(crate) fn ping(window: u64) -> f64 {
    let received = Rc::new(Cell::new(0));
    let mut simulation = simulation();
    let counter = Rc::clone(&received);
    simulation.host("answers", move || {
        let counter = Rc::clone(&counter);
        async move { serve(&socket().await, &counter).await }
    });
    let counter = Rc::clone(&received);
    simulation.host("asks", move || {
        let counter = Rc::clone(&counter);
        async move {
            let socket = socket().await;
            let peer = turmoil::lookup("answers");
            for number in 0..window {
                socket.send_to(&encode(number), (peer, PORT)).await?;
            }
            serve(&socket, &counter).await
        }
    });
    let mut run_until = |count| {
        while received.get() < count {
            simulation.step().expect("no host fails");
        }
    };
    run_until(MESSAGES / 8);
    rate(MESSAGES, || run_until(MESSAGES / 8 + MESSAGES))
}

/// Returns the simulated seconds per CPU second.
pub(crate) fn idle() -> f64 {
    let received = Rc::new(Cell::new(0));
    let mut simulation = simulation();
    for me in 0..CLUSTER_SIZE {
        let received = Rc::clone(&received);
        simulation.host(format!("n{me}"), move || {
            let received = Rc::clone(&received);
            async move {
                let socket = Rc::new(socket().await);
                let receiver = Rc::clone(&socket);
                tokio::task::spawn_local(async move {
                    let mut bytes = [0; MESSAGE_BYTES];
                    while receiver.recv_from(&mut bytes).await.is_ok() {
                        received.set(received.get() + 1);
                    }
                });
                let peer = turmoil::lookup(format!("n{}", (me + 1) % CLUSTER_SIZE));
                let mut heartbeat = interval(HEARTBEAT_INTERVAL);
                for number in 0.. {
                    heartbeat.tick().await;
                    socket.send_to(&encode(number), (peer, PORT)).await?;
                }
                Ok(())
            }
        });
    }
    let mut run_until = |seconds| {
        while simulation.elapsed() < Duration::from_secs(seconds) {
            simulation.step().expect("no host fails");
        }
    };
    run_until(SECONDS / 8);
    let rate = rate(SECONDS, || run_until(SECONDS / 8 + SECONDS));
    super::check_heartbeats(received.get(), SECONDS / 8 + SECONDS);
    rate
}
