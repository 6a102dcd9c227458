//! The settings of buckets. Each is a document that the index stores without interpreting it.
//!
//! A setting has the path `BUCKET?NAME`, and is written and read with the requests for files. The
//! path of a file always contains a slash, so the two cannot be confused.

use std::sync::Arc;

use super::{Command, Condition, Content, Index, Object, Query, ROW_BYTES, Rejection, Response};

/// The header of an [`Object`] that carries the document.
const DOCUMENT_HEADER: &str = "document";

/// A kind of bucket setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Setting {
    /// The rules for cross-origin requests.
    Cors,
    /// The expiry of multipart uploads.
    Lifecycle,
    /// The files that are public.
    Policy,
}

impl Setting {
    pub(crate) const ALL: [Self; 3] = [Self::Cors, Self::Lifecycle, Self::Policy];

    /// Returns the command that sets this setting of a bucket.
    #[must_use]
    pub fn to_put_command(self, bucket: &str, document: String) -> Command {
        put_command(self.path(bucket), document)
    }

    /// Returns the command that removes this setting from a bucket, if it is set.
    #[must_use]
    pub fn to_delete_command(self, bucket: &str) -> Command {
        Command::Delete(self.path(bucket), Vec::new(), Condition::None)
    }

    pub(crate) fn to_query(self, bucket: &str) -> Query {
        Query::Object(self.path(bucket))
    }

    pub(crate) fn path(self, bucket: &str) -> String {
        let name = match self {
            Self::Cors => "cors",
            Self::Lifecycle => "lifecycle",
            Self::Policy => "policy",
        };
        format!("{bucket}?{name}")
    }
}

pub(crate) fn put_command(path: String, document: String) -> Command {
    Command::Put(path, Content(document_to_object(document), Vec::new()), Condition::None)
}

fn document_to_object(document: String) -> Object {
    Object { headers: vec![(DOCUMENT_HEADER.to_owned(), document)], ..Object::default() }
}

/// Returns the document in the object that carries a setting.
pub(crate) fn extract_document(carrier: &Object) -> Option<&str> {
    carrier.headers.iter().find(|(name, _)| name == DOCUMENT_HEADER).map(|(_, text)| text.as_str())
}

/// Returns whether a path is that of a setting.
pub(super) fn is_setting(path: &str) -> bool {
    path.contains('?') && !path.contains('/')
}

fn setting_bucket(path: &str) -> &str {
    path.rsplit_once('?').map_or(path, |(bucket, _)| bucket)
}

impl Index {
    /// Returns the path and the document of every setting.
    pub(crate) fn settings(&self) -> impl Iterator<Item = (&str, &str)> {
        self.settings.iter().map(|(path, document)| (path.as_str(), &**document))
    }

    pub(crate) fn setting(&self, bucket: &str, setting: Setting) -> Option<&str> {
        self.settings.get(&setting.path(bucket)).map(|(_, document)| &**document)
    }

    pub(super) fn query_setting(&self, path: &str) -> Result<Response, Rejection> {
        self.check_bucket(setting_bucket(path))?;
        let (_, document) = self.settings.get(path).ok_or(Rejection::NoSuchKey)?;
        Ok(Response::Object(document_to_object(String::from(&**document)), Vec::new()))
    }

    pub(super) fn update_setting(
        &mut self,
        path: &str,
        new: Option<&str>,
    ) -> Result<(), Rejection> {
        self.check_bucket(setting_bucket(path))?;
        self.set_setting_unchecked(path, new);
        Ok(())
    }

    pub(super) fn remove_settings(&mut self, bucket: &str) {
        for setting in Setting::ALL {
            self.set_setting_unchecked(&setting.path(bucket), None);
        }
    }

    pub(super) fn set_setting_unchecked(&mut self, path: &str, new: Option<&str>) {
        let bytes = |document: &str| ROW_BYTES + path.len() + document.len();
        let old = match new {
            Some(new) => self.settings.insert(path.to_owned(), Arc::from(new)),
            None => self.settings.remove(path),
        };
        self.text_bytes += new.map_or(0, bytes);
        self.text_bytes -= old.map_or(0, |(_, old)| bytes(&old));
    }
}
