//! HTTP connections to a node.

mod browser;
mod error_pages;
pub(crate) mod escape;
pub(crate) mod html;
pub(crate) mod mapping;
mod redirects;
mod reply;
mod response;
mod route;
mod selector;
mod session;
pub(crate) mod tally;

use std::sync::Arc;

use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::client::conn::http1::SendRequest;
use hyper::header::{HOST, LOCATION};
use hyper::http::request::Builder;
use hyper::{Request, Response, Uri};
use hyper_util::rt::TokioIo;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::Value;
use squall_collections::SortedMap;
use squall_node::{Refusal, code};

use self::redirects::join;
use crate::limits::Reservation;
use crate::long_integers::LongIntegers;
use crate::{Target, indeterminate_error, refusal, unavailable_error};

/// Maximum number of redirects that a client other than a browser follows for one request. One more
/// makes the request fail, or its outcome unknown if it is a write.
const REDIRECTS_MAX: usize = 5;

/// The characters that browsers escape in the destination of a redirect, besides non-ASCII ones.
const LOCATION_ESCAPE_SET: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');

/// A node's index and one of its ports.
type Address = (usize, u16);

/// Keep-alive connections to a session's node, and to the nodes that it redirects to.
pub(crate) struct HttpClient {
    pub(crate) target: Target,
    idle: SortedMap<Address, SendRequest<String>>,
    /// The status and the path of the latest request, if it has had a response.
    last_status: Option<(u16, String)>,
    /// Whether a redirect has led to the latest request.
    was_redirected: bool,
    long_integers: Arc<LongIntegers>,
}

impl HttpClient {
    pub(crate) fn new(target: Target) -> Self {
        Self::with_long_integers(target, Arc::default())
    }

    /// Creates a client that can pass on the long integers that other clients have received.
    const fn with_long_integers(target: Target, long_integers: Arc<LongIntegers>) -> Self {
        Self {
            target,
            idle: SortedMap::new(),
            last_status: None,
            was_redirected: false,
            long_integers,
        }
    }

    /// Sends a request. Returns the status, and the body as JSON or else as a string.
    pub(crate) async fn send(
        &mut self,
        head: Builder,
        body: String,
    ) -> Result<(u16, Value), Refusal> {
        let request = head.body(body).map_err(|error| refusal(code::MALFORMED_REQUEST, error))?;
        let response = self.send_following_redirects(request, &|_| false).await?;
        Ok((response.status().as_u16(), response.into_body()))
    }

    /// Sends a request, and repeats it wherever it is redirected, unless `is_mapped` gives the
    /// redirect's status another meaning, or the redirect may be the result of a write.
    async fn send_following_redirects(
        &mut self,
        mut request: Request<String>,
        is_mapped: &dyn Fn(u16) -> bool,
    ) -> Result<Response<Value>, Refusal> {
        let is_write = !request.method().is_safe();
        let mut address = self.target.node_address();
        for redirects in 0..=REDIRECTS_MAX {
            self.was_redirected = redirects > 0;
            let response = self.send_once(address, request.clone()).await?;
            let status = response.status().as_u16();
            let is_redirect = matches!(status, 301..=303 | 307 | 308) && !is_mapped(status);
            let Some(location) = response.headers().get(LOCATION).filter(|_| is_redirect) else {
                return Ok(response);
            };
            let location = String::from_utf8_lossy(location.as_bytes()).into_owned();
            let location = join(&request.uri().to_string(), &location);
            let destination = self.resolve_redirect(&location, address);

            // After 301 to 303, the server may have executed the write. The exception is a follower
            // that names its leader with 301, as in rqlite.
            if is_write && status <= 303 {
                let is_other_node = destination.as_ref().is_ok_and(|((node, _), uri)| {
                    *node != address.0 && uri.path() == request.uri().path()
                });
                if status != 301 || !is_other_node {
                    return Ok(response);
                }
            }
            (address, *request.uri_mut()) = destination?;
        }
        let error = unavailable_error(format!("redirected more than {REDIRECTS_MAX} times"));
        Err(doubt_if(is_write, error))
    }

    /// Returns the node and the path in a redirect. Anything outside the cluster is refused.
    fn resolve_redirect(&self, location: &str, from: Address) -> Result<(Address, Uri), Refusal> {
        let refused =
            |why: &str| unavailable_error(format!("cannot follow a redirect to {location}: {why}"));
        let scheme = if location.starts_with("//") { "http:" } else { "" };
        let absolute = format!("{scheme}{}", utf8_percent_encode(location, LOCATION_ESCAPE_SET));
        let uri: Uri = absolute.parse().map_err(|_| refused("it is not a URL"))?;
        let address = match (uri.scheme_str(), uri.host(), uri.port_u16().unwrap_or(80)) {
            (None, None, _) => from,
            (Some("http"), Some(host), port) => (self.target.machines.resolve_address(host, port))
                .ok_or_else(|| refused("it is not a node of the cluster"))?,
            _ => return Err(refused("it is not an http URL")),
        };
        Ok((address, uri.path_and_query().cloned().map(Uri::from).unwrap_or_default()))
    }

    async fn send_once(
        &mut self,
        address @ (node, port): Address,
        mut request: Request<String>,
    ) -> Result<Response<Value>, Refusal> {
        let host = format!("{}:{port}", self.target.machines.nodes()[node].ip);
        request.headers_mut().entry(HOST).or_insert(host.try_into().map_err(unavailable_error)?);
        let path = request.uri().path().to_owned();
        self.last_status = None;

        let mut sender = self.take_or_connect(address).await?;
        let (head, body) =
            sender.send_request(request).await.map_err(indeterminate_error)?.into_parts();
        let body = read_body(body).await?;
        self.idle.insert(address, sender);

        let json = self.long_integers.parse(&body)?;
        let body = json.unwrap_or_else(|| String::from_utf8_lossy(&body).into());
        self.last_status = Some((head.status.as_u16(), path));
        Ok(Response::from_parts(head, body))
    }

    async fn take_or_connect(&mut self, address: Address) -> Result<SendRequest<String>, Refusal> {
        if let Some(mut idle) = self.idle.remove(&address)
            && idle.ready().await.is_ok()
        {
            return Ok(idle);
        }
        let stream = self.target.connect(address).await?;
        let mut builder = hyper::client::conn::http1::Builder::new();
        // Some small servers look for `Content-Length` in exactly that spelling.
        let opened = builder.title_case_headers(true).handshake(TokioIo::new(stream)).await;
        let (sender, connection) = opened.map_err(unavailable_error)?;
        tokio::task::spawn_local(connection);
        Ok(sender)
    }
}

/// Reads a body within the limits. hyper itself limits the head, to 100 headers and 408 KiB.
async fn read_body(mut body: Incoming) -> Result<Vec<u8>, Refusal> {
    let mut bytes = Vec::new();
    let mut reservation = Reservation::default();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(indeterminate_error)?;
        if let Some(data) = frame.data_ref() {
            reservation.resize(bytes.len() + data.len())?;
            // Doubling the capacity could take twice the memory that the limits allow.
            if bytes.len() + data.len() > bytes.capacity() {
                bytes.reserve_exact(data.len().max(bytes.len() / 4));
            }
            bytes.extend_from_slice(data);
        }
    }
    Ok(bytes)
}

/// Makes the outcome of an error unknown if the server may have executed an earlier request.
fn doubt_if(may_have_executed: bool, error: Refusal) -> Refusal {
    if may_have_executed { indeterminate_error(error.text) } else { error }
}

/// Reads a path from a node. Returns the body if the status is 200.
pub async fn get(target: Target, path: &str) -> Option<Value> {
    let (status, body) =
        HttpClient::new(target).send(Request::get(path), String::new()).await.ok()?;
    (status == 200).then_some(body)
}
