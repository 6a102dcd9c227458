//! `squall learn --web`: the course as web pages, served to a local browser or exported as files.

mod commands;
mod export;
mod front_page;
mod highlight;
mod markup;
mod page;
mod predictions;
mod recordings;
mod server;
mod svg;

use std::collections::BTreeSet;

pub(super) use self::export::export;
pub(super) use self::server::serve;

/// Where the pages are, which determines their links and buttons.
#[derive(Clone, Copy, Debug)]
enum Site<'a> {
    /// On a server, which runs a lesson's commands for a page that has the key.
    Served { key: &'a str },
    /// In a directory. All pages are at its top level, so that their links can be relative.
    Exported {
        /// The paths of the recorded runs.
        recordings: &'a BTreeSet<String>,
    },
}

impl Site<'_> {
    /// Returns the URL of a page. The front page's name is empty.
    fn page_url(self, name: &str) -> String {
        match self {
            Self::Served { .. } => format!("/{name}"),
            Self::Exported { .. } if name.is_empty() => "index.html".to_owned(),
            Self::Exported { .. } => format!("{name}.html"),
        }
    }

    /// Returns the URL of any other file.
    fn file_url(self, path: &str) -> String {
        format!("{}{path}", if self.is_served() { "/" } else { "" })
    }

    /// Returns whether the pages can show a learner's progress.
    const fn is_served(self) -> bool {
        matches!(self, Self::Served { .. })
    }
}
