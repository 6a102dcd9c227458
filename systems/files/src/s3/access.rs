//! Authorization. Every operation passes through [`authorize`] before it runs, and is denied unless
//! the caller's key or the bucket's policy allows it.

use std::collections::BTreeSet;

use squall_shards::index::Setting;

use super::Server;
use super::bucket_policy::BucketPolicy;
use super::error::Error;
use super::operation::Operation;
use super::request::S3Request;

/// The permissions of an access key.
#[derive(Clone, Debug)]
pub(super) struct Grant {
    pub(super) may_write: bool,
    /// `None` stands for all buckets, and for the cluster itself.
    pub(super) buckets: Option<BTreeSet<String>>,
}

pub(super) static FULL_ACCESS: Grant = Grant { may_write: true, buckets: None };

/// The authenticated sender of a request.
#[derive(Clone, Copy, Debug)]
pub(super) enum Caller<'g> {
    Anonymous,
    Key(&'g Grant),
}

impl Caller<'_> {
    pub(super) fn may_read(self, bucket: &str) -> bool {
        let Self::Key(grant) = self else { return false };
        grant.buckets.as_ref().is_none_or(|buckets| buckets.contains(bucket))
    }

    fn may_write(self, bucket: &str) -> bool {
        self.may_read(bucket) && matches!(self, Self::Key(Grant { may_write: true, .. }))
    }
}

/// The match has no wildcard arm, so a new operation does not compile until it has a rule.
pub(super) async fn authorize(
    server: &Server,
    caller: Caller<'_>,
    operation: Operation,
    call: &S3Request<'_>,
) -> Result<(), Error> {
    let bucket = call.bucket.as_str();
    let is_allowed = match operation {
        // The response lists only the buckets that the key may read.
        Operation::ListBuckets => matches!(caller, Caller::Key(_)),
        Operation::GetObject => {
            // Overrides would let a link serve any public file as a web page, for example.
            let overrides = call.query.iter().any(|(name, _)| name.starts_with("response-"));
            if overrides && matches!(caller, Caller::Anonymous) {
                return Err(Error::invalid_request(
                    "Anonymous requests cannot use response- parameters",
                ));
            }
            can_read_object(server, caller, bucket, &call.key).await?
        }
        Operation::DescribeBucket(_)
        | Operation::GetSetting(_)
        | Operation::ListObjects
        | Operation::ListObjectVersions
        | Operation::ListMultipartUploads
        | Operation::GetObjectTagging
        | Operation::ListParts => caller.may_read(bucket),
        Operation::CreateBucket
        | Operation::DeleteBucket
        | Operation::PutSetting(_)
        | Operation::DeleteSetting(_)
        | Operation::DeleteObjects
        | Operation::PutObject
        | Operation::DeleteObject
        | Operation::CreateMultipartUpload
        | Operation::UploadPart
        | Operation::CompleteMultipartUpload
        | Operation::AbortMultipartUpload => caller.may_write(bucket),
        Operation::CopyObject | Operation::UploadPartCopy => {
            caller.may_write(bucket) && {
                let (bucket, key) = call.copy_source()?;
                can_read_object(server, caller, &bucket, &key).await?
            }
        }
        // The status names the lost files of all buckets.
        Operation::Status => matches!(caller, Caller::Key(Grant { buckets: None, .. })),
        Operation::Scrub | Operation::Demo => {
            matches!(caller, Caller::Key(Grant { may_write: true, buckets: None }))
        }
    };
    match caller {
        _ if is_allowed => Ok(()),
        Caller::Anonymous => Err(Error::missing_signature()),
        Caller::Key(_) => Err(Error::access_denied("The access key is not allowed to do this")),
    }
}

async fn can_read_object(
    server: &Server,
    caller: Caller<'_>,
    bucket: &str,
    key: &str,
) -> Result<bool, Error> {
    if caller.may_read(bucket) {
        return Ok(true);
    }
    let policy = server.store.setting(bucket, Setting::Policy).await?;
    Ok(policy.is_some_and(|it| BucketPolicy::parse(&it, bucket).is_ok_and(|it| it.is_public(key))))
}
