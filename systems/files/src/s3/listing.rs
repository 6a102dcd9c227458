//! Listings of a bucket's files, of their versions, and of its multipart uploads.

use data_encoding::BASE64URL_NOPAD;
use percent_encoding::utf8_percent_encode;
use squall_shards::index::{Entry, Listing, PAGE_MAX, Query};

use super::auth::RESERVED_IN_PATH;
use super::buckets::page;
use super::error::Error;
use super::request::Call;
use super::xml::{self, Xml, element};
use super::{Reply, Server, multipart};

fn listing(call: &Call<'_>, after: String, limit: &str) -> Result<Listing, Error> {
    if call.parameter("encoding-type").is_some_and(|kind| kind != "url") {
        return Err(Error::argument("encoding-type must be url"));
    }
    let text = |name| call.parameter(name).unwrap_or_default().to_owned();
    let limit = call.number(limit)?.unwrap_or(PAGE_MAX).min(PAGE_MAX);
    Ok(Listing {
        bucket: call.bucket.clone(),
        prefix: text("prefix"),
        delimiter: text("delimiter"),
        after,
        limit,
    })
}

/// Returns an element with a key, which is percent-encoded if the client asks for that.
fn key(call: &Call<'_>, name: &str, key: &str) -> Xml {
    match call.parameter("encoding-type") {
        Some(_) => element(name, utf8_percent_encode(key, RESERVED_IN_PATH)),
        None => element(name, key),
    }
}

/// Returns the elements that all listings have. `describe` formats an entry that is not a group.
fn common(
    call: &Call<'_>,
    (entries, is_truncated): &(Vec<Entry>, bool),
    describe: &dyn Fn(&Entry) -> Xml,
) -> Vec<Xml> {
    let mut parts = vec![
        key(call, "Prefix", call.parameter("prefix").unwrap_or_default()),
        element("IsTruncated", is_truncated),
    ];
    parts.extend(
        call.parameter("delimiter")
            .filter(|it| !it.is_empty())
            .map(|it| key(call, "Delimiter", it)),
    );
    parts.extend(call.parameter("encoding-type").map(|kind| element("EncodingType", kind)));
    parts.extend(entries.iter().filter(|entry| !entry.is_prefix).map(describe));
    let groups = entries.iter().filter(|entry| entry.is_prefix);
    parts.extend(groups.map(|group| key(call, "Prefix", &group.key).within("CommonPrefixes")));
    parts
}

fn file_fields(call: &Call<'_>, file: &Entry) -> [Xml; 5] {
    [
        key(call, "Key", &file.key),
        xml::time("LastModified", file.time_ms),
        xml::etag(&file.etag),
        element("Size", file.number),
        element("StorageClass", "STANDARD"),
    ]
}

pub(super) async fn objects(server: &Server, call: &Call<'_>) -> Reply {
    let (is_v2, token) =
        (call.parameter("list-type") == Some("2"), call.parameter("continuation-token"));
    let after = match token.filter(|token| is_v2 && !token.is_empty()) {
        Some(token) => {
            let key = BASE64URL_NOPAD
                .decode(token.as_bytes())
                .ok()
                .and_then(|key| String::from_utf8(key).ok());
            key.ok_or_else(|| Error::argument("The continuation token is invalid"))?
        }
        None => call
            .parameter(if is_v2 { "start-after" } else { "marker" })
            .unwrap_or_default()
            .to_owned(),
    };
    let listing = listing(call, after, "max-keys")?;
    let mut parts = vec![element("Name", &call.bucket), element("MaxKeys", listing.limit)];
    let page = page(server, Query::List(listing)).await?;
    let next = page.0.last().filter(|_| page.1).map(|entry| entry.key.as_str());
    if is_v2 {
        parts.push(element("KeyCount", page.0.len()));
        parts.extend(token.map(|token| element("ContinuationToken", token)));
        parts.extend(call.parameter("start-after").map(|it| key(call, "StartAfter", it)));
        parts.extend(
            next.map(|key| {
                element("NextContinuationToken", BASE64URL_NOPAD.encode(key.as_bytes()))
            }),
        );
    } else {
        parts.push(key(call, "Marker", call.parameter("marker").unwrap_or_default()));
        parts.extend(next.map(|next| key(call, "NextMarker", next)));
    }
    let has_owner = !is_v2 || call.parameter("fetch-owner") == Some("true");
    parts.extend(common(call, &page, &|file| {
        file_fields(call, file)
            .into_iter()
            .chain(has_owner.then(|| xml::owner("Owner")))
            .collect::<Xml>()
            .within("Contents")
    }));
    Ok(Xml::from_iter(parts).response("ListBucketResult"))
}

/// No bucket has versioning, so every file has one version, whose ID is `null`.
pub(super) async fn versions(server: &Server, call: &Call<'_>) -> Reply {
    let [after, version] =
        ["key-marker", "version-id-marker"].map(|name| call.parameter(name).unwrap_or_default());
    if !version.is_empty() && (version != "null" || after.is_empty()) {
        return Err(Error::argument("version-id-marker must be null, and needs a key-marker"));
    }
    let listing = listing(call, after.to_owned(), "max-keys")?;
    let mut parts = vec![
        element("Name", &call.bucket),
        element("MaxKeys", listing.limit),
        key(call, "KeyMarker", after),
        element("VersionIdMarker", version),
    ];
    let page = page(server, Query::List(listing)).await?;
    if let Some(last) = page.0.last().filter(|_| page.1) {
        parts.extend([
            key(call, "NextKeyMarker", &last.key),
            element("NextVersionIdMarker", "null"),
        ]);
    }
    parts.extend(common(call, &page, &|file| {
        let version =
            [element("VersionId", "null"), element("IsLatest", true), xml::owner("Owner")];
        file_fields(call, file).into_iter().chain(version).collect::<Xml>().within("Version")
    }));
    Ok(Xml::from_iter(parts).response("ListVersionsResult"))
}

pub(super) async fn uploads(server: &Server, call: &Call<'_>) -> Reply {
    let after = call.parameter("key-marker").unwrap_or_default();
    let marker = call.parameter("upload-id-marker").filter(|text| !text.is_empty());
    let invalid = || Error::argument("upload-id-marker is not an upload's id");
    let id = marker.map(|text| multipart::parse_id(text).ok_or_else(invalid)).transpose()?;
    let listing = listing(call, after.to_owned(), "max-uploads")?;
    let mut parts = vec![
        element("Bucket", &call.bucket),
        element("MaxUploads", listing.limit),
        key(call, "KeyMarker", after),
    ];
    let page = page(server, Query::Uploads(listing, id.unwrap_or(u64::MAX))).await?;
    if let Some(last) = page.0.last().filter(|_| page.1) {
        parts.extend([
            key(call, "NextKeyMarker", &last.key),
            element("NextUploadIdMarker", multipart::format_id(server, last.number)),
        ]);
    }
    parts.extend(common(call, &page, &|upload| {
        let fields = [
            key(call, "Key", &upload.key),
            element("UploadId", multipart::format_id(server, upload.number)),
            xml::time("Initiated", upload.time_ms),
            element("StorageClass", "STANDARD"),
            xml::owner("Owner"),
            xml::owner("Initiator"),
        ];
        Xml::from_iter(fields).within("Upload")
    }));
    Ok(Xml::from_iter(parts).response("ListMultipartUploadsResult"))
}
