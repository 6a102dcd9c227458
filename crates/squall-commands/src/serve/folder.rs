//! The directory listing, with thumbnails of images and previews of text files.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use maud::{Markup, html};

use super::page::{page, size};
use super::place::{Folder, encoded, url};
use squall_terminal::out::plain;

/// Maximum size of a text preview, in bytes.
const SHOWN_BYTES: u64 = 4_096;
/// Maximum number of entries listed. The rest are only counted.
const ENTRIES_MAX: usize = 2_000;

/// A directory entry.
struct Entry {
    name: String,
    path: PathBuf,
    is_folder: bool,
    size: u64,
}

/// Renders the listing of a directory.
pub(super) fn page_of(folder: &Folder) -> io::Result<Markup> {
    let mut entries = entries(folder)?;
    let more = entries.len().saturating_sub(ENTRIES_MAX);
    entries.truncate(ENTRIES_MAX);
    let (folders, files): (Vec<_>, Vec<_>) = entries.iter().partition(|entry| entry.is_folder);
    let (pictures, others): (Vec<_>, Vec<_>) = files.into_iter().partition(|it| it.is_picture());
    let content = html! {
        // A single click selects the whole path.
        p.path { code { (plain(&folder.path.display().to_string())) }
            @if !folder.names.is_empty() {
                " " a href={ (url(&folder.names).trim_end_matches('/')) ".zip" } { "zip" }
            }
        }
        @if entries.is_empty() { p { "This directory is empty." } }
        @if !folders.is_empty() {
            ul.folders {
                @for entry in folders {
                    li { a href={ (encoded(&entry.name)) "/" } { (plain(&entry.name)) "/" } }
                }
            }
        }
        @if !pictures.is_empty() { div.pictures { @for entry in pictures { (picture(entry)) } } }
        @for entry in others { (file(entry)) }
        @if more > 0 { p { "… and " (more) " more" } }
    };
    let title = folder.names.last().map_or("Store", String::as_str);
    Ok(page(&plain(title), &trail(folder), &content))
}

/// Renders breadcrumb links from the run directory down to `folder`.
fn trail(folder: &Folder) -> Markup {
    html! {
        span.trail {
            a href="/files/" { "store" }
            @for (at, name) in folder.names.iter().enumerate() {
                span aria-hidden="true" { "/" }
                @if at + 1 == folder.names.len() { span aria-current="page" { (plain(name)) } }
                @else { a href=(url(&folder.names[..=at])) { (plain(name)) } }
            }
        }
    }
}

impl Entry {
    fn is_picture(&self) -> bool {
        let ends = [".png", ".svg", ".jpg", ".jpeg", ".gif", ".webp"];
        ends.iter().any(|end| self.name.ends_with(end))
    }

    fn heading(&self) -> Markup {
        let (link, name) = (encoded(&self.name), plain(&self.name));
        html! { h2 { a href=(link) { (name) } small { (size(self.size)) } } }
    }
}

fn picture(entry: &Entry) -> Markup {
    let link = encoded(&entry.name);
    html! {
        section {
            (entry.heading())
            // Hide this link from screen readers, since the heading has the same one.
            a href=(link) tabindex="-1" aria-hidden="true" { img src=(link) alt="" loading="lazy"; }
        }
    }
}

fn file(entry: &Entry) -> Markup {
    html! {
        section {
            (entry.heading())
            @if let Some(text) = beginning(&entry.path) {
                pre tabindex="0" { (plain(&text)) }
                @if entry.size > SHOWN_BYTES {
                    p.more { a href=(encoded(&entry.name)) { "Show the whole file" } }
                }
            }
        }
    }
}

/// Lists files and directories, sorted by name. Skips special files, and links that dangle or lead
/// outside the run directory.
fn entries(folder: &Folder) -> io::Result<Vec<Entry>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(&folder.path)? {
        let name = entry?.file_name();
        let Some(path) = folder.entry(&name) else { continue };
        let (Ok(name), Ok(data)) = (name.into_string(), fs::metadata(&path)) else { continue };
        if data.is_dir() || data.is_file() {
            entries.push(Entry { name, path, is_folder: data.is_dir(), size: data.len() });
        }
    }
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(entries)
}

/// Returns the start of a file, if it contains text.
fn beginning(path: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    File::open(path).ok()?.take(SHOWN_BYTES).read_to_end(&mut bytes).ok()?;
    let text = match std::str::from_utf8(&bytes) {
        Ok(text) => text,
        // The limit may have split the last character.
        Err(error) if error.error_len().is_none() => {
            std::str::from_utf8(&bytes[..error.valid_up_to()]).ok()?
        }
        Err(_) => return None,
    };
    (!text.is_empty() && !text.contains('\0')).then(|| text.to_owned())
}
