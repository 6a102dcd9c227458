//! A minimal Rust client for the queue's HTTP API. Any other HTTP client also works.

use std::fmt;
use std::io::ErrorKind;
use std::time::Duration;

use serde_json::Value;
use ureq::Agent;

/// An HTTP client for the members of a queue.
#[derive(Debug)]
pub struct Client {
    agent: Agent,
    members: Vec<String>,
    /// Index of the member that receives the next request.
    at: usize,
}

/// A member's HTTP response.
#[derive(Clone, Debug, PartialEq)]
pub struct Reply {
    /// The HTTP status code, such as 200 or 404.
    pub status: u16,
    /// The body; null if there is none.
    pub body: Value,
}

/// The reason why no response was received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoReply {
    /// The request did not reach any member.
    Refused(String),
    /// The request may have taken effect, or may still do so.
    Unknown(String),
}

impl fmt::Display for NoReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Refused(why) | Self::Unknown(why)) = self;
        f.write_str(why)
    }
}

impl Client {
    /// Creates a client for these member URLs, such as `http://127.0.0.1:3000`. It keeps using one
    /// member for as long as that member responds.
    #[must_use]
    pub fn new(members: Vec<String>) -> Self {
        let agent = Agent::config_builder().http_status_as_error(false).build().into();
        Self { agent, members, at: 0 }
    }

    /// Sends one request without retrying: a `POST` of `body`, or a `GET` if `body` is `None`.
    /// After an error, the next request goes to the next member.
    ///
    /// # Errors
    /// Returns [`NoReply`] if no response was received.
    pub fn ask(
        &mut self,
        path: &str,
        body: Option<&Value>,
        patience: Duration,
    ) -> Result<Reply, NoReply> {
        let address = format!("{}{path}", self.members[self.at]);
        let sent = match body {
            Some(body) => {
                let request = self.agent.post(address).config().timeout_global(Some(patience));
                let request = request.build().content_type("application/json");
                request.send(body.to_string())
            }
            None => {
                let request = self.agent.get(address).config().timeout_global(Some(patience));
                request.build().call()
            }
        };
        let reply = sent.and_then(|mut answer| {
            let text = answer.body_mut().read_to_string()?;
            let body = serde_json::from_str(&text).unwrap_or(Value::Null);
            Ok(Reply { status: answer.status().as_u16(), body })
        });
        if !matches!(&reply, Ok(reply) if reply.status < 500) {
            self.at = (self.at + 1) % self.members.len();
        }
        reply.map_err(|error| match error {
            ureq::Error::Io(error) if error.kind() == ErrorKind::ConnectionRefused => {
                NoReply::Refused("the member is not running".to_owned())
            }
            ureq::Error::Timeout(_) => NoReply::Unknown("no response".to_owned()),
            error => NoReply::Unknown(error.to_string()),
        })
    }
}
