//! A connection that sends one NATS request at a time.

use serde_json::Value;
use squall_machines::Stream;
use squall_node::Refusal;
use tokio::io::{AsyncWriteExt, BufReader};

use crate::limits::{read_bytes, read_line};
use crate::{indeterminate_error, parse_stored_value, unavailable_error};

pub(super) struct Connection {
    stream: BufReader<Stream>,
    /// The server's `INFO`.
    pub(super) info: Value,
    /// The prefix of the subjects to which responses are sent.
    inbox: String,
    request_count: u64,
}

impl Connection {
    /// Sends `CONNECT` with these options, and waits until the server has accepted them.
    pub(super) async fn open(
        stream: Stream,
        options: &Value,
        inbox: String,
    ) -> Result<Self, Refusal> {
        let mut this =
            Self { stream: BufReader::new(stream), info: Value::Null, inbox, request_count: 0 };
        let handshake = async {
            this.info =
                parse_stored_value(this.read_line().await?.trim_start_matches("INFO").as_bytes());
            this.write(&format!("CONNECT {options}\r\nSUB {}.* 1\r\nPING\r\n", this.inbox)).await?;
            while this.read_line().await? != "PONG" {}
            Ok::<_, Refusal>(())
        };
        handshake.await.map_err(|error| unavailable_error(error.text))?;
        Ok(this)
    }

    pub(super) async fn request(&mut self, subject: &str, payload: &str) -> Result<Value, Refusal> {
        self.request_count += 1;
        let reply_to = format!("{}.{}", self.inbox, self.request_count);
        self.write(&format!("PUB {subject} {reply_to} {}\r\n{payload}\r\n", payload.len())).await?;
        loop {
            let line = self.read_line().await?;
            let words: Vec<_> = line.split_whitespace().collect();
            let [operation @ ("MSG" | "HMSG"), to, .., size] = words[..] else { continue };
            let size = size.parse::<usize>().map_err(indeterminate_error)?;
            let body = read_bytes(&mut self.stream, size).await?;
            match operation {
                _ if to != reply_to => {}
                // The only response with headers is the status "no responders". The request may
                // still have reached a server that has not announced its subscription.
                "HMSG" => {
                    return Err(indeterminate_error("no responders: the stream has no leader"));
                }
                _ => return Ok(parse_stored_value(&body)),
            }
        }
    }

    async fn write(&mut self, text: &str) -> Result<(), Refusal> {
        self.stream.write_all(text.as_bytes()).await.map_err(indeterminate_error)
    }

    /// Returns the next line, after answering it if it is a `PING`.
    async fn read_line(&mut self) -> Result<String, Refusal> {
        let line = read_line(&mut self.stream).await?;
        if line.starts_with("-ERR") {
            return Err(indeterminate_error(line));
        } else if line.starts_with("PING") {
            self.write("PONG\r\n").await?;
        }
        Ok(line.trim_end().to_owned())
    }
}
