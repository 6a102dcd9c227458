//! Diagrams of a run, drawn from its history and trace, and charts that compare several runs.
//!
//! **Internal to squall.** It depends on no other part of a run, so it can also draw real clusters
//! and runs of other tools.
//!
//! ```text
//! history + trace → Run → PICTURES → bytes of a file each
//! figures of runs → Comparison         → the same
//! an anomaly      → Conflict           → a file
//! a log           → Curves, LogDiagram → files
//! trace           → Scene              → the rows that the live page shows
//! activity        → accesses           → the conflicts in a story, and the targets of a hunt
//! ```
//!
//! - Each diagram is a function of a [`Run`] and an entry in [`PICTURES`]. Identical runs produce
//!   identical bytes on every machine: nothing uses the system's clock, fonts or logarithms.
//! - Text from nodes and clients is untrusted. It reaches a diagram only through `text`, so it
//!   cannot inject markup, or reorder or hide the surrounding text.
//! - Diagrams need no scripts, network access or other files.
//! - Nothing is omitted silently. A diagram states how much did not fit.
//! - Color is never the only cue: a shape, dash pattern or label carries the same information.

mod run;

mod scene;
pub mod wording;

mod timeline;

mod plots;

mod relative_path;

mod comparison;

mod conflict;

mod log;

mod color;
mod text;

#[doc(hidden)]
pub mod accesses;
mod canvas;
mod sequence;

mod font;
mod png;
mod svg;

use std::cell::Cell;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};

pub use comparison::{ComparedRun, Comparison, MetricValues, Panel, format_rounded};
pub use conflict::{Conflict, OperationSpan, OrderConstraint};
pub use log::{LogDiagram, LogLine};
pub use plots::{Curve, Curves};
pub use run::{Page, ReadError, Run, format_targets};
pub use scene::{Scene, SentenceKind};
pub use sequence::{
    EventSequence, FaultSpan, MessageDifference, MessageKey, SequenceStep, StepInput, StepKind,
    StepLine, describe_fields, find_requests,
};
pub use wording::Wording;

/// All diagrams that are drawn for a run.
pub const PICTURES: &[DiagramKind] = &[
    DiagramKind { file: "timeline.html", draw: |run| Ok(timeline::draw(run).into_bytes()) },
    DiagramKind { file: "latency-raw.svg", draw: |run| svg::render(&plots::draw_scatter(run)?) },
    DiagramKind { file: "latency-raw.png", draw: |run| png::write(&plots::draw_scatter(run)?) },
    DiagramKind {
        file: "latency-quantiles.svg",
        draw: |run| svg::render(&plots::draw_quantiles(run)?),
    },
    DiagramKind {
        file: "latency-quantiles.png",
        draw: |run| png::write(&plots::draw_quantiles(run)?),
    },
    DiagramKind { file: "rate.svg", draw: |run| svg::render(&plots::draw_throughput(run)?) },
    DiagramKind { file: "rate.png", draw: |run| png::write(&plots::draw_throughput(run)?) },
    DiagramKind { file: "messages.svg", draw: |run| Ok(relative_path::draw(run).into_bytes()) },
];

/// A kind of diagram.
#[derive(Clone, Copy, Debug)]
pub struct DiagramKind {
    /// The name of the output file.
    pub file: &'static str,
    draw: fn(&Run<'_>) -> Result<Vec<u8>, DrawError>,
}

impl DiagramKind {
    /// Draws the diagram and returns the file's contents.
    ///
    /// # Errors
    /// Fails if the diagram cannot be drawn. Panics are returned as errors, so they cannot ruin a
    /// run.
    pub fn draw(&self, run: &Run<'_>) -> Result<Vec<u8>, DrawError> {
        catch_draw_panic(|| (self.draw)(run))
    }
}

impl Comparison {
    /// Renders the chart as both SVG and PNG, each paired with its file extension.
    ///
    /// # Errors
    /// See [`DiagramKind::draw`].
    pub fn render_files(&self) -> Result<[(&'static str, Vec<u8>); 2], DrawError> {
        catch_draw_panic(|| {
            let sheet = self.draw()?;
            Ok([("svg", svg::render(&sheet)?), ("png", png::write(&sheet)?)])
        })
    }
}

impl Curves {
    /// Renders the plot as PNG, with the faults of `run` shaded.
    ///
    /// # Errors
    /// See [`DiagramKind::draw`].
    pub fn png(&self, run: &Run<'_>) -> Result<Vec<u8>, DrawError> {
        catch_draw_panic(|| png::write(&self.draw(run)?))
    }
}

impl LogDiagram {
    /// Renders the diagram as SVG.
    ///
    /// # Errors
    /// See [`DiagramKind::draw`].
    pub fn svg(&self) -> Result<Vec<u8>, DrawError> {
        catch_draw_panic(|| svg::render(&self.draw()?))
    }
}

impl Conflict {
    /// Renders the diagram as SVG.
    ///
    /// # Errors
    /// See [`DiagramKind::draw`].
    pub fn svg(&self) -> Result<Vec<u8>, DrawError> {
        catch_draw_panic(|| svg::render(&self.draw()?))
    }
}

fn catch_draw_panic<T>(draw: impl FnOnce() -> Result<T, DrawError>) -> Result<T, DrawError> {
    DRAWING.set(true);
    let drawn = catch_unwind(AssertUnwindSafe(draw));
    DRAWING.set(false);
    drawn.unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| panic.downcast_ref().copied()).unwrap_or("no panic message");
        Err(DrawError(format!("this is a bug in squall: {text}")))
    })
}

thread_local! {
    static DRAWING: Cell<bool> = const { Cell::new(false) };
}

/// Returns whether this thread is drawing. Panic hooks can use this to stay silent, since such
/// panics are caught and returned as errors.
#[must_use]
pub fn is_drawing() -> bool {
    DRAWING.get()
}

/// An error from drawing a diagram. It does not affect the run itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DrawError(String);

impl fmt::Display for DrawError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for DrawError {}
