//! Multipart uploads.

use axum::http::StatusCode;
use axum::response::IntoResponse;
use data_encoding::HEXLOWER_PERMISSIVE as HEX;
use md5::{Digest, Md5};
use squall_shards::index::{
    Command, MultipartUpload, Object, PAGE_MAX, Query, Rejection, Response,
};

use super::error::Error;
use super::payload::Payload;
use super::request::{S3Request, now_ms, unquote_etag};
use super::verification::{ChosenPart, verify_parts};
use super::xml::{self, Xml, element};
use super::{Reply, Server, checksum, get, put};

const PARTS_MAX: u16 = 10_000;
/// Precedes an upload's number, since some SDKs convert any id that looks like one.
const ID_PREFIX: &str = "upload-";

pub(super) fn format_upload_id(number: u64) -> String {
    format!("{ID_PREFIX}{number}")
}

/// Also accepts a bare number, which identifies an upload that began under an earlier release.
pub(super) fn parse_upload_id(id: &str) -> Option<u64> {
    id.strip_prefix(ID_PREFIX).unwrap_or(id).parse().ok()
}

fn parse_upload_key(call: &S3Request<'_>) -> Result<(String, u64), Error> {
    let id = call.parameter("uploadId").and_then(parse_upload_id);
    Ok((call.path(), id.ok_or(Rejection::NoSuchUpload)?))
}

fn parse_part_number(text: Option<&str>) -> Result<u16, Error> {
    let number =
        text.and_then(|text| text.trim().parse().ok()).filter(|it| (1..=PARTS_MAX).contains(it));
    number.ok_or_else(|| Error::invalid_argument("A part's number must be 1 to 10,000"))
}

fn bucket_and_key_elements(call: &S3Request<'_>) -> [Xml; 2] {
    [element("Bucket", &call.bucket), element("Key", &call.key)]
}

pub(super) async fn create_upload(server: &Server, call: &S3Request<'_>) -> Reply {
    let upload = MultipartUpload { begun_ms: now_ms(), headers: call.stored_headers()? };
    let Response::Number(id) =
        server.store.execute(Command::BeginUpload(call.path(), upload)).await?
    else {
        return Err(Error::unexpected());
    };
    Ok(bucket_and_key_elements(call)
        .into_iter()
        .chain([element("UploadId", format_upload_id(id))])
        .collect::<Xml>()
        .into_response("InitiateMultipartUploadResult"))
}

/// Stores a part. Without a payload, it is copied from the request's source.
pub(super) async fn put_part(
    server: &Server,
    call: &S3Request<'_>,
    payload: Option<Payload<'_>>,
) -> Reply {
    let (upload, number, modified_ms) =
        (parse_upload_key(call)?, parse_part_number(call.parameter("partNumber"))?, now_ms());
    let (written, etag, checksum, response) = if let Some(payload) = payload {
        let (written, verified) = put::store_body(server, call, payload).await?;
        (written, verified.etag.clone(), verified.checksum.clone(), verified.to_response())
    } else {
        let source = put::find_copy_source(server, call).await?;
        let range = match call.amz_header("x-amz-copy-source-range") {
            None => 0..source.0.size(),
            Some(text) => {
                let range =
                    get::parse_range(text, u64::MAX).filter(|range| range.end <= source.0.size());
                range.ok_or_else(|| {
                    Error::invalid_argument("The range must be bytes=FIRST-LAST, within the source")
                })?
            }
        };
        let (written, etag) = put::copy_range(server, source, range).await?;
        let result = Xml::from_iter([
            xml::etag_element(&etag),
            xml::time_element("LastModified", modified_ms),
        ]);
        (written, etag, None, result.into_response("CopyPartResult"))
    };
    // With its checksum stored, completing the upload need not read the part again.
    let headers = Vec::from_iter(checksum);
    let content = written.content(Object { etag, modified_ms, headers, ..Object::default() });
    server.store.execute(Command::PutPart(upload, number, content)).await?;
    Ok(response)
}

pub(super) async fn list_parts(server: &Server, call: &S3Request<'_>) -> Reply {
    let (upload, after) =
        (parse_upload_key(call)?, call.numeric_parameter("part-number-marker")?.unwrap_or(0));
    let limit = call.numeric_parameter("max-parts")?.unwrap_or(PAGE_MAX).min(PAGE_MAX);
    let mut fields = Vec::from(bucket_and_key_elements(call));
    fields.extend([
        element("UploadId", call.parameter("uploadId").unwrap_or_default()),
        element("PartNumberMarker", after),
        element("MaxParts", limit),
    ]);
    let Response::Parts(mut parts) = server.store.query(Query::Parts(upload, after)).await? else {
        return Err(Error::unexpected());
    };
    fields.push(element("IsTruncated", parts.len() > limit));
    parts.truncate(limit);
    fields.extend(parts.last().map(|(number, _)| element("NextPartNumberMarker", number)));
    fields.extend(parts.iter().map(|(number, part)| {
        let time = xml::time_element("LastModified", part.modified_ms);
        Xml::from_iter([
            element("PartNumber", number),
            time,
            xml::etag_element(&part.etag),
            element("Size", part.size()),
        ])
        .wrap_in("Part")
    }));
    Ok(Xml::from_iter(fields).into_response("ListPartsResult"))
}

/// Returns the parts in a `CompleteMultipartUpload` document.
fn parse_completed_parts(text: &str) -> Result<Vec<ChosenPart>, Error> {
    let document = xml::parse(text, "CompleteMultipartUpload")?;
    let mut parts: Vec<ChosenPart> = Vec::new();
    for part in xml::children(document.root_element(), "Part") {
        let number = parse_part_number(xml::child_text(part, "PartNumber"))?;
        if parts.last().is_some_and(|last| last.number >= number) {
            return Err(Error::new(
                400,
                "InvalidPartOrder",
                "The parts must be in ascending order",
            ));
        }
        let etag = xml::child_text(part, "ETag").unwrap_or_default();
        let checksums = part.children().filter_map(|child| {
            let algorithm = child.tag_name().name().strip_prefix("Checksum")?.to_ascii_lowercase();
            let value = child.text().map(str::trim).filter(|value| !value.is_empty())?;
            Some((format!("{}{algorithm}", checksum::HEADER_PREFIX), value.to_owned()))
        });
        let etag = unquote_etag(etag).to_ascii_lowercase();
        parts.push(ChosenPart { number, etag, checksums: checksums.collect() });
    }
    if parts.is_empty() { Err(xml::malformed_xml_error("there are no parts")) } else { Ok(parts) }
}

pub(super) async fn complete_upload(
    server: &Server,
    call: &S3Request<'_>,
    payload: Payload<'_>,
) -> Reply {
    let (upload, parts) = (
        parse_upload_key(call)?,
        parse_completed_parts(&payload.without_checksum().read_text().await?)?,
    );
    verify_parts(server, call, &upload, &parts).await?;
    let parts: Vec<_> = parts.into_iter().map(|part| (part.number, part.etag)).collect();
    let mut md5 = Md5::new();
    for (_, etag) in &parts {
        md5.update(HEX.decode(etag.as_bytes()).map_err(|_| Rejection::InvalidPart)?);
    }
    let etag = format!("{}-{}", HEX.encode(&md5.finalize()), parts.len());
    let token = Some(upload.1.to_string());
    let object = Object { etag: etag.clone(), modified_ms: now_ms(), token, ..Object::default() };
    server.store.execute(Command::Complete(upload, parts, object, call.condition()?)).await?;
    let location = call.absolute_url(call.head.uri.path(), server.is_tls);
    let fields = bucket_and_key_elements(call)
        .into_iter()
        .chain([element("Location", location), xml::etag_element(&etag)]);
    Ok(fields.collect::<Xml>().into_response("CompleteMultipartUploadResult"))
}

pub(super) async fn abort_upload(server: &Server, call: &S3Request<'_>) -> Reply {
    server.store.execute(Command::Abort(parse_upload_key(call)?)).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
