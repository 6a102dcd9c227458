//! JSON-RPC over HTTP/1.1. Each message is the body of a `POST` or of its response.

use std::convert::Infallible;
use std::sync::Mutex;

use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{ALLOW, CONTENT_TYPE, HOST, HeaderValue, ORIGIN};
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode, Uri};
use hyper_util::rt::{TokioIo, TokioTimer};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::time::{timeout, timeout_at};

use super::{
    MESSAGE_BYTES_MAX, READ_TIMEOUT, no_response_error, send_timeout_error, timeout_error,
};
use crate::message::{build_response, invalid_request};
use crate::{
    BoxFuture, Duration, Encoding, Error, Instant, Server, Transport, TransportError, lock,
};

/// Maximum number of idle connections of one transport. Further ones are closed.
const IDLE_CONNECTIONS_MAX: usize = 64;

type Body = Full<Bytes>;

/// Serves HTTP forever, at any path. Each response has the encoding of its request, and a message
/// with only notifications gets status 204. Requests from web pages are rejected.
pub async fn serve_http(listener: TcpListener, server: Server) {
    let serve = |stream| {
        let server = server.clone();
        let service = service_fn(move |request| handle(server.clone(), request));
        let mut builder = Builder::new();
        builder.timer(TokioTimer::new()).header_read_timeout(READ_TIMEOUT);
        let connection = builder.serve_connection(TokioIo::new(stream), service);
        async { connection.await.unwrap_or_default() }
    };
    super::accept_loop(listener, serve).await;
}

fn encode_response(status: StatusCode, encoding: Encoding, message: &Value) -> Response<Body> {
    let mut body = Vec::new();
    encoding.encode(message, &mut body);
    let mut reply = Response::new(body.into());
    *reply.status_mut() = status;
    reply.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(encoding.media_type()));
    reply
}

fn error_response(status: StatusCode, why: &str) -> Response<Body> {
    encode_response(status, Encoding::Json, &build_response(Value::Null, Err(invalid_request(why))))
}

async fn handle(server: Server, request: Request<Incoming>) -> Result<Response<Body>, Infallible> {
    if request.method() != Method::POST {
        let mut rejection = error_response(StatusCode::METHOD_NOT_ALLOWED, "use POST");
        rejection.headers_mut().insert(ALLOW, HeaderValue::from_static("POST"));
        return Ok(rejection);
    }
    // Any page could otherwise call a service on its visitor's machine.
    if request.headers().contains_key(ORIGIN) {
        return Ok(error_response(
            StatusCode::FORBIDDEN,
            "requests from web pages are not allowed",
        ));
    }
    let body = Limited::new(request.into_body(), MESSAGE_BYTES_MAX).collect();
    let message = match timeout(READ_TIMEOUT, body).await {
        Ok(Ok(body)) => body.to_bytes(),
        Ok(Err(error)) if error.is::<LengthLimitError>() => {
            return Ok(encode_response(
                StatusCode::PAYLOAD_TOO_LARGE,
                Encoding::Json,
                &super::too_large_response(),
            ));
        }
        Ok(Err(_)) => return Ok(error_response(StatusCode::BAD_REQUEST, "the body is incomplete")),
        Err(_) => return Ok(error_response(StatusCode::REQUEST_TIMEOUT, "the body took too long")),
    };
    let encoding = Encoding::detect(&message);
    // In its own task, the handler runs to its end even if the client disconnects.
    let handled =
        tokio::spawn(
            async move { super::handle_encoded_message(&server, encoding, &message).await },
        );
    Ok(match handled.await {
        Ok(Some(message)) => encode_response(StatusCode::OK, encoding, &message),
        Ok(None) => {
            let mut empty = Response::default();
            *empty.status_mut() = StatusCode::NO_CONTENT;
            empty
        }
        Err(error) => {
            let error = Error::new(Error::INTERNAL_ERROR, error.to_string());
            encode_response(
                StatusCode::INTERNAL_SERVER_ERROR,
                encoding,
                &build_response(Value::Null, Err(error)),
            )
        }
    })
}

/// A transport over HTTP/1.1, with a pool of connections. It does not support TLS.
#[derive(Debug)]
pub struct Http {
    url: Uri,
    /// The server's `HOST:PORT`.
    address: String,
    encoding: Encoding,
    idle: Mutex<Vec<SendRequest<Body>>>,
}

impl Http {
    /// Creates a transport for a URL such as `http://127.0.0.1:4000/`.
    ///
    /// # Errors
    /// Fails unless `url` is an `http://` URL.
    pub fn new(url: &str, encoding: Encoding) -> Result<Self, Error> {
        let wrong = || invalid_request(&format!("{url} is not an http:// URL"));
        let url: Uri = url.parse().map_err(|_| wrong())?;
        let host = url.host().filter(|_| url.scheme_str() == Some("http")).ok_or_else(wrong)?;
        let address = format!("{host}:{}", url.port_u16().unwrap_or(80));
        Ok(Self { url, address, encoding, idle: Mutex::default() })
    }

    async fn acquire_connection(&self) -> Result<SendRequest<Body>, TransportError> {
        loop {
            let Some(mut idle) = lock(&self.idle).pop() else { break };
            if idle.ready().await.is_ok() {
                return Ok(idle);
            }
        }
        let opened = handshake(TokioIo::new(super::connect(&self.address).await?)).await;
        let (sender, connection) =
            opened.map_err(|error| TransportError::NotSent(error.to_string()))?;
        tokio::spawn(connection);
        Ok(sender)
    }

    async fn send(&self, message: Value, limit: Duration) -> Result<Value, TransportError> {
        let deadline = tokio::time::Instant::now() + super::to_std_duration(limit);
        let mut body = Vec::new();
        self.encoding.encode(&message, &mut body);
        if body.len() > MESSAGE_BYTES_MAX {
            return Ok(super::too_large_response());
        }
        let request = Request::post(self.url.path_and_query().map_or("/", |path| path.as_str()))
            .header(HOST, &self.address)
            .header(CONTENT_TYPE, self.encoding.media_type())
            .body(body.into())
            .map_err(|error| TransportError::NotSent(error.to_string()))?;
        let mut sender =
            timeout_at(deadline, self.acquire_connection()).await.map_err(send_timeout_error)??;
        let exchange = async {
            let (head, body) =
                sender.send_request(request).await.map_err(no_response_error)?.into_parts();
            let body =
                Limited::new(body, MESSAGE_BYTES_MAX).collect().await.map_err(no_response_error)?;
            let body = body.to_bytes();
            let response =
                Encoding::detect(&body).decode(&body).ok().filter(|it| it["jsonrpc"] == "2.0");
            response.ok_or_else(|| {
                no_response_error(format!("HTTP {} without a JSON-RPC response", head.status))
            })
        };
        let response = timeout_at(deadline, exchange).await.map_err(timeout_error)??;
        let mut idle = lock(&self.idle);
        if idle.len() < IDLE_CONNECTIONS_MAX {
            idle.push(sender);
        }
        Ok(response)
    }
}

impl Transport for Http {
    fn exchange(
        &self,
        request: Value,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Value, TransportError>> {
        Box::pin(self.send(request, timeout))
    }

    fn now(&self) -> Instant {
        super::now()
    }

    fn sleep_up_to(&self, limit: Duration) -> BoxFuture<'_, ()> {
        super::sleep_with_jitter(limit)
    }

    fn sleep(&self, time: Duration) -> Option<BoxFuture<'_, ()>> {
        Some(Box::pin(tokio::time::sleep(super::to_std_duration(time))))
    }
}
