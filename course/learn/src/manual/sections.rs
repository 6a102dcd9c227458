//! Divides a page at its headings.

use pulldown_cmark::{Event, Tag};

use crate::terminal::markdown_parser;

pub(super) struct Section<'t> {
    pub(super) anchor: String,
    /// The heading, and the text up to the next one.
    pub(super) text: &'t str,
    pub(super) with_subsections: &'t str,
}

pub(super) fn split(page: &str) -> Vec<Section<'_>> {
    let mut headings = Vec::new();
    for (event, range) in markdown_parser(page).into_offset_iter() {
        if let Event::Start(Tag::Heading { level, .. }) = event {
            headings.push((level, range));
        }
    }

    let mut sections = Vec::new();
    for (index, (level, heading)) in headings.iter().enumerate() {
        let later = &headings[index + 1..];
        let sibling = later.iter().find(|(other, _)| other <= level);
        let [text, with_subsections] = [later.first(), sibling]
            .map(|next| &page[heading.start..next.map_or(page.len(), |(_, range)| range.start)]);
        sections.push(Section { anchor: anchor(&page[heading.clone()]), text, with_subsections });
    }
    sections
}

/// Returns the name of a heading in links, as GitHub forms it.
pub(super) fn anchor(heading: &str) -> String {
    let mut anchor = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
    anchor.retain(|it| it.is_alphanumeric() || it == '-' || it == '_');
    anchor
}
