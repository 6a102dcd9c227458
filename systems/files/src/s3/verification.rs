//! Verifies the size and the checksum that `CompleteMultipartUpload` declares for the whole file.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use squall_shards::index::{Object, PAGE_MAX, Query, Rejection, Response};

use super::Server;
use super::checksum::{self, Checksum};
use super::error::Error;
use super::payload::{bad_digest_error, declared_checksum};
use super::request::S3Request;

/// Fails unless the chosen parts match the request's declarations. A checksum is verified by
/// reading them again. If a part is replaced afterwards, its entity tag no longer matches.
pub(super) async fn verify_parts(
    server: &Server,
    call: &S3Request<'_>,
    upload: &(String, u64),
    chosen: &[(u16, String)],
) -> Result<(), Error> {
    let (size, declared) = (call.amz_header("x-amz-mp-object-size"), declared_checksum(call)?);
    if size.is_none() && declared.is_none() {
        return Ok(());
    }
    let mut all = match stored_parts(server, upload).await {
        // The index recognizes the retry of a request that has succeeded.
        Err(squall_shards::Error::Rejected(Rejection::NoSuchUpload)) => return Ok(()),
        all => all?,
    };
    let take = |(number, etag): &(u16, String)| all.remove(number).filter(|it| it.etag == *etag);
    let parts: Vec<_> =
        chosen.iter().map(take).collect::<Option<_>>().ok_or(Rejection::InvalidPart)?;
    if size.is_some_and(|size| size.parse() != Ok(parts.iter().map(Object::size).sum::<u64>())) {
        return Err(Error::invalid_request("The parts do not add up to x-amz-mp-object-size"));
    }
    let Some((name, mut whole, Some(value))) = declared else { return Ok(()) };
    // A composite checksum covers the checksums of the parts, and may end with their number.
    let mut composite = Checksum::from_header(&name).ok_or_else(Error::unexpected)?;
    for part in &parts {
        let mut own = Checksum::from_header(&name).ok_or_else(Error::unexpected)?;
        let _turn = server.downloads.acquire().await;
        let mut download = server.store.download(part, Vec::new(), 0..part.size());
        while let Some(bytes) = download.next().await? {
            whole.update(&bytes);
            own.update(&bytes);
        }
        composite.update(&BASE64.decode(own.finish().as_bytes()).unwrap_or_default());
    }
    let kind = call.amz_header(&format!("{}type", checksum::HEADER_PREFIX));
    let digest = value.strip_suffix(&format!("-{}", parts.len())).unwrap_or(&value);
    let is_valid = kind != Some("COMPOSITE") && value == whole.finish()
        || kind != Some("FULL_OBJECT") && digest == composite.finish();
    if is_valid { Ok(()) } else { Err(bad_digest_error(&name)) }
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
