//! The throughput plot: completed operations per second, by outcome.

use squall_history::Kind;

use super::frame::{LegendEntry, tick_step};
use super::{
    OUTCOMES, Panel, Plot, group_into_panels, outcome_pen, polyline, window_count, window_index,
    window_midpoint,
};
use crate::DrawError;
use crate::canvas::{Canvas, PathSegment};
use crate::run::Run;
use crate::text::{format_seconds, format_thousandths};

/// Plots the rate of each outcome for each time window of the run.
pub(crate) fn draw_throughput(run: &Run<'_>) -> Result<Canvas, DrawError> {
    let panels = group_into_panels(run);
    let all =
        panels.iter().flat_map(|panel| OUTCOMES.map(|outcome| window_rates(run, panel, outcome)));
    let max = all.flatten().max().unwrap_or(0).max(1_000);
    let step = tick_step(max, 4);
    let top = max.div_ceil(step) * step;
    let tick = |at: u64| (at as f32 / top as f32, format_thousandths(at));
    let key = |outcome: Kind| LegendEntry {
        steps: vec![PathSegment::MoveTo(-9.0, 0.0), PathSegment::LineTo(9.0, 0.0)],
        pen: outcome_pen(outcome),
        text: outcome.as_str().to_owned(),
    };
    let span = format_seconds(run.end_ns / window_count(run));
    let plot = Plot {
        title: &format!("completed operations per second, in windows of {span}"),
        legend: OUTCOMES.map(key).into(),
        ticks: (0..=top / step).map(|at| tick(at * step)).collect(),
    };
    plot.draw(run, &panels, |panel, frame, sheet| {
        for outcome in OUTCOMES {
            let values: Vec<_> = window_rates(run, panel, outcome).into_iter().map(Some).collect();
            if values.iter().any(|value| *value != Some(0)) {
                let y = |rate: u64| frame.y(rate as f32 / top as f32);
                let place = |at, rate| (frame.x(window_midpoint(run, at)), y(rate));
                sheet.draw_path(polyline(&values, place), outcome_pen(outcome));
            }
        }
    })
}

/// Returns the rate in each window, in thousandths of an operation per second.
fn window_rates(run: &Run<'_>, panel: &Panel<'_>, outcome: Kind) -> Vec<u64> {
    let mut counts = vec![0_u64; usize::try_from(window_count(run)).unwrap_or(1)];
    for operation in panel.operations.iter().filter(|it| it.outcome() == outcome) {
        let end = operation.completion.map_or(run.end_ns, |completion| completion.time);
        counts[window_index(run, end)] += 1;
    }
    let span_us = (run.end_ns / window_count(run) / 1_000).max(1);
    counts.into_iter().map(|count| count * 1_000_000_000 / span_us).collect()
}
