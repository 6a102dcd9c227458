//! The S3 API: authenticates each request, and dispatches it by its method, path and query.

mod admin;
mod auth;
mod buckets;
mod checksum;
mod chunked;
mod error;
mod get;
mod listing;
mod multipart;
mod payload;
mod put;
mod request;
mod streaming;
mod verification;
mod xml;

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use squall_shards::Store;
use tokio::sync::Semaphore;
use tower_service::Service;

pub(crate) use self::auth::{Credentials, DEFAULT_CREDENTIALS};
use self::error::Error;
use self::payload::Payload;
use self::request::Call;
use crate::disk::Disk;
use crate::supervisor::Facts;

/// Maximum number of uploads, and of downloads, that are not small. Each holds a few extents in
/// memory, and further ones wait. One whose client is idle does not count.
const TRANSFERS_MAX: usize = 64;
/// Maximum number of such uploads including the idle ones, which hold at most one extent each.
const OPEN_UPLOADS_MAX: usize = 512;

#[derive(Debug)]
pub(crate) struct Server {
    store: Arc<Store>,
    disk: Arc<Disk>,
    facts: Arc<Facts>,
    credentials: Credentials,
    /// The names of all members.
    members: Vec<String>,
    uploads: Semaphore,
    open_uploads: Semaphore,
    downloads: Arc<Semaphore>,
}

type Reply = Result<Response, Error>;

impl Server {
    pub(crate) fn new(
        store: Arc<Store>,
        disk: Arc<Disk>,
        facts: Arc<Facts>,
        credentials: Credentials,
        members: Vec<String>,
    ) -> Self {
        let (uploads, downloads) =
            (Semaphore::new(TRANSFERS_MAX), Arc::new(Semaphore::new(TRANSFERS_MAX)));
        let open_uploads = Semaphore::new(OPEN_UPLOADS_MAX);
        Self { store, disk, facts, credentials, members, uploads, open_uploads, downloads }
    }
}

/// Returns whether a request is for a health check. One for a bucket of the same name is signed.
fn is_health_check(request: &Request) -> bool {
    let query = request.uri().query().unwrap_or_default();
    matches!(request.uri().path(), "/healthz" | "/readyz")
        && !request.headers().contains_key(AUTHORIZATION)
        && !query.contains("Signature=")
}

pub(crate) fn router(server: Server, health: Router) -> Router {
    let handle = async move |State(server): State<Arc<Server>>, request: Request| {
        if is_health_check(&request) {
            return health.clone().call(request).await.into_response();
        }
        let (head, body) = request.into_parts();
        serve(&server, &head, body).await.unwrap_or_else(|error| error.response(head.uri.path()))
    };
    Router::new().fallback(handle).with_state(Arc::new(server))
}

async fn serve(server: &Server, head: &Parts, body: Body) -> Reply {
    let call = &Call::parse(head)?;
    if call.bucket == admin::BUCKET {
        return admin::serve(server, call).await;
    }
    let payload = Payload::new(call, server.credentials.verify(call)?, body)?;
    let is_copy = call.option("x-amz-copy-source").is_some();
    let resource = call.subresource()?;
    if call.key.is_empty() {
        return serve_bucket(server, call, (head.method.as_str(), resource), payload).await;
    }
    match (head.method.as_str(), resource) {
        ("GET" | "HEAD", "") => get::object(server, call).await,
        ("GET", "tagging") => get::tags(server, call).await,
        ("PUT", "") if call.parameter("partNumber").is_some() => {
            Err(Error::argument("partNumber needs an uploadId"))
        }
        ("PUT", "") if is_copy => put::copy(server, call).await,
        ("PUT", "") => put::object(server, call, payload).await,
        ("DELETE", "") => put::delete(server, call).await,
        ("POST", "uploads") => multipart::begin(server, call).await,
        ("PUT", "uploadId") => multipart::put_part(server, call, payload).await,
        ("GET", "uploadId") => multipart::list_parts(server, call).await,
        ("POST", "uploadId") => multipart::complete(server, call, payload).await,
        ("DELETE", "uploadId") => multipart::abort(server, call).await,
        _ => Err(Error::not_implemented("This operation")),
    }
}

/// Serves a request that names no key.
async fn serve_bucket(
    server: &Server,
    call: &Call<'_>,
    (method, resource): (&str, &str),
    payload: Payload<'_>,
) -> Reply {
    match (method, call.bucket.is_empty(), resource) {
        ("GET", true, "") => buckets::list(server, call).await,
        ("PUT", false, "") => buckets::create(server, call, payload).await,
        ("DELETE", false, "") => buckets::delete(server, call).await,
        ("HEAD", false, "") | ("GET", false, "location" | "versioning") => {
            buckets::describe(server, call, resource).await
        }
        ("GET", false, "") => listing::objects(server, call).await,
        ("GET", false, "uploads") => listing::uploads(server, call).await,
        ("POST", false, "delete") => put::delete_many(server, call, payload).await,
        _ => Err(Error::not_implemented("This operation")),
    }
}
