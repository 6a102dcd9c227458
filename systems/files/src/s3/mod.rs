//! The S3 API: authenticates each request, identifies its operation, authorizes it and runs it.

mod access;
mod admin;
mod auth;
mod bucket_policy;
mod buckets;
mod checksum;
mod chunked;
mod cors;
mod error;
mod form;
mod get;
mod hot_files;
mod json;
mod keys;
mod lifecycle;
mod listing;
mod multipart;
mod operation;
mod payload;
mod put;
mod request;
mod settings;
mod streaming;
mod verification;
mod xml;

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::Method;
use axum::http::header::{AUTHORIZATION, VARY};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join};
use squall_shards::Store;
use tokio::sync::Semaphore;
use tower_service::Service;

use self::access::Caller;
use self::auth::SignedPayload;
pub(crate) use self::auth::{Credentials, DEFAULT_CREDENTIALS};
use self::error::Error;
pub(crate) use self::lifecycle::Lifecycle;
use self::operation::Operation;
use self::payload::Payload;
use self::request::S3Request;
pub(crate) use self::request::now_ms;
use crate::disk::Disk;

/// Maximum number of uploads, and of downloads, that are not small. Each holds a few extents in
/// memory, and further ones wait. One whose client is idle does not count.
const TRANSFERS_MAX: usize = 64;
/// Maximum number of such uploads including the idle ones, which hold at most one extent each.
const OPEN_UPLOADS_MAX: usize = 512;

#[derive(Debug)]
pub(crate) struct Server {
    store: Arc<Store>,
    disk: Arc<Disk>,
    credentials: Credentials,
    /// The names of all members.
    members: Vec<String>,
    is_tls: bool,
    uploads: Semaphore,
    open_uploads: Semaphore,
    downloads: Arc<Semaphore>,
    hot_files: hot_files::HotFiles,
}

type Reply = Result<Response, Error>;

impl Server {
    pub(crate) fn new(
        store: Arc<Store>,
        disk: Arc<Disk>,
        (credentials, is_tls): (Credentials, bool),
        members: Vec<String>,
    ) -> Self {
        let (uploads, downloads) =
            (Semaphore::new(TRANSFERS_MAX), Arc::new(Semaphore::new(TRANSFERS_MAX)));
        let open_uploads = Semaphore::new(OPEN_UPLOADS_MAX);
        Self {
            store,
            disk,
            credentials,
            members,
            is_tls,
            uploads,
            open_uploads,
            downloads,
            hot_files: hot_files::HotFiles::new(),
        }
    }
}

/// Returns whether a request is for a health check. One for a bucket of the same name is signed,
/// or is a form or a preflight.
fn is_health_check(request: &Request) -> bool {
    let query = request.uri().query().unwrap_or_default();
    matches!(request.uri().path(), "/healthz" | "/readyz")
        && !matches!(*request.method(), Method::POST | Method::OPTIONS)
        && !request.headers().contains_key(AUTHORIZATION)
        && !query.contains("Signature=")
}

pub(crate) fn router(server: Server, health: Router) -> Router {
    let handle = async move |State(server): State<Arc<Server>>, request: Request| {
        if is_health_check(&request) {
            return health.clone().call(request).await.into_response();
        }
        let (head, body) = request.into_parts();
        let (reply, cors_headers) = match head.method {
            Method::OPTIONS => (cors::handle_preflight(&server, &head).await, None),
            _ => join(serve(&server, &head, body), cors::response_headers(&server, &head)).await,
        };
        let mut response = reply.unwrap_or_else(|error| error.into_response_for(head.uri.path()));
        response.headers_mut().extend(cors_headers.unwrap_or_default());
        response.headers_mut().insert(VARY, cors::VARY);
        response
    };
    Router::new().fallback(handle).with_state(Arc::new(server))
}

async fn serve(server: &Server, head: &Parts, body: Body) -> Reply {
    let call = &S3Request::parse(head)?;
    cors::check_cross_site_post(server, head).await?;
    if call.bucket == admin::BUCKET {
        let (caller, operation) = admin::authenticate_request(server, call)?;
        let payload = Payload::new(call, SignedPayload::NONE, body)?;
        return execute(server, caller, operation, call, payload).await;
    } else if form::is_form(call) {
        return form::handle_upload(server, call, body).await;
    }
    let (caller, signed) = server.credentials.verify(call)?;
    let operation = match caller {
        Caller::Anonymous => Operation::from_anonymous(call)?,
        Caller::Key(_) => Operation::from_signed(call)?,
    };
    execute(server, caller, operation, call, Payload::new(call, signed, body)?).await
}

/// Runs an operation if the caller may. No other function calls the operations' handlers.
async fn execute(
    server: &Server,
    caller: Caller<'_>,
    operation: Operation,
    call: &S3Request<'_>,
    payload: Payload<'_>,
) -> Reply {
    access::authorize(server, caller, operation, call).await?;
    // Boxing keeps the state of all the handlers out of this function's future.
    let reply: BoxFuture<'_, Reply> = match operation {
        Operation::ListBuckets => buckets::list_buckets(server, call, caller).boxed(),
        Operation::CreateBucket => buckets::create_bucket(server, call, payload).boxed(),
        Operation::DeleteBucket => buckets::delete_bucket(server, call).boxed(),
        Operation::DescribeBucket(resource) => {
            buckets::get_subresource(server, call, resource).boxed()
        }
        Operation::GetSetting(setting) => setting.get(server, call).boxed(),
        Operation::PutSetting(setting) => setting.put(server, call, payload).boxed(),
        Operation::DeleteSetting(setting) => setting.delete(server, call).boxed(),
        Operation::ListObjects => listing::list_objects(server, call).boxed(),
        Operation::ListObjectVersions => listing::list_versions(server, call).boxed(),
        Operation::ListMultipartUploads => listing::list_uploads(server, call).boxed(),
        Operation::DeleteObjects => put::delete_objects(server, call, payload).boxed(),
        Operation::GetObject => get::get_object(server, call).boxed(),
        Operation::GetObjectTagging => get::get_object_tagging(server, call).boxed(),
        Operation::PutObject => put::put_object(server, call, payload).boxed(),
        Operation::CopyObject => put::copy_object(server, call).boxed(),
        Operation::DeleteObject => put::delete_object(server, call).boxed(),
        Operation::CreateMultipartUpload => multipart::create_upload(server, call).boxed(),
        Operation::UploadPart => multipart::put_part(server, call, Some(payload)).boxed(),
        Operation::UploadPartCopy => multipart::put_part(server, call, None).boxed(),
        Operation::ListParts => multipart::list_parts(server, call).boxed(),
        Operation::CompleteMultipartUpload => {
            multipart::complete_upload(server, call, payload).boxed()
        }
        Operation::AbortMultipartUpload => multipart::abort_upload(server, call).boxed(),
        Operation::Status => admin::handle_status(server).boxed(),
        Operation::Scrub => admin::handle_scrub(server).boxed(),
        Operation::Demo => admin::handle_demo(server, call).boxed(),
    };
    reply.await
}
