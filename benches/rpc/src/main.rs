//! Measures calls per second for squall-rpc and tarpc, with JSON over one loopback TCP connection.
//! Client and server share a thread. Prints a JSON line for each number of concurrent callers.

use std::time::{Duration, Instant};

use futures::StreamExt;
use futures::future::join_all;
use squall_rpc::{Client, Context, Encoding, Error, Server, net, service};
use tarpc::serde_transport;
use tarpc::server::{BaseChannel, Channel};
use tarpc::tokio_serde::formats::Json;
use tarpc::tokio_util::codec::LengthDelimitedCodec;
use tokio::net::{TcpListener, TcpStream};

const ROUNDS: usize = 7;
const ROUND_DURATION: Duration = Duration::from_millis(500);

service! {
    trait SquallEcho, stub SquallEchoClient {
        idempotent fn get(key: String) -> String;
    }
}

#[tarpc::service]
trait TarpcEcho {
    async fn get(key: String) -> String;
}

#[derive(Clone)]
struct Echo;

impl SquallEcho for Echo {
    async fn get(&self, _: Context, key: String) -> Result<String, Error> {
        Ok(key)
    }
}

impl TarpcEcho for Echo {
    async fn get(self, _: tarpc::context::Context, key: String) -> String {
        key
    }
}

async fn squall_client() -> std::io::Result<SquallEchoClient> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let transport = net::Tcp::new(listener.local_addr()?.to_string(), Encoding::Json);
    tokio::spawn(net::serve_tcp(listener, Server::new(Echo.dispatcher(), net::random_epoch())));
    Ok(SquallEchoClient(Client::new(transport)))
}

async fn tarpc_client() -> std::io::Result<TarpcEchoClient> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let client = TcpStream::connect(listener.local_addr()?).await?;
    let (server, _) = listener.accept().await?;
    let framed = |stream: TcpStream| {
        stream.set_nodelay(true).map(|()| LengthDelimitedCodec::builder().new_framed(stream))
    };
    let server = BaseChannel::with_defaults(serde_transport::new(framed(server)?, Json::default()));
    tokio::spawn(server.execute(Echo.serve()).for_each(|call| async { drop(tokio::spawn(call)) }));
    let transport = serde_transport::new(framed(client)?, Json::default());
    Ok(TarpcEchoClient::new(tarpc::client::Config::default(), transport).spawn())
}

/// Returns the calls per second of this many callers during one round.
async fn rate(callers: usize, call: impl AsyncFn(String) -> String) -> f64 {
    let start = Instant::now();
    let caller = async |_| {
        let mut count = 0_u32;
        while start.elapsed() < ROUND_DURATION {
            assert_eq!(call("user:12345".to_owned()).await, "user:12345");
            count += 1;
        }
        count
    };
    let count: u32 = join_all((0..callers).map(caller)).await.into_iter().sum();
    f64::from(count) / start.elapsed().as_secs_f64()
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    let (squall_client, tarpc_client) = (squall_client().await?, tarpc_client().await?);
    for callers in [1, 64] {
        let mut rounds = Vec::new();
        for _ in 0..ROUNDS {
            let squall_call =
                async |key| squall_client.get(Context::default(), key).await.expect("a response");
            let tarpc_call = async |key| {
                tarpc_client.get(tarpc::context::current(), key).await.expect("a response")
            };
            rounds.push((rate(callers, squall_call).await, rate(callers, tarpc_call).await));
        }
        rounds.sort_by(|a, b| (a.0 / a.1).total_cmp(&(b.0 / b.1)));
        let (squall, tarpc) = rounds[ROUNDS / 2];
        let ratio = squall / tarpc;
        println!(
            r#"{{"callers":{callers},"squall":{squall:.0},"tarpc":{tarpc:.0},"ratio":{ratio:.2}}}"#
        );
    }
    Ok(())
}
