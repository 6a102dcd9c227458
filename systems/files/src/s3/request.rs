//! A request's bucket, key, parameters and headers. Keys are only names, and never become paths.

use std::collections::BTreeSet;
use std::str::FromStr;
use std::time::{SystemTime, UNIX_EPOCH};

use axum::http::header::CONTENT_TYPE;
use axum::http::request::Parts;
use percent_encoding::percent_decode_str;
use squall_shards::index::Condition;

use super::error::Error;

pub(super) const KEY_BYTES_MAX: usize = 1_024;
/// Maximum size of a file's `x-amz-meta-` names and values, and of all its stored headers.
const METADATA_BYTES_MAX: usize = 2 << 10;
const HEADERS_BYTES_MAX: usize = 8 << 10;
const METADATA_PREFIX: &str = "x-amz-meta-";

/// The standard headers that are stored with a file.
pub(super) const STORED_HEADERS: [&str; 6] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
];
/// The parameters that select an operation.
pub(super) const SUBRESOURCES: [&str; 10] = [
    "cors",
    "delete",
    "lifecycle",
    "location",
    "policy",
    "tagging",
    "uploadId",
    "uploads",
    "versioning",
    "versions",
];
/// The other known parameters. An unknown one may select an operation that is not implemented.
const PARAMETERS: &str = "AWSAccessKeyId Expires Signature bucket-region continuation-token \
    delimiter encoding-type fetch-owner key-marker list-type marker max-buckets max-keys \
    max-parts max-uploads part-number-marker partNumber prefix start-after upload-id-marker x-id \
    version-id-marker";
/// Prefixes of headers whose features are not implemented, and must not be ignored silently.
const UNSUPPORTED_HEADERS: [&str; 7] = [
    "x-amz-server-side-encryption",
    "x-amz-copy-source-server-side",
    "x-amz-object-lock-",
    "x-amz-grant-",
    "x-amz-website-",
    "x-amz-write-offset-bytes",
    "x-amz-if-match-",
];

#[derive(Debug)]
pub(super) struct S3Request<'h> {
    pub(super) head: &'h Parts,
    /// The decoded path, and its two parts. Either may be empty.
    pub(super) decoded: String,
    pub(super) bucket: String,
    pub(super) key: String,
    pub(super) query: Vec<(String, String)>,
}

pub(crate) fn now_ms() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(now.as_millis()).unwrap_or(u64::MAX)
}

pub(super) fn percent_decode(text: &str) -> Result<String, Error> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.map(Into::into).map_err(|_| Error::new(400, "InvalidURI", "A key must be valid UTF-8"))
}

pub(super) fn unquote_etag(etag: &str) -> &str {
    etag.trim().trim_start_matches("W/").trim_matches('"')
}

fn is_standard_header(name: &str) -> bool {
    STORED_HEADERS.contains(&name) || name == "content-md5"
}

impl<'h> S3Request<'h> {
    pub(super) fn parse(head: &'h Parts) -> Result<Self, Error> {
        let decoded = percent_decode(head.uri.path())?;
        let rest = decoded.strip_prefix('/').unwrap_or_default();
        let (bucket, key) = rest.split_once('/').unwrap_or((rest, ""));
        if key.len() > KEY_BYTES_MAX {
            return Err(Error::key_too_long());
        }
        let query = form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes());
        let query: Vec<(String, String)> = query.into_owned().collect();
        // A signature must cover exactly the parameters that take effect.
        let names = query.iter().map(|(name, _)| name.to_ascii_lowercase());
        if names.collect::<BTreeSet<_>>().len() < query.len() {
            return Err(Error::invalid_argument("A parameter appears twice"));
        } else if head.headers.get_all(CONTENT_TYPE).iter().nth(1).is_some() {
            return Err(Error::invalid_argument("Content-Type appears twice"));
        }
        let (bucket, key) = (bucket.to_owned(), key.to_owned());
        Ok(Self { head, decoded, bucket, key, query })
    }

    /// Returns the file's path in the index.
    pub(super) fn path(&self) -> String {
        format!("{}/{}", self.bucket, self.key)
    }

    pub(super) fn header(&self, name: &str) -> Option<&'h str> {
        self.head
            .headers
            .get(name)
            .map(|value| str::from_utf8(value.as_bytes()).unwrap_or("\u{fffd}"))
    }

    /// Returns all values of a header as one.
    pub(super) fn joined_header(&self, name: &str) -> String {
        let values = self.head.headers.get_all(name).iter();
        values.map(|it| String::from_utf8_lossy(it.as_bytes())).collect::<Vec<_>>().join(",")
    }

    /// Returns the headers that a presigned URL carries in its query, with names in lower case.
    /// Version 2 of the signature covers only the `x-amz-` ones, so it ignores the others.
    pub(super) fn query_headers(&self) -> impl Iterator<Item = (String, &str)> {
        let signs_all = self.parameter("AWSAccessKeyId").is_none();
        let all = self.query.iter().map(|(name, value)| (name.to_ascii_lowercase(), &**value));
        all.filter(move |(name, _)| {
            name.starts_with("x-amz-") || signs_all && is_standard_header(name)
        })
    }

    /// Returns a header that may also be in the query. The query wins, because it is signed.
    pub(super) fn amz_header(&self, name: &str) -> Option<&str> {
        if !self.query.iter().any(|(known, _)| known.eq_ignore_ascii_case(name)) {
            return self.header(name);
        }
        let in_query = self.query_headers().find(|(known, _)| known == name);
        in_query.map(|(_, value)| value).or_else(|| self.header(name))
    }

    /// Returns the absolute URL of a path on this server, as the client addressed it.
    pub(super) fn absolute_url(&self, path: &str, is_tls: bool) -> String {
        let is_tls = is_tls || self.header("x-forwarded-proto") == Some("https");
        let scheme = if is_tls { "https" } else { "http" };
        self.header("host").map_or(path.to_owned(), |host| format!("{scheme}://{host}{path}"))
    }

    pub(super) fn parameter(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    pub(super) fn numeric_parameter<T: FromStr>(&self, name: &str) -> Result<Option<T>, Error> {
        let number =
            self.parameter(name).filter(|text| !text.is_empty()).map(str::parse).transpose();
        number.map_err(|_| Error::invalid_argument(format!("{name} is not a valid number")))
    }

    /// Returns the bucket and the key of a copy's source.
    pub(super) fn copy_source(&self) -> Result<(String, String), Error> {
        let source = self.amz_header("x-amz-copy-source").unwrap_or_default();
        let source = source.strip_suffix("?versionId=null").unwrap_or(source);
        if source.contains("?versionId=") {
            return Err(Error::not_implemented("Versioning"));
        }
        let source = percent_decode(source)?;
        let parts = source.strip_prefix('/').unwrap_or(&source).split_once('/');
        let (bucket, key) =
            parts.ok_or_else(|| Error::invalid_argument("x-amz-copy-source must be BUCKET/KEY"))?;
        Ok((bucket.to_owned(), key.to_owned()))
    }

    /// Returns the parameter that selects the operation, or an empty string.
    pub(super) fn subresource(&self) -> &'static str {
        SUBRESOURCES.into_iter().find(|name| self.parameter(name).is_some()).unwrap_or_default()
    }

    /// Fails if the request asks for a feature that is not implemented.
    pub(super) fn check_supported(&self) -> Result<(), Error> {
        for (name, value) in &self.query {
            let lower = name.to_ascii_lowercase();
            let is_known = lower.starts_with("x-amz-")
                && !UNSUPPORTED_HEADERS.iter().any(|it| lower.starts_with(it))
                || SUBRESOURCES.into_iter().chain(PARAMETERS.split(' ')).any(|known| known == name)
                || is_standard_header(&lower)
                || name.starts_with("response-")
                || name == "versionId" && value == "null";
            if !is_known {
                return Err(Error::not_implemented(&format!("The parameter {name}")));
            }
        }
        let headers = self.head.headers.keys().map(|name| name.as_str());
        let headers = headers.map(|name| (name.to_owned(), self.header(name).unwrap_or_default()));
        for (name, value) in headers.chain(self.query_headers()) {
            let is_unsupported = match name.as_str() {
                "x-amz-acl" => value != "private" && value != "bucket-owner-full-control",
                "x-amz-tagging" => !value.is_empty(),
                "x-amz-bucket-object-lock-enabled" => value != "false",
                name => UNSUPPORTED_HEADERS.iter().any(|prefix| name.starts_with(prefix)),
            };
            if is_unsupported {
                return Err(Error::not_implemented(&format!("The header {name}")));
            }
        }
        Ok(())
    }

    pub(super) fn condition(&self) -> Result<Condition, Error> {
        match (self.header("if-match"), self.header("if-none-match").map(unquote_etag)) {
            (None, None) => Ok(Condition::None),
            (None, Some("*")) => Ok(Condition::Absent),
            (Some(etag), None) => Ok(Condition::Matches(unquote_etag(etag).to_owned())),
            _ => Err(Error::not_implemented("A write's If-None-Match, other than * alone,")),
        }
    }

    /// Returns the headers to store with a file. A presigned URL has its metadata in the query.
    pub(super) fn stored_headers(&self) -> Result<Vec<(String, String)>, Error> {
        let is_stored =
            |name: &str| STORED_HEADERS.contains(&name) || name.starts_with(METADATA_PREFIX);
        let names = self.head.headers.keys().map(|name| name.as_str()).filter(|it| is_stored(it));
        let mut stored: Vec<_> = names.map(|it| (it.to_owned(), self.joined_header(it))).collect();
        for (name, value) in self.query_headers().filter(|(name, _)| is_stored(name)) {
            stored.retain(|(known, _)| *known != name);
            stored.push((name, value.to_owned()));
        }
        for (_, encodings) in stored.iter_mut().filter(|(name, _)| name == "content-encoding") {
            let others: Vec<_> =
                encodings.split(',').filter(|it| it.trim() != "aws-chunked").collect();
            *encodings = others.join(",").trim().to_owned();
        }
        stored.retain(|(name, value)| name != "content-encoding" || !value.is_empty());
        let size = |(name, value): &(String, String)| {
            name.trim_start_matches(METADATA_PREFIX).len() + value.len()
        };
        let metadata = stored.iter().filter(|(name, _)| name.starts_with(METADATA_PREFIX));
        if metadata.map(size).sum::<usize>() > METADATA_BYTES_MAX
            || stored.iter().map(size).sum::<usize>() > HEADERS_BYTES_MAX
        {
            return Err(Error::new(
                400,
                "MetadataTooLarge",
                "Metadata can have at most 2 KiB, and headers 8 KiB",
            ));
        }
        Ok(stored)
    }
}
