//! Writes: uploads, copies and deletions of files.

use std::pin::pin;
use std::time::Duration;

use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use data_encoding::HEXLOWER;
use md5::{Digest, Md5};
use squall_shards::index::{Command, Condition, Object, PAGE_MAX, Rejection};
use squall_shards::{Upload, WrittenBlob};
use tokio::time::timeout;

use super::error::Error;
use super::get::{self, LocatedObject};
use super::payload::{Payload, VerifiedBody};
use super::request::{S3Request, now_ms};
use super::xml::{self, Xml, element};
use super::{Reply, Server, buckets};

/// Maximum size of a single upload, and of a part.
const BLOB_BYTES_MAX: u64 = 5 << 30;
/// A client that takes longer than this to send an extent gives up its turn meanwhile.
const SLOW_EXTENT_AFTER: Duration = Duration::from_secs(1);
/// Maximum length of the id that SDKs keep the same in all attempts of one call.
const TOKEN_BYTES_MAX: usize = 64;

fn check_size(size: u64) -> Result<(), Error> {
    match size <= BLOB_BYTES_MAX {
        true => Ok(()),
        false => Err(Error::new(400, "EntityTooLarge", "Above 5 GiB, use a multipart upload")),
    }
}

/// Stores a request's body, and verifies it.
pub(super) async fn store_body(
    server: &Server,
    call: &S3Request<'_>,
    mut payload: Payload<'_>,
) -> Result<(WrittenBlob, VerifiedBody), Error> {
    let (config, mut size) = (server.store.config(), 0);
    check_size(payload.length.unwrap_or(0))?;
    let is_large = payload.length.is_none_or(|length| length > config.small_bytes as u64);
    let (mut _open, mut turn) = (None, None);
    if is_large {
        buckets::check_bucket_exists(server, &call.bucket).await?;
        _open = server.open_uploads.acquire().await.ok();
        turn = server.uploads.acquire().await.ok();
    }
    let mut upload = server.store.upload().await?;
    loop {
        let next = {
            let mut next = pin!(upload.drive(payload.next_chunk(config.extent_bytes as usize)));
            match timeout(SLOW_EXTENT_AFTER, &mut next).await {
                Ok(next) => next,
                Err(_) => {
                    turn = None;
                    next.await
                }
            }
        };
        let Some(extent) = next? else { break };
        size += extent.len() as u64;
        check_size(size)?;
        if is_large && turn.is_none() {
            turn = server.uploads.acquire().await.ok();
        }
        upload.push(extent).await?;
    }
    let verified = payload.finish()?;
    Ok((upload.finish().await?, verified))
}

impl VerifiedBody {
    pub(super) fn to_response(&self) -> Response {
        let mut response = [("etag", format!("\"{}\"", self.etag))].into_response();
        let header = |(name, value): &(String, String)| {
            HeaderName::try_from(name).ok().zip(HeaderValue::try_from(value).ok())
        };
        response.headers_mut().extend(self.checksum.as_ref().and_then(header));
        response
    }
}

/// Commits a file, and returns its modification time.
async fn commit_object(
    server: &Server,
    call: &S3Request<'_>,
    written: &WrittenBlob,
    object: Object,
) -> Result<u64, Error> {
    let (condition, modified_ms) = (call.condition()?, now_ms());
    let token = call.header("amz-sdk-invocation-id").filter(|id| id.len() <= TOKEN_BYTES_MAX);
    let token = token.filter(|_| condition != Condition::None).map(str::to_owned);
    let content = written.content(Object { modified_ms, token, ..object });
    server.store.execute(Command::Put(call.path(), content, condition)).await?;
    Ok(modified_ms)
}

pub(super) async fn put_object(
    server: &Server,
    call: &S3Request<'_>,
    payload: Payload<'_>,
) -> Reply {
    let (mut headers, _) = (call.stored_headers()?, call.condition()?);
    let (written, verified) = store_body(server, call, payload).await?;
    headers.extend(verified.checksum.clone());
    commit_object(
        server,
        call,
        &written,
        Object { etag: verified.etag.clone(), headers, ..Object::default() },
    )
    .await?;
    Ok(verified.to_response())
}

/// Returns the source of a copy, if it meets the request's conditions.
pub(super) async fn find_copy_source(
    server: &Server,
    call: &S3Request<'_>,
) -> Result<LocatedObject, Error> {
    let (bucket, key) = call.copy_source()?;
    let found = get::find_object(server, format!("{bucket}/{key}")).await?;
    match get::is_unmodified(call, "x-amz-copy-source-", &found.0)? {
        true => Err(Rejection::PreconditionFailed.into()),
        false => Ok(found),
    }
}

/// Stores a range of a file anew, and returns it with its entity tag.
pub(super) async fn copy_range(
    server: &Server,
    (object, layouts): LocatedObject,
    range: std::ops::Range<u64>,
) -> Result<(WrittenBlob, String), Error> {
    check_size(range.end - range.start)?;
    let (_turn, size) =
        (server.uploads.acquire().await, server.store.config().extent_bytes as usize);
    let (mut upload, mut download): (Upload, _) =
        (server.store.upload().await?, server.store.download(&object, layouts, range));
    let (mut md5, mut buffer) = (Md5::new(), Vec::new());
    while let Some(bytes) = upload.drive(download.next()).await? {
        md5.update(&bytes);
        buffer.extend_from_slice(&bytes);
        while buffer.len() >= size {
            let rest = buffer.split_off(size);
            upload.push(std::mem::replace(&mut buffer, rest).into()).await?;
        }
    }
    if !buffer.is_empty() {
        upload.push(buffer.into()).await?;
    }
    Ok((upload.finish().await?, HEXLOWER.encode(&md5.finalize())))
}

pub(super) async fn copy_object(server: &Server, call: &S3Request<'_>) -> Reply {
    let source = find_copy_source(server, call).await?;
    let headers = match call.amz_header("x-amz-metadata-directive") {
        None | Some("COPY") => source.0.headers.clone(),
        Some("REPLACE") => call.stored_headers()?,
        Some(_) => {
            return Err(Error::invalid_argument(
                "x-amz-metadata-directive must be COPY or REPLACE",
            ));
        }
    };
    let range = 0..source.0.size();
    let (written, etag) = copy_range(server, source, range).await?;
    let object = Object { etag: etag.clone(), headers, ..Object::default() };
    let modified_ms = commit_object(server, call, &written, object).await?;
    Ok(Xml::from_iter([xml::etag_element(&etag), xml::time_element("LastModified", modified_ms)])
        .into_response("CopyObjectResult"))
}

pub(super) async fn delete_object(server: &Server, call: &S3Request<'_>) -> Reply {
    server
        .store
        .execute(Command::Delete(call.bucket.clone(), vec![call.key.clone()], call.condition()?))
        .await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Returns the keys of a `Delete` document, and whether it asks for a quiet response.
fn parse_delete_keys(text: &str) -> Result<(Vec<String>, bool), Error> {
    let document = xml::parse(text, "Delete")?;
    let mut keys = Vec::new();
    for object in xml::children(document.root_element(), "Object") {
        let has = |name| xml::child_text(object, name).is_some_and(|text| text != "null");
        if ["VersionId", "ETag", "Size", "LastModifiedTime"].into_iter().any(has) {
            return Err(Error::not_implemented("A version or a condition in DeleteObjects"));
        }
        keys.push(
            xml::child_text(object, "Key")
                .ok_or_else(|| xml::malformed_xml_error("an Object has no Key"))?
                .to_owned(),
        );
    }
    if !(1..=PAGE_MAX).contains(&keys.len()) {
        return Err(xml::malformed_xml_error("expected 1 to 1,000 keys"));
    }
    Ok((keys, xml::child_text(document.root_element(), "Quiet") == Some("true")))
}

pub(super) async fn delete_objects(
    server: &Server,
    call: &S3Request<'_>,
    payload: Payload<'_>,
) -> Reply {
    let (keys, is_quiet) = parse_delete_keys(&payload.read_text().await?)?;
    let deleted: Xml = keys
        .iter()
        .filter(|_| !is_quiet)
        .map(|key| element("Key", key).wrap_in("Deleted"))
        .collect();
    server.store.execute(Command::Delete(call.bucket.clone(), keys, Condition::None)).await?;
    Ok(deleted.into_response("DeleteResult"))
}
