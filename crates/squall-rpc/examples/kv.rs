//! A key-value service in memory.
//!
//! ```sh
//! cargo run -p squall-rpc --example kv -- serve 127.0.0.1:4000 127.0.0.1:4001
//! curl localhost:4000 -d '{"jsonrpc":"2.0","id":1,"method":"add","params":["hits",1]}'
//! cargo run -p squall-rpc --example kv -- add 127.0.0.1:4001 hits 1
//! ```

#![allow(clippy::print_stdout, reason = "an example prints its results")]

use std::collections::BTreeMap;

use squall_rpc::{Client, Context, Encoding, Error, Server, net, service};
use tokio::net::TcpListener;
use tokio::sync::Mutex;

service! {
    /// A map from names to numbers.
    trait Kv, stub KvClient {
        /// Returns a key's value.
        idempotent fn get(key: String) -> Option<i64>;
        /// Sets a key's value. A late repetition could undo a newer write, so it runs only once.
        once fn put(key: String, value: i64) -> ();
        /// Adds to a key's value, and returns the sum.
        once fn add(key: String, delta: i64) -> i64;
    }
}

/// The error code for a sum that does not fit in 64 bits.
const OVERFLOW: i64 = 1;

#[derive(Default)]
struct Store(Mutex<BTreeMap<String, i64>>);

impl Kv for Store {
    async fn get(&self, _: Context, key: String) -> Result<Option<i64>, Error> {
        Ok(self.0.lock().await.get(&key).copied())
    }

    async fn put(&self, _: Context, key: String, value: i64) -> Result<(), Error> {
        self.0.lock().await.insert(key, value);
        Ok(())
    }

    async fn add(&self, _: Context, key: String, delta: i64) -> Result<i64, Error> {
        let mut values = self.0.lock().await;
        let value = values.entry(key).or_default();
        *value = value.checked_add(delta).ok_or_else(|| Error::new(OVERFLOW, "Overflow"))?;
        Ok(*value)
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    match &args.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["serve", http, tcp] => {
            let (http, tcp) = (TcpListener::bind(http).await?, TcpListener::bind(tcp).await?);
            println!("HTTP on {}, TCP on {}", http.local_addr()?, tcp.local_addr()?);
            let server = Server::new(Store::default().dispatcher(), net::random_epoch());
            tokio::join!(net::serve_http(http, server.clone()), net::serve_tcp(tcp, server));
        }
        ["add", address, key, delta] => {
            let kv = KvClient(Client::new(net::Tcp::new(*address, Encoding::MessagePack)));
            println!("{}", kv.add(Context::default(), (*key).to_owned(), delta.parse()?).await?);
        }
        _ => return Err("usage: kv serve HTTP_ADDR TCP_ADDR | kv add TCP_ADDR KEY DELTA".into()),
    }
    Ok(())
}
