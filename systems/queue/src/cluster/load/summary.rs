//! The summary of a batch of tasks.

use std::fmt;

use squall_cluster::out::format_thousands;

/// The number of tasks in a batch with each outcome.
#[derive(Debug, Default)]
pub(super) struct BatchSummary {
    pub(super) done: u64,
    pub(super) failed: u64,
    pub(super) lost: u64,
    /// Tasks that were attempted more than once.
    pub(super) retried: u64,
}

impl fmt::Display for BatchSummary {
    /// Formats a summary such as `100 tasks are done, none were lost, and 1 was retried.`
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let phrase = |count: u64, one: &str, more: &str| match count {
            1 => format!("1 {one}"),
            _ => format!("{} {more}", format_thousands(count)),
        };
        let mut parts = vec![phrase(self.done, "task is done", "tasks are done")];
        if self.failed > 0 {
            parts.push(phrase(self.failed, "task failed", "tasks failed"));
        }
        parts.push(match self.lost {
            0 => "none were lost".to_owned(),
            lost => phrase(lost, "was lost", "were lost"),
        });
        if self.retried > 0 {
            parts.push(phrase(self.retried, "was retried", "were retried"));
        }
        let last = parts.pop().unwrap_or_default();
        write!(f, "{}, and {last}.", parts.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_says_what_became_of_its_tasks() {
        let ended =
            |done, failed, lost, retried| BatchSummary { done, failed, lost, retried }.to_string();
        assert_eq!(ended(100, 0, 0, 0), "100 tasks are done, and none were lost.");
        assert_eq!(
            ended(1_000, 1, 2, 3),
            "1,000 tasks are done, 1 task failed, 2 were lost, and 3 were retried."
        );
    }
}
