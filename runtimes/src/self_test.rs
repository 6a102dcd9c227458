//! The programs that try a runtime's version which `versions.txt` does not list.

use crate::File;

/// The program for each runtime, and the cluster file for its server.
pub const FILES: &[File] =
    &embed!["self_test": "cluster.toml", "go/main.go", "program.cjs", "program.py"];
