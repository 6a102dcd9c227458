//! The HTTP peers and clients of a service under test. Their events arrive in one queue.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use axum::BoxError;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE, HOST};
use hyper::service::service_fn;
use hyper::{Request, Response, client, server};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tokio::task::spawn_local;

use super::cluster::Cluster;
use super::network::{Endpoint, Network};
use super::websocket;

const BODY_BYTES_MAX: usize = 16 << 20;
const BYTES_TYPE: &str = "application/octet-stream";
const JSON_TYPE: &str = "application/json";

/// The peers' requests that have no response yet, by id.
type PendingResponses = Rc<RefCell<Vec<Option<oneshot::Sender<(u16, String)>>>>>;

pub(super) struct HttpHarness {
    pub(super) network: Rc<Network>,
    /// The nodes, if the rule runs several in place of one service.
    pub(super) cluster: Option<Rc<Cluster>>,
    peers: BTreeMap<String, SocketAddr>,
    /// The frames to send on each WebSocket client.
    sockets: BTreeMap<String, UnboundedSender<String>>,
    pending: PendingResponses,
    sender: UnboundedSender<Value>,
    events: UnboundedReceiver<Value>,
}

impl HttpHarness {
    pub(super) fn new(network: Network) -> Self {
        let (sender, events) = unbounded_channel();
        let (peers, sockets, pending) = Default::default();
        Self { network: network.into(), cluster: None, peers, sockets, pending, sender, events }
    }

    /// Returns the address of a peer, which starts to listen when it is first named.
    pub(super) fn peer_address(&mut self, name: &str) -> io::Result<SocketAddr> {
        if let Some(address) = self.peers.get(name) {
            return Ok(*address);
        }
        let pending = Rc::clone(&self.pending);
        let peer = Peer { name: name.to_owned(), pending, events: self.sender.clone() };
        let service = service_fn(move |request| peer.clone().serve(request));
        let (address, mut streams) = self.network.listen(name)?;
        self.network.spawn(async move {
            let mut builder = server::conn::http1::Builder::new();
            builder.auto_date_header(false);
            while let Some(stream) = streams.recv().await {
                spawn_local(builder.serve_connection(TokioIo::new(stream), service.clone()));
            }
        });
        self.peers.insert(name.to_owned(), address);
        Ok(address)
    }

    pub(super) fn respond(&self, id: usize, status: u16, body: String) {
        if let Some(respond) = self.pending.borrow_mut().get_mut(id).and_then(Option::take) {
            // The service may have given up on the request.
            respond.send((status, body)).ok();
        }
    }

    /// Sends a request to the service. A failed connection yields a response with status 0.
    pub(super) fn send_request(
        &self,
        id: u64,
        (method, path): (String, String),
        body: Option<String>,
        headers: BTreeMap<String, String>,
    ) {
        let service = self.network.service.clone();
        let request = headers
            .into_iter()
            .fold(Request::builder(), |request, (name, value)| request.header(name, value))
            .method(method.as_str())
            .uri(path)
            .header(HOST, service.address.to_string())
            .header(CONTENT_TYPE, JSON_TYPE)
            .body(Full::from(body.unwrap_or_default()));
        let events = self.sender.clone();
        self.network.spawn(async move {
            let result = async { exchange_json(&service, request?).await }.await;
            let (status, body) = result.unwrap_or_else(|error| (0, error.to_string().into()));
            events.send(json!({ "response_to": id, "status": status, "body": body })).ok();
        });
    }

    /// Opens a WebSocket connection to the service, in place of an earlier one with this name.
    pub(super) fn connect_websocket(&mut self, name: &str, path: &str) -> Result<(), BoxError> {
        let frames = websocket::connect(&self.network, name, path, self.sender.clone())?;
        self.sockets.insert(name.to_owned(), frames);
        Ok(())
    }

    /// Sends a frame on the named connection, if that is open.
    pub(super) fn send_frame(&self, name: &str, frame: String) {
        if let Some(frames) = self.sockets.get(name) {
            frames.send(frame).ok();
        }
    }

    pub(super) fn receive(&mut self, timeout: Duration) -> Option<Value> {
        self.network.wait(timeout, self.events.recv())?
    }
}

#[derive(Clone)]
struct Peer {
    name: String,
    pending: PendingResponses,
    events: UnboundedSender<Value>,
}

impl Peer {
    /// Passes a request on to the rule, and waits for its response.
    async fn serve(self, request: Request<Incoming>) -> Result<Response<String>, BoxError> {
        let (head, body) = request.into_parts();
        let body = serde_json::from_slice::<Value>(&read_body(body).await?).ok();
        let (respond, response) = oneshot::channel();
        self.events.send(json!({
            "id": self.pending.borrow().len(), "dest": self.name, "method": head.method.as_str(),
            "path": head.uri.to_string(), "body": body,
        }))?;
        self.pending.borrow_mut().push(Some(respond));
        let (status, body) = response.await?;
        let response = Response::builder().status(status).header(CONTENT_TYPE, JSON_TYPE);
        Ok(response.body(body)?)
    }
}

/// Sends a request on a new connection, and returns the status and the body of its response.
async fn exchange(
    service: &Endpoint,
    request: Request<Full<Bytes>>,
) -> Result<(u16, Bytes), BoxError> {
    let stream = TokioIo::new(service.connect().await?);
    let (mut sender, connection) = client::conn::http1::handshake(stream).await?;
    spawn_local(connection);
    let (head, body) = sender.send_request(request).await?.into_parts();
    Ok((head.status.as_u16(), read_body(body).await?))
}

/// Like [`exchange`], but parses the body. One that is not JSON becomes a string.
async fn exchange_json(
    service: &Endpoint,
    request: Request<Full<Bytes>>,
) -> Result<(u16, Value), BoxError> {
    let (status, body) = exchange(service, request).await?;
    let text = |_| (!body.is_empty()).then(|| String::from_utf8_lossy(&body)).into();
    Ok((status, serde_json::from_slice(&body).unwrap_or_else(text)))
}

/// Like [`exchange`], for a request whose body has no particular type.
pub(super) async fn exchange_bytes(
    service: &Endpoint,
    method: &str,
    path: &str,
    body: Vec<u8>,
) -> Result<(u16, Bytes), BoxError> {
    let mut request =
        Request::builder().method(method).uri(path).header(HOST, service.address.to_string());
    if !body.is_empty() || ["POST", "PUT"].contains(&method) {
        request = request.header(CONTENT_TYPE, BYTES_TYPE).header(CONTENT_LENGTH, body.len());
    }
    exchange(service, request.body(Full::from(body))?).await
}

async fn read_body(body: Incoming) -> Result<Bytes, BoxError> {
    Ok(Limited::new(body, BODY_BYTES_MAX).collect().await?.to_bytes())
}
