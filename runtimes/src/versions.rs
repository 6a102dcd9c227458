//! The versions of each runtime on which each feature works, from `versions.txt`.

use std::fmt;

const TABLE: &str = include_str!("../versions.txt");
/// Ends a row whose feature is also used on later versions.
const LATER: &str = "+";

/// A runtime whose internals squall depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Runtime {
    /// The first column of its rows.
    pub key: &'static str,
    /// Its name in reports and in the manual.
    pub name: &'static str,
}

/// A feature that depends on a runtime's internals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Feature {
    /// The second column of its rows.
    pub key: &'static str,
    /// Its name in the manual.
    pub name: &'static str,
}

/// The versions of one runtime on which one feature works.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Versions {
    /// The oldest is first, and there is at least one.
    listed: Vec<&'static str>,
    tries_later: bool,
}

impl Runtime {
    /// The reference implementation of Python.
    pub const PYTHON: Self = Self { key: "python", name: "Python" };
    /// Node.js, as opposed to Bun and Deno.
    pub const NODE: Self = Self { key: "node", name: "Node.js" };
    /// Go's standard toolchain.
    pub const GO: Self = Self { key: "go", name: "Go" };
    /// All runtimes, in the manual's order.
    pub const ALL: [Self; 3] = [Self::PYTHON, Self::NODE, Self::GO];

    /// Returns the versions that have a feature, or `None` if this runtime lacks it.
    #[must_use]
    pub fn versions(self, feature: Feature) -> Option<Versions> {
        let mut listed = TABLE.lines().find_map(|line| {
            let mut words = line.split_whitespace();
            let is_wanted = words.next()? == self.key && words.next()? == feature.key;
            is_wanted.then(|| words.collect::<Vec<_>>())
        })?;

        let tries_later = listed.pop_if(|last| *last == LATER).is_some();
        (!listed.is_empty()).then_some(Versions { listed, tries_later })
    }
}

impl Feature {
    /// Virtual time for nodes.
    pub const SHIM: Self = Self { key: "shim", name: "shim" };
    /// The observation of a node's files and syncs.
    pub const HOOKS: Self = Self { key: "hooks", name: "hooks" };
    /// Quick starts of a script.
    pub const LAUNCHER: Self = Self { key: "launcher", name: "launcher" };
    /// The recording of statements and values.
    pub const RECORDER: Self = Self { key: "recorder", name: "recorder" };
    /// Virtual time for servers, without the system-call layer.
    pub const SERVER_SHIM: Self = Self { key: "server-shim", name: "servers' shim" };
    /// The reading of a simulated server's stack.
    pub const SOURCE_LINES: Self = Self { key: "source-lines", name: "source lines" };
    /// Delays of a command's threads at the runtime's own switch points.
    pub const THREAD_SWITCHES: Self = Self { key: "thread-switches", name: "thread switches" };
    /// All features, in the manual's order.
    pub const ALL: [Self; 7] = [
        Self::SHIM,
        Self::HOOKS,
        Self::LAUNCHER,
        Self::RECORDER,
        Self::SERVER_SHIM,
        Self::SOURCE_LINES,
        Self::THREAD_SWITCHES,
    ];
}

impl Versions {
    /// Returns the oldest version, such as `1.22`.
    #[must_use]
    pub fn oldest(&self) -> &'static str {
        self.listed[0]
    }

    /// Returns the newest listed version.
    #[must_use]
    pub fn newest(&self) -> &'static str {
        self.listed[self.listed.len() - 1]
    }

    /// Returns only the listed versions, which are known to work.
    #[must_use]
    pub fn without_later(&self) -> Self {
        Self { listed: self.listed.clone(), tries_later: false }
    }

    /// Returns the number that distinguishes each listed version: 26 for Go 1.26 or Node.js 26.
    #[must_use]
    pub fn numbers(&self) -> Vec<u32> {
        self.listed.iter().filter_map(|version| version.rsplit('.').next()?.parse().ok()).collect()
    }
}

/// Writes `3.9 or later`, `1.22 to 1.26`, or `26, 28 or 30`.
impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let has_no_gaps = self.numbers().windows(2).all(|pair| pair[0] + 1 == pair[1]);
        match self.listed.as_slice() {
            [oldest, ..] if self.tries_later => write!(f, "{oldest} or later"),
            [oldest, .., newest] if has_no_gaps => write!(f, "{oldest} to {newest}"),
            [older @ .., newest] if !older.is_empty() => {
                write!(f, "{} or {newest}", older.join(", "))
            }
            _ => f.write_str(self.oldest()),
        }
    }
}
