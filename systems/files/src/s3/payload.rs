//! A request's body. It is streamed, and its length, hash and checksums are verified at its end,
//! before anything is committed.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::body::Body;
use data_encoding::{BASE64, HEXLOWER};
use http_body_util::BodyExt;
use md5::{Digest, Md5};
use ring::digest::{Context, SHA256};
use squall_shards::Bytes;
use tokio::time::timeout;

use super::auth::{SignedPayload, UNSIGNED_PAYLOAD};
use super::checksum::{self, Checksum};
use super::chunked::ChunkDecoder;
use super::error::Error;
use super::request::S3Request;
use super::xml;

/// How long a client may pause while it sends a body.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const XML_BYTES_MAX: usize = 2 << 20;

pub(super) struct Payload<'h> {
    /// `None` once it has ended.
    body: Option<Body>,
    decoder: Option<ChunkDecoder>,
    /// The decoded bytes that have not been returned yet.
    buffer: Vec<u8>,
    /// The declared length of the decoded body, and the length so far.
    pub(super) length: Option<u64>,
    received: u64,
    /// Each hash so far, with the value that the client declared.
    md5: (Md5, Option<String>),
    sha256: Option<(Context, &'h str)>,
    checksum: Option<DeclaredChecksum>,
}

/// The results of a verified body.
#[derive(Debug)]
pub(super) struct VerifiedBody {
    pub(super) etag: String,
    /// The header and the value of the client's checksum.
    pub(super) checksum: Option<(String, String)>,
}

pub(super) fn bad_digest_error(name: &str) -> Error {
    Error::new(400, "BadDigest", format!("The body does not match {name}"))
}

/// A checksum's header name, its algorithm, and its value unless that comes in a trailer.
type DeclaredChecksum = (String, Checksum, Option<String>);

/// Returns the checksum that a request declares in a header or its query, or announces as a
/// trailer.
pub(super) fn declared_checksum(call: &S3Request<'_>) -> Result<Option<DeclaredChecksum>, Error> {
    let is_checksum = |name: &str| {
        name.strip_prefix(checksum::HEADER_PREFIX)
            .is_some_and(|it| !["algorithm", "mode", "type"].contains(&it))
    };
    let headers = call.head.headers.keys().map(|name| name.as_str()).filter(|it| is_checksum(it));
    let mut declared: BTreeMap<_, _> = headers
        .chain(call.header("x-amz-trailer"))
        .map(|name| name.trim().to_ascii_lowercase())
        .map(|name| (name.clone(), call.header(&name)))
        .collect();
    // Without a body at hand, the SDK for JavaScript presigns the checksum of an empty one.
    let is_placeholder = |name: &str, value: &str| {
        call.amz_header("x-amz-sdk-checksum-algorithm").is_some()
            && Checksum::from_header(name).is_some_and(|empty| empty.finish() == value)
    };
    for (name, value) in call.query_headers() {
        if is_checksum(&name) && !is_placeholder(&name, value) {
            declared.insert(name, Some(value));
        }
    }
    let Some((name, value)) = declared.pop_first() else { return Ok(None) };
    if !declared.is_empty() {
        return Err(Error::invalid_request("A request can have only one checksum"));
    }
    let checksum = Checksum::from_header(&name).ok_or_else(|| Error::not_implemented(&name))?;
    Ok(Some((name, checksum, value.map(str::to_owned))))
}

impl<'h> Payload<'h> {
    pub(super) fn new(
        call: &S3Request<'h>,
        SignedPayload { payload, signer }: SignedPayload<'h>,
        body: Body,
    ) -> Result<Self, Error> {
        let (decoder, sha256) = match payload {
            UNSIGNED_PAYLOAD => (None, None),
            "STREAMING-UNSIGNED-PAYLOAD-TRAILER" => (Some(ChunkDecoder::new(None)), None),
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" | "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER" => {
                (Some(ChunkDecoder::new(signer)), None)
            }
            hash if hash.len() == 64 => (None, Some((Context::new(&SHA256), hash))),
            _ => return Err(Error::not_implemented("This value of x-amz-content-sha256")),
        };
        if decoder.is_none()
            && call.header("content-encoding").is_some_and(|it| it.contains("aws-chunked"))
        {
            return Err(Error::invalid_request(
                "An aws-chunked body needs a STREAMING value in x-amz-content-sha256",
            ));
        }
        let length = call.header(if decoder.is_some() {
            "x-amz-decoded-content-length"
        } else {
            "content-length"
        });
        let length = length
            .map(str::parse)
            .transpose()
            .map_err(|_| Error::invalid_argument("The length is not a number"))?;
        let md5 = call.amz_header("content-md5");
        if md5.is_some_and(|md5| !BASE64.decode(md5.as_bytes()).is_ok_and(|it| it.len() == 16)) {
            return Err(Error::new(400, "InvalidDigest", "Content-MD5 must be 16 bytes in Base64"));
        }
        let (md5, checksum) = ((Md5::new(), md5.map(str::to_owned)), declared_checksum(call)?);
        Ok(Self {
            body: Some(body),
            decoder,
            buffer: Vec::new(),
            length,
            received: 0,
            md5,
            sha256,
            checksum,
        })
    }

    /// Stops expecting the checksum, for a request in which it describes something else.
    pub(super) fn without_checksum(self) -> Self {
        Self { checksum: None, ..self }
    }

    /// Returns the next `size` bytes, or fewer at the end, or `None` after that.
    pub(super) async fn next_chunk(&mut self, size: usize) -> Result<Option<Bytes>, Error> {
        let left =
            self.length.and_then(|length| usize::try_from(length.checked_sub(self.received)?).ok());
        self.buffer
            .reserve(left.unwrap_or(0).min(size + (512 << 10)).saturating_sub(self.buffer.len()));
        while self.buffer.len() < size
            && let Some(body) = &mut self.body
        {
            let frame = timeout(IDLE_TIMEOUT, body.frame()).await.map_err(|_| Error::timeout())?;
            match (frame.transpose()?, &mut self.decoder) {
                (None, _) => self.body = None,
                (Some(frame), None) => {
                    self.buffer.extend_from_slice(&frame.into_data().unwrap_or_default());
                }
                (Some(frame), Some(decoder)) => {
                    decoder.feed(&frame.into_data().unwrap_or_default(), &mut self.buffer)?;
                }
            }
        }
        let rest = self.buffer.split_off(size.min(self.buffer.len()));
        let bytes = std::mem::replace(&mut self.buffer, rest);
        self.received += bytes.len() as u64;
        if self.length.is_some_and(|length| self.received > length) {
            return Err(Error::incomplete_body());
        }
        self.md5.0.update(&bytes);
        self.sha256.iter_mut().for_each(|(hash, _)| hash.update(&bytes));
        self.checksum.iter_mut().for_each(|(_, checksum, _)| checksum.update(&bytes));
        Ok((!bytes.is_empty()).then(|| bytes.into()))
    }

    /// Verifies the body, after [`Payload::next_chunk`] has returned all of it.
    pub(super) fn finish(self) -> Result<VerifiedBody, Error> {
        let trailer = self
            .checksum
            .as_ref()
            .filter(|(.., value)| value.is_none())
            .map(|(name, ..)| name.as_str());
        let trailer = self.decoder.map(|decoder| decoder.finish(trailer)).transpose()?.flatten();
        let md5 = self.md5.0.finalize();
        if self.length.is_some_and(|length| self.received != length) {
            return Err(Error::incomplete_body());
        } else if self.sha256.is_some_and(|(hash, declared)| {
            !HEXLOWER.encode(hash.finish().as_ref()).eq_ignore_ascii_case(declared)
        }) {
            return Err(Error::new(
                400,
                "XAmzContentSHA256Mismatch",
                "The body does not match x-amz-content-sha256",
            ));
        } else if self.md5.1.is_some_and(|declared| BASE64.encode(&md5) != declared) {
            return Err(bad_digest_error("Content-MD5"));
        }
        let checksum = self.checksum.map(|(name, checksum, declared)| match checksum.finish() {
            value if declared.as_ref().or(trailer.as_ref()) == Some(&value) => Ok((name, value)),
            _ => Err(bad_digest_error(&name)),
        });
        Ok(VerifiedBody { etag: HEXLOWER.encode(&md5), checksum: checksum.transpose()? })
    }

    /// Returns a whole, verified body of XML.
    pub(super) async fn read_text(self) -> Result<String, Error> {
        self.read_text_up_to(XML_BYTES_MAX).await
    }

    /// Returns a whole, verified body of text that has at most `bytes_max` bytes.
    pub(super) async fn read_text_up_to(mut self, bytes_max: usize) -> Result<String, Error> {
        let too_long = || {
            let text = format!("The body can have at most {} KiB", bytes_max >> 10);
            Error::new(400, "MaxMessageLengthExceeded", text)
        };
        if self.length.is_some_and(|length| length > bytes_max as u64) {
            return Err(too_long());
        }
        let bytes = self.next_chunk(bytes_max + 1).await?.unwrap_or_default();
        if bytes.len() > bytes_max {
            return Err(too_long());
        }
        self.finish()?;
        String::from_utf8(bytes.into()).map_err(xml::malformed_xml_error)
    }
}
