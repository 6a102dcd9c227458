//! A blocking HTTP client for the JSON APIs of a system's members.

use std::fmt;
use std::io::ErrorKind;
use std::time::Duration;

use http_body_util::{BodyExt, Limited};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Request, Uri};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};

/// Maximum size of a response body. A larger one counts as no response.
const BODY_BYTES_MAX: usize = 10 << 20;

/// An HTTP client for the members of a system.
#[derive(Debug)]
pub struct Client {
    /// Created by the first request.
    runtime: Option<Runtime>,
    /// The idle connection to the current member.
    connection: Option<SendRequest<String>>,
    members: Vec<String>,
    /// Index of the member that receives the next request.
    current_member: usize,
    headers: Vec<(String, String)>,
}

/// A member's HTTP response.
#[derive(Clone, Debug, PartialEq)]
pub struct Reply {
    /// The HTTP status code, such as 200 or 404.
    pub status: u16,
    /// The body: a string if it is not JSON, and null if there is none.
    pub body: Value,
}

/// The reason why no response was received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestError {
    /// The request did not reach any member.
    Refused(String),
    /// The request may have taken effect, or may still do so.
    Unknown(String),
}

impl fmt::Display for RequestError {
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
        Self { runtime: None, connection: None, members, current_member: 0, headers: Vec::new() }
    }

    /// Returns the members' URLs.
    #[must_use]
    pub fn members(&self) -> &[String] {
        &self.members
    }

    /// Sends one request without retrying: a `POST` of `body`, or a `GET` if `body` is `None`.
    /// After an error, the next request goes to the next member.
    ///
    /// # Errors
    /// Returns [`RequestError`] if no response was received.
    pub fn request(
        &mut self,
        path: &str,
        body: Option<&Value>,
        timeout: Duration,
    ) -> Result<Reply, RequestError> {
        self.send((if body.is_some() { "POST" } else { "GET" }, path), body, timeout)
    }

    /// Sends one request with the given method and path, as [`request`](Self::request) does.
    ///
    /// # Errors
    /// Returns [`RequestError`] if no response was received.
    pub fn send(
        &mut self,
        (method, path): (&str, &str),
        body: Option<&Value>,
        timeout: Duration,
    ) -> Result<Reply, RequestError> {
        let refused = |error: &dyn fmt::Display| RequestError::Refused(error.to_string());
        let url = format!("{}{path}", self.members[self.current_member]);
        let url: Uri = url.parse().map_err(|error| refused(&error))?;
        let runtime = match &mut self.runtime {
            Some(runtime) => runtime,
            none => none.insert(
                Builder::new_current_thread()
                    .enable_all()
                    .build()
                    .map_err(|error| refused(&error))?,
            ),
        };
        let exchange = send_request(&mut self.connection, (method, &url), body, &self.headers);
        let reply = runtime.block_on(async { tokio::time::timeout(timeout, exchange).await });
        let reply = reply.unwrap_or_else(|_| Err(RequestError::Unknown("no response".to_owned())));
        if !matches!(&reply, Ok(reply) if reply.status < 500) {
            (self.current_member, self.connection) =
                ((self.current_member + 1) % self.members.len(), None);
            // Lets the connection's task close its socket, which cancels the request.
            runtime.block_on(tokio::task::yield_now());
        }
        reply
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // An ordinary drop would panic inside another runtime.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Sends one request, on the idle connection if it is still open.
async fn send_request(
    idle: &mut Option<SendRequest<String>>,
    (method, url): (&str, &Uri),
    body: Option<&Value>,
    headers: &[(String, String)],
) -> Result<Reply, RequestError> {
    let unknown = |error: &dyn fmt::Display| RequestError::Unknown(error.to_string());
    // The first yield polls the sockets, and the second lets a closed connection's task end.
    tokio::task::yield_now().await;
    tokio::task::yield_now().await;
    let mut sender = match idle.take().filter(SendRequest::is_ready) {
        Some(sender) => sender,
        None => connect(url).await?,
    };
    let request = headers
        .iter()
        .fold(Request::builder(), |request, (name, value)| request.header(name, value))
        .method(method)
        .uri(url.path_and_query().map_or("/", |path| path.as_str()))
        .header(HOST, url.authority().map_or("", |authority| authority.as_str()))
        .header(CONTENT_TYPE, "application/json")
        .body(body.map(Value::to_string).unwrap_or_default())
        .map_err(|error| RequestError::Refused(error.to_string()))?;
    let response = sender.send_request(request).await.map_err(|error| unknown(&error))?;
    let status = response.status().as_u16();
    let body = Limited::new(response.into_body(), BODY_BYTES_MAX).collect().await;
    let body = body.map_err(|error| unknown(&error))?.to_bytes();
    *idle = Some(sender);
    let text = || (!body.is_empty()).then(|| String::from_utf8_lossy(&body)).into();
    Ok(Reply { status, body: serde_json::from_slice(&body).unwrap_or_else(|_| text()) })
}

async fn connect(url: &Uri) -> Result<SendRequest<String>, RequestError> {
    let host = url.host().filter(|_| url.scheme_str() == Some("http"));
    let host = host.ok_or_else(|| RequestError::Refused(format!("{url} is not an http:// URL")))?;
    let address = (host.trim_matches(['[', ']']), url.port_u16().unwrap_or(80));
    let stream = TcpStream::connect(address).await.map_err(|error| match error.kind() {
        ErrorKind::ConnectionRefused => {
            RequestError::Refused("the member is not running".to_owned())
        }
        _ => RequestError::Refused(error.to_string()),
    })?;
    stream.set_nodelay(true).ok();
    let (sender, connection) = handshake(TokioIo::new(stream))
        .await
        .map_err(|error| RequestError::Refused(error.to_string()))?;
    tokio::spawn(connection);
    Ok(sender)
}
