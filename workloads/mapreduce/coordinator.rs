//! The coordinator: assigns tasks to workers, and commits exactly one attempt of each.
//!
//! - An attempt holds a lease, which its worker's heartbeats renew (§3.3).
//! - Reduce tasks start only while every map task is committed.
//! - A map output that a reducer cannot fetch is computed again (§3.3).
//! - A task whose attempts are alive but slow gets a backup attempt (§3.6).

use squall_collections::SortedMap;
use squall_node::{ActorId, Duration, Instant, Sender, code};
use squall_workload::rules::Rules;

use super::messages::{Message, OutputLocation, REDUCERS, WordCounts, merge_counts};
use super::node::StepContext;
use super::rules::{BACKUPS, BARRIER, COMMIT_ONCE, LEASES, RERUN_MAPS};

const LEASE: Duration = Duration::from_secs(1);
/// A task gets another attempt once its newest one has run for this long.
const BACKUP_DELAY: Duration = Duration::from_millis(1_200);
/// Maximum number of concurrent attempts of a task. Under load every attempt looks slow, and more
/// backups would only add to that load.
const ATTEMPTS_MAX: usize = 3;
/// How long a worker gets no tasks after a failure, unless it sends a heartbeat.
const QUARANTINE: Duration = Duration::from_secs(5);
/// Maximum number of splits in a job. Larger jobs are refused.
const SPLITS_MAX: u64 = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Task {
    Map { split: u64 },
    Reduce { partition: usize },
}

#[derive(Clone, Copy, Debug)]
struct Attempt {
    task: Task,
    worker: ActorId,
    started: Instant,
    renewed: Instant,
}

#[derive(Clone, Debug, Default)]
struct Job {
    clients: Vec<Sender>,
    splits: u64,
    running: SortedMap<u64, Attempt>,
    committed: SortedMap<u64, Attempt>,
    /// The sum of the committed reduce outputs.
    counts: WordCounts,
}

#[derive(Clone, Debug)]
pub(super) struct Coordinator {
    rules: Rules,
    jobs: SortedMap<u64, Job>,
    attempts: u64,
    /// When each suspected worker last failed.
    failed_at: SortedMap<ActorId, Instant>,
}

impl Job {
    fn is_committed(&self, task: Task) -> bool {
        self.committed.values().any(|attempt| attempt.task == task)
    }

    fn remaining_maps(&self) -> Vec<Task> {
        let maps = (0..self.splits).map(|split| Task::Map { split });
        maps.filter(|task| !self.is_committed(*task)).collect()
    }

    fn remaining_reduces(&self) -> Vec<Task> {
        let reduces = (0..REDUCERS).map(|partition| Task::Reduce { partition });
        reduces.filter(|task| !self.is_committed(*task)).collect()
    }

    fn inputs(&self, step: &StepContext<'_, '_>) -> Vec<OutputLocation> {
        let maps = self.committed.iter().filter(|(_, it)| matches!(it.task, Task::Map { .. }));
        maps.filter_map(|(id, it)| Some((step.ctx.name(it.worker)?.to_owned(), *id))).collect()
    }
}

impl Coordinator {
    pub(super) const fn new(rules: Rules) -> Self {
        Self { rules, jobs: SortedMap::new(), attempts: 0, failed_at: SortedMap::new() }
    }

    pub(super) fn job_count(&self) -> usize {
        self.jobs.len()
    }

    pub(super) fn remaining_task_count(&self) -> usize {
        self.jobs
            .values()
            .map(|job| job.remaining_maps().len() + job.remaining_reduces().len())
            .sum()
    }

    pub(super) fn submit_job(
        &mut self,
        step: &mut StepContext<'_, '_>,
        client: Sender,
        id: u64,
        splits: u64,
    ) {
        if !(1..=SPLITS_MAX).contains(&splits) {
            let text = format!("splits must be from 1 to {SPLITS_MAX}");
            return step.ctx.refuse(client, code::MALFORMED_REQUEST, text);
        }
        self.jobs
            .entry(id)
            .or_insert_with(|| Job { splits, ..Job::default() })
            .clients
            .push(client);
        self.advance_job(step, id);
    }

    pub(super) fn renew_leases(
        &mut self,
        step: &StepContext<'_, '_>,
        worker: ActorId,
        attempts: &[u64],
    ) {
        self.failed_at.remove(&worker);
        let running = self.jobs.values_mut().flat_map(|job| &mut job.running);
        for (_, attempt) in running.filter(|(id, _)| attempts.contains(id)) {
            attempt.renewed = step.ctx.now();
        }
    }

    /// Commits a finished attempt, unless its lease has expired or another one finished first.
    pub(super) fn commit_attempt(
        &mut self,
        step: &mut StepContext<'_, '_>,
        (id, attempt): (u64, u64),
        output: Option<WordCounts>,
    ) {
        let Some(job) = self.jobs.get_mut(&id) else { return };
        let Some(finished) = job.running.remove(&attempt) else { return };
        let is_redundant = job.is_committed(finished.task);
        step.ctx.sometimes(is_redundant, "a second attempt of a task finished");
        if !is_redundant || !self.rules.is_enabled(&COMMIT_ONCE) {
            job.committed.insert(attempt, finished);
            merge_counts(&mut job.counts, &output.unwrap_or_default());
        }
        self.advance_job(step, id);
    }

    /// Handles a reduce attempt that could not fetch the outputs of the `lost` map attempts.
    pub(super) fn handle_lost_outputs(
        &mut self,
        step: &mut StepContext<'_, '_>,
        (id, attempt): (u64, u64),
        lost: &[u64],
    ) {
        let Some(job) = self.jobs.get_mut(&id) else { return };
        job.running.remove(&attempt);
        if self.rules.is_enabled(&RERUN_MAPS) {
            for map in lost.iter().filter_map(|lost| job.committed.remove(lost)) {
                step.ctx.sometimes(true, "a committed map output was lost");
                self.failed_at.insert(map.worker, step.ctx.now());
            }
        }
        self.advance_job(step, id);
    }

    /// Expires leases, and starts the attempts that have become due.
    pub(super) fn tick(&mut self, step: &mut StepContext<'_, '_>) {
        let now = step.ctx.now();
        self.failed_at.retain(|_, at| now.since(*at) < QUARANTINE);
        for job in self.jobs.values_mut().filter(|_| self.rules.is_enabled(&LEASES)) {
            job.running.retain(|_, attempt| {
                let has_expired = now.since(attempt.renewed) >= LEASE;
                step.ctx.sometimes(has_expired, "a lease expired");
                self.failed_at.extend(has_expired.then_some((attempt.worker, now)));
                !has_expired
            });
        }
        for id in self.jobs.keys().copied().collect::<Vec<_>>() {
            self.advance_job(step, id);
        }
    }

    /// Finishes a job, or starts an attempt of each task that needs one.
    fn advance_job(&mut self, step: &mut StepContext<'_, '_>, id: u64) {
        let Some(job) = self.jobs.get(&id) else { return };
        let (mut tasks, reduces) = (job.remaining_maps(), job.remaining_reduces());
        if reduces.is_empty() {
            let response = Message::RunOk { counts: job.counts.clone() };
            job.clients.iter().for_each(|client| step.ctx.reply(*client, &response));
            for worker in step.ctx.members().to_vec() {
                step.send(worker, Message::Release { job: id });
            }
            self.jobs.remove(&id);
            return;
        }
        if tasks.len() <= usize::from(!self.rules.is_enabled(&BARRIER)) {
            tasks.extend(reduces);
        }
        let now = step.ctx.now();
        let is_straggler = |it: &Attempt| {
            self.rules.is_enabled(&BACKUPS)
                && it.renewed.since(it.started) >= BACKUP_DELAY
                && now.since(it.renewed) < LEASE
        };
        tasks.retain(|task| {
            let attempts = || job.running.values().filter(|it| it.task == *task);
            attempts().all(is_straggler) && attempts().count() < ATTEMPTS_MAX
        });
        tasks.into_iter().for_each(|task| self.start_attempt(step, id, task));
    }

    fn start_attempt(&mut self, step: &mut StepContext<'_, '_>, id: u64, task: Task) {
        let Some(job) = self.jobs.get_mut(&id) else { return };
        let (me, now, mut workers) = (step.ctx.me(), step.ctx.now(), step.ctx.members().to_vec());
        step.ctx.random().shuffle(&mut workers);
        // Prefer a healthy worker that is not running this task, and then the least loaded one.
        let cost = |worker: &ActorId| {
            let own = || job.running.values().filter(|it| it.worker == *worker);
            let is_suspected = *worker != me && self.failed_at.contains_key(worker);
            (is_suspected, own().any(|it| it.task == task), own().count())
        };
        let worker = workers.into_iter().min_by_key(cost).unwrap_or(me);
        step.ctx.sometimes(job.running.values().any(|it| it.task == task), "a backup task started");
        // Workers and reducers identify an attempt by its number alone, so it must be unique across
        // coordinators and restarts.
        self.attempts += 1;
        let attempt = (self.attempts * 1_000 + u64::from(step.ctx.incarnation()) % 1_000)
            * step.ctx.members().len() as u64
            + step.ctx.members().iter().position(|it| *it == me).unwrap_or(0) as u64;
        job.running.insert(attempt, Attempt { task, worker, started: now, renewed: now });
        let message = match task {
            Task::Map { split } => Message::Map { job: id, attempt, split },
            Task::Reduce { partition } => {
                Message::Reduce { job: id, attempt, partition, inputs: job.inputs(step) }
            }
        };
        step.send(worker, message);
    }
}
