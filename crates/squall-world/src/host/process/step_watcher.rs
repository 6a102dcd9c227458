//! Turns a step that a program has completed into one that a crash has interrupted.
//!
//! A crash keeps everything that preceded it. The files therefore go back to a
//! [checkpoint](super::checkpoints), and the messages before that checkpoint's mark stay. Without
//! marks, the order is unknown and no message stays, which a lossy network could cause too.

use std::path::Path;
use std::sync::OnceLock;

use super::ProcessSpec;
use super::checkpoints::{self, Checkpoints, Copies, Files};
use super::protocol::TIMER_SERVICE;
use super::torn_write::DirSnapshot;
use crate::host::Output;
use crate::host::interruption::{
    CrashPoint, Interruption, InterruptionCause, Sent, WriteFaults, discard_messages,
};

/// Observes the files of one node during the steps that a fault may interrupt.
#[derive(Debug, Default)]
pub(super) struct StepWatcher {
    /// The files before a step whose write is to be torn.
    snapshot: Option<DirSnapshot>,
    checkpoints: Checkpoints,
}

/// The file operations of a finished step, and their order among its messages.
#[derive(Debug)]
pub(super) struct Step {
    copies: Copies,
    /// The number of messages before each checkpoint. It is empty if their order is unknown.
    sent: Vec<usize>,
    /// The result of [`Copies::read_states`], which most steps do not need.
    // A `OnceCell` would keep the public `StandaloneProcess` from being `RefUnwindSafe`.
    states: OnceLock<Vec<Files>>,
}

impl StepWatcher {
    pub(super) fn for_program(spec: &ProcessSpec) -> Self {
        Self { snapshot: None, checkpoints: Checkpoints::for_program(spec) }
    }

    pub(super) fn watch_files(&mut self, data: &Path) {
        self.snapshot = DirSnapshot::take(data).ok();
    }

    pub(super) fn start_checkpoints(&mut self, data: &Path) {
        self.checkpoints.start(data);
    }

    /// See [`Host::tear_write`](crate::Host::tear_write).
    pub(super) fn tear_write(&mut self, key: u64) -> bool {
        self.snapshot.take().is_some_and(|files| files.tear_write(key).unwrap_or(false))
    }

    /// See [`Host::restore_checkpoint`](crate::Host::restore_checkpoint).
    pub(super) fn restore_checkpoint(&mut self, data: &Path, choices: &[usize]) -> Option<usize> {
        let step = Step::new(self.checkpoints.finish(data)?, Vec::new());
        let mut choices = choices.iter().enumerate();
        let (choice, checkpoint) =
            choices.find_map(|(choice, after)| Some((choice, step.after_changes(*after)?)))?;
        step.restore(data, checkpoint).then_some(choice)
    }

    /// See [`Host::interrupt_step`](crate::Host::interrupt_step).
    pub(super) fn interrupt(
        &mut self,
        data: &Path,
        faults: &WriteFaults,
        outputs: &mut Vec<Output>,
    ) -> Option<Interruption> {
        let marks = take_marks(outputs);
        let sent = marks.iter().map(|mark| mark.messages).collect();
        let step = self.checkpoints.finish(data).map(|copies| Step::new(copies, sent));

        // A kill between writes takes precedence over a torn write.
        if let Some(step) = &step
            && let Some((checkpoint, cause)) = step.choose(&faults.kills)
            && step.restore(data, checkpoint)
        {
            let later_checkpoints = step.later_checkpoints(checkpoint);
            let kept = if later_checkpoints.is_some() { marks[checkpoint].position } else { 0 };
            discard_messages(outputs, kept);
            return Some(Interruption { later_checkpoints, cause });
        }

        // Any of the step's writes may be the torn one, so only the messages before the first stay.
        let key = faults.tear?;
        let snapshot = self.snapshot.as_ref()?;
        let checkpoint = step.and_then(|step| step.before_first_change(snapshot, data));
        if !self.tear_write(key) {
            return None;
        }
        discard_messages(outputs, checkpoint.map_or(0, |checkpoint| marks[checkpoint].position));
        Some(Interruption { later_checkpoints: None, cause: InterruptionCause::TornWrite })
    }
}

impl Step {
    /// `sent` has the number of messages before each mark.
    pub(super) fn new(copies: Copies, mut sent: Vec<usize>) -> Self {
        assert!(sent.is_sorted(), "the counts of messages are cumulative");

        // Some copies have no mark, such as those of Rust's library or of a child process.
        if sent.len() != copies.count() {
            sent.clear();
        }
        Self { copies, sent, states: OnceLock::new() }
    }

    /// Returns the checkpoint at which the first applicable kill strikes.
    fn choose(&self, kills: &[CrashPoint]) -> Option<(usize, InterruptionCause)> {
        kills.iter().enumerate().find_map(|(index, kill)| {
            let messages = kill.sent.and_then(|sent| self.count_messages(sent, kill.loses_power));
            match messages.and_then(|count| self.after_messages(count, kill.loses_power)) {
                Some(checkpoint) => Some((checkpoint, InterruptionCause::KillAfterMessage(index))),
                None => Some((
                    self.after_changes(kill.after)?,
                    InterruptionCause::KillAfterOperations(index),
                )),
            }
        })
    }

    /// Returns the number of messages up to the one that `sent` names.
    fn count_messages(&self, sent: Sent, loses_power: bool) -> Option<usize> {
        match sent {
            Sent::First => Some(1),
            Sent::Last => {
                let mut checkpoints = (0..self.sent.len()).rev().filter(|at| self.sent[*at] > 0);
                checkpoints.find(|at| self.loses_data(*at, loses_power)).map(|at| self.sent[at])
            }
        }
    }

    /// Returns the first checkpoint after `count` messages, if a crash there can lose anything.
    pub(super) fn after_messages(&self, count: usize, loses_power: bool) -> Option<usize> {
        let checkpoint = self.sent.iter().position(|sent| *sent >= count)?;
        self.loses_data(checkpoint, loses_power).then_some(checkpoint)
    }

    /// Returns the checkpoint before the change that follows `count` others.
    fn after_changes(&self, count: usize) -> Option<usize> {
        if count >= self.copies.count() {
            return None;
        }
        let pairs = self.states().windows(2).enumerate();
        pairs.filter(|(_, pair)| pair[0] != pair[1]).nth(count).map(|(checkpoint, _)| checkpoint)
    }

    /// Returns the last marked checkpoint up to which the files stayed as in the snapshot.
    fn before_first_change(&self, snapshot: &DirSnapshot, data: &Path) -> Option<usize> {
        if self.sent.is_empty() {
            return None;
        }
        let (before, marked) = (snapshot.files(data), self.states().iter().take(self.sent.len()));
        marked.take_while(|state| **state == before).count().checked_sub(1)
    }

    /// Returns whether a crash at a checkpoint can differ from one after the step. A sync changes
    /// no file, but matters in a power loss.
    fn loses_data(&self, checkpoint: usize, loses_power: bool) -> bool {
        let states = self.states();
        checkpoint < states.len() && (loses_power || states.last() != Some(&states[checkpoint]))
    }

    /// Returns the number of checkpoints after the given one, if they are marked.
    pub(super) fn later_checkpoints(&self, checkpoint: usize) -> Option<usize> {
        self.sent.len().checked_sub(checkpoint + 1)
    }

    /// Reverts the files to a checkpoint. Returns whether that has succeeded.
    pub(super) fn restore(&self, data: &Path, checkpoint: usize) -> bool {
        assert!(checkpoint < self.copies.count(), "the step has that checkpoint");
        checkpoints::replace_files(data, &self.states()[checkpoint]).is_ok()
    }

    /// Returns no states if a copy cannot be read, so that nothing is interrupted.
    fn states(&self) -> &[Files] {
        self.states.get_or_init(|| self.copies.read_states().unwrap_or_default())
    }
}

/// The place of a mark among the other outputs of a step.
struct Mark {
    position: usize,
    /// The number of earlier messages to nodes, clients and services other than `timer`.
    messages: usize,
}

fn take_marks(outputs: &mut Vec<Output>) -> Vec<Mark> {
    let mut marks = Vec::new();
    let mut position = 0;
    let mut messages = 0;
    outputs.retain(|output| {
        if let Output::Spoken(message) = output {
            if checkpoints::is_mark(&message.name, &message.dest) {
                marks.push(Mark { position, messages });
                return false;
            }
            messages += usize::from(message.dest != TIMER_SERVICE);
        }
        position += 1;
        true
    });
    marks
}

#[cfg(test)]
mod tests {
    use std::fs;

    use squall_node::{ActorId, Form};

    use super::*;
    use crate::host::PrintedMessage;

    fn message(dest: &str, name: &str) -> Output {
        Output::Spoken(PrintedMessage {
            by: ActorId(0),
            src: "n0".to_owned(),
            dest: dest.to_owned(),
            name: name.to_owned(),
            msg_id: None,
            in_reply_to: None,
            form: Form::Json,
            body: b"{}"[..].into(),
            line_no: 1,
        })
    }

    /// Interrupts a step that starts with `old` in its only file. In the script, `>x` sends the
    /// message `x`, `=x` replaces the file's contents, and `?x` does so without a mark. Returns the
    /// remaining messages and the file, if the step was interrupted.
    fn interrupt(script: &str, faults: &WriteFaults) -> Option<(String, String)> {
        let scratch = tempfile::tempdir().unwrap();
        let data = scratch.path().join("n0");
        let copies = scratch.path().join("n0.checkpoints");
        fs::create_dir_all(data.join("sub")).unwrap();
        fs::write(data.join("sub/log"), "old").unwrap();

        let mut watcher = StepWatcher::default();
        watcher.watch_files(&data);
        watcher.start_checkpoints(&data);
        let mut outputs = Vec::new();
        for (kind, text) in script.split(' ').map(|word| word.split_at(1)) {
            if kind == ">" {
                outputs.push(message(if text == "sleep" { "timer" } else { "c1" }, text));
                continue;
            }
            let copy = copies.join(copies.read_dir().unwrap().count().to_string());
            fs::create_dir_all(copy.join("sub")).unwrap();
            fs::copy(data.join("sub/log"), copy.join("sub/log")).unwrap();
            outputs.extend((kind == "=").then(|| message("timer", "checkpoint")));
            fs::write(data.join("sub/log"), text).unwrap();
        }

        let interruption = watcher.interrupt(&data, faults, &mut outputs);
        assert!(!copies.exists());
        let names = outputs.iter().map(|output| match output {
            Output::Spoken(message) => message.name.as_str(),
            other => panic!("unexpected output {other:?}"),
        });
        let names = names.collect::<Vec<_>>().join(" ");
        assert!(!names.contains("checkpoint"));
        interruption.map(|_| (names, fs::read_to_string(data.join("sub/log")).unwrap()))
    }

    #[test]
    fn a_kill_keeps_exactly_the_messages_before_its_file_operation() {
        let (first, last) = (Some(Sent::First), Some(Sent::Last));
        for (script, after, sent, loses_power, expected) in [
            // Only operations that change a file count.
            ("=old = = =n =new =new", 1, None, false, Some(("", ""))),
            ("=old = = =n =new =new", 2, None, false, Some(("", "n"))),
            ("=old = = =n =new =new", 3, None, false, None),
            ("=new", 1, None, false, None),
            (">a =1 >b =1 >c =2 >d", 1, None, false, Some(("a b c", "1"))),
            // A message before a change takes precedence over the count.
            (">a =new", 1, first, false, Some(("a", "old"))),
            ("=1 >a =2 >b =3 >c", 9, first, false, Some(("a", "1"))),
            ("=1 >a =2 >b =3 >c =3", 9, last, false, Some(("a b", "2"))),
            ("=1 =2 >a", 1, first, false, Some(("", "1"))),
            ("=new >a", 9, first, true, None),
            (">sleep =new >a", 9, first, false, None),
            // A sync matters only in a power loss.
            ("=new >a =new", 9, first, false, None),
            ("=new >a =new >b", 9, last, true, Some(("a", "new"))),
            // The order is unknown unless every copy has its mark.
            (">a ?1 >b =2", 1, first, false, Some(("", "1"))),
        ] {
            let kills = vec![CrashPoint { after, sent, loses_power }];
            let result = interrupt(script, &WriteFaults { kills, tear: None });
            let result = result.as_ref().map(|(names, file)| (names.as_str(), file.as_str()));
            assert_eq!(result, expected, "{script}, after {after}, sent {sent:?}");
        }
    }

    #[test]
    fn a_torn_write_keeps_the_messages_before_the_first_change() {
        let faults = WriteFaults { kills: Vec::new(), tear: Some(7) };
        for (script, expected) in
            [(">a =old >b =older >c =older-still >d", "a b"), ("=older >a", ""), (">a ?older", "")]
        {
            let (names, file) = interrupt(script, &faults).unwrap();
            assert_eq!(names, expected, "{script}");
            assert!(file.starts_with("olde") && file != "older-still", "{file}");
        }
    }
}
