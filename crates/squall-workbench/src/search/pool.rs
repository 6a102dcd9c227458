//! The worker pool, which runs numbered jobs on several threads and reports them in order.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::channel;
use std::thread;

use squall_collections::SortedMap;

/// Runs one job for each number of a range. The results do not depend on the number of threads.
#[derive(Debug)]
pub struct WorkerPool<'s> {
    first: u64,
    next: AtomicU64,
    end: AtomicU64,
    threads: u64,
    stop: &'s AtomicBool,
}

/// A job in progress.
#[derive(Debug)]
#[non_exhaustive]
pub struct Job<'p> {
    /// The job's number.
    pub number: u64,
    pool: &'p WorkerPool<'p>,
}

/// Releases the later jobs, which may be waiting for the result of one that panics.
struct CancelOnPanic<'p>(&'p Job<'p>);

impl Job<'_> {
    /// Returns the job's number as an index into a list of inputs.
    #[must_use]
    pub fn index(&self) -> usize {
        usize::try_from(self.number).unwrap_or(usize::MAX)
    }

    /// Cancels all jobs with higher numbers, and discards their results.
    pub fn cancel_later_jobs(&self) {
        self.pool.end.fetch_min(self.number + 1, Relaxed);
    }

    /// Returns whether the job should be given up.
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        self.number >= self.pool.end.load(Relaxed) || self.pool.stop.load(Relaxed)
    }
}

impl Drop for CancelOnPanic<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.cancel_later_jobs();
        }
    }
}

impl<'s> WorkerPool<'s> {
    /// Creates a pool with at most `threads` threads. No job starts once `stop` is set.
    #[must_use]
    pub fn new(Range { start, end }: Range<u64>, threads: usize, stop: &'s AtomicBool) -> Self {
        let threads =
            end.saturating_sub(start).min(squall_terminal::threads::limit(threads) as u64);
        Self { first: start, next: start.into(), end: end.into(), threads, stop }
    }

    /// Runs the jobs, and passes their results to `each` in order, on the calling thread.
    ///
    /// # Errors
    /// Returns the error with the lowest number. An error cancels the later jobs.
    pub fn run<T: Send, E: Send>(
        self,
        job: impl Fn(&Job<'_>) -> Result<T, E> + Sync,
        each: impl FnMut(T),
    ) -> Result<(), E> {
        self.run_with(|| (), |(), it| job(it).map(Some), each)
    }

    /// Like [`WorkerPool::run`], but each thread has its own state from `init`. A job that is given
    /// up returns `None`, which ends its thread and leaves a gap in the results.
    pub(crate) fn run_with<S, T: Send, E: Send>(
        self,
        init: impl Fn() -> S + Sync,
        job: impl Fn(&S, &Job<'_>) -> Result<Option<T>, E> + Sync,
        mut each: impl FnMut(T),
    ) -> Result<(), E> {
        let results = || {
            let (state, pool, job) = (init(), &self, &job);
            std::iter::from_fn(move || {
                #[allow(deprecated, reason = "the site's compiler lacks `try_update`")]
                let number =
                    pool.next.fetch_update(Relaxed, Relaxed, |it| it.checked_add(1)).ok()?;
                let next = Some(Job { number, pool }).filter(|it| !it.is_cancelled())?;
                let _guard = CancelOnPanic(&next);
                let result = job(&state, &next).inspect_err(|_| next.cancel_later_jobs());
                Some((number, result.transpose()?))
            })
        };
        let mut report = |number, result: Result<T, E>| {
            if number < self.end.load(Relaxed) { result.map(&mut each) } else { Ok(()) }
        };
        // The main thread allocates in larger chunks, which makes one large job about 10% faster.
        if self.threads <= 1 {
            return results().try_for_each(|(number, result)| report(number, result));
        }
        thread::scope(|scope| {
            let (sender, finished) = channel();
            for sender in std::iter::repeat_n(sender, usize::try_from(self.threads).unwrap_or(1)) {
                scope.spawn(move || results().try_for_each(|it| sender.send(it)).ok());
            }
            let (mut early, mut expected) = (SortedMap::new(), self.first);
            for (number, result) in finished {
                early.insert(number, result);
                while let Some(result) = early.remove(&expected) {
                    report(expected, result)?;
                    expected += 1;
                }
            }
            early.into_iter().try_for_each(|(number, result)| report(number, result))
        })
    }
}
