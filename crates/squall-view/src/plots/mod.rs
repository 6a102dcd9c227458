//! Plots of latency and throughput over time, with one panel per operation type and shared scales.
//!
//! Faults are shaded, and labeled above the shaded area.

mod curves;
mod frame;
mod latency;
mod rate;
mod scale;

use squall_collections::sort;
use squall_history::{Kind, Operation};

pub use curves::{Curve, Curves};
pub(crate) use frame::time_ticks;
pub(crate) use latency::{draw_quantiles, draw_scatter};
pub(crate) use rate::draw_throughput;
pub(crate) use scale::LogScale;

use self::frame::{LegendEntry, PlotArea};
use crate::DrawError;
use crate::canvas::{Anchor, Canvas, PathSegment, Pen};
use crate::color::{self, FAINT, TEXT};
use crate::run::Run;
use crate::text::format_count;

/// Maximum number of panels. Any further operation types share the last one.
const PANELS_MAX: usize = 3;
const CANVAS_SIZE: (u16, u16) = (900, 400);
const OUTCOMES: [Kind; 3] = [Kind::Ok, Kind::Info, Kind::Fail];

/// The operations shown in one panel, of one or several types.
struct Panel<'r> {
    name: String,
    operations: Vec<&'r Operation<'r>>,
}

/// The parts of a plot that all its panels share.
struct Plot<'p> {
    title: &'p str,
    legend: Vec<LegendEntry>,
    /// Horizontal grid lines, as fractions of the height from the bottom, with their labels.
    ticks: Vec<(f32, String)>,
}

impl Plot<'_> {
    /// Draws all panels, calling `fill` for the contents of each.
    fn draw(
        self,
        run: &Run<'_>,
        panels: &[Panel<'_>],
        fill: impl Fn(&Panel<'_>, &PlotArea, &mut Canvas),
    ) -> Result<Canvas, DrawError> {
        let title = format!("{}: {}", run.workload, self.title);
        let mut sheet = Canvas { size: CANVAS_SIZE, title: title.clone(), shapes: Vec::new() };
        sheet.draw_text((16.0, 24.0), Anchor::Start, (15.0, TEXT), title);
        frame::draw_legend(&self.legend, &mut sheet)?;
        for (panel, frame) in panels.iter().zip(PlotArea::layout_row(panels.len(), run)) {
            frame.draw(run, &self.ticks, &mut sheet)?;
            let count = format_count(panel.operations.len(), "operation");
            frame.draw_label(&panel.name, &count, &mut sheet)?;
            fill(panel, &frame, &mut sheet);
        }
        if panels.is_empty() {
            let middle = (f32::from(CANVAS_SIZE.0) / 2.0, f32::from(CANVAS_SIZE.1) / 2.0);
            let text = "No requests were made.";
            sheet.draw_text(middle, Anchor::Middle, (13.0, FAINT), text);
        }
        Ok(sheet)
    }
}

/// Groups the operations by type. The most frequent types get their own panels.
fn group_into_panels<'r>(run: &'r Run<'_>) -> Vec<Panel<'r>> {
    let mut panels: Vec<Panel<'r>> = Vec::new();
    for operation in &run.operations {
        match panels.iter_mut().find(|panel| panel.name == operation.f()) {
            Some(panel) => panel.operations.push(operation),
            None => {
                let name = operation.f().to_owned();
                panels.push(Panel { name, operations: vec![operation] });
            }
        }
    }
    sort::by_key(&mut panels, |panel| std::cmp::Reverse(panel.operations.len()));
    if panels.len() > PANELS_MAX {
        let rest = panels.split_off(PANELS_MAX - 1);
        let names: Vec<_> = rest.iter().map(|panel| panel.name.as_str()).collect();
        let name = names.join(", ");
        let operations = rest.into_iter().flat_map(|panel| panel.operations).collect();
        panels.push(Panel { name, operations });
    }
    panels
}

/// Returns an operation's latency in ns. An incomplete operation lasts until the end of the run.
fn latency(run: &Run<'_>, operation: &Operation<'_>) -> u64 {
    let end = operation.completion.map_or(run.end_ns, |completion| completion.time);
    end.saturating_sub(operation.invocation.time)
}

/// Returns the number of time windows, chosen so that most contain enough operations.
fn window_count(run: &Run<'_>) -> u64 {
    (run.operations.len() as u64 / 10).clamp(5, 40)
}

/// Returns the index of the window that contains time `at`.
fn window_index(run: &Run<'_>, at: u64) -> usize {
    let count = window_count(run);
    let place = u128::from(at) * u128::from(count) / u128::from(run.end_ns.max(1));
    usize::try_from(place).unwrap_or(usize::MAX).min(usize::try_from(count).unwrap_or(1) - 1)
}

fn window_midpoint(run: &Run<'_>, window: usize) -> u64 {
    run.end_ns / window_count(run) * (2 * window as u64 + 1) / 2
}

/// Connects the windows that have a value, leaving gaps at those that do not.
fn polyline<V: Copy>(
    values: &[Option<V>],
    place: impl Fn(usize, V) -> (f32, f32),
) -> Vec<PathSegment> {
    let mut steps = Vec::new();
    for (at, value) in values.iter().enumerate() {
        let Some(value) = *value else { continue };
        let (x, y) = place(at, value);
        let goes_on = at > 0 && values[at - 1].is_some();
        steps.push(if goes_on { PathSegment::LineTo(x, y) } else { PathSegment::MoveTo(x, y) });
    }
    steps
}

/// Returns the pen for an outcome. The dash patterns distinguish outcomes without color.
fn outcome_pen(outcome: Kind) -> Pen {
    let (width, dash) = match outcome {
        Kind::Ok | Kind::Invoke => (2.0, None),
        Kind::Info => (2.0, Some([6.0, 5.0])),
        Kind::Fail => (2.0, Some([0.1, 4.5])),
    };
    Pen { color: color::for_outcome(outcome), width, dash }
}
