//! The steps within a node: crashes, file operations and log lines.

use squall_collections::{SortedSet, sort};
use squall_history::strip_colors;

use super::super::StepKind;
use super::super::logs::is_complaint;
use super::super::steps::is_crash;
use super::abbreviation::{abbreviate, strip_timestamp};
use super::reasons::Reason;
use super::{FAULTS_MAX, REQUESTS_MAX, Story, format_ms, to_ms};
use crate::accesses::activity::{Action, Activity, Kind, words};

/// The numbers of discarded changes, and of missed steps, that are shown for a crash.
const LOSSES_MAX: usize = 2;
const MISSED_MAX: usize = 3;
/// File operations this close to a crash may be what it interrupted.
const INTERRUPTED_MS: i64 = 15;
const LOGS_MAX: usize = 4;
const LOG_CHARS_MAX: usize = 170;
const DATA_CHARS_MAX: usize = 60;

/// The beginnings of the lines of a stack trace, apart from its message.
const STACK_TRACE_PARTS: [&str; 7] =
    [" ", "\t", "Traceback", "The above exception", "During handling of", "panic(", "goroutine "];

impl Story<'_> {
    pub(super) fn add_crashes(&mut self) {
        let all = self.activity;
        let exit_ms = self.events.findings.first().map_or(i64::MAX, |it| to_ms(it.at));
        let failure = self.failure.filter(|_| self.requests.is_empty());
        let exit_ms = failure.map_or(exit_ms, |it| it.ms);

        let mut faults = Vec::new();
        let mut exited = SortedSet::new();
        let mut restarted = SortedSet::new();
        for (index, line) in all.iter().enumerate().filter(|(_, it)| (0..exit_ms).contains(&it.ms))
        {
            let is_shown = match line.kind {
                // The kill after an exit only removes the node's other processes.
                Kind::Crash => !exited.remove(&line.node),
                // One exit stands for a whole series.
                Kind::Exit => {
                    exited.insert(line.node.clone());
                    restarted.insert(line.node.clone())
                }
                kind => matches!(kind, Kind::Stall | Kind::Truncated),
            };
            faults.extend(is_shown.then_some(index));
        }
        sort::by_key(&mut faults, |index| {
            (all[*index].kind == Kind::Exit, self.distance(all[*index].ms))
        });
        for index in faults.into_iter().take(FAULTS_MAX) {
            let Activity { kind, ms, node, text, .. } = &all[index];
            let crashes =
                self.events.faults.iter().filter(|it| is_crash(it) && *kind == Kind::Crash);
            let own = crashes.filter(|it| it.targets.split([' ', ',']).any(|name| name == node));
            let restart_ms = own.filter_map(|it| it.end.map(to_ms)).find(|end_ms| end_ms >= ms);
            let text = match restart_ms {
                _ if *kind == Kind::Truncated => {
                    "the recording is full, so later steps are missing".to_owned()
                }
                Some(restart_ms) => format!("{text}, and restarts at {}", format_ms(restart_ms)),
                None => text.clone(),
            };
            self.add(Reason::Essential, (*ms, index + 1), StepKind::Fault, node.clone(), &text);
            let losses =
                Vec::from_iter(all[index + 1..].iter().take_while(|it| it.kind == Kind::Loss));
            for (nth, loss) in (1..).zip(losses.iter().take(LOSSES_MAX)) {
                let more = Some(losses.len() - nth).filter(|more| nth == LOSSES_MAX && *more > 0);
                let more =
                    more.map(|it| format!(" ({it} more in activity.jsonl)")).unwrap_or_default();
                let text = format!("lost: {}{more}", self.describe_loss(index, loss));
                self.add(
                    Reason::Essential,
                    (*ms, index + 1),
                    StepKind::Finding,
                    node.clone(),
                    &text,
                );
            }
            if *kind == Kind::Crash {
                self.add_missed_steps(index);
            }
        }
    }

    /// Adds the last distinct events of replaced containers.
    pub(super) fn add_redeploys(&mut self) {
        let end_ms = self.failure.map_or(i64::MAX, |it| it.ms);
        let mut seen = SortedSet::new();
        let lines = Vec::from_iter((1..).zip(self.activity).filter(|(_, it)| {
            it.kind == Kind::Redeploy && it.ms <= end_ms && seen.insert((&*it.node, &*it.text))
        }));
        for (order, line) in lines.into_iter().rev().take(FAULTS_MAX) {
            self.add(
                Reason::Essential,
                (line.ms, order),
                StepKind::Fault,
                line.node.clone(),
                &line.text,
            );
        }
    }

    /// Returns what a node does next in the run without faults, if both runs agree up to its crash.
    fn missed_steps(&self, crash: usize) -> Vec<&Activity> {
        let Activity { ms, node, .. } = &self.activity[crash];
        let is_own =
            |it: &&Activity| it.node == *node && matches!(it.kind, Kind::File | Kind::Call);
        let mut fault_free = self.fault_free.iter().filter(is_own);
        let mut done =
            self.activity[..crash].iter().filter(is_own).filter(|it| it.action != Action::Read);
        if !done.all(|it| fault_free.next().is_some_and(|other| other.text == it.text)) {
            return Vec::new();
        }

        let matters = |it: &&Activity| match it.kind {
            Kind::File => it.ms <= ms + INTERRUPTED_MS,
            _ => self.mentions_request(it) || it.writes() && it.ms <= ms + INTERRUPTED_MS,
        };
        fault_free.filter(matters).collect()
    }

    /// Returns whether a crash has come between a write and the sync that the node makes for it.
    fn was_about_to_sync(&self, crash: usize, loss: &Activity) -> bool {
        let Activity { ms, node, .. } = &self.activity[crash];
        let is_on_file = |it: &&Activity| {
            it.kind == Kind::File
                && it.node == *node
                && loss.text.contains(&format!(" {};", it.path))
        };
        let is_sync = |it: &Activity| it.action == Action::Sync;
        if self.missed_steps(crash).into_iter().filter(is_on_file).any(is_sync) {
            return true;
        }

        // A power loss may also keep a sync from completing, while the rest of the node runs on.
        let last = self.activity[..crash].iter().rfind(is_on_file).map_or(*ms, |it| it.ms);
        let mut fault_free = self.fault_free.iter().filter(is_on_file);
        fault_free.any(|it| is_sync(it) && (last..=last + INTERRUPTED_MS).contains(&it.ms))
    }

    fn describe_loss(&self, crash: usize, loss: &Activity) -> String {
        match loss.text.rsplit_once("; ") {
            Some((change, _advice)) if self.was_about_to_sync(crash, loss) => {
                format!("{change}, whose sync had not completed yet")
            }
            _ => loss.text.clone(),
        }
    }

    /// Returns the rest of a task whose held call the crash cut off, from the run without faults.
    fn rest_of_held_task(&self, crash: usize) -> Option<Vec<&Activity>> {
        let Activity { ms, node, .. } = &self.activity[crash];
        let held = self.activity[..crash].iter().rfind(|it| it.held && it.node == *node)?;
        if held.returned_ms().is_some_and(|returned_ms| returned_ms < *ms) {
            return None;
        }

        let is_same = |it: &Activity| (it.ms, &it.node, &it.text) == (held.ms, node, &held.text);
        let twin = self.fault_free.iter().position(is_same)?;
        let rest = self.fault_free_log.siblings(twin).iter().filter(|it| **it > twin);
        Some(rest.map(|it| &self.fault_free[*it]).filter(|it| it.writes()).collect())
    }

    fn add_missed_steps(&mut self, crash: usize) {
        let Activity { ms, node, .. } = &self.activity[crash];
        let describe = |step: &Activity| {
            let text = abbreviate(&step.text, &self.ids, DATA_CHARS_MAX);
            let places =
                Vec::from_iter(step.code.iter().map(|it| format!("{}:{}", it.file, it.line)));
            if places.is_empty() { text } else { format!("{text} ({})", places.join(" from ")) }
        };

        let rest = self.rest_of_held_task(crash).filter(|rest| !rest.is_empty());
        let steps = rest.unwrap_or_else(|| self.missed_steps(crash));
        let mut missed = Vec::from_iter(steps.into_iter().map(describe));
        missed.dedup();
        missed.truncate(MISSED_MAX);
        if !missed.is_empty() {
            let text = format!("without the faults, its next steps are: {}", missed.join("; "));
            self.add(Reason::ExplainsCrash, (*ms, crash + 1), StepKind::State, node.clone(), &text);
        }
    }

    /// Adds the file operations just before a crash, and those of the nodes that serve requests.
    pub(super) fn add_file_operations(&mut self) {
        let crashes = Vec::from_iter(self.activity.iter().filter(|it| it.kind == Kind::Crash));
        // The operations of a task are shown with its calls.
        let operations = Vec::from_iter((1_usize..).zip(self.activity).filter(|(order, it)| {
            it.kind == Kind::File
                && it.action != Action::Read
                && self.log.task_of(*order - 1).is_none()
        }));
        // A database writes several pages in a row.
        let groups = operations
            .chunk_by(|(_, a), (_, b)| (&a.node, &a.text, a.ms) == (&b.node, &b.text, b.ms));
        let mut groups = groups.peekable();
        let mut written_ids = SortedSet::new();
        let decisive = self.decisive_writes();
        while let Some(group) = groups.next() {
            let (order, first) = group[0];
            let is_decisive = group.iter().any(|(order, _)| decisive.contains(&(order - 1)));
            let is_interrupted = crashes.iter().any(|it| {
                it.node == first.node && (0..=INTERRUPTED_MS).contains(&(it.ms - first.ms))
            });
            let is_serving = self.is_during_request(first.ms)
                && self.requests.iter().any(|(_, it)| it.node == first.node);
            // A write implies that its file was created.
            let is_implied = first.action == Action::Create
                && groups.peek().is_some_and(|next| next[0].1.path == first.path);
            if is_implied || !is_interrupted && !is_serving && !is_decisive {
                continue;
            }
            let mut text = first.text.clone();
            let is_its_sync = |next: &Activity| {
                next.node == first.node
                    && next.ms <= first.ms + INTERRUPTED_MS
                    && (first.action, next.action) == (Action::Write, Action::Sync)
                    && next.path == first.path
            };
            if groups.next_if(|next| is_its_sync(next[0].1)).is_some() {
                text = format!("write and sync {}", first.path);
            }
            let data = self.describe_data(group, &mut written_ids);
            // The operation may belong to any of the other requests.
            if data.is_empty()
                && !is_interrupted
                && !is_decisive
                && self.events.operations.len() > 2 * REQUESTS_MAX
            {
                continue;
            }
            text.extend((!data.is_empty()).then(|| format!(": {data}")));
            let is_routine =
                matches!(first.action, Action::Write | Action::Sync | Action::FailedSync);
            let is_informative = !data.is_empty() || !is_routine;
            let reason = if is_decisive {
                Reason::WritesSubject
            } else if is_informative {
                Reason::ChangesFile
            } else {
                Reason::Concurrent
            };
            self.add(reason, (first.ms, order), StepKind::Disk, first.node.clone(), &text);
            self.attach_code(first);
        }
    }

    /// Describes the data of consecutive writes. A binary page keeps its older rows, so only the
    /// IDs that are not among `written_ids` are listed.
    fn describe_data(
        &self,
        writes: &[(usize, &Activity)],
        written_ids: &mut SortedSet<String>,
    ) -> String {
        let all = || writes.iter().map(|(_, write)| write.data.as_str());
        if !all().any(|data| data.starts_with('…')) {
            return abbreviate(Vec::from_iter(all()).join(" ").trim(), &self.ids, DATA_CHARS_MAX);
        }
        let mut ids = Vec::from_iter(SortedSet::from_iter(all().flat_map(words)));
        let is_alone = ids.len() == 1;
        ids.retain(|id| {
            self.ids.contains(id) && (written_ids.insert((*id).to_owned()) || is_alone)
        });
        if ids.is_empty() { String::new() } else { format!("… {} …", ids.join(" ")) }
    }

    /// Returns whether a log line only repeats an SQL error that a step already has.
    fn repeats_error(&self, line: &str) -> bool {
        let steps = self.candidates.iter().filter(|known| known.reason <= Reason::Fails);
        let mut errors = steps.filter_map(|known| known.step.text.split_once("⇒ ERROR: "));
        errors.any(|(_, error)| line.ends_with(error))
    }

    /// Adds the first log line of each kind that neither the boot nor the run without faults has.
    pub(super) fn add_logs(&mut self) {
        let is_log = |line: &&Activity| line.kind == Kind::Log;
        let mut seen: SortedSet<String> =
            self.fault_free.iter().filter(is_log).map(Activity::template).collect();
        let exit = self.events.findings.first();
        let mut lines = Vec::new();
        for (order, line) in (1..).zip(self.activity).filter(|(_, it)| is_log(it) && it.ms >= 0) {
            let is_frame = STACK_TRACE_PARTS.iter().any(|start| line.text.starts_with(start));
            let template = line.template();
            if is_frame || self.routine.contains(&template) || !seen.insert(template) {
                continue;
            }
            if self.repeats_error(&line.text) {
                continue;
            }
            let precedes_exit =
                exit.is_some_and(|it| it.node == line.node && to_ms(it.at).abs_diff(line.ms) < 50);
            let reason =
                match is_complaint(&line.text) || line.text.to_lowercase().contains("fatal") {
                    true if precedes_exit => Reason::ExplainsCrash,
                    _ if precedes_exit => Reason::Complaint,
                    true => Reason::Complaint,
                    false if self.fault_free.is_empty() => continue,
                    false => Reason::UnusualLog,
                };
            lines.push((reason, order, line));
        }
        sort::by_key(&mut lines, |(reason, _, line)| (*reason, self.distance(line.ms)));
        for (reason, order, line) in lines.into_iter().take(LOGS_MAX) {
            let text =
                abbreviate(&strip_timestamp(&strip_colors(&line.text)), &self.ids, LOG_CHARS_MAX);
            self.add(reason, (line.ms, order), StepKind::Log, line.node.clone(), &text);
        }
    }
}
