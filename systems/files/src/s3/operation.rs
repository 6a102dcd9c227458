//! Identifies a request's operation by its method, path and query.

use super::error::Error;
use super::request::S3Request;
use super::settings::{self, SettingDescriptor};

/// The supported operations, mostly with S3's names.
#[derive(Clone, Copy, Debug)]
pub(super) enum Operation {
    ListBuckets,
    CreateBucket,
    DeleteBucket,
    /// `HeadBucket`, `GetBucketLocation` or `GetBucketVersioning`, by its subresource.
    DescribeBucket(&'static str),
    GetSetting(&'static SettingDescriptor),
    PutSetting(&'static SettingDescriptor),
    DeleteSetting(&'static SettingDescriptor),
    ListObjects,
    ListObjectVersions,
    ListMultipartUploads,
    DeleteObjects,
    /// Includes `HeadObject`.
    GetObject,
    GetObjectTagging,
    PutObject,
    CopyObject,
    DeleteObject,
    CreateMultipartUpload,
    UploadPart,
    UploadPartCopy,
    ListParts,
    CompleteMultipartUpload,
    AbortMultipartUpload,
    /// The routes below `/_squall/`.
    Status,
    Scrub,
    Demo,
}

/// Returns whether a parameter looks like one that selects an operation or a version: `?acl` does,
/// but `?v=2` and `?1735689600` do not.
fn is_subresource_parameter((name, value): &(String, String)) -> bool {
    let is_word = name.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'-');
    is_word && value.is_empty() || name == "versionId"
}

impl Operation {
    /// Identifies a signed request. Fails if it asks for anything that is not implemented.
    pub(super) fn from_signed(call: &S3Request<'_>) -> Result<Self, Error> {
        call.check_supported()?;
        let (method, resource) = (call.head.method.as_str(), call.subresource());
        let is_copy = call.amz_header("x-amz-copy-source").is_some();
        if call.key.is_empty() {
            let operation = Self::from_bucket_request(method, &call.bucket, resource);
            return operation.ok_or_else(|| Error::not_implemented("This operation"));
        }
        Ok(match (method, resource) {
            ("GET" | "HEAD", "") => Self::GetObject,
            ("GET", "tagging") => Self::GetObjectTagging,
            ("PUT", "") if call.parameter("partNumber").is_some() => {
                return Err(Error::invalid_argument("partNumber needs an uploadId"));
            }
            ("PUT", "") if is_copy => Self::CopyObject,
            ("PUT", "") => Self::PutObject,
            ("DELETE", "") => Self::DeleteObject,
            ("POST", "uploads") => Self::CreateMultipartUpload,
            ("PUT", "uploadId") if is_copy => Self::UploadPartCopy,
            ("PUT", "uploadId") => Self::UploadPart,
            ("GET", "uploadId") => Self::ListParts,
            ("POST", "uploadId") => Self::CompleteMultipartUpload,
            ("DELETE", "uploadId") => Self::AbortMultipartUpload,
            _ => return Err(Error::not_implemented("This operation")),
        })
    }

    /// Identifies an unsigned request. A read ignores unknown parameters, because web pages add
    /// them to bypass caches.
    pub(super) fn from_anonymous(call: &S3Request<'_>) -> Result<Self, Error> {
        let is_read = matches!(call.head.method.as_str(), "GET" | "HEAD")
            && !call.key.is_empty()
            && call.subresource().is_empty()
            && !call.query.iter().any(is_subresource_parameter);
        if is_read {
            Ok(Self::GetObject)
        } else {
            Self::from_signed(call).map_err(|_| Error::missing_signature())
        }
    }

    fn from_bucket_request(method: &str, bucket: &str, resource: &'static str) -> Option<Self> {
        if bucket.is_empty() {
            return (method == "GET" && resource.is_empty()).then_some(Self::ListBuckets);
        }
        let setting = settings::ALL.iter().find(|setting| setting.subresource == resource);
        Some(match (method, resource) {
            ("PUT", "") => Self::CreateBucket,
            ("DELETE", "") => Self::DeleteBucket,
            ("HEAD", "") | ("GET", "location" | "versioning") => Self::DescribeBucket(resource),
            ("GET", "") => Self::ListObjects,
            ("GET", "versions") => Self::ListObjectVersions,
            ("GET", "uploads") => Self::ListMultipartUploads,
            ("POST", "delete") => Self::DeleteObjects,
            ("GET", _) => Self::GetSetting(setting?),
            ("PUT", _) => Self::PutSetting(setting?),
            ("DELETE", _) => Self::DeleteSetting(setting?),
            _ => return None,
        })
    }
}
