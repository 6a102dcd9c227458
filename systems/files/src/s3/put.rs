//! Writes: uploads, copies and deletions of files.

use std::pin::pin;
use std::time::Duration;

use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use data_encoding::HEXLOWER;
use md5::{Digest, Md5};
use squall_shards::index::{Command, Condition, Object, PAGE_MAX, Rejection};
use squall_shards::{Upload, Written};
use tokio::time::timeout;

use super::error::Error;
use super::get::{self, Found};
use super::payload::{Payload, Verified};
use super::request::{Call, now_ms};
use super::xml::{self, Xml, element};
use super::{Reply, Server, buckets};

/// Maximum size of a single upload, and of a part.
const BLOB_BYTES_MAX: u64 = 5 << 30;
/// A client that takes longer than this to send an extent gives up its turn meanwhile.
const SLOW_EXTENT: Duration = Duration::from_secs(1);
/// Maximum length of the id that SDKs keep the same in all attempts of one call.
const TOKEN_BYTES_MAX: usize = 64;

fn check_size(size: u64) -> Result<(), Error> {
    match size <= BLOB_BYTES_MAX {
        true => Ok(()),
        false => Err(Error::new(400, "EntityTooLarge", "Above 5 GiB, use a multipart upload")),
    }
}

/// Stores a request's body, and verifies it.
pub(super) async fn receive(
    server: &Server,
    call: &Call<'_>,
    mut payload: Payload<'_>,
) -> Result<(Written, Verified), Error> {
    let (config, mut size) = (server.store.config(), 0);
    check_size(payload.length.unwrap_or(0))?;
    let is_large = payload.length.is_none_or(|length| length > config.small_bytes as u64);
    let (mut _open, mut turn) = (None, None);
    if is_large {
        buckets::check(server, &call.bucket).await?;
        _open = server.open_uploads.acquire().await.ok();
        turn = server.uploads.acquire().await.ok();
    }
    let mut upload = server.store.upload().await?;
    loop {
        let next = {
            let mut next = pin!(upload.meanwhile(payload.next(config.extent_bytes as usize)));
            match timeout(SLOW_EXTENT, &mut next).await {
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

impl Verified {
    pub(super) fn response(&self) -> Response {
        let mut response = [("etag", format!("\"{}\"", self.etag))].into_response();
        let header = |(name, value): &(String, String)| {
            HeaderName::try_from(name).ok().zip(HeaderValue::try_from(value).ok())
        };
        response.headers_mut().extend(self.checksum.as_ref().and_then(header));
        response
    }
}

/// Commits a file, and returns its modification time.
async fn commit(
    server: &Server,
    call: &Call<'_>,
    written: &Written,
    object: Object,
) -> Result<u64, Error> {
    let (condition, modified_ms) = (call.condition()?, now_ms());
    let token = call.header("amz-sdk-invocation-id").filter(|id| id.len() <= TOKEN_BYTES_MAX);
    let token = token.filter(|_| condition != Condition::None).map(str::to_owned);
    let content = written.content(Object { modified_ms, token, ..object });
    server.store.change(Command::Put(call.path(), content, condition)).await?;
    Ok(modified_ms)
}

pub(super) async fn object(server: &Server, call: &Call<'_>, payload: Payload<'_>) -> Reply {
    let (mut headers, _) = (call.stored_headers()?, call.condition()?);
    let (written, verified) = receive(server, call, payload).await?;
    headers.extend(verified.checksum.clone());
    commit(
        server,
        call,
        &written,
        Object { etag: verified.etag.clone(), headers, ..Object::default() },
    )
    .await?;
    Ok(verified.response())
}

/// Returns the source of a copy, if it meets the request's conditions.
pub(super) async fn source(server: &Server, call: &Call<'_>) -> Result<Found, Error> {
    let (bucket, key) = call.copy_source()?;
    let found = get::find(server, format!("{bucket}/{key}")).await?;
    match get::is_unmodified(call, "x-amz-copy-source-", &found.0)? {
        true => Err(Rejection::PreconditionFailed.into()),
        false => Ok(found),
    }
}

/// Stores a range of a file anew, and returns it with its entity tag.
pub(super) async fn duplicate(
    server: &Server,
    (object, layouts): Found,
    range: std::ops::Range<u64>,
) -> Result<(Written, String), Error> {
    check_size(range.end - range.start)?;
    let (_turn, size) =
        (server.uploads.acquire().await, server.store.config().extent_bytes as usize);
    let (mut upload, mut download): (Upload, _) =
        (server.store.upload().await?, server.store.download(&object, layouts, range));
    let (mut md5, mut buffer) = (Md5::new(), Vec::new());
    while let Some(bytes) = upload.meanwhile(download.next()).await? {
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

pub(super) async fn copy(server: &Server, call: &Call<'_>) -> Reply {
    let source = source(server, call).await?;
    let headers = match call.option("x-amz-metadata-directive") {
        None | Some("COPY") => source.0.headers.clone(),
        Some("REPLACE") => call.stored_headers()?,
        Some(_) => return Err(Error::argument("x-amz-metadata-directive must be COPY or REPLACE")),
    };
    let range = 0..source.0.size();
    let (written, etag) = duplicate(server, source, range).await?;
    let object = Object { etag: etag.clone(), headers, ..Object::default() };
    let modified_ms = commit(server, call, &written, object).await?;
    Ok(Xml::from_iter([xml::etag(&etag), xml::time("LastModified", modified_ms)])
        .response("CopyObjectResult"))
}

pub(super) async fn delete(server: &Server, call: &Call<'_>) -> Reply {
    server
        .store
        .change(Command::Delete(call.bucket.clone(), vec![call.key.clone()], call.condition()?))
        .await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Returns the keys of a `Delete` document, and whether it asks for a quiet response.
fn keys_to_delete(text: &str) -> Result<(Vec<String>, bool), Error> {
    let document = xml::parse(text, "Delete")?;
    let mut keys = Vec::new();
    for object in xml::children(document.root_element(), "Object") {
        let has = |name| xml::text(object, name).is_some_and(|text| text != "null");
        if ["VersionId", "ETag", "Size", "LastModifiedTime"].into_iter().any(has) {
            return Err(Error::not_implemented("A version or a condition in DeleteObjects"));
        }
        keys.push(
            xml::text(object, "Key")
                .ok_or_else(|| xml::malformed("an Object has no Key"))?
                .to_owned(),
        );
    }
    if !(1..=PAGE_MAX).contains(&keys.len()) {
        return Err(xml::malformed("expected 1 to 1,000 keys"));
    }
    Ok((keys, xml::text(document.root_element(), "Quiet") == Some("true")))
}

pub(super) async fn delete_many(server: &Server, call: &Call<'_>, payload: Payload<'_>) -> Reply {
    let (keys, is_quiet) = keys_to_delete(&payload.text().await?)?;
    let deleted: Xml = keys
        .iter()
        .filter(|_| !is_quiet)
        .map(|key| element("Key", key).within("Deleted"))
        .collect();
    server.store.change(Command::Delete(call.bucket.clone(), keys, Condition::None)).await?;
    Ok(deleted.response("DeleteResult"))
}
