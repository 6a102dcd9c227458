//! How thorough a hunt was: whether it still found new behaviors, and which code never ran.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use squall_terminal::out::{format_thousands, pluralize};
use squall_workbench::hunt::{CodeBlock, HuntRun};

/// Further behaviors are not counted.
const BEHAVIORS_MAX: usize = 1 << 16;
/// The text report names this many blocks of code.
const LISTED_BLOCKS_MAX: usize = 16;

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Thoroughness {
    pub(crate) branches: u64,
    /// The number of the run that first showed each behavior.
    first_runs: BTreeMap<u64, u64>,
    last_run: u64,
    /// `None` if the program's code is not observed.
    pub(crate) unreached: Option<Vec<CodeBlock>>,
}

impl Thoroughness {
    pub(crate) fn of_run(run: &HuntRun) -> Self {
        Self {
            branches: run.is_branch.into(),
            first_runs: run.new_behaviors.iter().map(|behavior| (*behavior, run.number)).collect(),
            last_run: run.number,
            unreached: None,
        }
    }

    pub(crate) fn merge(&mut self, later: Self) {
        self.branches += later.branches;
        self.last_run = self.last_run.max(later.last_run);
        let room = BEHAVIORS_MAX.saturating_sub(self.first_runs.len());
        for (behavior, run) in later.first_runs.into_iter().take(room) {
            self.first_runs.entry(behavior).or_insert(run);
        }
        match (&mut self.unreached, later.unreached) {
            (Some(blocks), Some(others)) => blocks.retain(|block| others.contains(block)),
            (None, others) => self.unreached = others,
            (Some(_), None) => {}
        }
    }

    pub(crate) fn behaviors(&self) -> u64 {
        self.first_runs.len() as u64
    }

    /// Returns the number of behaviors that only the last quarter of the runs showed.
    fn recent_behaviors(&self) -> u64 {
        let first_recent = self.last_run - self.last_run / 4;
        self.first_runs.values().filter(|run| **run >= first_recent).count() as u64
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({
            "branches": self.branches, "behaviors": self.behaviors(),
            "recent_behaviors": self.recent_behaviors(),
            "unreached": self.unreached.as_deref().map(outermost),
        })
    }

    pub(crate) fn describe_behaviors(&self) -> Option<String> {
        let trend = match self.recent_behaviors() {
            _ if self.first_runs.len() >= BEHAVIORS_MAX => {
                ", after which counting stopped".to_owned()
            }
            0 => "; the last quarter of the runs added none".to_owned(),
            count => format!(
                "; the last quarter of the runs still added {}, so a longer hunt may reach more",
                format_thousands(count)
            ),
        };
        (self.behaviors() > 0).then(|| pluralize(self.behaviors(), "distinct behavior") + &trend)
    }

    /// Lists the code that never ran, beginning with whole functions.
    pub(crate) fn describe_unreached(&self) -> Option<String> {
        let blocks = outermost(self.unreached.as_ref().filter(|blocks| !blocks.is_empty())?);
        let (functions, others): (Vec<_>, Vec<_>) =
            blocks.iter().copied().partition(|block| block.function.is_some());
        let describe = |block: &CodeBlock| {
            let CodeBlock { file, first_line, last_line, .. } = block;
            match &block.function {
                Some(name) => format!("{name}\u{a0}({file}:{first_line})"),
                None if first_line == last_line => format!("{file}:{first_line}"),
                None => format!("{file}:{first_line}-{last_line}"),
            }
        };
        let listed = functions.into_iter().chain(others).take(LISTED_BLOCKS_MAX);
        let text = Vec::from_iter(listed.map(describe)).join(", ");
        Some(match blocks.len().saturating_sub(LISTED_BLOCKS_MAX) {
            0 => text,
            more => format!("{text}, and {more} more, which --json lists"),
        })
    }
}

/// Leaves out the blocks that are part of an earlier one.
fn outermost(blocks: &[CodeBlock]) -> Vec<&CodeBlock> {
    let mut blocks = Vec::from_iter(blocks);
    blocks.dedup_by(|block, outer| block.file == outer.file && block.last_line <= outer.last_line);
    blocks
}
