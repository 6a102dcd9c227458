//! S3's errors.

use std::fmt;

use axum::http::StatusCode;
use axum::response::Response;
use squall_shards::index::Rejection;

use super::xml::{Xml, element};

#[derive(Clone, Debug)]
pub(super) struct Error {
    status: u16,
    code: &'static str,
    message: String,
}

impl Error {
    pub(super) fn new(status: u16, code: &'static str, message: impl Into<String>) -> Self {
        Self { status, code, message: message.into() }
    }

    pub(super) fn invalid_argument(message: impl Into<String>) -> Self {
        Self::new(400, "InvalidArgument", message)
    }

    pub(super) fn invalid_request(message: impl Into<String>) -> Self {
        Self::new(400, "InvalidRequest", message)
    }

    pub(super) fn access_denied(message: impl Into<String>) -> Self {
        Self::new(403, "AccessDenied", message)
    }

    pub(super) fn missing_signature() -> Self {
        Self::access_denied("The request is not signed")
    }

    pub(super) fn key_too_long() -> Self {
        Self::new(400, "KeyTooLongError", "A key can have at most 1,024 bytes")
    }

    pub(super) fn timeout() -> Self {
        Self::new(400, "RequestTimeout", "The body did not arrive in time")
    }

    pub(super) fn not_implemented(what: &str) -> Self {
        Self::new(501, "NotImplemented", format!("{what} is not implemented"))
    }

    pub(super) fn signature_mismatch() -> Self {
        Self::new(403, "SignatureDoesNotMatch", "The signature is wrong; check the secret key")
    }

    pub(super) fn incomplete_body() -> Self {
        Self::new(400, "IncompleteBody", "The body does not have the declared length")
    }

    pub(super) fn unexpected() -> Self {
        squall_shards::Error::unexpected().into()
    }

    pub(super) fn into_response_for(self, path: &str) -> Response {
        let fields = [("Code", self.code), ("Message", &self.message), ("Resource", path)];
        let fields: Xml = fields.into_iter().map(|(name, text)| element(name, text)).collect();
        let mut response = fields.into_response_without_namespace("Error");
        *response.status_mut() =
            StatusCode::from_u16(self.status).unwrap_or(StatusCode::BAD_REQUEST);
        response
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.code, self.message)
    }
}

impl std::error::Error for Error {}

/// Converts the error of a body. That of a form's file wraps an S3 error.
impl From<axum::Error> for Error {
    fn from(error: axum::Error) -> Self {
        let first: &(dyn std::error::Error + 'static) = &error;
        let mut causes = std::iter::successors(Some(first), |cause| cause.source());
        causes.find_map(|cause| cause.downcast_ref().cloned()).unwrap_or_else(Self::incomplete_body)
    }
}

impl From<Rejection> for Error {
    fn from(rejection: Rejection) -> Self {
        let (status, code, message) = match rejection {
            Rejection::NoSuchBucket => (404, "NoSuchBucket", "The bucket does not exist"),
            Rejection::NoSuchKey => (404, "NoSuchKey", "The key does not exist"),
            Rejection::NoSuchUpload => (404, "NoSuchUpload", "The upload does not exist"),
            Rejection::BucketExists => {
                (409, "BucketAlreadyOwnedByYou", "The bucket exists already")
            }
            Rejection::BucketNotEmpty => {
                (409, "BucketNotEmpty", "The bucket has files or unfinished uploads")
            }
            Rejection::TooManyBuckets => (400, "TooManyBuckets", "There are too many buckets"),
            Rejection::PreconditionFailed => {
                (412, "PreconditionFailed", "A precondition does not hold")
            }
            Rejection::InvalidPart => {
                (400, "InvalidPart", "A part does not exist, or has another ETag")
            }
            Rejection::PartTooSmall => {
                (400, "EntityTooSmall", "Every part but the last needs at least 5 MiB")
            }
            Rejection::Closed => {
                (503, "ServiceUnavailable", "The write was interrupted; try again")
            }
        };
        Self::new(status, code, message)
    }
}

impl From<squall_shards::Error> for Error {
    fn from(error: squall_shards::Error) -> Self {
        use squall_shards::Error as Store;
        match error {
            Store::Rejected(rejection) => rejection.into(),
            Store::Unavailable(why) => {
                Self::new(503, "ServiceUnavailable", format!("Nothing was changed: {why}"))
            }
            Store::Unknown(why) => {
                Self::new(503, "ServiceUnavailable", format!("The outcome is unknown: {why}"))
            }
            Store::Full => Self::new(
                507,
                "InsufficientStorage",
                "Too few members have free space. Each file needs it on two members, so add two \
                 members or delete files",
            ),
            Store::Damaged => Self::new(
                500,
                "InternalError",
                "Too many of the file's shards are missing or corrupt",
            ),
        }
    }
}
