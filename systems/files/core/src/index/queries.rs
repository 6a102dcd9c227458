//! Answers queries. The cost of each depends on its result, not on the size of the index. Scans of
//! the whole index run on a copy, outside the member's own thread.

use squall_collections::SortedSet;

use super::commands::blob_extents;
use super::settings::is_setting;
use super::{Entry, Index, Listing, Object, PAGE_MAX, Query, Rejection, Response};
use crate::{ExtentId, Layout, ShardName};

/// The number of layouts that come with a file. Most reads then need no second query.
const INLINE_LAYOUTS: usize = 8;

/// Returns the first string after all those that start with `prefix`, which contains a slash.
fn prefix_successor(prefix: &str) -> String {
    let mut text = prefix.trim_end_matches(char::MAX).to_owned();
    let next = text.pop().and_then(|last| (last..=char::MAX).nth(1));
    text.extend(next);
    text
}

impl Index {
    pub(crate) fn execute_query(&self, query: &Query) -> Result<Response, Rejection> {
        Ok(match query {
            Query::Buckets => {
                let entry = |(key, time_ms): &(String, u64)| Entry {
                    key: key.clone(),
                    time_ms: *time_ms,
                    ..Entry::default()
                };
                Response::Page(self.buckets.iter().map(entry).collect(), false)
            }
            Query::Object(path) if is_setting(path) => self.query_setting(path)?,
            Query::Object(path) => {
                self.check_bucket(path)?;
                let (_, object) = self.objects.get(path.as_str()).ok_or(Rejection::NoSuchKey)?;
                let layouts = self.layouts(blob_extents(&object.blobs).take(INLINE_LAYOUTS));
                Response::Object(Object::clone(object), layouts)
            }
            Query::List(listing) => self.list_page(listing, false, &|start| {
                Box::new(self.objects.range_from(start.as_str()).map(|(path, file)| Entry {
                    key: path.to_string(),
                    is_prefix: false,
                    number: file.size(),
                    etag: file.etag.clone(),
                    time_ms: file.modified_ms,
                }))
            })?,
            Query::Uploads(listing, after) => self.list_page(listing, true, &|start| {
                let last = format!("{}/{}", listing.bucket, listing.after);
                let start = (start, 0).max((last, after.saturating_add(1)));
                Box::new(self.uploads.range_from(&start).map(|((path, id), upload)| Entry {
                    key: path.clone(),
                    number: *id,
                    time_ms: upload.begun_ms,
                    ..Entry::default()
                }))
            })?,
            Query::Parts(upload, after) => {
                self.uploads.get(upload).ok_or(Rejection::NoSuchUpload)?;
                let parts = self.parts.range_from(&(upload.1, after.saturating_add(1)));
                let parts = parts.take_while(|(key, _)| key.0 == upload.1).take(PAGE_MAX + 1);
                Response::Parts(parts.map(|(key, part)| (key.1, Object::clone(part))).collect())
            }
            Query::Layouts(extents) => Response::Layouts(self.layouts(extents.iter().copied())),
            Query::Extents(first) => {
                Response::Layouts(self.extents.range_from(first).take(PAGE_MAX).cloned().collect())
            }
            Query::Garbage(member, names) => {
                let names = names.iter().filter(|name| self.is_garbage(*member, **name));
                Response::Shards(names.copied().collect())
            }
        })
    }

    pub(crate) fn extents(&self) -> impl Iterator<Item = &(ExtentId, Layout)> {
        self.extents.iter()
    }

    pub(crate) fn has_extent(&self, extent: ExtentId) -> bool {
        self.extents.get(&extent).is_some()
    }

    pub(crate) fn buckets(&self) -> impl Iterator<Item = &(String, u64)> {
        self.buckets.iter()
    }

    pub(crate) fn objects(&self) -> impl Iterator<Item = (&str, &Object)> {
        self.objects.iter().map(|(path, object)| (&**path, &**object))
    }

    /// Returns the layouts of all extents of a file, in order.
    pub(crate) fn object_layouts(&self, object: &Object) -> Vec<(ExtentId, Layout)> {
        self.layouts(blob_extents(&object.blobs))
    }

    /// Returns the paths of the files and multipart uploads that contain any of these extents.
    pub(crate) fn paths_containing(&self, extents: &SortedSet<ExtentId>) -> Vec<String> {
        if extents.is_empty() {
            return Vec::new();
        }
        let writes: SortedSet<_> = extents.iter().map(|extent| extent.0).collect();
        let has_any = |object: &Object| object.blobs.iter().any(|it| writes.contains(&it.write));
        let files = self.objects().filter(|(_, file)| has_any(file)).map(|(path, _)| path.into());
        let parts = self.parts.iter().filter(|(_, part)| has_any(part));
        let ids: SortedSet<_> = parts.map(|((id, _), _)| *id).collect();
        let uploads = self.uploads.iter().filter(|((_, id), _)| ids.contains(id));
        files.chain(uploads.map(|((path, _), _)| format!("{path} (unfinished upload)"))).collect()
    }

    fn layouts(&self, extents: impl Iterator<Item = ExtentId>) -> Vec<(ExtentId, Layout)> {
        extents.filter_map(|extent| self.extents.get(&extent).cloned()).collect()
    }

    fn is_garbage(&self, member: u8, name: ShardName) -> bool {
        let row = self.extents.get(&name.extent);
        let is_used =
            row.is_some_and(|(id, layout)| layout.shards(*id).any(|it| it == (member, name)));
        !is_used && self.is_write_closed(name.version)
    }

    /// Lists the rows that `from` returns, whose keys are paths from a given one on. With
    /// `repeats_key`, the listing's last key may occur again.
    fn list_page<'i>(
        &self,
        listing: &Listing,
        repeats_key: bool,
        from: &dyn Fn(String) -> Box<dyn Iterator<Item = Entry> + 'i>,
    ) -> Result<Response, Rejection> {
        let Listing { bucket, prefix, delimiter, after, limit } = listing;
        self.check_bucket(bucket)?;
        let (scope, key_start) = (format!("{bucket}/{prefix}"), bucket.len() + 1);
        let (mut rows, mut entries) = (from(format!("{bucket}/{}", prefix.max(after))), Vec::new());
        while let Some(mut entry) = rows.next().filter(|row| row.key.starts_with(&scope)) {
            let group = entry.key[scope.len()..].find(delimiter).filter(|_| !delimiter.is_empty());
            if let Some(at) = group {
                entry.key.truncate(scope.len() + at + delimiter.len());
                rows = from(prefix_successor(&entry.key));
                entry = Entry { key: entry.key, is_prefix: true, ..Entry::default() };
            }
            entry.key.drain(..key_start);
            if entry.key > *after || repeats_key && group.is_none() {
                if entries.len() >= PAGE_MAX.min(*limit) {
                    return Ok(Response::Page(entries, *limit > 0));
                }
                entries.push(entry);
            }
        }
        Ok(Response::Page(entries, false))
    }
}
