//! The operations that put, get and delete a bucket's CORS rules, policy and lifecycle rules.

use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use squall_shards::index::Setting;

use super::bucket_policy::BucketPolicy;
use super::cors::Cors;
use super::error::Error;
use super::lifecycle::Lifecycle;
use super::payload::Payload;
use super::request::S3Request;
use super::{Reply, Server, buckets};

/// Maximum sizes of the documents. Larger ones are rejected.
const RULES_BYTES_MAX: usize = 64 << 10;
const POLICY_BYTES_MAX: usize = 20 << 10;

/// Describes one setting.
#[derive(Debug)]
pub(super) struct SettingDescriptor {
    /// The query parameter that selects it.
    pub(super) subresource: &'static str,
    setting: Setting,
    content_type: &'static str,
    bytes_max: usize,
    /// The error code if it is not set.
    missing: &'static str,
    /// The status after it has been set.
    stored: StatusCode,
    /// Checks a document for a bucket.
    validate: fn(&str, &str) -> Result<(), Error>,
}

pub(super) static ALL: [SettingDescriptor; 3] = [
    SettingDescriptor {
        subresource: "cors",
        setting: Setting::Cors,
        content_type: "application/xml",
        bytes_max: RULES_BYTES_MAX,
        missing: "NoSuchCORSConfiguration",
        stored: StatusCode::OK,
        validate: |text, _| Cors::parse(text).map(drop),
    },
    SettingDescriptor {
        subresource: "lifecycle",
        setting: Setting::Lifecycle,
        content_type: "application/xml",
        bytes_max: RULES_BYTES_MAX,
        missing: "NoSuchLifecycleConfiguration",
        stored: StatusCode::OK,
        validate: |text, _| Lifecycle::parse(text).map(drop),
    },
    SettingDescriptor {
        subresource: "policy",
        setting: Setting::Policy,
        content_type: "application/json",
        bytes_max: POLICY_BYTES_MAX,
        missing: "NoSuchBucketPolicy",
        stored: StatusCode::NO_CONTENT,
        validate: |text, bucket| BucketPolicy::parse(text, bucket).map(drop),
    },
];

impl SettingDescriptor {
    pub(super) async fn get(&self, server: &Server, call: &S3Request<'_>) -> Reply {
        let Some(document) = server.store.setting(&call.bucket, self.setting).await? else {
            buckets::check_bucket_exists(server, &call.bucket).await?;
            let text = format!("The bucket has no {} setting", self.subresource);
            return Err(Error::new(404, self.missing, text));
        };
        Ok(([(CONTENT_TYPE, self.content_type)], document).into_response())
    }

    pub(super) async fn put(
        &self,
        server: &Server,
        call: &S3Request<'_>,
        payload: Payload<'_>,
    ) -> Reply {
        let document = payload.read_text_up_to(self.bytes_max).await?;
        (self.validate)(&document, &call.bucket)?;
        buckets::check_bucket_exists(server, &call.bucket).await?;
        server.store.execute(self.setting.to_put_command(&call.bucket, document)).await?;
        Ok(self.stored.into_response())
    }

    pub(super) async fn delete(&self, server: &Server, call: &S3Request<'_>) -> Reply {
        buckets::check_bucket_exists(server, &call.bucket).await?;
        server.store.execute(self.setting.to_delete_command(&call.bucket)).await?;
        Ok(StatusCode::NO_CONTENT.into_response())
    }
}
