//! Uploads from HTML forms (`PostObject`). A form that matches its signed policy is converted to
//! the equivalent `PutObject`, which is authorized and executed like any other.

mod policy;
mod reader;

use std::collections::BTreeMap;
use std::time::Duration;

use axum::body::Body;
use axum::http::header::{ETAG, LOCATION};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, Request, StatusCode, Uri};
use axum::response::Response;
use percent_encoding::utf8_percent_encode;
use tokio::time::timeout;

use self::policy::PostPolicy;
use super::auth::{RESERVED, RESERVED_IN_PATH, SignedPayload};
use super::error::Error;
use super::operation::Operation;
use super::payload::Payload;
use super::request::{KEY_BYTES_MAX, S3Request, STORED_HEADERS};
use super::xml::{Xml, element};
use super::{Reply, Server, execute};

/// How long a client may take for the fields before the file. The request then fails.
const FIELDS_TIMEOUT: Duration = Duration::from_secs(60);

/// The text fields of a form, by their names in lower case.
pub(super) type Fields = BTreeMap<String, String>;

pub(super) fn is_form(call: &S3Request<'_>) -> bool {
    call.head.method == Method::POST
        && !call.bucket.is_empty()
        && call.key.is_empty()
        && call.subresource().is_empty()
        && call.check_supported().is_ok()
}

pub(super) async fn handle_upload(server: &Server, call: &S3Request<'_>, body: Body) -> Reply {
    server.credentials.check_host(call)?;
    let form = timeout(
        FIELDS_TIMEOUT,
        reader::read_fields(call.header("content-type").unwrap_or(""), body),
    );
    let (mut fields, file) = form.await.map_err(|_| Error::timeout())??;
    let caller = server.credentials.verify_form(&fields)?;
    let policy = PostPolicy::parse(fields.get("policy").map_or("", String::as_str))?;
    if file.name.len() > KEY_BYTES_MAX {
        return Err(Error::invalid_argument("A file name can have at most 1,024 bytes"));
    }
    for value in fields.values_mut() {
        *value = value.replace("${filename}", &file.name);
    }
    if fields.insert("bucket".to_owned(), call.bucket.clone()).is_some_and(|it| it != call.bucket) {
        return Err(Error::invalid_argument("The field bucket differs from the bucket in the URL"));
    }
    let key = fields.get("key").filter(|key| !key.is_empty());
    let key = key.ok_or_else(|| Error::invalid_argument("A form needs a key before its file"))?;
    policy.check(&fields)?;

    let (head, redirect) = (build_put_request(&call.bucket, key, &fields)?, redirect_url(&fields)?);
    let put = &S3Request::parse(&head)?;
    put.check_supported()?;
    let payload = Payload::new(put, SignedPayload::NONE, file.into_body(policy.sizes))?;
    let stored = execute(server, caller, Operation::PutObject, put, payload).await?;
    let location = call.absolute_url(head.uri.path(), server.is_tls);
    Ok(build_response(put, location, stored, redirect, fields.get("success_action_status")))
}

/// Returns the head of the `PutObject` request that a form stands for.
fn build_put_request(bucket: &str, key: &str, fields: &Fields) -> Result<Parts, Error> {
    if key.len() > KEY_BYTES_MAX {
        return Err(Error::key_too_long());
    }
    let path = format!("/{bucket}/{key}");
    let mut request = Request::put(utf8_percent_encode(&path, RESERVED_IN_PATH).to_string());
    for (name, value) in fields {
        let header = match name.as_str() {
            "acl" => "x-amz-acl",
            "tagging" => "x-amz-tagging",
            "content-md5" => name,
            name if STORED_HEADERS.contains(&name) || name.starts_with("x-amz-") => name,
            _ => continue,
        };
        request = request.header(header, value.as_bytes());
    }
    let request = request.body(());
    let request =
        request.map_err(|_| Error::invalid_argument("A field is not a valid HTTP header"))?;
    Ok(request.into_parts().0)
}

/// Returns the URL to which the browser goes after the upload, if the form has one.
fn redirect_url(fields: &Fields) -> Result<Option<&str>, Error> {
    let url = fields.get("success_action_redirect").or_else(|| fields.get("redirect"));
    let Some(url) = url.filter(|url| !url.is_empty()) else { return Ok(None) };
    let is_http = |uri: Uri| matches!(uri.scheme_str(), Some("http" | "https"));
    match url.parse().is_ok_and(is_http) && HeaderValue::from_str(url).is_ok() {
        true => Ok(Some(url)),
        false => {
            Err(Error::invalid_argument("success_action_redirect must be an http or https URL"))
        }
    }
}

/// Converts the response to `PutObject` into the one that the form asks for.
fn build_response(
    put: &S3Request<'_>,
    mut location: String,
    mut response: Response,
    redirect: Option<&str>,
    status: Option<&String>,
) -> Response {
    let etag = response.headers().get(ETAG).and_then(|etag| etag.to_str().ok());
    let etag = etag.unwrap_or_default().to_owned();
    *response.status_mut() = match (redirect, status.map(String::as_str)) {
        (Some(url), _) => {
            let (url, fragment) = url.split_at(url.find('#').unwrap_or(url.len()));
            let separator = if url.contains('?') { '&' } else { '?' };
            let [bucket, key, etag] =
                [&put.bucket, &put.key, &etag].map(|text| utf8_percent_encode(text, RESERVED));
            location = format!("{url}{separator}bucket={bucket}&key={key}&etag={etag}{fragment}");
            StatusCode::SEE_OTHER
        }
        (None, Some("201")) => {
            let fields = [
                element("Location", &location),
                element("Bucket", &put.bucket),
                element("Key", &put.key),
                element("ETag", &etag),
            ];
            let headers = std::mem::take(response.headers_mut());
            response = Xml::from_iter(fields).into_response_without_namespace("PostResponse");
            response.headers_mut().extend(headers);
            StatusCode::CREATED
        }
        (None, Some("200")) => StatusCode::OK,
        (None, _) => StatusCode::NO_CONTENT,
    };
    response.headers_mut().extend(HeaderValue::try_from(location).ok().map(|it| (LOCATION, it)));
    response
}
