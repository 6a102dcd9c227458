//! The Python, JavaScript and Go that squall runs inside users' programs.
//!
//! **Internal to squall.** This crate embeds the files, and the table of the versions that they
//! support. `README.md` describes them, and what they exchange with squall.

/// Embeds files of one directory, each under its path in that directory.
macro_rules! embed {
    ($dir:literal: $($name:literal),* $(,)?) => {
        [$(($name, include_str!(concat!("../", $dir, "/", $name)))),*]
    };
}

pub mod go;
pub mod node;
pub mod python;
pub mod self_test;
pub mod versions;

/// The path to which a file is unpacked, and its contents.
pub type File = (&'static str, &'static str);
