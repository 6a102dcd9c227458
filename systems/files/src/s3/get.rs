//! Reads of a file: conditions, ranges and the streamed body.

use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode};
use axum::response::Response;
use squall_shards::index::{self, Object, Query, Rejection};
use squall_shards::{Bytes, ExtentId, Layout};

use super::error::Error;
use super::request::{S3Request, STORED_HEADERS, unquote_etag};
use super::streaming::DownloadStream;
use super::xml::Xml;
use super::{Reply, Server, checksum, hot_files};

pub(super) type LocatedObject = (Object, Vec<(ExtentId, Layout)>);

pub(super) async fn find_object(server: &Server, path: String) -> Result<LocatedObject, Error> {
    match server.store.query(Query::Object(path)).await? {
        index::Response::Object(object, layouts) => Ok((object, layouts)),
        _ => Err(Error::unexpected()),
    }
}

fn last_modified(object: &Object) -> SystemTime {
    UNIX_EPOCH + Duration::from_secs(object.modified_ms / 1_000)
}

/// Evaluates the conditional headers that start with `prefix` (RFC 9110 §13.2.2). Returns whether
/// the client's copy is current.
pub(super) fn is_unmodified(
    call: &S3Request<'_>,
    prefix: &str,
    object: &Object,
) -> Result<bool, Error> {
    let header = |name| call.amz_header(&[prefix, name].concat());
    let has_tag = |name| {
        header(name)
            .map(|tags| tags.split(',').map(unquote_etag).any(|it| it == "*" || it == object.etag))
    };
    let is_older =
        |name| Some(last_modified(object) <= httpdate::parse_http_date(header(name)?).ok()?);
    if has_tag("if-match").or_else(|| is_older("if-unmodified-since")) == Some(false) {
        return Err(Rejection::PreconditionFailed.into());
    }
    Ok(has_tag("if-none-match").or_else(|| is_older("if-modified-since")) == Some(true))
}

/// Parses a single range. Anything else selects the whole file, as RFC 9110 allows.
pub(super) fn parse_range(text: &str, size: u64) -> Option<Range<u64>> {
    Some(match text.trim().strip_prefix("bytes=")?.split_once('-')? {
        ("", count) => size.saturating_sub(count.parse().ok()?)..size,
        (first, "") => first.parse().ok()?..size,
        (first, last) => {
            let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
            (first <= last).then_some(first..size.min(last.saturating_add(1)))?
        }
    })
}

fn requested_range(call: &S3Request<'_>, object: &Object) -> Result<Option<Range<u64>>, Error> {
    if let Some(number) = call.numeric_parameter::<usize>("partNumber")? {
        let part = number.checked_sub(1).and_then(|at| object.blobs.get(at));
        let part =
            part.ok_or_else(|| Error::new(416, "InvalidPartNumber", "The file has no such part"))?;
        let start = object.blobs[..number - 1].iter().map(|blob| blob.size).sum();
        return Ok((part.size > 0).then_some(start..start + part.size));
    }
    let is_same = |tag| {
        unquote_etag(tag) == object.etag
            || httpdate::parse_http_date(tag).is_ok_and(|it| it == last_modified(object))
    };
    let range = call.header("range").filter(|_| call.header("if-range").is_none_or(is_same));
    match range.and_then(|text| parse_range(text, object.size())) {
        Some(range) if range.is_empty() => {
            Err(Error::new(416, "InvalidRange", "The range is outside the file"))
        }
        range => Ok(range),
    }
}

pub(super) async fn get_object(server: &Server, call: &S3Request<'_>) -> Reply {
    let (object, layouts) = find_object(server, call.path()).await?;
    let mut response = Response::new(Body::empty());
    let mut set = |name: &str, value: &str| {
        if let (Ok(name), Ok(value)) =
            (HeaderName::try_from(name), HeaderValue::from_bytes(value.as_bytes()))
        {
            response.headers_mut().insert(name, value);
        }
    };
    let is_unmodified = is_unmodified(call, "", &object)?;
    let range = if is_unmodified { None } else { requested_range(call, &object)? };
    let wants_checksum =
        range.is_none() && !is_unmodified && call.header("x-amz-checksum-mode") == Some("ENABLED");
    set("content-type", "binary/octet-stream");
    for (name, value) in object
        .headers
        .iter()
        .filter(|(name, _)| wants_checksum || !name.starts_with(checksum::HEADER_PREFIX))
    {
        set(name, value);
    }
    for (name, value) in &call.query {
        if let Some(name) = name.strip_prefix("response-").filter(|it| STORED_HEADERS.contains(it))
        {
            set(name, value);
        }
    }
    set("etag", &format!("\"{}\"", object.etag));
    set("last-modified", &httpdate::fmt_http_date(last_modified(&object)));
    set("accept-ranges", "bytes");
    if call.parameter("partNumber").is_some() && object.etag.contains('-') {
        set("x-amz-mp-parts-count", &object.blobs.len().to_string());
    }
    if is_unmodified {
        *response.status_mut() = StatusCode::NOT_MODIFIED;
        return Ok(response);
    }
    let (is_partial, range) = (range.is_some(), range.unwrap_or(0..object.size()));
    set("content-length", &(range.end - range.start).to_string());
    if is_partial {
        set("content-range", &format!("bytes {}-{}/{}", range.start, range.end - 1, object.size()));
        *response.status_mut() = StatusCode::PARTIAL_CONTENT;
    }
    if call.head.method == Method::GET {
        *response.body_mut() = stream_body(server, (object, layouts), range).await?;
    }
    Ok(response)
}

async fn stream_body(
    server: &Server,
    (object, layouts): LocatedObject,
    range: Range<u64>,
) -> Result<Body, Error> {
    let is_small = range.end - range.start <= server.store.config().small_bytes as u64;
    let is_cacheable = range == (0..object.size())
        && range.end <= hot_files::FILE_BYTES_MAX
        && object.blobs.len() == 1;
    let extent = layouts.first().map(|(extent, _)| *extent).filter(|_| is_cacheable);
    if let Some(contents) = extent.and_then(|extent| server.hot_files.get(extent)) {
        return Ok(contents.into());
    }
    let mut download = server.store.download(&object, layouts, range);
    if !is_small {
        return Ok(DownloadStream::new(download, Arc::clone(&server.downloads))
            .into_body()
            .await?);
    }
    let mut whole = Vec::new();
    while let Some(bytes) = download.next().await? {
        whole.extend_from_slice(&bytes);
    }
    let whole = Bytes::from(whole);
    if let Some(extent) = extent {
        server.hot_files.insert(extent, whole.clone());
    }
    Ok(whole.into())
}

/// No file has tags, but the AWS CLI asks for them before it copies a large one.
pub(super) async fn get_object_tagging(server: &Server, call: &S3Request<'_>) -> Reply {
    find_object(server, call.path()).await?;
    Ok(Xml::default().wrap_in("TagSet").into_response("Tagging"))
}
