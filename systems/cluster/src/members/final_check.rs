//! The command `finish`: ends all faults and the load, and verifies what was acknowledged.

use std::io;

use serde_json::{Value, json};
use squall_check::Verdict;
use squall_terminal::out::format_thousands;
use squall_view::SentenceKind;

use super::Members;
use super::cluster::Cluster;
use super::load::FINISH_MAX;

/// The error for a command that would disturb the final check.
const STILL_RUNNING: &str = "the final check is still running; wait for its result";

/// The state of the last `finish`.
#[derive(Debug)]
pub(super) enum FinalCheck {
    Running,
    Done { verdict: Verdict, text: String },
}

impl FinalCheck {
    /// Returns the headline for the page.
    pub(super) fn to_json(&self) -> Value {
        let (verdict, text) = match self {
            Self::Running => (Verdict::NotExercised, "The final check is running …"),
            Self::Done { verdict, text } => (*verdict, text.as_str()),
        };
        json!({ "word": verdict.as_str(), "text": text })
    }
}

/// How far the clients got with their final requests.
#[derive(Clone, Copy, Debug)]
enum Progress {
    Complete,
    /// This many tasks are not known to have finished.
    TasksRemain(u64),
    ResponsesMissing,
}

impl Members {
    /// Ends all faults and the load, then verifies that every member has every acknowledged write.
    pub(super) fn run_final_check(&self) -> Result<String, String> {
        let load = self.load.get().ok_or("there is nothing to check yet; start with load 12")?;
        let mut cluster = self.lock_cluster();
        cluster.discard_final_check()?;
        cluster.end_faults().map_err(|error| format!("command failed: {error}"))?;
        cluster.final_check = Some(FinalCheck::Running);
        drop(cluster);

        // The clients lock the cluster to publish their results.
        let progress = match (load.stop_and_verify(), load.unfinished_count()) {
            (true, _) => Progress::Complete,
            (false, 0) => Progress::ResponsesMissing,
            (false, count) => Progress::TasksRemain(count),
        };

        let mut cluster = self.lock_cluster();
        let (verdict, text) = conclude(&cluster.verdict, progress, self.clients.things);
        let tone = match verdict {
            Verdict::Held => SentenceKind::Ok,
            Verdict::Broken => SentenceKind::Broken,
            _ => SentenceKind::Unknown,
        };
        cluster.event_log.add_sentence(tone, &text);
        cluster.final_check = Some(FinalCheck::Done { verdict, text: text.clone() });
        Ok(text)
    }
}

impl Cluster {
    /// Forgets the result of the last `finish`, which does not cover later requests.
    ///
    /// # Errors
    /// Fails while that check is running.
    pub(super) fn discard_final_check(&mut self) -> Result<(), String> {
        if matches!(self.final_check, Some(FinalCheck::Running)) {
            return Err(STILL_RUNNING.to_owned());
        }
        self.final_check = None;
        Ok(())
    }

    /// Heals all links, and restarts or resumes all members and workers.
    fn end_faults(&mut self) -> io::Result<()> {
        self.change_cuts(|cuts, nodes| cuts.heal(&[], nodes));

        // A member that has never been started is not part of the cluster yet.
        for at in 0..self.members.len() {
            if self.is_alive(at) {
                self.set_paused(at, false)?;
            } else if !self.members[at].is_unstarted() {
                self.start_member(at)?;
            }
        }

        for worker in &mut self.workers {
            if let Some(text) = worker.end_fault()? {
                self.event_log.add_sentence(SentenceKind::Heal, &text);
            }
        }
        Ok(())
    }
}

/// Returns the result of a final check, given the clients' verdict in the page's format. `things`
/// names their operations, such as "writes".
fn conclude(checked: &Value, progress: Progress, things: &str) -> (Verdict, String) {
    let count = |name: &str| checked["counts"][name].as_u64().unwrap_or(0);
    let is = |verdict: Verdict| checked["word"] == verdict.as_str();
    let acknowledged = format_thousands(count("acknowledged"));

    // A violation is certain even if the check is incomplete.
    if count("lost") > 0 {
        let lost = format_thousands(count("lost"));
        let text = format!("Of {acknowledged} acknowledged {things}, {lost} were lost.");
        return (Verdict::Broken, text);
    } else if is(Verdict::Broken) {
        return (Verdict::Broken, "A guarantee was violated.".to_owned());
    }

    let seconds = FINISH_MAX.as_secs();
    let obstacle = match progress {
        Progress::ResponsesMissing => "Some members did not respond to the final reads.".to_owned(),
        Progress::TasksRemain(1) => format!("After {seconds} s, 1 task remains."),
        Progress::TasksRemain(count) => {
            format!("After {seconds} s, {} tasks remain.", format_thousands(count))
        }
        Progress::Complete if count("acknowledged") == 0 => {
            format!("No {things} were acknowledged, so nothing was checked.")
        }
        Progress::Complete if is(Verdict::Unknown) => {
            format!("Not all of the {acknowledged} acknowledged {things} could be checked.")
        }
        Progress::Complete => {
            let text = format!("{acknowledged} {things} were acknowledged, and none were lost.");
            return (Verdict::Held, text);
        }
    };
    (Verdict::Unknown, obstacle)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finish_is_green_only_if_everything_was_checked() {
        for (word, acknowledged, lost, progress, expected, part) in [
            ("held", 100, 0, Progress::Complete, Verdict::Held, "none were lost"),
            ("held", 100, 0, Progress::TasksRemain(100), Verdict::Unknown, "100 tasks remain"),
            ("held", 100, 0, Progress::ResponsesMissing, Verdict::Unknown, "did not respond"),
            ("not exercised", 0, 0, Progress::Complete, Verdict::Unknown, "nothing was checked"),
            ("unknown", 100, 0, Progress::Complete, Verdict::Unknown, "Not all of the 100"),
            ("broken", 100, 0, Progress::Complete, Verdict::Broken, "violated"),
            ("broken", 100, 2, Progress::TasksRemain(5), Verdict::Broken, "2 were lost"),
        ] {
            let checked =
                json!({ "word": word, "counts": { "acknowledged": acknowledged, "lost": lost } });
            let (verdict, text) = conclude(&checked, progress, "tasks");
            assert_eq!(verdict, expected, "{text}");
            assert!(text.contains(part), "{text}");
        }
    }
}
