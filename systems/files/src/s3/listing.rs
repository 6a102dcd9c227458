//! Listings of a bucket's files, of their versions, and of its multipart uploads.

use data_encoding::BASE64URL_NOPAD;
use percent_encoding::utf8_percent_encode;
use squall_shards::index::{Entry, Listing, PAGE_MAX, Query};

use super::auth::RESERVED_IN_PATH;
use super::buckets::list_page;
use super::error::Error;
use super::request::S3Request;
use super::xml::{self, Xml, element};
use super::{Reply, Server, multipart};

fn parse_listing(call: &S3Request<'_>, after: String, limit: &str) -> Result<Listing, Error> {
    if call.parameter("encoding-type").is_some_and(|kind| kind != "url") {
        return Err(Error::invalid_argument("encoding-type must be url"));
    }
    let text = |name| call.parameter(name).unwrap_or_default().to_owned();
    let limit = call.numeric_parameter(limit)?.unwrap_or(PAGE_MAX).min(PAGE_MAX);
    Ok(Listing {
        bucket: call.bucket.clone(),
        prefix: text("prefix"),
        delimiter: text("delimiter"),
        after,
        limit,
    })
}

/// Returns an element with a key, which is percent-encoded if the client asks for that.
fn key_element(call: &S3Request<'_>, name: &str, key: &str) -> Xml {
    match call.parameter("encoding-type") {
        Some(_) => element(name, utf8_percent_encode(key, RESERVED_IN_PATH)),
        None => element(name, key),
    }
}

/// Returns the elements that all listings have. `describe` formats an entry that is not a group.
fn common_elements(
    call: &S3Request<'_>,
    (entries, is_truncated): &(Vec<Entry>, bool),
    describe: &dyn Fn(&Entry) -> Xml,
) -> Vec<Xml> {
    let mut parts = vec![
        key_element(call, "Prefix", call.parameter("prefix").unwrap_or_default()),
        element("IsTruncated", is_truncated),
    ];
    parts.extend(
        call.parameter("delimiter")
            .filter(|it| !it.is_empty())
            .map(|it| key_element(call, "Delimiter", it)),
    );
    parts.extend(call.parameter("encoding-type").map(|kind| element("EncodingType", kind)));
    parts.extend(entries.iter().filter(|entry| !entry.is_prefix).map(describe));
    let groups = entries.iter().filter(|entry| entry.is_prefix);
    parts.extend(
        groups.map(|group| key_element(call, "Prefix", &group.key).wrap_in("CommonPrefixes")),
    );
    parts
}

fn object_elements(call: &S3Request<'_>, file: &Entry) -> [Xml; 5] {
    [
        key_element(call, "Key", &file.key),
        xml::time_element("LastModified", file.time_ms),
        xml::etag_element(&file.etag),
        element("Size", file.number),
        element("StorageClass", "STANDARD"),
    ]
}

pub(super) async fn list_objects(server: &Server, call: &S3Request<'_>) -> Reply {
    let (is_v2, token) =
        (call.parameter("list-type") == Some("2"), call.parameter("continuation-token"));
    let after = match token.filter(|token| is_v2 && !token.is_empty()) {
        Some(token) => {
            let key = BASE64URL_NOPAD
                .decode(token.as_bytes())
                .ok()
                .and_then(|key| String::from_utf8(key).ok());
            key.ok_or_else(|| Error::invalid_argument("The continuation token is invalid"))?
        }
        None => call
            .parameter(if is_v2 { "start-after" } else { "marker" })
            .unwrap_or_default()
            .to_owned(),
    };
    let listing = parse_listing(call, after, "max-keys")?;
    let mut parts = vec![element("Name", &call.bucket), element("MaxKeys", listing.limit)];
    let page = list_page(server, Query::List(listing)).await?;
    let next = page.0.last().filter(|_| page.1).map(|entry| entry.key.as_str());
    if is_v2 {
        parts.push(element("KeyCount", page.0.len()));
        parts.extend(token.map(|token| element("ContinuationToken", token)));
        parts.extend(call.parameter("start-after").map(|it| key_element(call, "StartAfter", it)));
        parts.extend(
            next.map(|key| {
                element("NextContinuationToken", BASE64URL_NOPAD.encode(key.as_bytes()))
            }),
        );
    } else {
        parts.push(key_element(call, "Marker", call.parameter("marker").unwrap_or_default()));
        parts.extend(next.map(|next| key_element(call, "NextMarker", next)));
    }
    let has_owner = !is_v2 || call.parameter("fetch-owner") == Some("true");
    parts.extend(common_elements(call, &page, &|file| {
        object_elements(call, file)
            .into_iter()
            .chain(has_owner.then(|| xml::owner_element("Owner")))
            .collect::<Xml>()
            .wrap_in("Contents")
    }));
    Ok(Xml::from_iter(parts).into_response("ListBucketResult"))
}

/// No bucket has versioning, so every file has one version, whose ID is `null`.
pub(super) async fn list_versions(server: &Server, call: &S3Request<'_>) -> Reply {
    let [after, version] =
        ["key-marker", "version-id-marker"].map(|name| call.parameter(name).unwrap_or_default());
    if !version.is_empty() && (version != "null" || after.is_empty()) {
        return Err(Error::invalid_argument(
            "version-id-marker must be null, and needs a key-marker",
        ));
    }
    let listing = parse_listing(call, after.to_owned(), "max-keys")?;
    let mut parts = vec![
        element("Name", &call.bucket),
        element("MaxKeys", listing.limit),
        key_element(call, "KeyMarker", after),
        element("VersionIdMarker", version),
    ];
    let page = list_page(server, Query::List(listing)).await?;
    if let Some(last) = page.0.last().filter(|_| page.1) {
        parts.extend([
            key_element(call, "NextKeyMarker", &last.key),
            element("NextVersionIdMarker", "null"),
        ]);
    }
    parts.extend(common_elements(call, &page, &|file| {
        let version =
            [element("VersionId", "null"), element("IsLatest", true), xml::owner_element("Owner")];
        object_elements(call, file).into_iter().chain(version).collect::<Xml>().wrap_in("Version")
    }));
    Ok(Xml::from_iter(parts).into_response("ListVersionsResult"))
}

pub(super) async fn list_uploads(server: &Server, call: &S3Request<'_>) -> Reply {
    let after = call.parameter("key-marker").unwrap_or_default();
    let marker = call.parameter("upload-id-marker").filter(|text| !text.is_empty());
    let invalid = || Error::invalid_argument("upload-id-marker is not an upload's id");
    let id = marker.map(|text| multipart::parse_upload_id(text).ok_or_else(invalid)).transpose()?;
    let listing = parse_listing(call, after.to_owned(), "max-uploads")?;
    let mut parts = vec![
        element("Bucket", &call.bucket),
        element("MaxUploads", listing.limit),
        key_element(call, "KeyMarker", after),
    ];
    let page = list_page(server, Query::Uploads(listing, id.unwrap_or(u64::MAX))).await?;
    if let Some(last) = page.0.last().filter(|_| page.1) {
        parts.extend([
            key_element(call, "NextKeyMarker", &last.key),
            element("NextUploadIdMarker", multipart::format_upload_id(last.number)),
        ]);
    }
    parts.extend(common_elements(call, &page, &|upload| {
        let fields = [
            key_element(call, "Key", &upload.key),
            element("UploadId", multipart::format_upload_id(upload.number)),
            xml::time_element("Initiated", upload.time_ms),
            element("StorageClass", "STANDARD"),
            xml::owner_element("Owner"),
            xml::owner_element("Initiator"),
        ];
        Xml::from_iter(fields).wrap_in("Upload")
    }));
    Ok(Xml::from_iter(parts).into_response("ListMultipartUploadsResult"))
}
