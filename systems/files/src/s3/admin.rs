//! The routes below `/_squall/`, which is not a valid bucket name.
//!
//! `status` and `scrub` are for operators. The others serve the cluster page, and exist only on a
//! member with the default credentials, whose data anyone on this machine can already delete. They
//! damage only the sample files that they have uploaded themselves.

use std::fs;

use axum::Json;
use axum::response::IntoResponse;
use data_encoding::HEXLOWER;
use futures_util::future::join_all;
use md5::{Digest, Md5};
use serde_json::{Value, json};
use squall_node::Random;
use squall_shards::index::{Command, Condition, Entry, Listing, Object, Query};
use squall_shards::{Bytes, ShardError, ShardName, ShardRequest, unseal};

use super::access::{Caller, FULL_ACCESS};
use super::error::Error;
use super::operation::Operation;
use super::request::{S3Request, now_ms};
use super::{Reply, Server, buckets, get};

pub(super) const BUCKET: &str = "_squall";
/// The bucket for the page's uploads.
const SAMPLE_BUCKET: &str = "squall-samples";
/// Starts the [`Object::token`] of a sample file. No client can set it, since a header cannot
/// contain a zero byte, and a copy does not inherit it.
const SAMPLE_TOKEN_PREFIX: &str = "\0sample ";
/// Number of files per page when the samples are listed.
const LISTED_MAX: usize = 1_000;
const SAMPLE_BYTES: usize = 300_000;
/// Maximum number of files on the page.
const SHOWN_MAX: usize = 6;

/// Returns the caller and the operation. With the default credentials, no signature is needed.
pub(super) fn authenticate_request<'s>(
    server: &'s Server,
    call: &S3Request<'_>,
) -> Result<(Caller<'s>, Operation), Error> {
    let is_open = server.credentials.are_default;
    if is_open && call.header("origin").is_some() {
        return Err(Error::access_denied("Web pages may not use this route"));
    }
    server.credentials.check_host(call)?;
    let caller =
        if is_open { Caller::Key(&FULL_ACCESS) } else { server.credentials.verify(call)?.0 };
    let operation = match (call.head.method.as_str(), call.key.as_str(), caller) {
        ("GET", "status", _) => Operation::Status,
        ("POST", "scrub", _) => Operation::Scrub,
        _ if is_open => Operation::Demo,
        (.., Caller::Anonymous) => return Err(Error::missing_signature()),
        (.., Caller::Key(_)) => return Err(Error::not_implemented("This operation")),
    };
    Ok((caller, operation))
}

pub(super) async fn handle_status(server: &Server) -> Reply {
    Ok(Json(status_json(server).await).into_response())
}

pub(super) async fn handle_scrub(server: &Server) -> Reply {
    // The caller compares later counts of passes with this one.
    let before = handle_status(server).await;
    server.store.scrub();
    before
}

/// Serves the routes of the cluster page.
pub(super) async fn handle_demo(server: &Server, call: &S3Request<'_>) -> Reply {
    let name = call.parameter("name").unwrap_or_default();
    let path = if name.contains('/') { name.to_owned() } else { format!("{SAMPLE_BUCKET}/{name}") };
    let result = match (call.head.method.as_str(), call.key.as_str()) {
        ("GET", "shards") => sample_shards(server).await?,
        ("POST", "upload") if !name.is_empty() => demo_upload(server, path).await?,
        ("POST", "download") => demo_download(server, path).await?,
        ("POST", "flip") => corrupt_shard(server, path).await?,
        ("POST", "wipe") => wipe_shards(server).await?,
        _ => return Err(Error::not_implemented("This operation")),
    };
    Ok(Json(result).into_response())
}

/// Returns this member's counters, and the redundancy of the whole cluster.
async fn status_json(server: &Server) -> Value {
    let (mut status, cluster) = (json!(server.store.health()), server.store.redundancy().await);
    status["disks_may_fail"] = json!(cluster.disks_may_fail);
    status["degraded"] = json!(cluster.degraded);
    status["lost"] = json!(cluster.lost);
    status["lost_files"] = json!(cluster.lost_files);
    status
}

/// Returns the state of the shards of the first extent of a few files.
async fn sample_shards(server: &Server) -> Result<Value, Error> {
    let (mut names, mut files) = (buckets::list_page(server, Query::Buckets).await?.0, Vec::new());
    names.sort_by_key(|bucket| bucket.key != SAMPLE_BUCKET);
    for Entry { key: bucket, .. } in names.into_iter().take(SHOWN_MAX) {
        let listing = Listing {
            bucket: bucket.clone(),
            limit: SHOWN_MAX - files.len(),
            ..Listing::default()
        };
        for Entry { key, number: size, .. } in
            buckets::list_page(server, Query::List(listing)).await?.0
        {
            let path = format!("{bucket}/{key}");
            let first = get::find_object(server, path.clone()).await?.1.into_iter().next();
            let shards = first.into_iter().flat_map(|(extent, layout)| layout.shards(extent));
            let shards: Vec<_> =
                shards.map(|(member, name)| describe_shard(server, member, name)).collect();
            files.push(json!({ "path": path, "size": size, "shards": join_all(shards).await }));
        }
    }
    Ok(json!({ "members": server.members, "files": files }))
}

async fn describe_shard(server: &Server, member: u8, name: ShardName) -> Value {
    let state = match server.store.call_shard(member, ShardRequest::Get(name), Bytes::new()).await {
        Ok(shard) if unseal(name, &shard).is_some() => "intact",
        Ok(_) => "corrupt",
        Err(ShardError::Unreachable) => "unreachable",
        Err(_) => "missing",
    };
    let role = match name.position < name.data {
        _ if name.data == 1 => "copy",
        true => "data",
        false => "parity",
    };
    json!({ "member": member, "role": role, "state": state, "needed": name.data })
}

async fn demo_upload(server: &Server, path: String) -> Result<Value, Error> {
    if path.split('/').next() != Some(SAMPLE_BUCKET) {
        return Err(Error::invalid_request(format!("Sample files belong in {SAMPLE_BUCKET}")));
    }

    // If this fails for any reason but an existing bucket, so does the upload.
    server.store.execute(Command::CreateBucket(SAMPLE_BUCKET.to_owned(), now_ms())).await.ok();
    if get::find_object(server, path.clone()).await.is_ok() {
        return Err(Error::invalid_request(format!("{path} already exists")));
    }
    let mut random = Random::new(now_ms());
    let bytes: Vec<u8> =
        (0..SAMPLE_BYTES / 8).flat_map(|_| random.next_u64().to_le_bytes()).collect();
    let object = Object {
        etag: HEXLOWER.encode(&Md5::digest(&bytes)),
        modified_ms: now_ms(),
        token: Some(format!("{SAMPLE_TOKEN_PREFIX}{}", random.next_u64())),
        ..Object::default()
    };
    let mut upload = server.store.upload().await?;
    upload.push(bytes.into()).await?;
    let written = upload.finish().await?;
    let put = Command::Put(path.clone(), written.content(object), Condition::Absent);
    server.store.execute(put).await?;
    Ok(json!(format!("stored 300 kB of random bytes as {path}")))
}

async fn demo_download(server: &Server, path: String) -> Result<Value, Error> {
    let (object, layouts) = get::find_object(server, path.clone()).await?;
    let (mut download, mut md5) =
        (server.store.download(&object, layouts, 0..object.size()), Md5::new());
    while let Some(bytes) = download.next().await? {
        md5.update(&bytes);
    }
    let verdict = match HEXLOWER.encode(&md5.finalize()) == object.etag {
        true => "its MD5 matches",
        false if object.etag.contains('-') => "its checksums match",
        false => "its MD5 is WRONG",
    };
    Ok(json!(format!("read {path} ({verdict})")))
}

async fn corrupt_shard(server: &Server, path: String) -> Result<Value, Error> {
    let Some(own) = own_sample_shards(server, path.clone()).await? else {
        let why = format!("{path} is not a sample file; only the files from upload can be damaged");
        return Err(Error::invalid_request(why));
    };
    let flipped = own.into_iter().next().and_then(|name| {
        let mut shard = fs::read(server.disk.path(name)).ok()?;
        *shard.first_mut()? ^= 1;
        fs::write(server.disk.path(name), shard).ok()
    });
    flipped.ok_or_else(|| Error::invalid_request("This member has no shard of that file"))?;
    Ok(json!(format!("corrupted one bit in a shard of {path}")))
}

/// Deletes this member's shards of all sample files.
async fn wipe_shards(server: &Server) -> Result<Value, Error> {
    let mut names = Vec::new();
    for key in list_sample_bucket(server).await? {
        let own = own_sample_shards(server, format!("{SAMPLE_BUCKET}/{key}")).await?;
        names.extend(own.unwrap_or_default());
    }

    let disk = std::sync::Arc::clone(&server.disk);
    let count = tokio::task::spawn_blocking(move || {
        names.iter().filter(|name| disk.serve(ShardRequest::Remove(**name), &[]).is_ok()).count()
    });
    Ok(json!(format!("destroyed all {} shards of sample files", count.await.unwrap_or(0))))
}

/// Returns the keys in the bucket of the sample files, which may not exist yet.
async fn list_sample_bucket(server: &Server) -> Result<Vec<String>, Error> {
    let mut keys: Vec<String> = Vec::new();
    let all_buckets = buckets::list_page(server, Query::Buckets).await?.0;
    let mut has_more = all_buckets.iter().any(|bucket| bucket.key == SAMPLE_BUCKET);
    while has_more {
        let listing = Listing {
            bucket: SAMPLE_BUCKET.to_owned(),
            after: keys.last().cloned().unwrap_or_default(),
            limit: LISTED_MAX,
            ..Listing::default()
        };
        let (page, is_truncated) = buckets::list_page(server, Query::List(listing)).await?;
        keys.extend(page.into_iter().map(|entry| entry.key));
        has_more = is_truncated;
    }
    Ok(keys)
}

/// Returns this member's shards of a file, or `None` if it is not a sample file.
async fn own_sample_shards(server: &Server, path: String) -> Result<Option<Vec<ShardName>>, Error> {
    let (object, layouts) = get::find_object(server, path).await?;
    if !object.token.is_some_and(|token| token.starts_with(SAMPLE_TOKEN_PREFIX)) {
        return Ok(None);
    }
    let shards = layouts.into_iter().flat_map(|(extent, layout)| layout.shards(extent));
    let own = shards.filter(|(member, _)| *member == server.store.config().me);
    Ok(Some(own.map(|(_, name)| name).collect()))
}
