//! The embedded pages of the manual, and their names on the command line.

/// Each page's path in the repository, and its text.
static FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/manual.rs"));

/// The pages whose paths would give them an unclear name, or that of another page.
const NAMES: [(&str, &str); 6] = [
    ("docs/README.md", "manual"),
    ("README.md", "readme"),
    ("crates/squall-rpc/README.md", "rpc"),
    ("nodes/python/README.md", "python-library"),
    ("systems/chat/README.md", "chat-guarantees"),
    ("systems/queue/README.md", "queue-guarantees"),
];

#[derive(Clone, Copy)]
pub(super) struct Page {
    path: &'static str,
    pub(super) text: &'static str,
}

impl Page {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        FILES.iter().map(|(path, text)| Self { path, text })
    }

    /// Finds a page by its name, or by its path as messages cite it.
    pub(super) fn find(name: &str) -> Option<Self> {
        let stem = name.trim_end_matches(".md");
        Self::all().find(|page| page.path == name || page.name().eq_ignore_ascii_case(stem))
    }

    pub(super) fn name(self) -> String {
        if let Some((_, name)) = NAMES.iter().find(|(path, _)| *path == self.path) {
            return (*name).to_owned();
        }
        let stem = self.path.trim_end_matches("/README.md").trim_end_matches(".md");
        stem.rsplit('/').next().unwrap_or(stem).to_lowercase()
    }

    /// Returns the page that a relative link on this one leads to.
    pub(super) fn follow(self, link: &str) -> Option<Self> {
        let mut parts = Vec::from_iter(self.path.split('/'));
        parts.pop();
        for part in link.split('/') {
            if part == ".." {
                parts.pop();
            } else {
                parts.push(part);
            }
        }

        let path = parts.join("/");
        Self::all().find(|page| page.path == path)
    }

    /// Returns the command that prints a section, or the whole page if `anchor` is empty.
    pub(super) fn command(self, anchor: &str, commands: &[&str]) -> String {
        let name = self.name();
        let suffix = if commands.contains(&name.as_str()) { ".md" } else { "" };
        format!("squall help {name}{suffix} {anchor}").trim_end().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_page_has_a_name_of_its_own() {
        for page in Page::all() {
            assert_eq!(Page::find(&page.name()).unwrap().path, page.path);
        }
    }

    #[test]
    fn every_link_to_a_section_can_be_followed() {
        let mut count = 0;
        for page in Page::all() {
            for link in page.text.split("](").filter_map(|rest| rest.split(')').next()) {
                if let Some((path, anchor)) = link.split_once('#')
                    && let Some(target) = page.follow(path)
                {
                    let sections = super::super::sections::split(target.text);
                    assert!(sections.iter().any(|it| it.anchor == anchor), "{}: {link}", page.path);
                    count += 1;
                }
            }
        }
        assert!(count > 100, "{count}");
    }
}
