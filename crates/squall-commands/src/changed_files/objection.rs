//! The reasons for withholding a set of changes.

use std::path::PathBuf;
use std::{fmt, io};

use super::{BACKUP_FILE, shown_path};

/// A reason for withholding changes, with the real path that it concerns.
pub(super) enum Objection {
    Removed(PathBuf),
    Renamed(PathBuf),
    Replaced(PathBuf),
    InRepository(PathBuf),
    HardLinked(PathBuf),
    /// A database or journal has changed too, but is not among the chosen changes.
    Unchosen(PathBuf),
    Outdated(PathBuf),
    InUse {
        path: PathBuf,
        user: String,
    },
    Unwritable(PathBuf, io::Error),
    /// A commit could be neither finished nor undone.
    Incomplete(PathBuf, io::Error),
    NoBackup,
    /// The reports or the backup have failed.
    EarlierError,
    Interrupted,
}

impl fmt::Display for Objection {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        const ONLY_IN_VIEW: &str = "which squall does not do to real files";

        match self {
            Self::Removed(path) => {
                write!(out, "the run removed or renamed {}, {ONLY_IN_VIEW}", shown_path(path))
            }
            Self::Renamed(path) => {
                write!(out, "the run renamed {}, {ONLY_IN_VIEW}", shown_path(path))
            }
            Self::Replaced(path) => {
                write!(out, "the run changed the type of {}, {ONLY_IN_VIEW}", shown_path(path))
            }
            Self::InRepository(path) => {
                write!(out, "the run changed {}, which belongs to Git", shown_path(path))
            }
            Self::HardLinked(path) => write!(out, "{} has other hard links", shown_path(path)),
            Self::Unchosen(path) => {
                write!(out, "the run also changed {}, which stays private", shown_path(path))
            }
            Self::Outdated(path) => write!(out, "another program has changed {}", shown_path(path)),
            Self::InUse { path, user } => write!(out, "{user} has {} open", shown_path(path)),
            Self::Unwritable(path, error) | Self::Incomplete(path, error) => {
                write!(out, "{} cannot be written: {error}", shown_path(path))
            }
            Self::NoBackup => write!(out, "the originals could not be saved in {BACKUP_FILE}"),
            Self::EarlierError => out.write_str("an earlier part of the delivery failed"),
            Self::Interrupted => out.write_str("squall was interrupted"),
        }
    }
}
