//! Checks the file that an output flag names, before a command does its work.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use crate::exit::Failure;
use crate::out::shell_quote;

/// An earlier output is recognized by this many bytes at its start.
const HEAD_BYTES: u64 = 64;

/// The kind of file that a flag writes.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct OutputKind {
    flag: &'static str,
    description: &'static str,
    extensions: &'static [&'static str],
    /// Every such file starts with one of these, in lowercase.
    starts: &'static [&'static str],
}

impl OutputKind {
    /// The report of `--junit`.
    pub const JUNIT: Self = Self {
        flag: "--junit",
        description: "a JUnit report",
        extensions: &["xml"],
        starts: &["<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<testsuite", "<testsuite"],
    };
    /// The page of `squall view --out`.
    pub const PAGE: Self = Self {
        flag: "--out",
        description: "an HTML page",
        extensions: &["html", "htm"],
        starts: &["<!doctype html>"],
    };
    /// The grades of `squall learn grade --csv`.
    pub const GRADES: Self = Self {
        flag: "--csv",
        description: "a table of grades",
        extensions: &["csv"],
        starts: &["\u{feff}student,lesson,", "student,lesson,"],
    };
    /// The counterexample of `squall check --core`.
    pub const COUNTEREXAMPLE: Self = Self {
        flag: "--core",
        description: "a counterexample",
        extensions: &["jsonl", "json"],
        starts: &["{\"v\":1,\"type\":\"history\""],
    };

    /// Checks that writing to `path` will work, and will destroy nothing but an earlier output. A
    /// directory among the `inputs` stands for all files below it.
    ///
    /// No command knows all its inputs, such as the modules that a program imports. An existing
    /// file must therefore also have the extension or the contents of this kind.
    ///
    /// # Errors
    /// If the file is an input, is of another kind, or cannot be written.
    pub fn check(&self, path: &Path, inputs: &[PathBuf]) -> Result<(), Failure> {
        let name = quote(path);
        let refuse = |what: &str| {
            let flag = self.flag;
            Err(Failure::usage(format!(
                "{flag} {name} would overwrite {what}; choose another name"
            )))
        };

        if let Some(input) =
            inputs.iter().find(|input| input.is_file() && super::is_same(input, path))
        {
            return match quote(input) {
                input if input == name => refuse("an input of this command"),
                input => refuse(&format!("{input}, an input of this command")),
            };
        }

        if let Some(file) = self.find_foreign_file(path) {
            let contains_file = |dir: &&PathBuf| {
                dir.is_dir() && dir.canonicalize().is_ok_and(|dir| file.starts_with(dir))
            };
            if let Some(dir) = inputs.iter().find(contains_file) {
                return refuse(&format!("a file in {}, an input of this command", quote(dir)));
            }

            let extension = file.extension().unwrap_or_default();
            if !self.extensions.iter().any(|own| extension.eq_ignore_ascii_case(own)) {
                return refuse(&format!("a file that is not {}", self.description));
            }
        }

        super::check_writable(path).map_err(|error| {
            Failure::cannot_create(format!("{}: cannot create {name}: {error}", self.flag))
        })
    }

    /// Returns the real path of a file whose contents are not of this kind.
    fn find_foreign_file(&self, path: &Path) -> Option<PathBuf> {
        if !super::has_contents(path) {
            return None;
        }

        // A file that cannot be read counts as foreign.
        let mut head = Vec::new();
        File::open(path).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head)).ok();
        let head = String::from_utf8_lossy(&head).to_lowercase();
        let is_own = self.starts.iter().any(|start| head.starts_with(start));
        if is_own { None } else { path.canonicalize().ok() }
    }
}

fn quote(path: &Path) -> String {
    shell_quote(&path.to_string_lossy()).into_owned()
}
