//! Names the thread, greenlet or task that has made a call, and those that wait for it.

use squall_kernel::CallEffect;
use squall_node::hash_bytes;

use super::super::process::Process;
use super::Python;
use super::layouts::Format;
use super::objects::Objects;
use super::tasks::{FUTURE, Waiter};
use crate::attribution::{FrameState, Strand, StrandId};

/// The stack of a greenlet begins in one of these.
const GREENLET_DIRS: [&str; 2] = ["/gevent/", "/eventlet/"];
/// The standard thread pool, whose jobs have a future.
const EXECUTOR_FILE: &str = "/concurrent/futures/thread.py";
/// These keep an asyncio future in a local variable instead.
const WORKER_FILES: [&str; 2] = ["/anyio/_backends/_asyncio.py", "/aiosqlite/core.py"];
/// A pool's frames are among this many outermost ones, and a wait's among this many innermost.
const POOL_FRAMES_MAX: usize = 8;
const WAIT_FRAMES_MAX: usize = 4;
/// The iterator of `Executor.map` has its list of futures among this many captured variables.
const ITERATOR_CELLS: u64 = 6;
/// Further strands that wait for each other are left out.
const STRANDS_MAX: usize = 16;

impl Python {
    /// Returns the strand that runs on a thread, followed by those that wait for it.
    pub(super) fn strands(
        &self,
        process: &Process,
        thread: u64,
        effect: &CallEffect,
    ) -> Option<Vec<Strand>> {
        let objects = Objects { process, layout: self.layout };
        let frames = self.frames(process, thread);
        let mut strands = Vec::new();

        let mut waiter = if objects.has_coroutine(&frames) {
            // The tasks of other frameworks, such as Trio, cannot be told apart.
            let task = objects.running_task(effect.stack, &frames)?;
            let outermost = objects.outermost_frame(task)?;
            let depth = frames.iter().position(|frame| *frame == outermost)?;
            strands.push(objects.task_strand(task, &frames[..=depth])?);
            objects.waiter_of(task)
        } else {
            let root = *frames.iter().rfind(|frame| objects.file_of(**frame).is_some())?;
            let file = objects.file_of(root)?;
            let id = match GREENLET_DIRS.iter().any(|dir| file.contains(dir)) {
                true => StrandId::Fiber(root),
                false => StrandId::Thread(effect.thread),
            };
            strands.push(Strand { path: objects.path(&frames), ..Strand::new(id) });
            self.waiter_of_job(objects, &frames, &mut strands)
        };

        while let Some(Waiter { task, has_timeout }) = waiter
            && strands.len() < STRANDS_MAX
            && let Some(strand) = objects.task_strand(task, &objects.suspended_frames(task))
        {
            strands.last_mut()?.is_helper |= has_timeout;
            strands.push(strand);
            waiter = objects.waiter_of(task);
        }
        Some(strands)
    }

    /// Returns the task that awaits the job which a pool's thread is running. If a thread waits for
    /// it instead, adds that thread to the `strands`.
    fn waiter_of_job(
        &self,
        objects: Objects<'_>,
        frames: &[u64],
        strands: &mut Vec<Strand>,
    ) -> Option<Waiter> {
        let mut outermost = frames.iter().rev().take(POOL_FRAMES_MAX);
        let future = outermost.find_map(|frame| objects.future_of_job(*frame))?;
        strands.last_mut()?.job = Some(future);
        let waiter = match objects.has_type(future, FUTURE) {
            true => objects.waiter_of(future),
            false => objects.only_waiter(objects.done_callbacks(future), future),
        };

        if waiter.is_some() {
            strands.last_mut()?.is_helper = true;
            return waiter;
        }

        // The waiting thread may itself be running a job.
        let thread = self.thread_waiting_for(objects, future)?;
        let frames = self.frames(objects.process, thread);
        let id = StrandId::Thread(*self.thread_ids.get(&thread)?);
        if objects.has_coroutine(&frames) || strands.len() == STRANDS_MAX {
            return None;
        }
        strands.last_mut()?.is_helper = true;
        strands.push(Strand { path: objects.path(&frames), ..Strand::new(id) });
        self.waiter_of_job(objects, &frames, strands)
    }

    /// Returns the only thread that waits for a future in `result`, or for a list of them in `map`.
    fn thread_waiting_for(&self, objects: Objects<'_>, future: u64) -> Option<u64> {
        let process = objects.process;
        let is_waiting = |frame: u64| {
            let locals = frame + self.layout.frame.locals;
            match objects.name_of(frame).as_deref() {
                Some("result") => objects.any_object(locals) == Some(future),
                Some("result_iterator") => objects.captured_lists(frame).contains(&future),
                _ => false,
            }
        };
        let mut waiters = self.threads(process).filter(|thread| {
            let caller = |frame: &u64| process.word(frame + self.layout.frame.caller);
            let frames = std::iter::successors(self.innermost_frame(process, *thread), caller);
            frames.take(WAIT_FRAMES_MAX).any(is_waiting)
        });
        waiters.next().filter(|_| waiters.next().is_none())
    }
}

impl Objects<'_> {
    fn task_strand(&self, task: u64, frames: &[u64]) -> Option<Strand> {
        let id = StrandId::Task(task, self.name_hash(task)?);
        Some(Strand { path: self.path(frames), ..Strand::new(id) })
    }

    /// Returns the state of each frame, outermost first.
    fn path(&self, frames: &[u64]) -> Vec<FrameState> {
        let position = |frame: &u64| {
            // A call from C leaves a frame without code.
            let code = self.object(frame + self.layout.frame.code, "code")?;
            let field = frame + self.layout.frame.instruction;
            let instruction = match self.layout.code.format {
                Format::Locations(_) => self.process.word(field)?,
                Format::Increments | Format::Ranges => self.process.u32(field)?.into(),
            };
            let count = self.process.u32(code + self.layout.code.local_count)?;
            let locals =
                self.process.bytes(frame + self.layout.frame.locals, 8 * u64::from(count))?;
            Some(FrameState { function: code, instruction, variables: hash_bytes(&locals) })
        };
        frames.iter().rev().filter_map(position).collect()
    }

    fn file_of(&self, frame: u64) -> Option<String> {
        self.string(self.object(frame + self.layout.frame.code, "code")? + self.layout.code.file)
    }

    fn name_of(&self, frame: u64) -> Option<String> {
        self.string(self.object(frame + self.layout.frame.code, "code")? + self.layout.code.name)
    }

    /// Returns the future of the job that a frame of a thread pool is running.
    fn future_of_job(&self, frame: u64) -> Option<u64> {
        let file = self.file_of(frame)?;
        let locals = frame + self.layout.frame.locals;
        if file.ends_with(EXECUTOR_FILE) {
            self.attribute(self.object(locals, "_WorkItem")?, "Future")
        } else if WORKER_FILES.iter().any(|end| file.ends_with(end)) {
            let locals = self.array(locals, self.local_count(frame)?);
            locals.into_iter().find(|local| self.has_type(*local, FUTURE))
        } else {
            None
        }
    }

    /// Returns the first items of the lists that the frame of `result_iterator` has captured.
    fn captured_lists(&self, frame: u64) -> Vec<u64> {
        // The captured variables follow the local ones.
        let first = frame + self.layout.frame.locals + 8 * self.local_count(frame).unwrap_or(0);
        let cells = self.array(first, ITERATOR_CELLS).into_iter();
        let values = cells.filter_map(|cell| self.cell_value(cell));
        values.flat_map(|list| self.items(list)).collect()
    }

    fn local_count(&self, frame: u64) -> Option<u64> {
        let code = self.object(frame + self.layout.frame.code, "code")?;
        self.process.u32(code + self.layout.code.local_count).map(u64::from)
    }

    /// Returns the callbacks of a `concurrent.futures.Future`, whose only lists are those and its
    /// waiters.
    fn done_callbacks(&self, future: u64) -> Vec<u64> {
        let lists =
            self.attributes(future).into_iter().filter(|value| self.has_type(*value, "list"));
        lists.take(2).flat_map(|list| self.items(list)).collect()
    }
}
