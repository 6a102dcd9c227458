//! Finds the lines of the project at which the threads of a failing run were delayed or waited.
//!
//! Each look at the stacks is one more replay, so the search itself never pays for them.

use std::cell::OnceCell;
use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use squall_servers::command::{
    Delay, Ending, Location, StackReader, StepKind, TestCommand, ThreadStack, parse_stack_dump,
};
use squall_terminal::stop;
use squall_workbench::command_hunt::TestRun;

use super::callbacks::{Callback, find_inversion, has_run_node};
use super::cause::find_timeout;
use super::decision::find_deciding_step;
use super::inputs::{is_installed, list_files};
use super::python::{describe_position, is_delayed};
use super::runner::{Details, Runner};
use crate::servers::simulation::Project;

/// More delays than this are only counted.
pub(super) const DELAYS_MAX: usize = 4;
/// The number of replays that look at the other threads, for all delays together. A slow command
/// gets fewer, so that they take about this long.
const PROBES_MAX: u128 = 16;
const PROBES_MS: u128 = 10_000;
/// After the step that decides a run, the stacks are read at these distances.
const STEPS_AFTER_DECISION: [u64; 4] = [1, 3, 9, 27];
/// Further places are left out.
const MEANWHILE_MAX: usize = 5;
const WAITS_MAX: usize = 12;
const CALLERS_MAX: usize = 4;
const CODE_CHARS_MAX: usize = 64;

/// A line of the project.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Place {
    /// It is relative to the command's directory, if it lies below that.
    pub(super) file: String,
    pub(super) line: u32,
    pub(super) function: String,
    pub(super) code: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct DelayPlaces {
    /// The innermost frames of the delayed thread that are in the project.
    pub(super) delayed: Option<Place>,
    pub(super) caller: Option<Place>,
    /// Where within its line a thread of Python was delayed.
    pub(super) position: Option<String>,
    /// A sample of the lines that other threads reached during the delay, in order.
    pub(super) meanwhile: Vec<Place>,
    /// Whether the delayed thread has any frame with a line, if only in a library.
    pub(super) has_lines: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Places {
    /// One entry for each delay of the run, or none.
    pub(super) delays: Vec<DelayPlaces>,
    /// If no delay explains the failure, the threads at the step at which their order decides it.
    pub(super) order: Option<DelayPlaces>,
    /// For a hang, the lines at which threads wait, with their numbers.
    pub(super) waits: Option<Vec<(Place, u64)>>,
    /// The callers of each of those lines, innermost first.
    pub(super) wait_callers: Vec<Vec<Place>>,
    /// The wait whose expiry accounts for the length of the longest delay.
    pub(super) timeout: Option<Timeout>,
    pub(super) callbacks: Option<CallbackOrder>,
    /// Whether the command has run Node.js, whose stacks cannot be read.
    pub(super) has_node: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Timeout {
    pub(super) ms: u64,
    pub(super) at_ms: u64,
    pub(super) place: Option<Place>,
}

/// Two callbacks of Node.js, in the order that fails.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct CallbackOrder {
    pub(super) early: CallbackPlaces,
    pub(super) late: CallbackPlaces,
    /// The number of passing runs that were compared. None of them has this order.
    pub(super) passing_runs: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct CallbackPlaces {
    pub(super) what: String,
    /// The line that scheduled it, and the callers of that line.
    pub(super) frames: Vec<Place>,
    /// Its position among the callbacks that those lines scheduled, starting at 1.
    pub(super) ordinal: u64,
}

struct Locator<'l> {
    command: &'l TestCommand,
    run: &'l TestRun,
    reader: StackReader,
    root: PathBuf,
    files: OnceCell<Vec<PathBuf>>,
}

impl Places {
    /// `is_flaky` says that other schedules are known to pass, and `is_minimal` that shrinking has
    /// finished.
    pub(super) fn find(
        runner: &Runner,
        run: &TestRun,
        is_flaky: bool,
        is_minimal: bool,
    ) -> Option<Self> {
        let command = runner.simulated.as_ref().filter(|_| run.failure.is_some())?;
        let root = Project::around(&command.directory).root().to_owned();
        let mut locator =
            Locator { command, run, reader: StackReader::default(), root, files: OnceCell::new() };

        let mut places = Self { has_node: has_run_node(run), ..Self::default() };
        locator.locate_waits(&mut places);
        for delay in run.delays.iter().filter(|_| run.delays.len() <= DELAYS_MAX) {
            places.delays.push(locator.locate(delay.step, &locator.steps_during(delay), false));
        }

        if is_flaky
            && places.waits.is_none()
            && let Some(expiry) = find_timeout(runner, run)
        {
            let place = locator.locate(expiry.step, &[], false).delayed;
            places.timeout = Some(Timeout { ms: expiry.ms, at_ms: expiry.at_ms, place });
        }

        let is_explained = run.delays.iter().any(|it| it.ms > 1)
            || places.delays.iter().any(|it| it.delayed.is_some());
        if is_flaky
            && !is_explained
            && let Some(step) = find_deciding_step(runner, run)
        {
            let later = STEPS_AFTER_DECISION.map(|count| step + count);
            places.order = Some(locator.locate(step, &later, true));
        }

        // Delays that the failure does not need also reorder callbacks, even in other tests.
        let depends_on_order = !run.delays.is_empty() || places.order.is_some();
        if is_flaky && is_minimal && places.has_node && depends_on_order {
            places.callbacks = find_inversion(runner, run).map(|inversion| CallbackOrder {
                early: locator.locate_callback(&inversion.early),
                late: locator.locate_callback(&inversion.late),
                passing_runs: inversion.passing_runs,
            });
        }
        Some(places)
    }

    /// Returns whether a line is unknown for lack of debug information.
    pub(super) fn lacks_lines(&self) -> bool {
        if self.has_node {
            return false;
        }
        let shown = if self.order.is_some() { self.order.as_slice() } else { &self.delays };
        shown.iter().any(|it| !it.has_lines && it.meanwhile.is_empty())
            || self.waits.as_ref().is_some_and(Vec::is_empty)
    }
}

impl Locator<'_> {
    fn read_stacks(&mut self, step: Option<u64>) -> Vec<ThreadStack> {
        self.reader
            .read(self.command, &self.run.schedule, step, &stop::is_requested)
            .unwrap_or_default()
    }

    fn read_stacks_at_delay(&mut self, step: u64, later: &[u64]) -> Vec<ThreadStack> {
        let stacks = self.read_stacks(Some(step));
        let is_in_python =
            self.run.delays.iter().any(|it| it.step == step && it.kind == StepKind::Line);
        if !is_in_python || later.is_empty() || stacks.iter().any(|it| it.is_current) {
            return stacks;
        }

        // Python 3.14 can fail to dump its stacks while a thread is starting. At the last step of
        // the delay, the delayed thread is still in the same place.
        let mut delayed = self.read_stacks(later.last().copied());
        delayed.retain(is_delayed);
        let [thread] = &mut delayed[..] else { return stacks };
        thread.is_current = true;
        delayed
    }

    /// Finds the thread that takes a step, and the other ones at `later` steps.
    fn locate(&mut self, step: u64, later: &[u64], includes_idle: bool) -> DelayPlaces {
        let before = self.read_stacks_at_delay(step, later);
        let delayed = before.iter().find(|thread| thread.is_current && !thread.frames.is_empty());
        let mut frames =
            delayed.iter().flat_map(|it| &it.frames).filter_map(|it| self.to_place(it));
        let mut places = DelayPlaces {
            delayed: frames.next(),
            caller: frames.next(),
            position: delayed.and_then(|thread| self.position_in_line(thread)),
            meanwhile: Vec::new(),
            has_lines: delayed.is_some(),
        };

        let is_same = |a: &ThreadStack, b: &ThreadStack| (a.process, a.id) == (b.process, b.id);
        for &step in later {
            for thread in self.read_stacks(Some(step)) {
                let has_moved = includes_idle
                    || thread.is_current
                    || !before.iter().any(|it| is_same(it, &thread) && it.frames == thread.frames);
                if has_moved
                    && !delayed.is_some_and(|it| is_same(it, &thread))
                    && let Some(place) = self.innermost_place(&thread)
                    && !places.meanwhile.contains(&place)
                {
                    places.meanwhile.push(place);
                }
            }
        }

        // Each function keeps its last line for as long as possible.
        while let list = &mut places.meanwhile
            && list.len() > MEANWHILE_MAX
        {
            let is_repeated =
                |at: &usize| list[at + 1..].iter().any(|it| it.function == list[*at].function);
            list.remove((0..list.len()).find(is_repeated).unwrap_or(list.len() / 2));
        }
        places
    }

    /// Returns evenly spaced steps among those that other threads took during a delay.
    fn steps_during(&self, delay: &Delay) -> Vec<u64> {
        let end_ms = delay.at_ms + u64::from(delay.ms);
        let mut steps = Vec::from_iter(
            self.run.steps.iter().filter(|it| it.step > delay.step && it.at_ms < end_ms),
        );
        let last = steps.last().map(|it| it.step);
        // Unlike most calls, a line is always in the project.
        if steps.iter().any(|it| it.kind == StepKind::Line) {
            steps.retain(|it| it.kind == StepKind::Line);
        }

        let affordable = (PROBES_MS / self.run.real_time.as_millis().max(1)).min(PROBES_MAX);
        let count =
            (usize::try_from(affordable).unwrap_or(0) / self.run.delays.len()).min(steps.len());
        let spaced = (1..=count).map(|index| steps[index * steps.len() / count - 1].step);
        let mut chosen = Vec::from_iter(spaced.chain(last));
        chosen.dedup();
        chosen
    }

    fn locate_waits(&mut self, places: &mut Places) {
        let details = Details::of(self.run);
        let threads = match details.result.ending {
            Ending::Deadlock | Ending::TimeLimit => self.read_stacks(None),
            _ if details.shows_go_hang() => parse_stack_dump(&details.text),
            _ => return,
        };

        let mut waits: Vec<(Place, u64)> = Vec::new();
        for thread in &threads {
            let mut frames = thread.frames.iter().filter_map(|frame| self.to_place(frame));
            let Some(place) = frames.next() else { continue };
            let callers = select_callers(&place, frames);

            let mut known = waits.iter_mut().zip(&places.wait_callers);
            if let Some((wait, _)) = known.find(|(it, outer)| it.0 == place && **outer == callers) {
                wait.1 += 1;
            } else if waits.len() < WAITS_MAX {
                waits.push((place, 1));
                places.wait_callers.push(callers);
            }
        }

        // If only the runner remains after a failed test, the hang is an effect of that failure.
        if !waits.is_empty() || self.run.failed_tests.is_empty() {
            places.waits = Some(waits);
        }
    }

    fn locate_callback(&self, callback: &Callback) -> CallbackPlaces {
        let frames = callback.frames.iter().filter_map(|frame| {
            let mut location = Location::default();
            location.file.clone_from(&frame.file);
            location.line = frame.line;
            location.function.clone_from(&frame.function);
            self.to_place(&location)
        });
        let what = callback.describe();
        CallbackPlaces { what, frames: frames.collect(), ordinal: callback.ordinal }
    }

    fn position_in_line(&self, thread: &ThreadStack) -> Option<String> {
        let own = thread.frames.iter().position(|frame| self.to_place(frame).is_some())?;
        let sources = || {
            let files = self.files.get_or_init(|| list_files(&self.root)).iter();
            let files = files.filter(|path| path.extension().is_some_and(|it| it == "py"));
            files.filter_map(|path| fs::read_to_string(path).ok()).collect()
        };
        describe_position(&self.innermost_place(thread)?.code, &thread.frames[..own], &sources)
    }

    fn innermost_place(&self, thread: &ThreadStack) -> Option<Place> {
        thread.frames.iter().find_map(|frame| self.to_place(frame))
    }

    /// Returns `None` for a frame outside the project.
    fn to_place(&self, frame: &Location) -> Option<Place> {
        let directory = &self.command.directory;
        let path = directory.join(&frame.file).canonicalize().ok().or_else(|| {
            let files = self.files.get_or_init(|| list_files(&self.root));
            files.iter().find(|path| path.ends_with(&frame.file)).cloned()
        })?;
        let inside = path.strip_prefix(&self.root).ok()?;
        let is_dependency =
            inside.iter().any(|name| name == "vendor" || name.as_encoded_bytes().starts_with(b"."));
        if is_dependency || is_installed(&self.root, inside.to_str()?, &self.root) {
            return None;
        }

        // The `main` that Rust generates for tests claims the first line of the crate.
        let code = read_line(&path, frame.line).unwrap_or_default();
        if frame.line == 1 && frame.function.ends_with("::main") && !code.contains("fn main") {
            return None;
        }

        Some(Place {
            file: path.strip_prefix(directory).unwrap_or(&path).display().to_string(),
            line: frame.line,
            function: frame.function.clone(),
            code,
        })
    }
}

/// Keeps the innermost callers, and the outermost ones, which include the test.
fn select_callers(place: &Place, frames: impl Iterator<Item = Place>) -> Vec<Place> {
    let mut callers = Vec::from_iter(frames);
    callers.dedup();

    // Rust's harness calls each test through a generated closure, whose name depends on the
    // compiler's scheme for symbols.
    let test = callers.iter().nth_back(1).unwrap_or(place).function.clone();
    callers.pop_if(|last| {
        matches!(last.function.strip_prefix(&test), Some("::{{closure}}" | "::{closure#0}"))
    });

    if callers.len() > CALLERS_MAX {
        callers.drain(CALLERS_MAX / 2..callers.len() - CALLERS_MAX / 2);
    }
    callers
}

fn read_line(path: &Path, number: u32) -> Option<String> {
    let bytes = fs::read(path).ok()?;
    let line = bytes.split(|byte| *byte == b'\n').nth(number.checked_sub(1)? as usize)?;
    let mut code = String::from_utf8_lossy(line).trim().replace('\t', " ");
    if let Some((end, _)) = code.char_indices().nth(CODE_CHARS_MAX) {
        code.replace_range(end.., "…");
    }
    Some(code)
}
