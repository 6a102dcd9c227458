//! Everything that squall knows about one workload.

use squall_view::Wording;

use crate::manual::ManualFunctions;
use crate::servers::Servers;
use crate::{BuiltInNode, Request, Workload};

/// Embeds the starters `starters/node.EXTENSION` next to the calling file, for
/// [`Starter::programs`].
#[macro_export]
macro_rules! starters {
    ($($extension:literal),*) => {
        &[$(($extension, include_str!(concat!("starters/node.", $extension)))),*]
    };
}

/// The one description of a workload, from which the commands, the docs and the page are derived.
/// Start from [`Descriptor::new`], and set the fields that differ.
#[derive(Clone, Copy, Debug)]
pub struct Descriptor {
    /// The clients and the checker.
    pub workload: &'static Workload,
    /// The built-in nodes. The first is the default.
    pub nodes: &'static [BuiltInNode],
    /// The servers that the nodes call, besides the usual services.
    pub servers: Option<Servers>,
    /// The names of the built-in nodes that deduplicate retried requests by client and `msg_id`.
    pub deduplicating: &'static [&'static str],
    /// The names of the built-in nodes that meet the guarantee without sending any messages.
    pub independent: &'static [&'static str],
    /// The names of the built-in nodes whose clients send each request to all 3f + 1 nodes, and
    /// wait for f + 1 matching replies.
    pub byzantine_tolerant: &'static [&'static str],
    /// The requests that users can make in `squall play`.
    pub manual: ManualFunctions,
    /// The incomplete node that `squall new` generates.
    pub starter: Option<Starter>,
    /// The checker that `squall check` applies to this workload's histories.
    pub checker: Option<&'static str>,
    /// The kind of names that `--consistency` accepts.
    pub consistency: Consistency,
    /// The names that `--consistency` accepts, if they are of the kind [`Consistency::Keys`].
    pub levels: &'static [ConsistencyLevel],
    /// Earlier wordings of [`Workload::promise`], which saved plans may expect.
    pub former_promises: &'static [&'static str],
    /// Describes a successful operation on the page, where the generic wording does not fit.
    pub wording: Wording,
    /// The page's table of responses: `keys`, `values`, `sums`, or by default `answers`.
    pub table: &'static str,
    /// Whether clients of a user's program take turns at random. Strict turns can hide caches.
    pub has_random_turns: bool,
    /// Whether saved runs include plots of log offsets and consumer lag.
    pub has_log_plots: bool,
}

impl Descriptor {
    /// Describes a workload without manual requests, a starter or its own wording.
    #[must_use]
    pub const fn new(workload: &'static Workload, nodes: &'static [BuiltInNode]) -> Self {
        Self {
            workload,
            nodes,
            servers: None,
            deduplicating: &[],
            independent: &[],
            byzantine_tolerant: &[],
            manual: ManualFunctions::new(&[], |f, _| Request::without_fields(f)),
            starter: None,
            checker: None,
            consistency: Consistency::Transactions,
            levels: &[],
            former_promises: &[],
            wording: |_, _| None,
            table: "answers",
            has_random_turns: false,
            has_log_plots: false,
        }
    }

    /// Returns the consistency level with this name, ignoring case.
    #[must_use]
    pub fn level(&self, name: &str) -> Option<&'static ConsistencyLevel> {
        self.levels.iter().find(|level| level.name.eq_ignore_ascii_case(name.trim()))
    }
}

/// A guarantee about keys by which a workload can be checked.
#[derive(Clone, Copy, Debug)]
pub struct ConsistencyLevel {
    /// The name for `--consistency`.
    pub name: &'static str,
    /// The functions that clients call at this level, or `None` for all.
    pub functions: Option<&'static [&'static str]>,
}

/// The family of consistency models by which a workload can be checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consistency {
    /// A list of isolation levels, such as `serializable`.
    Transactions,
    /// One guarantee about keys, such as `eventual`.
    Keys,
}

/// A node that works alone, as the starting point for a user's own.
#[derive(Clone, Copy, Debug)]
pub struct Starter {
    /// One sentence on what the node does.
    pub does: &'static str,
    /// The work that remains before a multi-node cluster meets the guarantee, if any.
    pub to_do: Option<&'static str>,
    /// Each program's file extension and source, in which `ABOUT` marks the place for the two texts
    /// above. See [`starters!`].
    pub programs: &'static [(&'static str, &'static str)],
}
