//! Serves the workload's requests with a store, as the S3 server does.

use std::sync::Arc;

use serde_json::{Value, json};
use squall_node::{Refusal, code};
use squall_shards::index::{Command, Condition, Listing, Object, Query, Rejection, Response};
use squall_shards::{Bytes, Error, Store};
use squall_stdio::Json;
use squall_workload::rules::Rules;

use super::rules::ATOMIC_CONDITIONS;

const BUCKET: &str = "files";

pub(super) async fn serve(store: Arc<Store>, rules: Rules, request: Json) -> Result<Json, Refusal> {
    let refusal = |code, text: &str| Refusal { code, text: text.to_owned() };
    let Some(key) = request["key"].as_u64().map(|key| format!("{key}.txt")) else {
        return Err(refusal(code::NOT_SUPPORTED, "expected a request with an integer key"));
    };
    let mut result = execute(&store, rules, &request, &key).await;
    if result == Err(Error::Rejected(Rejection::NoSuchBucket)) {
        // If this fails, so does the second attempt.
        store.execute(Command::CreateBucket(BUCKET.to_owned(), 0)).await.ok();
        result = execute(&store, rules, &request, &key).await;
    }
    let mut response = result.map_err(|error| match error {
        Error::Rejected(Rejection::PreconditionFailed | Rejection::NoSuchKey) => {
            refusal(code::PRECONDITION_FAILED, "the file has another tag")
        }
        Error::Damaged => refusal(code::ABORT, "too many of the file's shards are damaged"),
        Error::Unknown(why) => refusal(code::TIMEOUT, &why),
        Error::Unavailable(why) => refusal(code::TEMPORARILY_UNAVAILABLE, &why),
        other => refusal(code::TEMPORARILY_UNAVAILABLE, &format!("{other:?}")),
    })?;
    response["type"] = format!("{}_ok", request.kind()).into();
    Ok(Json(response))
}

async fn execute(
    store: &Arc<Store>,
    rules: Rules,
    request: &Json,
    key: &str,
) -> Result<Value, Error> {
    match request.kind() {
        "read" => return Ok(json!({ "data": read(store, key).await? })),
        "list" => return Ok(json!({ "tag": read_tag(store, key).await? })),
        "write" => write(store, request, key, Condition::None).await?,
        "cas" if !rules.is_enabled(&ATOMIC_CONDITIONS) => {
            match request["from"] == json!(read_tag(store, key).await?) {
                true => write(store, request, key, Condition::None).await?,
                false => return Err(Error::Rejected(Rejection::PreconditionFailed)),
            }
        }
        "cas" => {
            let from = request["from"].as_u64().map(|tag| Condition::Matches(tag.to_string()));
            write(store, request, key, from.unwrap_or(Condition::Absent)).await?
        }
        "delete" => {
            store
                .execute(Command::Delete(BUCKET.to_owned(), vec![key.to_owned()], Condition::None))
                .await?
        }
        _ => return Err(Error::Unavailable("unknown type".to_owned())),
    };
    Ok(json!({}))
}

async fn read_tag(store: &Store, key: &str) -> Result<Option<u64>, Error> {
    let listing =
        Listing { bucket: BUCKET.into(), prefix: key.into(), limit: 1, ..Listing::default() };
    let Response::Page(files, _) = store.query(Query::List(listing)).await? else {
        return Err(Error::unexpected());
    };
    Ok(files.first().and_then(|file| file.etag.parse().ok()))
}

async fn read(store: &Arc<Store>, key: &str) -> Result<Option<String>, Error> {
    let (object, layouts) = match store.query(Query::Object(format!("{BUCKET}/{key}"))).await {
        Ok(Response::Object(object, layouts)) => (object, layouts),
        Err(Error::Rejected(Rejection::NoSuchKey)) => return Ok(None),
        other => return Err(other.err().unwrap_or_else(Error::unexpected)),
    };
    let (mut download, mut data) = (store.download(&object, layouts, 0..object.size()), Vec::new());
    while let Some(piece) = download.next().await? {
        data.extend(piece);
    }
    Ok(Some(String::from_utf8_lossy(&data).into_owned()))
}

async fn write(
    store: &Arc<Store>,
    request: &Json,
    key: &str,
    condition: Condition,
) -> Result<Response, Error> {
    let (mut upload, data) = (store.upload().await?, request["data"].as_str().unwrap_or_default());
    for extent in data.as_bytes().chunks(store.config().extent_bytes as usize) {
        upload.push(Bytes::copy_from_slice(extent)).await?;
    }
    let written = upload.finish().await?;
    let content = written.content(Object { etag: request["tag"].to_string(), ..Object::default() });
    store.execute(Command::Put(format!("{BUCKET}/{key}"), content, condition)).await
}
