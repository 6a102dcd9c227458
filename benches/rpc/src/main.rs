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
const ROUND: Duration = Duration::from_millis(500);

service! {
    trait Ours, stub OursClient {
        idempotent fn get(key: String) -> String;
    }
}

#[tarpc::service]
trait Theirs {
    async fn get(key: String) -> String;
}

#[derive(Clone)]
struct Echo;

impl Ours for Echo {
    async fn get(&self, _: Context, key: String) -> Result<String, Error> {
        Ok(key)
    }
}

impl Theirs for Echo {
    async fn get(self, _: tarpc::context::Context, key: String) -> String {
        key
    }
}

async fn ours() -> std::io::Result<OursClient> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let transport = net::Tcp::new(listener.local_addr()?.to_string(), Encoding::Json);
    tokio::spawn(net::serve_tcp(listener, Server::new(Echo.dispatcher(), net::random_epoch())));
    Ok(OursClient(Client::new(transport)))
}

async fn theirs() -> std::io::Result<TheirsClient> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let client = TcpStream::connect(listener.local_addr()?).await?;
    let (server, _) = listener.accept().await?;
    let framed = |stream: TcpStream| {
        stream.set_nodelay(true).map(|()| LengthDelimitedCodec::builder().new_framed(stream))
    };
    let server = BaseChannel::with_defaults(serde_transport::new(framed(server)?, Json::default()));
    tokio::spawn(server.execute(Echo.serve()).for_each(|call| async { drop(tokio::spawn(call)) }));
    let transport = serde_transport::new(framed(client)?, Json::default());
    Ok(TheirsClient::new(tarpc::client::Config::default(), transport).spawn())
}

/// Returns the calls per second of this many callers during one round.
async fn rate(callers: usize, call: impl AsyncFn(String) -> String) -> f64 {
    let begun = Instant::now();
    let caller = async |_| {
        let mut count = 0_u32;
        while begun.elapsed() < ROUND {
            assert_eq!(call("user:12345".to_owned()).await, "user:12345");
            count += 1;
        }
        count
    };
    let count: u32 = join_all((0..callers).map(caller)).await.into_iter().sum();
    f64::from(count) / begun.elapsed().as_secs_f64()
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::io::Result<()> {
    let (ours, theirs) = (ours().await?, theirs().await?);
    for callers in [1, 64] {
        let mut rounds = Vec::new();
        for _ in 0..ROUNDS {
            let own = async |key| ours.get(Context::default(), key).await.expect("a response");
            let other =
                async |key| theirs.get(tarpc::context::current(), key).await.expect("a response");
            rounds.push((rate(callers, own).await, rate(callers, other).await));
        }
        rounds.sort_by(|a, b| (a.0 / a.1).total_cmp(&(b.0 / b.1)));
        let (own, other) = rounds[ROUNDS / 2];
        let ratio = own / other;
        println!(
            r#"{{"callers":{callers},"squall":{own:.0},"tarpc":{other:.0},"ratio":{ratio:.2}}}"#
        );
    }
    Ok(())
}
