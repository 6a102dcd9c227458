//! The pages of the manual that learners need, for those who have only the binary.

/// A page in `docs/`.
#[derive(Debug)]
pub(crate) struct Guide {
    /// The name in `squall learn NAME` and in the web course.
    pub(crate) name: &'static str,
    file: &'static str,
    pub(crate) text: &'static str,
}

macro_rules! guides {
    ($($name:literal: $file:literal),* $(,)?) => {
        [$(Guide {
            name: $name,
            file: $file,
            text: include_str!(concat!("../../../docs/", $file)),
        }),*]
    };
}

/// The guides to the course, followed by the pages that lessons link to.
pub(crate) static GUIDES: [Guide; 7] = guides![
    "setup": "projects.md",
    "troubleshooting": "troubleshooting.md",
    "stars": "learn.md",
    "teaching": "teaching.md",
    "balancer-manual": "balancer.md",
    "files-manual": "files.md",
    "gossip-manual": "gossip.md",
];
/// The number of guides that the list of lessons shows.
pub(crate) const LISTED_COUNT: usize = 4;

impl Guide {
    pub(crate) fn find(name: &str) -> Option<&'static Self> {
        let name = name.to_lowercase().replace("set-up", "setup");
        GUIDES.iter().find(|guide| guide.name == name)
    }

    /// Returns the guide that a relative link such as `../../docs/files.md` leads to.
    pub(crate) fn from_link(link: &str) -> Option<&'static Self> {
        let path = link.split('#').next()?.trim_start_matches("../").trim_start_matches("docs/");
        GUIDES.iter().find(|guide| guide.file == path)
    }

    /// Returns the name with a capital letter.
    pub(crate) fn label(&self) -> String {
        self.name[..1].to_uppercase() + &self.name[1..]
    }

    pub(crate) fn title(&self) -> &'static str {
        self.text.lines().next().unwrap_or_default().trim_start_matches("# ")
    }
}
