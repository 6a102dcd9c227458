//! Names a runtime that squall recognizes, but whose stacks it cannot read.

use squall_runtimes::versions::{Feature, Runtime};

use super::process::mappings;

/// The rest of a longer version is left out, because it comes from the process's memory.
const VERSION_CHARS_MAX: usize = 48;
/// The executables of JavaScript runtimes other than Node.js, and their names.
const OTHER_RUNTIMES: [(&str, &str); 3] = [("bun", "Bun"), ("bun.exe", "Bun"), ("deno", "Deno")];

/// A runtime for which there are no source lines.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnsupportedRuntime {
    /// Its name with its version, such as `Go 1.99`.
    pub name: String,
    /// The versions that have source lines, such as `Go 1.22 to 1.26`.
    pub supported: String,
}

impl UnsupportedRuntime {
    pub(super) fn new(runtime: Runtime, version: &str) -> Self {
        let versions = runtime.versions(Feature::SOURCE_LINES).expect("each runtime has that row");
        let version: String = version.chars().take(VERSION_CHARS_MAX).collect();
        Self {
            name: format!("{} {version}", runtime.name),
            supported: format!("{} {versions}", runtime.name),
        }
    }

    /// Recognizes Bun and Deno, whose users may expect the lines that Node.js has.
    pub(super) fn find_other(maps: &str) -> Option<Self> {
        mappings(maps).find_map(|mapping| {
            let is_mapped = |file: &str| mapping.name_after(file) == Some("");
            let (_, name) = OTHER_RUNTIMES.into_iter().find(|(file, _)| is_mapped(file))?;
            Some(Self { name: name.to_owned(), ..Self::new(Runtime::NODE, "") })
        })
    }
}

/// Returns the numbers of a runtime's versions that the table lists for source lines.
#[cfg(test)]
pub(super) fn listed_numbers(runtime: Runtime) -> Vec<u32> {
    runtime.versions(Feature::SOURCE_LINES).unwrap().numbers()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bun_and_deno_are_named_but_similar_programs_are_not() {
        let name_of = |path: &str| {
            let maps = format!("1000-2000 r--p 00000000 fe:00 7 {path}\n");
            UnsupportedRuntime::find_other(&maps).map(|runtime| runtime.name)
        };
        assert_eq!(name_of("/usr/local/bin/bun").as_deref(), Some("Bun"));
        assert_eq!(name_of("/usr/bin/deno").as_deref(), Some("Deno"));
        assert_eq!(name_of("/usr/bin/bundle"), None);
    }
}
