//! Describes the statements and the lost commits of SQLite for `activity.jsonl`.

use serde_json::Value;
use squall_collections::SortedSet;
use squall_machines::{Activity, ActivityKind};

/// Of more lost commits, only the first and the last are dated.
const LISTED_COMMITS_MAX: usize = 3;

/// The databases of a run, each as its node and its path. One that nodes share has no node.
pub(crate) struct Databases<'a> {
    files: SortedSet<(Option<usize>, &'a str)>,
    nodes: &'a [String],
    origin_ms: u64,
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

impl<'a> Databases<'a> {
    pub(crate) fn new(list: &'a [Activity], nodes: &'a [String], origin_ms: u64) -> Self {
        let mut files = SortedSet::new();
        for activity in list.iter().filter(|activity| activity.node < nodes.len()) {
            if let ActivityKind::Sqlite(statement) = &activity.kind {
                let owner = (!statement.is_shared).then_some(activity.node);
                files.insert((owner, &*statement.path));
            }
        }
        Self { files, nodes, origin_ms }
    }

    /// Adds the database and the time of the result to the line of a call, if that is SQLite's.
    pub(crate) fn complete(&self, line: &mut Value, activity: &Activity) {
        let ActivityKind::Sqlite(statement) = &activity.kind else { return };
        line["to"] = self.name(activity.node, &statement.path).into();
        if let Some(result) = &statement.result {
            line["response"]["arrived_ms"] = self.time_of(result.returned_ms).into();
        }
    }

    /// Returns the shortest name that no other database and no node has.
    fn name(&self, node: usize, path: &str) -> String {
        let short = file_name(path);
        let namesakes = self.files.iter().filter(|(_, other)| file_name(other) == short);
        let is_ambiguous = namesakes.clone().any(|(_, other)| *other != path)
            || self.nodes.iter().any(|name| name == short);
        let name = if is_ambiguous { path } else { short };

        let has_replicas = namesakes.filter(|(_, other)| *other == path).count() > 1;
        match self.nodes.get(node) {
            Some(owner) if has_replicas => format!("{name} of {owner}"),
            _ => name.to_owned(),
        }
    }

    const fn time_of(&self, at_ms: u64) -> i64 {
        at_ms.cast_signed() - self.origin_ms.cast_signed()
    }
}

/// Describes the commits at these times, on a clock that starts at `origin_ms`.
pub(crate) fn describe_commits(database: &str, times_ms: &[u64], origin_ms: u64) -> String {
    let format = |at_ms: &u64| match at_ms.checked_sub(origin_ms) {
        Some(ms) => format!("{}.{:03}", ms / 1_000, ms % 1_000),
        None => "the boot".to_owned(),
    };
    let count = times_ms.len();
    match times_ms {
        [] => format!("no commit to {database}"),
        [only] => format!("the commit to {database} at {}", format(only)),
        [first, .., last] if count > LISTED_COMMITS_MAX => {
            format!("{count} commits to {database}, from {} to {}", format(first), format(last))
        }
        [earlier @ .., last] => {
            let earlier = Vec::from_iter(earlier.iter().map(format)).join(", ");
            format!("the commits to {database} at {earlier} and {}", format(last))
        }
    }
}
