//! Plots of arbitrary time series, with the run's faults shaded.

use squall_collections::sort;

use super::frame::{self, LegendEntry, PlotArea, tick_step};
use super::{CANVAS_SIZE, LogScale};
use crate::DrawError;
use crate::canvas::{Anchor, Canvas, PathSegment, Pen};
use crate::color::{FAINT, Rgb, TEXT};
use crate::run::Run;
use crate::text::{format_count, format_thousandths};

/// A set of time series from one run.
#[derive(Clone, Debug, Default)]
pub struct Curves {
    /// The plotted quantity, including its unit.
    pub title: String,
    /// The kind of thing that each series represents, such as `key`.
    pub what: String,
    /// The series to plot.
    pub lines: Vec<Curve>,
    /// Whether the values are durations in ns, drawn on a logarithmic scale. Otherwise they are
    /// drawn as a step function on a linear scale.
    pub are_durations: bool,
}

/// One time series.
#[derive(Clone, Debug, Default)]
pub struct Curve {
    /// The series' name in the legend.
    pub name: String,
    /// Pairs of time in ns and value, in chronological order.
    pub points: Vec<(u64, u64)>,
}

/// The line styles, which differ in both color and dashes. They limit the number of series drawn.
const PENS: [Pen; 6] = [
    curve_pen(Rgb(0x1f, 0x78, 0xc8), None),
    curve_pen(Rgb(0xc2, 0x68, 0x00), Some([7.0, 4.0])),
    curve_pen(Rgb(0x2f, 0x8f, 0x5b), Some([0.1, 4.0])),
    curve_pen(Rgb(0x9c, 0x2f, 0x6e), Some([12.0, 5.0])),
    curve_pen(Rgb(0x55, 0x55, 0x55), Some([3.0, 4.0])),
    curve_pen(Rgb(0x5b, 0xb4, 0xd6), Some([18.0, 4.0])),
];

const fn curve_pen(color: Rgb, dash: Option<[f32; 2]>) -> Pen {
    Pen { color, width: 1.8, dash }
}

impl Curves {
    pub(crate) fn draw(&self, run: &Run<'_>) -> Result<Canvas, DrawError> {
        let peak = |curve: &Curve| curve.points.iter().map(|(_, value)| *value).max();
        let mut lines: Vec<_> = self.lines.iter().filter(|it| peak(it) > Some(0)).collect();
        // Keep the series with the highest peaks; ties keep their order.
        sort::by_key(&mut lines, |curve| std::cmp::Reverse(peak(curve)));
        let all = lines.len();
        lines.truncate(PENS.len());
        let title = format!("{}: {}", run.workload, self.title);
        let mut sheet = Canvas { size: CANVAS_SIZE, title: title.clone(), shapes: Vec::new() };
        sheet.draw_text((16.0, 24.0), Anchor::Start, (15.0, TEXT), title);
        let keys = lines.iter().zip(PENS).map(|(curve, pen)| LegendEntry {
            steps: vec![PathSegment::MoveTo(-9.0, 0.0), PathSegment::LineTo(9.0, 0.0)],
            pen,
            text: format!("{} {}", self.what, curve.name),
        });
        frame::draw_legend(&keys.collect::<Vec<_>>(), &mut sheet)?;
        let frames = PlotArea::layout_row(1, run);
        let scale = self.y_scale(lines.first().and_then(|curve| peak(curve)).unwrap_or(0));
        for frame in &frames {
            frame.draw(run, &scale.ticks(), &mut sheet)?;
            for (curve, pen) in lines.iter().zip(PENS) {
                sheet.draw_path(self.curve_path(curve, run, frame, &scale), pen);
            }
        }
        let rest = all - lines.len();
        if all == 0 || rest > 0 {
            let less = format!("and {} with lower values", format_count(rest, &self.what));
            let text = if all == 0 { "All values are 0." } else { &less };
            let middle = (f32::from(CANVAS_SIZE.0) - 16.0, 24.0);
            sheet.draw_text(middle, Anchor::End, (12.0, FAINT), text);
        }
        Ok(sheet)
    }

    fn y_scale(&self, max: u64) -> YScale {
        if self.are_durations {
            return YScale::Durations(LogScale::from_durations([1_000_000, max].into_iter(), 3));
        }
        let step = tick_step(max.max(1), 4);
        YScale::Numbers { step, top: max.max(1).div_ceil(step) * step }
    }

    fn curve_path(
        &self,
        curve: &Curve,
        run: &Run<'_>,
        frame: &PlotArea,
        scale: &YScale,
    ) -> Vec<PathSegment> {
        let mut steps: Vec<PathSegment> = Vec::new();
        let mut before = None;
        for &(at, value) in &curve.points {
            let (x, y) = (frame.x(at), frame.y(scale.fraction(value)));
            match before {
                None => steps.push(PathSegment::MoveTo(x, y)),
                Some(before) if !self.are_durations => {
                    steps.extend([PathSegment::LineTo(x, before), PathSegment::LineTo(x, y)]);
                }
                Some(_) => steps.push(PathSegment::LineTo(x, y)),
            }
            before = Some(y);
        }
        if let Some(before) = before.filter(|_| !self.are_durations) {
            steps.push(PathSegment::LineTo(frame.x(run.end_ns), before));
        }
        steps
    }
}

/// A mapping from values to heights.
enum YScale {
    Durations(LogScale),
    Numbers { step: u64, top: u64 },
}

impl YScale {
    fn fraction(&self, value: u64) -> f32 {
        match self {
            Self::Durations(scale) => scale.fraction(value),
            Self::Numbers { top, .. } => value as f32 / *top as f32,
        }
    }

    fn ticks(&self) -> Vec<(f32, String)> {
        match self {
            Self::Durations(scale) => scale.ticks(),
            Self::Numbers { step, top } => (0..=top / step)
                .map(|at| (self.fraction(at * step), format_thousandths(at * step * 1_000)))
                .collect(),
        }
    }
}
