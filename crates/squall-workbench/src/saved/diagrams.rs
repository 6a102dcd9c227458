//! Derived files of a saved run: diagrams, per-key histories and explanations of cycles.
//!
//! They are written after the run has been saved. A failure to write one does not affect the saved
//! run, its verdict or the other files.

use std::convert::Infallible;
use std::fmt;
use std::fs::{self, File};
use std::io::BufReader;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::sync_channel;
use std::thread;

use squall_check::kafka;
use squall_view::{Conflict, DiagramKind, PICTURES, Page, Run};

use super::{elle, independent, kafka_plots};
use crate::saved::manifest::Additions;
use crate::saved::secrets::mask_file;
use crate::saved::store::SavedRunDir;
use crate::search::pool::{Job, WorkerPool};
use crate::verdict::check::CheckedRun;

/// The files that could not be written, each with the reason.
#[derive(Debug)]
pub struct DiagramErrors(Vec<(String, String)>);

impl fmt::Display for DiagramErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let files: Vec<_> = self.0.iter().map(|(file, _)| file.as_str()).collect();
        let why = self.0.first().map_or("", |(_, why)| why);
        write!(f, "cannot draw {}: {why}; the run itself was saved", files.join(", "))
    }
}

impl std::error::Error for DiagramErrors {}

impl SavedRunDir {
    /// Writes the diagrams of a finished run.
    ///
    /// # Errors
    /// Fails with the list of files that could not be written.
    pub fn write_diagrams(&self, checked: &CheckedRun) -> Result<(), DiagramErrors> {
        let additions = &Additions::to(&self.path);
        let (run, mut missing) = self.load_run(checked, additions);
        missing.extend(self.write_standard_diagrams(&run, additions));
        let mut put = |file: String, bytes: Result<Vec<u8>, String>| {
            let done = bytes.and_then(|bytes| self.write_file(&file, &bytes, additions));
            missing.extend(done.err().map(|why| (file, why)));
        };
        for (file, text) in elle::cycle_reports(checked) {
            put(file, Ok(text.into_bytes()));
        }
        let svg = |conflict: &Conflict| conflict.svg().map_err(|error| error.to_string());
        for (file, conflict) in elle::cycle_diagrams(checked) {
            put(file, svg(&conflict));
        }
        for (file, log) in elle::incompatible_order_diagrams(checked) {
            put(file, log.svg().map_err(|error| error.to_string()));
        }
        if crate::plan::workloads::descriptor(&self.workload).is_some_and(|it| it.has_log_plots) {
            let course = kafka::delivery_stats(&checked.history);
            put(
                "consume-counts.edn".into(),
                Ok(kafka_plots::poll_counts_edn(&course).into_bytes()),
            );
            for (file, curves) in kafka_plots::time_series_plots(&course) {
                let run = run.as_ref().map_err(String::clone);
                let png = |run| curves.png(run).map_err(|error| error.to_string());
                put(file.to_owned(), run.and_then(png));
            }
            for (file, log) in kafka_plots::log_diagrams(checked) {
                put(file, log.svg().map_err(|error| error.to_string()));
            }
        }
        for part in independent::split_by_key(checked) {
            if let Some(conflict) = &part.conflict {
                put(part.file_path("linear.svg"), svg(conflict));
            }
            put(part.file_path("history.edn"), Ok(part.history_edn().into_bytes()));
            put(part.file_path("results.edn"), Ok(part.results_edn().into_bytes()));
            let run = run.as_ref().map_err(String::clone);
            let timeline =
                run.and_then(|run| render_diagram(&PICTURES[0], &run.with_history(&part.history)));
            put(part.file_path(PICTURES[0].file), timeline);
        }
        if missing.is_empty() { Ok(()) } else { Err(DiagramErrors(missing)) }
    }

    /// Reads the run and, if it has many messages, draws their pages concurrently. Also returns the
    /// pages that failed, with the reasons.
    fn load_run<'j>(
        &self,
        checked: &'j CheckedRun,
        additions: &Additions,
    ) -> (Result<Run<'j>, String>, Vec<(String, String)>) {
        let (pages, drawn) = sync_channel::<Page>(1);
        thread::scope(|scope| {
            let drawing = scope.spawn(move || {
                // A page shows nothing but the trace, which is masked already.
                let draw = |page: Page| {
                    let bytes = page.draw().map_err(|error| error.to_string());
                    let done = bytes
                        .and_then(|bytes| self.write_verbatim(&page.file(), &bytes, additions));
                    done.err().map(|why| (page.file(), why))
                };
                drawn.into_iter().filter_map(draw).collect()
            });
            let read = || -> Result<Run<'j>, String> {
                let file = File::open(self.path.join("trace.jsonl"));
                let trace = BufReader::with_capacity(1 << 16, file.map_err(|it| it.to_string())?);
                // Sending fails only if the drawing thread has ended, which `join` reports below.
                let each = |page| drop(pages.send(page));
                Run::read(&checked.history, trace, each).map_err(|error| error.to_string())
            };
            let run = read();
            drop(pages);
            (run, drawing.join().expect("drawing a page returns errors instead of panicking"))
        })
    }

    /// Draws the standard diagrams on two threads. Returns those that failed, with the reasons.
    fn write_standard_diagrams(
        &self,
        run: &Result<Run<'_>, String>,
        additions: &Additions,
    ) -> Vec<(String, String)> {
        let draw = |job: &Job<'_>| {
            let (picture, run) = (&PICTURES[job.index()], run.as_ref().map_err(String::clone));
            let drawn = run.and_then(|run| render_diagram(picture, run));
            let done = drawn.and_then(|bytes| self.write_file(picture.file, &bytes, additions));
            Ok::<_, Infallible>(done.err().map(|why| (picture.file.to_owned(), why)))
        };
        let (mut missing, never) = (Vec::new(), AtomicBool::new(false));
        let pool = WorkerPool::new(0..PICTURES.len() as u64, 2, &never);
        let Ok(()) = pool.run(draw, |failure| missing.extend(failure));
        missing
    }

    fn write_file(&self, file: &str, bytes: &[u8], additions: &Additions) -> Result<(), String> {
        self.write_verbatim(file, &mask_file(file.as_ref(), bytes), additions)
    }

    fn write_verbatim(
        &self,
        file: &str,
        bytes: &[u8],
        additions: &Additions,
    ) -> Result<(), String> {
        let path = self.path.join(file);
        let dir = path.parent().map_or(Ok(()), fs::create_dir_all);
        dir.and_then(|()| fs::write(&path, bytes)).map_err(|error| {
            // Do not leave a partial file behind.
            fs::remove_file(&path).ok();
            error.to_string()
        })?;
        additions.add_bytes(file, bytes);
        Ok(())
    }
}

fn render_diagram(picture: &DiagramKind, run: &Run<'_>) -> Result<Vec<u8>, String> {
    picture.draw(run).map_err(|error| error.to_string())
}
