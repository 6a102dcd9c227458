//! The topics of `docs/scorecard.md`, in order.

use std::sync::LazyLock;
use std::time::Duration;

use super::{
    Effort, Figure, Row, Target, build, checkers, checks, full_store, hunts, peers, services,
    simulation, site, systems,
};
use crate::Error;

/// A section of the page.
pub(super) struct Topic {
    /// The name that selects it on the command line.
    pub(super) name: &'static str,
    /// The heading. Only letters, spaces and hyphens are allowed, as links depend on it.
    pub(super) title: &'static str,
    /// How the rows are measured, in Markdown. It contains no results, which would go stale.
    pub(super) method: &'static str,
    pub(super) rows: &'static [Row],
}

const TOPICS: &[Topic] = &[
    hunts::TOPIC,
    hunts::SERVERS,
    hunts::COMMANDS,
    checks::TOPIC,
    simulation::PROGRAMS,
    simulation::ENGINE,
    simulation::SIMULATORS,
    checkers::TOPIC,
    peers::TOPIC,
    systems::STORE,
    systems::RAFT_KV,
    systems::COMMANDS,
    systems::SCRIPTS,
    full_store::TOPIC,
    systems::QUEUE,
    systems::CHAT,
    services::FILES,
    services::BALANCER,
    services::GOSSIP,
    services::RPC,
    site::TOPIC,
    build::TOPIC,
];

/// All rows, grouped by topic.
pub static ROWS: LazyLock<Vec<Row>> = LazyLock::new(|| {
    let rows =
        |topic: &'static Topic| topic.rows.iter().map(|row| Row { topic: topic.name, ..*row });
    TOPICS.iter().flat_map(rows).collect()
});

pub(super) fn find(name: &str) -> Option<&'static Topic> {
    TOPICS.iter().find(|topic| topic.name == name)
}

/// Creates a row of a [`Topic`]. [`ROWS`] fills in the topic's name.
pub(super) const fn row(
    figure: &'static str,
    target: Target,
    measure: fn(Effort) -> Result<Figure, Error>,
) -> Row {
    Row { topic: "", figure, target, measure, quick: None }
}

impl Row {
    /// Includes the row in `--quick` runs, with a time budget of `seconds`.
    pub(super) const fn with_quick_budget(self, seconds: u64) -> Self {
        Self { quick: Some(Duration::from_secs(seconds)), ..self }
    }
}
