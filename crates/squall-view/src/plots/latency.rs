//! Latency plots: a scatter plot of all operations, and quantiles over time.

use squall_history::Kind;

use super::frame::{LegendEntry, PlotArea};
use super::scale::LogScale;
use super::{
    OUTCOMES, Panel, Plot, group_into_panels, latency, polyline, window_count, window_index,
    window_midpoint,
};
use crate::DrawError;
use crate::canvas::{Canvas, PathSegment, Pen};
use crate::color::{self, Rgb};
use crate::run::Run;

/// Minimum number of powers of ten that the scale spans.
const DECADES_MIN: u32 = 3;

/// Quantiles in thousandths, with their labels and pens. The widest line is drawn first, so that
/// equal quantiles remain visible.
const QUANTILES: [(usize, &str, Pen); 4] = [
    (1_000, "1 (maximum)", Pen { color: Rgb(0xe0, 0x8a, 0x2e), width: 7.0, dash: None }),
    (990, "0.99", Pen { color: Rgb(0x9c, 0x2f, 0x6e), width: 4.5, dash: None }),
    (950, "0.95", Pen { color: Rgb(0x8f, 0xd0, 0xf0), width: 2.5, dash: None }),
    (500, "0.5 (median)", Pen { color: Rgb(0x10, 0x3e, 0x7b), width: 1.2, dash: None }),
];

/// Draws a scatter plot with one mark per operation.
pub(crate) fn draw_scatter(run: &Run<'_>) -> Result<Canvas, DrawError> {
    let scale = latency_scale(run);
    let key = |(outcome, text): (Kind, &str)| LegendEntry {
        steps: marker_path(outcome, (0.0, 0.0)),
        pen: marker_pen(outcome),
        text: text.to_owned(),
    };
    let legend = [(Kind::Ok, "ok"), (Kind::Info, "info: outcome unknown"), (Kind::Fail, "fail")];
    let plot = Plot {
        title: "latency of each operation in ms, by start time",
        legend: legend.map(key).into(),
        ticks: scale.ticks(),
    };
    plot.draw(run, &group_into_panels(run), |panel, frame, sheet| {
        for outcome in OUTCOMES {
            let of_outcome = panel.operations.iter().filter(|it| it.outcome() == outcome);
            let place = |x: f32, y: f32| ((x * 2.0).round() / 2.0, (y * 2.0).round() / 2.0);
            let mut places: Vec<_> = of_outcome
                .map(|it| {
                    let y = frame.y(scale.fraction(latency(run, it)));
                    place(frame.x(it.invocation.time), y)
                })
                .collect();
            // Drop duplicate marks, which would look identical.
            places.sort_by(|a, b| a.0.total_cmp(&b.0).then(a.1.total_cmp(&b.1)));
            places.dedup();
            let steps = places.into_iter().flat_map(|place| marker_path(outcome, place));
            sheet.draw_path(steps.collect(), marker_pen(outcome));
        }
    })
}

fn latency_scale(run: &Run<'_>) -> LogScale {
    LogScale::from_durations(
        run.operations.iter().map(|operation| latency(run, operation)),
        DECADES_MIN,
    )
}

fn marker_pen(outcome: Kind) -> Pen {
    let width = if outcome == Kind::Ok { 4.0 } else { 1.5 };
    Pen { color: color::for_outcome(outcome), width, dash: None }
}

/// Returns the mark for an outcome: a dot, a triangle or a cross.
fn marker_path(outcome: Kind, (x, y): (f32, f32)) -> Vec<PathSegment> {
    let (from, to) = (
        |dx, dy| PathSegment::MoveTo(x + dx, y + dy),
        |dx, dy| PathSegment::LineTo(x + dx, y + dy),
    );
    match outcome {
        Kind::Ok | Kind::Invoke => vec![from(0.0, 0.0)],
        Kind::Info => vec![from(-3.0, 2.5), to(3.0, 2.5), to(0.0, -3.0), to(-3.0, 2.5)],
        Kind::Fail => vec![from(-2.5, -2.5), to(2.5, 2.5), from(-2.5, 2.5), to(2.5, -2.5)],
    }
}

/// Plots latency quantiles for each time window of the run.
pub(crate) fn draw_quantiles(run: &Run<'_>) -> Result<Canvas, DrawError> {
    let scale = latency_scale(run);
    let key = |(_, name, pen): (usize, &str, Pen)| LegendEntry {
        steps: vec![PathSegment::MoveTo(-9.0, 0.0), PathSegment::LineTo(9.0, 0.0)],
        pen,
        text: name.to_owned(),
    };
    let span = crate::text::format_seconds(run.end_ns / window_count(run));
    let plot = Plot {
        title: &format!("latency quantiles in ms, in windows of {span}"),
        legend: QUANTILES.map(key).into(),
        ticks: scale.ticks(),
    };
    plot.draw(run, &group_into_panels(run), |panel, frame, sheet| {
        let windows = sorted_latencies(run, panel);
        for (thousandths, _, pen) in QUANTILES {
            let quantile = |window: &Vec<u64>| {
                let place = (window.len() * thousandths).div_ceil(1_000).checked_sub(1)?;
                window.get(place).copied()
            };
            let values: Vec<_> = windows.iter().map(quantile).collect();
            let place = |at, ns| plot_position(run, frame, &scale, (at, ns));
            sheet.draw_path(polyline(&values, place), pen);
        }
    })
}

fn plot_position(
    run: &Run<'_>,
    frame: &PlotArea,
    scale: &LogScale,
    (at, ns): (usize, u64),
) -> (f32, f32) {
    (frame.x(window_midpoint(run, at)), frame.y(scale.fraction(ns)))
}

fn sorted_latencies(run: &Run<'_>, panel: &Panel<'_>) -> Vec<Vec<u64>> {
    let mut windows = vec![Vec::new(); usize::try_from(window_count(run)).unwrap_or(1)];
    for operation in &panel.operations {
        windows[window_index(run, operation.invocation.time)].push(latency(run, operation));
    }
    windows.iter_mut().for_each(|window| window.sort_unstable());
    windows
}
