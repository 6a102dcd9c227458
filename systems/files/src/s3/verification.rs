//! Verifies the size and the checksums that `CompleteMultipartUpload` declares.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use squall_shards::index::{Object, PAGE_MAX, Query, Rejection, Response};

use super::Server;
use super::checksum::{self, Checksum, combine_crcs};
use super::error::Error;
use super::payload::{bad_digest_error, declared_checksum};
use super::request::S3Request;

/// A part that the request lists.
pub(super) struct ChosenPart {
    pub(super) number: u16,
    pub(super) etag: String,
    /// The header name and the value of each checksum.
    pub(super) checksums: Vec<(String, String)>,
}

/// Fails unless the chosen parts match the request's declarations. If a part is replaced
/// afterwards, its entity tag no longer matches.
pub(super) async fn verify_parts(
    server: &Server,
    call: &S3Request<'_>,
    upload: &(String, u64),
    chosen: &[ChosenPart],
) -> Result<(), Error> {
    let (size, declared) = (call.amz_header("x-amz-mp-object-size"), declared_checksum(call)?);
    if size.is_none() && declared.is_none() && chosen.iter().all(|it| it.checksums.is_empty()) {
        return Ok(());
    }
    let mut all = match stored_parts(server, upload).await {
        // The index recognizes the retry of a request that has succeeded.
        Err(squall_shards::Error::Rejected(Rejection::NoSuchUpload)) => return Ok(()),
        all => all?,
    };
    let take = |chosen: &ChosenPart| all.remove(&chosen.number).filter(|it| it.etag == chosen.etag);
    let parts: Vec<_> =
        chosen.iter().map(take).collect::<Option<_>>().ok_or(Rejection::InvalidPart)?;
    if size.is_some_and(|size| size.parse() != Ok(parts.iter().map(Object::size).sum::<u64>())) {
        return Err(Error::invalid_request("The parts do not add up to x-amz-mp-object-size"));
    }
    for (part, chosen) in parts.iter().zip(chosen) {
        for (name, value) in &chosen.checksums {
            if part_checksum(server, name, part).await? != *value {
                return Err(Rejection::InvalidPart.into());
            }
        }
    }
    let Some((name, _, Some(value))) = declared else { return Ok(()) };
    let kind = call.amz_header(&format!("{}type", checksum::HEADER_PREFIX));
    let is_valid = matches_whole(server, (&name, &value), kind, &parts).await?;
    if is_valid { Ok(()) } else { Err(bad_digest_error(&name)) }
}

/// Returns whether a checksum is that of the whole file, or the composite one of its parts.
async fn matches_whole(
    server: &Server,
    (name, value): (&str, &str),
    kind: Option<&str>,
    parts: &[Object],
) -> Result<bool, Error> {
    let mut composite = Checksum::from_header(name).ok_or_else(Error::unexpected)?;
    let mut digests = Vec::new();
    for part in parts {
        let digest = part_checksum(server, name, part).await?;
        let digest = BASE64.decode(digest.as_bytes()).unwrap_or_default();
        composite.update(&digest);
        digests.push((digest, part.size()));
    }
    // A composite checksum may end with the number of parts.
    let digest = value.strip_suffix(&format!("-{}", parts.len())).unwrap_or(value);
    if kind != Some("FULL_OBJECT") && digest == composite.finish() {
        return Ok(true);
    }
    if kind == Some("COMPOSITE") || digest != value {
        return Ok(false);
    }
    Ok(match combine_crcs(name, &digests) {
        Some(whole) => value == whole,
        None => value == compute_checksum(server, name, parts).await?,
    })
}

/// Returns the checksum that a part was uploaded with, or else computes it.
async fn part_checksum(server: &Server, name: &str, part: &Object) -> Result<String, Error> {
    match part.headers.iter().find(|(stored, _)| stored == name) {
        Some((_, value)) => Ok(value.clone()),
        None => compute_checksum(server, name, std::slice::from_ref(part)).await,
    }
}

async fn compute_checksum(server: &Server, name: &str, parts: &[Object]) -> Result<String, Error> {
    let mut checksum = Checksum::from_header(name).ok_or_else(|| Error::not_implemented(name))?;
    for part in parts {
        let _turn = server.downloads.acquire().await;
        let mut download = server.store.download(part, Vec::new(), 0..part.size());
        while let Some(bytes) = download.next().await? {
            checksum.update(&bytes);
        }
    }
    Ok(checksum.finish())
}

async fn stored_parts(
    server: &Server,
    upload: &(String, u64),
) -> Result<BTreeMap<u16, Object>, squall_shards::Error> {
    let mut all = BTreeMap::new();
    loop {
        let after = all.last_key_value().map_or(0, |(number, _)| *number);
        let Response::Parts(page) = server.store.query(Query::Parts(upload.clone(), after)).await?
        else {
            return Err(squall_shards::Error::unexpected());
        };
        let is_last = page.len() <= PAGE_MAX;
        all.extend(page);
        if is_last {
            return Ok(all);
        }
    }
}
