//! The directory listing, with thumbnails of images and previews of text files.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use maud::{Html, html};

use super::location::{Directory, listing_url, percent_encode};
use super::page::{format_size, render_page};
use squall_terminal::out::escape_for_display;

/// Maximum size of a text preview, in bytes.
const PREVIEW_BYTES_MAX: u64 = 4_096;
/// Maximum number of entries listed. The rest are only counted.
const ENTRIES_MAX: usize = 2_000;

/// A directory entry.
struct ListingEntry {
    name: String,
    path: PathBuf,
    is_dir: bool,
    size: u64,
}

/// Renders the listing of a directory.
pub(super) fn render_listing(dir: &Directory) -> io::Result<Html> {
    let mut entries = list_entries(dir)?;
    let more = entries.len().saturating_sub(ENTRIES_MAX);
    entries.truncate(ENTRIES_MAX);
    let (dirs, files): (Vec<_>, Vec<_>) = entries.iter().partition(|entry| entry.is_dir);
    let (pictures, others): (Vec<_>, Vec<_>) = files.into_iter().partition(|it| it.is_image());
    let content = html! {
        // A single click selects the whole path.
        p.path { code { (escape_for_display(&dir.path.display().to_string())) }
            @if !dir.components.is_empty() {
                " " a href={ (listing_url(&dir.components).trim_end_matches('/')) ".zip" } { "zip" }
            }
        }
        @if entries.is_empty() { p { "This directory is empty." } }
        @if !dirs.is_empty() {
            ul.folders {
                @for entry in dirs {
                    li {
                        a href={ (percent_encode(&entry.name)) "/" } {
                            (escape_for_display(&entry.name)) "/"
                        }
                    }
                }
            }
        }
        @if !pictures.is_empty() {
            div.pictures { @for entry in pictures { (render_thumbnail(entry)) } }
        }
        @for entry in others { (render_file(entry)) }
        @if more > 0 { p { "… and " (more) " more" } }
    };
    let title = dir.components.last().map_or("Store", String::as_str);
    Ok(render_page(&escape_for_display(title), &render_breadcrumbs(dir), &content))
}

/// Renders breadcrumb links from the run directory down to `dir`.
fn render_breadcrumbs(dir: &Directory) -> Html {
    html! {
        span.trail {
            a href="/files/" { "store" }
            @for (at, name) in dir.components.iter().enumerate() {
                span aria-hidden="true" { "/" }
                @if at + 1 == dir.components.len() {
                    span aria-current="page" { (escape_for_display(name)) }
                } @else {
                    a href=(listing_url(&dir.components[..=at])) { (escape_for_display(name)) }
                }
            }
        }
    }
}

impl ListingEntry {
    fn is_image(&self) -> bool {
        let ends = [".png", ".svg", ".jpg", ".jpeg", ".gif", ".webp"];
        ends.iter().any(|end| self.name.ends_with(end))
    }

    fn render_heading(&self) -> Html {
        let (link, name) = (percent_encode(&self.name), escape_for_display(&self.name));
        html! { h2 { a href=(link) { (name) } small { (format_size(self.size)) } } }
    }
}

fn render_thumbnail(entry: &ListingEntry) -> Html {
    let link = percent_encode(&entry.name);
    html! {
        section {
            (entry.render_heading())
            // Hide this link from screen readers, since the heading has the same one.
            a href=(link) tabindex="-1" aria-hidden="true" { img src=(link) alt="" loading="lazy"; }
        }
    }
}

fn render_file(entry: &ListingEntry) -> Html {
    html! {
        section {
            (entry.render_heading())
            @if let Some(text) = read_text_preview(&entry.path) {
                pre tabindex="0" { (escape_for_display(&text)) }
                @if entry.size > PREVIEW_BYTES_MAX {
                    p.more { a href=(percent_encode(&entry.name)) { "Show the whole file" } }
                }
            }
        }
    }
}

/// Lists files and directories, sorted by name. Skips special files, and links that dangle or lead
/// outside the run directory.
fn list_entries(dir: &Directory) -> io::Result<Vec<ListingEntry>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(&dir.path)? {
        let name = entry?.file_name();
        let Some(path) = dir.entry_path(&name) else { continue };
        let (Ok(name), Ok(data)) = (name.into_string(), fs::metadata(&path)) else { continue };
        if data.is_dir() || data.is_file() {
            entries.push(ListingEntry { name, path, is_dir: data.is_dir(), size: data.len() });
        }
    }
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(entries)
}

/// Returns the start of a file, if it contains text.
fn read_text_preview(path: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    File::open(path).ok()?.take(PREVIEW_BYTES_MAX).read_to_end(&mut bytes).ok()?;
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
