//! Checks the file that a command will write, before the command does its work.
//!
//! squall replaces only its own earlier output. It recognizes that by its contents, since neither
//! a name nor a format tells who wrote a file.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use crate::exit::Failure;
use crate::out::quote_path;

/// An earlier output is recognized by this many bytes at its start. If its signature comes later,
/// the file is kept.
const HEAD_BYTES: u64 = 1 << 20;

const XML_DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";
/// The first elements of the report of a test, and of the report of `squall learn grade`.
const JUNIT_STARTS: [&str; 2] = [
    "<testsuites name=\"squall\">\n  <testsuite ",
    "<testsuites>\n  <testsuite name=\"squall learn\" ",
];

/// A kind of file that squall writes among the user's own.
#[derive(Clone, Copy, Debug)]
pub struct OutputKind {
    /// The flag or the command that writes the file.
    pub writer: &'static str,
    /// A noun phrase, such as "a JUnit report".
    pub description: &'static str,
    /// Returns whether squall wrote a file that starts with this text. It must also accept the
    /// output of earlier releases.
    pub is_own: fn(&str) -> bool,
}

impl OutputKind {
    /// The report of `--junit`, which several commands have.
    pub const JUNIT: Self = Self {
        writer: "--junit",
        description: "a JUnit report",
        is_own: |head| {
            let root = head.strip_prefix(XML_DECLARATION).unwrap_or_default();
            JUNIT_STARTS.iter().any(|start| root.starts_with(start))
        },
    };

    /// Checks that writing to a `path` that the user chose will work, and will destroy nothing but
    /// an earlier output. A directory among the `inputs` stands for all files below it.
    ///
    /// # Errors
    /// If the file is an input, is not an earlier output, or cannot be written.
    pub fn check(&self, path: &Path, inputs: &[PathBuf]) -> Result<(), Failure> {
        let Self { writer, description, .. } = self;
        let name = quote_path(path);
        let refuse = |what: &str| {
            Err(Failure::usage(format!(
                "{writer} {name} would overwrite {what}; choose another name"
            )))
        };

        // An input is kept even if it is an earlier output, as a counterexample can be.
        if let Some(input) =
            inputs.iter().find(|input| input.is_file() && super::is_same(input, path))
        {
            return match quote_path(input) {
                input if input == name => refuse("an input of this command"),
                input => refuse(&format!("{input}, an input of this command")),
            };
        }

        if self.is_foreign(path) {
            let file = path.canonicalize().unwrap_or_default();
            let contains_file = |dir: &&PathBuf| {
                dir.is_dir() && dir.canonicalize().is_ok_and(|dir| file.starts_with(dir))
            };
            return match inputs.iter().find(contains_file) {
                Some(dir) => {
                    refuse(&format!("a file in {}, an input of this command", quote_path(dir)))
                }
                None => refuse(&format!("a file that is not {description} from squall")),
            };
        }

        super::check_writable(path).map_err(|error| {
            Failure::cannot_create(format!("{writer}: cannot create {name}: {error}"))
        })
    }

    /// Checks that writing to a file whose name squall chose will destroy nothing but an earlier
    /// output. Its directory need not exist yet.
    ///
    /// # Errors
    /// If the file is not an earlier output.
    pub fn check_fixed_name(&self, path: &Path) -> Result<(), Failure> {
        if !self.is_foreign(path) {
            return Ok(());
        }

        let Self { writer, description, .. } = self;
        Err(Failure::cannot_create(format!(
            "{writer} would overwrite {}, which is not {description} from squall; rename that file",
            quote_path(path)
        )))
    }

    /// Returns whether a file has contents that are not of this kind, or cannot be read.
    fn is_foreign(&self, path: &Path) -> bool {
        if !super::has_contents(path) {
            return false;
        }

        let mut head = Vec::new();
        let read = File::open(path).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head));
        read.is_err() || !(self.is_own)(&String::from_utf8_lossy(&head))
    }
}
