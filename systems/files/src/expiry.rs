//! Aborts the multipart uploads that have outlived their bucket's lifecycle rules.

use squall_shards::index::{
    Command, Entry, Listing, PAGE_MAX, Query, Rejection, Response, Setting,
};
use squall_shards::{Error, Store};

use crate::s3::{Lifecycle, now_ms};

/// Visits every bucket that has lifecycle rules.
pub(crate) async fn abort_expired_uploads(store: &Store) -> Result<(), Error> {
    // After this read, the leader's replica has every committed setting.
    store.query(Query::Layouts(Vec::new())).await?;
    for bucket in store.buckets_with_setting(Setting::Lifecycle).await {
        match abort_in_bucket(store, &bucket).await {
            Ok(()) | Err(Error::Rejected(Rejection::NoSuchBucket)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

async fn abort_in_bucket(store: &Store, bucket: &str) -> Result<(), Error> {
    let mut last = Entry::default();
    loop {
        // The rules are read for each page, so that their removal stops a long pass.
        let document = store.setting(bucket, Setting::Lifecycle).await?;
        let Some(rules) = document.and_then(|text| Lifecycle::parse_stored(&text)) else {
            return Ok(());
        };
        let listing = Listing {
            bucket: bucket.to_owned(),
            after: last.key.clone(),
            limit: PAGE_MAX,
            ..Listing::default()
        };
        let Response::Page(uploads, is_truncated) =
            store.query(Query::Uploads(listing, last.number)).await?
        else {
            return Err(Error::unexpected());
        };
        for upload in uploads {
            if rules.has_expired(&upload.key, now_ms().saturating_sub(upload.time_ms)) {
                let path = format!("{bucket}/{}", upload.key);
                match store.execute(Command::Abort((path, upload.number))).await {
                    Ok(_) | Err(Error::Rejected(Rejection::NoSuchUpload)) => {}
                    Err(error) => return Err(error),
                }
            }
            last = upload;
        }
        if !is_truncated {
            return Ok(());
        }
    }
}
