//! Decides whether two backups come from one cluster, so that one may replace the other.

use std::io::{self, Read};

use squall_tcp::is_named_in_backups;

use super::file::Reader;

/// The evidence that a backup gives of its source.
#[derive(Clone, Debug)]
pub struct Provenance {
    /// The system of a snapshot, or `None` for an export.
    system: Option<String>,
    /// The cluster's ID. Backups of earlier versions and exports from Redis have none.
    cluster: Option<u64>,
    /// The log index of a snapshot's first group, which only grows in a cluster.
    log_index: Option<u64>,
    is_empty_export: bool,
}

impl Provenance {
    /// Reads the start of a snapshot backup.
    ///
    /// # Errors
    /// Fails if that part is unreadable, damaged or too new.
    pub fn of_snapshot(source: &mut dyn Read) -> io::Result<Self> {
        let (mut file, header) = Reader::open(source)?;
        Ok(Self {
            system: Some(header.system),
            cluster: Some(header.cluster).filter(|cluster| *cluster != 0),
            log_index: file.next_group().ok().map(|last| last.index.0),
            is_empty_export: false,
        })
    }

    /// Describes an export with this number of keys.
    #[must_use]
    pub const fn of_export(cluster: Option<u64>, keys: u64) -> Self {
        Self { system: None, cluster, log_index: None, is_empty_export: keys == 0 }
    }

    /// Returns the reason why `newer` may not replace this backup, as a predicate of this one.
    #[must_use]
    pub fn conflict_with(&self, newer: &Self) -> Option<String> {
        if let (Some(ours), Some(theirs)) = (&self.system, &newer.system)
            && ours != theirs
        {
            return Some(format!("is a backup of {ours:?}, not of {theirs}"));
        }

        let conflict = match (self.cluster, newer.cluster) {
            (Some(ours), Some(theirs)) if ours == theirs => return None,
            (Some(_), Some(_)) => "is a backup of another cluster",
            (Some(_), None) => "is a backup of a cluster whose ID this source does not report",
            (None, Some(theirs)) if is_named_in_backups(theirs) => {
                "does not name its cluster, but every backup of this cluster does"
            }

            // Without an ID, only a contradiction can show that the sources differ.
            (None, _) if self.system.is_some() != newer.system.is_some() => {
                "is another kind of backup, and does not name its cluster"
            }
            (None, _) if newer.log_index < self.log_index => {
                "does not name its cluster, and has later log entries than this cluster"
            }
            (None, _) if newer.is_empty_export && !self.is_empty_export => {
                "does not name its source, and has keys, but this source has none"
            }
            (None, _) => return None,
        };
        Some(conflict.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLDER_CLUSTER: Option<u64> = Some(7);
    const NEWER_CLUSTER: Option<u64> = Some(0x5351 << 48);

    fn snapshot(cluster: Option<u64>, log_index: u64) -> Provenance {
        let system = Some("raft-kv".to_owned());
        Provenance { system, cluster, log_index: Some(log_index), is_empty_export: false }
    }

    #[test]
    fn a_backup_without_an_id_is_replaced_only_by_a_cluster_that_could_have_written_it() {
        let older = snapshot(None, 50);
        assert_eq!(older.conflict_with(&snapshot(OLDER_CLUSTER, 50)), None);
        assert!(older.conflict_with(&snapshot(OLDER_CLUSTER, 2)).is_some());
        assert!(older.conflict_with(&snapshot(NEWER_CLUSTER, 90)).is_some());
        assert!(older.conflict_with(&Provenance::of_export(OLDER_CLUSTER, 5)).is_some());

        let export = Provenance::of_export(None, 5);
        assert_eq!(export.conflict_with(&Provenance::of_export(None, 1)), None);
        assert_eq!(export.conflict_with(&Provenance::of_export(OLDER_CLUSTER, 1)), None);
        assert!(export.conflict_with(&Provenance::of_export(None, 0)).is_some());
        assert!(export.conflict_with(&Provenance::of_export(NEWER_CLUSTER, 9)).is_some());
    }
}
