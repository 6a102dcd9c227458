//! Operations on buckets.

use axum::http::StatusCode;
use axum::response::IntoResponse;
use squall_shards::index::{BUCKETS_MAX, Command, Entry, Listing, Query, Response};

use super::access::Caller;
use super::error::Error;
use super::payload::Payload;
use super::request::{S3Request, now_ms};
use super::xml::{self, Xml, element};
use super::{Reply, Server};

pub(super) async fn list_page(server: &Server, query: Query) -> Result<(Vec<Entry>, bool), Error> {
    match server.store.query(query).await? {
        Response::Page(entries, is_truncated) => Ok((entries, is_truncated)),
        _ => Err(Error::unexpected()),
    }
}

pub(super) async fn check_bucket_exists(server: &Server, bucket: &str) -> Result<(), Error> {
    list_page(server, Query::List(Listing { bucket: bucket.to_owned(), ..Listing::default() }))
        .await
        .map(drop)
}

/// Every bucket counts as being in any region, so `bucket-region` selects them all.
pub(super) async fn list_buckets(
    server: &Server,
    call: &S3Request<'_>,
    caller: Caller<'_>,
) -> Reply {
    let [prefix, after] = ["prefix", "continuation-token"].map(|name| call.parameter(name));
    let limit = call.numeric_parameter("max-buckets")?.unwrap_or(BUCKETS_MAX);
    if !(1..=BUCKETS_MAX).contains(&limit) {
        return Err(Error::invalid_argument("max-buckets must be 1 to 10,000"));
    }
    let (mut found, _) = list_page(server, Query::Buckets).await?;
    found.retain(|bucket| caller.may_read(&bucket.key));
    found.retain(|it| it.key.starts_with(prefix.unwrap_or_default()) && Some(&*it.key) > after);
    let next = (found.len() > limit).then(|| element("ContinuationToken", &found[limit - 1].key));
    let bucket = |it: Entry| {
        Xml::from_iter([element("Name", it.key), xml::time_element("CreationDate", it.time_ms)])
            .wrap_in("Bucket")
    };
    let buckets: Xml = found.into_iter().take(limit).map(bucket).collect();
    let fields = [xml::owner_element("Owner"), buckets.wrap_in("Buckets")].into_iter();
    let fields = fields.chain(next).chain(prefix.map(|prefix| element("Prefix", prefix)));
    Ok(fields.collect::<Xml>().into_response("ListAllMyBucketsResult"))
}

pub(super) fn is_valid_name(name: &str) -> bool {
    let (name, is_plain) = (name.as_bytes(), |b: &u8| b.is_ascii_lowercase() || b.is_ascii_digit());
    (3..=63).contains(&name.len())
        && name.iter().all(|b| is_plain(b) || b".-".contains(b))
        && name.first().into_iter().chain(name.last()).all(is_plain)
}

pub(super) async fn create_bucket(
    server: &Server,
    call: &S3Request<'_>,
    payload: Payload<'_>,
) -> Reply {
    if !is_valid_name(&call.bucket) {
        let rule = "A bucket's name has 3 to 63 lower-case letters, digits, dots and hyphens, and \
                    starts and ends with a letter or a digit";
        return Err(Error::new(400, "InvalidBucketName", rule));
    }
    // The body can name a region, and any is fine.
    payload.read_text().await?;
    server.store.execute(Command::CreateBucket(call.bucket.clone(), now_ms())).await?;
    Ok([("location", format!("/{}", call.bucket))].into_response())
}

pub(super) async fn delete_bucket(server: &Server, call: &S3Request<'_>) -> Reply {
    server.store.execute(Command::DeleteBucket(call.bucket.clone())).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Empty settings mean the default region, and that versioning has never been enabled.
pub(super) async fn get_subresource(
    server: &Server,
    call: &S3Request<'_>,
    resource: &str,
) -> Reply {
    check_bucket_exists(server, &call.bucket).await?;
    Ok(match resource {
        "location" => Xml::default().into_response("LocationConstraint"),
        "versioning" => Xml::default().into_response("VersioningConfiguration"),
        _ => StatusCode::OK.into_response(),
    })
}
