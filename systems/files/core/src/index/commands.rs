//! Applies commands. Each checks everything before it changes anything.

use std::sync::Arc;

use super::settings::{extract_document, is_setting};
use super::{
    BUCKETS_MAX, Command, Condition, Content, Index, Object, PART_BYTES_MIN, Rejection, Response,
    Writer,
};
use crate::{Blob, ExtentId, Layout, WriteId};

type CommandResult = Result<(), Rejection>;

pub(super) fn metadata_bytes(path: &str, headers: &[(String, String)]) -> usize {
    path.len() + headers.iter().map(|(name, value)| 48 + name.len() + value.len()).sum::<usize>()
}

pub(super) fn blob_extents(blobs: &[Blob]) -> impl Iterator<Item = ExtentId> {
    blobs.iter().flat_map(|blob| blob.extents(0..u64::MAX)).map(|(extent, _)| extent)
}

impl Index {
    pub(super) fn execute(&mut self, command: &Command) -> Result<Response, Rejection> {
        match command {
            Command::CreateBucket(name, time_ms) => self.create_bucket(name, *time_ms)?,
            Command::DeleteBucket(name) => self.delete_bucket(name)?,
            Command::Put(path, content, _) if is_setting(path) => {
                self.update_setting(path, extract_document(&content.0))?;
            }
            // A deletion of files names at least one key.
            Command::Delete(path, keys, _) if keys.is_empty() && is_setting(path) => {
                self.update_setting(path, None)?;
            }
            Command::Put(path, content, condition) => self.put(path, content, condition)?,
            Command::Delete(bucket, keys, condition) => self.delete(bucket, keys, condition)?,
            Command::BeginUpload(path, upload) => {
                self.check_bucket(path)?;
                self.text_bytes += metadata_bytes(path, &upload.headers);
                self.uploads.insert((path.clone(), self.applied), Arc::new(upload.clone()));
                return Ok(Response::Number(self.applied));
            }
            Command::PutPart(upload, number, content) => {
                self.uploads.get(upload).ok_or(Rejection::NoSuchUpload)?;
                self.add_extents(content)?;
                let old = self.parts.insert((upload.1, *number), Arc::new(content.0.clone()));
                old.iter().for_each(|(_, old)| self.remove_extents(old));
            }
            Command::Complete(upload, parts, object, condition) => {
                self.complete_upload(upload, parts, object, condition)?;
            }
            Command::Abort(upload) => self.abort_upload(upload)?,
            Command::BeginEpoch(member) => {
                self.writers.insert(*member, Writer { epoch: self.applied, ..Writer::default() });
                return Ok(Response::Number(self.applied));
            }
            Command::Close(member, report) => self.close_writes(*member, report)?,
            Command::Replace(extent, version, layout) => {
                self.replace_layout(*extent, *version, layout)?;
            }
        }
        Ok(Response::Done)
    }

    /// Checks that the bucket of a path, or the bucket with this name, exists.
    pub(super) fn check_bucket(&self, path: &str) -> CommandResult {
        let name = path.split('/').next().unwrap_or_default();
        self.buckets.get(name).map(drop).ok_or(Rejection::NoSuchBucket)
    }

    fn create_bucket(&mut self, name: &str, time_ms: u64) -> CommandResult {
        if self.buckets.get(name).is_some() {
            return Err(Rejection::BucketExists);
        } else if self.buckets.len() >= BUCKETS_MAX {
            return Err(Rejection::TooManyBuckets);
        }
        self.buckets.insert(name.to_owned(), time_ms);
        Ok(())
    }

    fn delete_bucket(&mut self, name: &str) -> CommandResult {
        self.check_bucket(name)?;
        let prefix = format!("{name}/");
        let file = self.objects.range_from(prefix.as_str()).next().map(|(path, _)| &**path);
        let upload =
            self.uploads.range_from(&(prefix.clone(), 0)).next().map(|((path, _), _)| &**path);
        if file.into_iter().chain(upload).any(|path| path.starts_with(&prefix)) {
            return Err(Rejection::BucketNotEmpty);
        }
        self.buckets.remove(name);
        self.remove_settings(name);
        Ok(())
    }

    /// Returns whether the file at `path` was written by an earlier attempt of the same request.
    fn is_retry(&self, path: &str, new: &Object) -> bool {
        let old = self.objects.get(path).map(|(_, old)| (&old.token, &old.etag));
        new.token.is_some() && old == Some((&new.token, &new.etag))
    }

    fn check_condition(&self, path: &str, condition: &Condition) -> CommandResult {
        match (condition, self.objects.get(path)) {
            (Condition::None, _) | (Condition::Absent, None) => Ok(()),
            (Condition::Matches(_), None) => Err(Rejection::NoSuchKey),
            (Condition::Matches(etag), Some((_, old))) if *etag == old.etag || etag == "*" => {
                Ok(())
            }
            _ => Err(Rejection::PreconditionFailed),
        }
    }

    fn put(&mut self, path: &str, content: &Content, condition: &Condition) -> CommandResult {
        self.check_bucket(path)?;
        if !self.is_retry(path, &content.0) {
            self.check_condition(path, condition)?;
            self.add_extents(content)?;
            self.set_object(path, Some(content.0.clone()));
        }
        Ok(())
    }

    fn delete(&mut self, bucket: &str, keys: &[String], condition: &Condition) -> CommandResult {
        self.check_bucket(bucket)?;
        let paths = || keys.iter().map(|key| format!("{bucket}/{key}"));
        paths().try_for_each(|path| self.check_condition(&path, condition))?;
        paths().for_each(|path| self.set_object(&path, None));
        Ok(())
    }

    fn complete_upload(
        &mut self,
        upload: &(String, u64),
        parts: &[(u16, String)],
        new: &Object,
        condition: &Condition,
    ) -> CommandResult {
        let (path, id) = upload;
        let Some((_, begun)) = self.uploads.get(upload) else {
            return self.is_retry(path, new).then_some(()).ok_or(Rejection::NoSuchUpload);
        };
        let mut object = Object { headers: begun.headers.clone(), ..new.clone() };
        for (at, (number, etag)) in parts.iter().enumerate() {
            let part = self.parts.get(&(*id, *number)).filter(|(_, part)| part.etag == *etag);
            // A part that was named twice would be freed twice.
            let part = part.filter(|_| at == 0 || parts[at - 1].0 < *number);
            let (_, part) = part.ok_or(Rejection::InvalidPart)?;
            if at + 1 < parts.len() && part.size() < PART_BYTES_MIN {
                return Err(Rejection::PartTooSmall);
            }
            object.blobs.extend(&part.blobs);
        }
        self.check_condition(path, condition)?;
        for (number, _) in parts {
            self.parts.remove(&(*id, *number));
        }
        self.set_object(path, Some(object));
        self.abort_upload(upload)
    }

    fn abort_upload(&mut self, upload: &(String, u64)) -> CommandResult {
        let ((path, id), begun) = self.uploads.remove(upload).ok_or(Rejection::NoSuchUpload)?;
        self.text_bytes -= metadata_bytes(&path, &begun.headers);
        let parts = self.parts.range_from(&(id, 0)).take_while(|(key, _)| key.0 == id);
        for (key, part) in parts.cloned().collect::<Vec<_>>() {
            self.parts.remove(&key);
            self.remove_extents(&part);
        }
        Ok(())
    }

    fn close_writes(&mut self, member: u8, report: &Writer) -> CommandResult {
        let writer = self.writers.get_mut(&member).filter(|writer| writer.epoch == report.epoch);
        let writer = writer.ok_or(Rejection::Closed)?;
        // Reports may arrive out of order, and a write must never open again.
        if report.next >= writer.next {
            let is_open = |number: &u64| *number >= writer.next || writer.open.contains(number);
            writer.open = report.open.iter().copied().filter(is_open).collect();
            writer.next = report.next;
        }
        Ok(())
    }

    fn replace_layout(
        &mut self,
        extent: ExtentId,
        version: WriteId,
        new: &Layout,
    ) -> CommandResult {
        if self.is_write_closed(new.version) {
            return Err(Rejection::Closed);
        }
        let old = self.extents.get_mut(&extent).filter(|old| old.version == version);
        old.ok_or(Rejection::PreconditionFailed)?.clone_from(new);
        Ok(())
    }

    fn add_extents(&mut self, Content(object, layouts): &Content) -> CommandResult {
        if layouts.iter().any(|layout| self.is_write_closed(layout.version)) {
            return Err(Rejection::Closed);
        }
        for (extent, layout) in blob_extents(&object.blobs).zip(layouts) {
            self.extents.insert(extent, layout.clone());
        }
        Ok(())
    }

    fn remove_extents(&mut self, object: &Object) {
        for extent in blob_extents(&object.blobs) {
            self.extents.remove(&extent);
        }
    }

    /// Sets or removes a file, and frees the extents of the one that it replaces.
    pub(super) fn set_object(&mut self, path: &str, new: Option<Object>) {
        let old = match new {
            Some(new) => {
                self.text_bytes += metadata_bytes(path, &new.headers);
                self.objects.insert(path.into(), Arc::new(new))
            }
            None => self.objects.remove(path),
        };
        if let Some((_, old)) = old {
            self.text_bytes -= metadata_bytes(path, &old.headers);
            self.remove_extents(&old);
        }
    }
}
