//! Reads the settings of buckets.

use super::{Error, Store};
use crate::index::{Response, Setting, settings};

impl Store {
    /// Returns the document of a bucket's setting, or `None` if the setting or the bucket does not
    /// exist. The read is linearizable.
    ///
    /// # Errors
    /// Fails if the index is unavailable.
    pub async fn setting(&self, bucket: &str, setting: Setting) -> Result<Option<String>, Error> {
        // With a slash, the setting's path would be that of a file.
        if bucket.contains('/') {
            return Ok(None);
        }
        match self.query(setting.to_query(bucket)).await {
            Ok(Response::Object(object, _)) => {
                Ok(settings::extract_document(&object).map(str::to_owned))
            }
            Ok(_) => Err(Error::unexpected()),
            Err(Error::Rejected(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns the document of a bucket's setting in this member's replica, which may be stale.
    pub async fn local_setting(&self, bucket: &str, setting: Setting) -> Option<String> {
        self.host.snapshot().await?.setting(bucket, setting).map(str::to_owned)
    }

    /// Returns the buckets that have a setting in this member's replica, which may be stale.
    pub async fn buckets_with_setting(&self, setting: Setting) -> Vec<String> {
        let index = self.host.snapshot().await.unwrap_or_default();
        let names = index.buckets().map(|(name, _)| name);
        names.filter(|name| index.setting(name, setting).is_some()).cloned().collect()
    }
}
