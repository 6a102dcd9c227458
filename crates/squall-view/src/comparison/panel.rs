//! A column of the comparison chart, which shows one metric for all runs.

use super::{HEADS, SIZE, SMALL, TOP, row_center_y};
use crate::DrawError;
use crate::canvas::{Anchor, Canvas, PathSegment, Pen};
use crate::color::{FAINT, GRID, Rgb, TEXT};
use crate::font::Font;
use crate::plots::LogScale;
use crate::text::format_thousandths;

/// One metric across all runs.
#[derive(Clone, Debug)]
pub struct Panel {
    /// The metric's name, including its unit.
    pub name: String,
    /// The value for each run, in row order.
    pub figures: MetricValues,
}

/// A metric's values, with `None` for runs that lack it.
#[derive(Clone, Debug)]
pub enum MetricValues {
    /// The median, p95, p99 and maximum of a duration in ns, drawn on a logarithmic scale.
    Durations(Vec<Option<[u64; 4]>>),
    /// Quantities in thousandths, drawn as bars that start at 0.
    Amounts(Vec<Option<u64>>),
}

/// The bounds of a panel.
pub(super) struct PanelBounds {
    pub(super) left: f32,
    pub(super) right: f32,
    pub(super) bottom: f32,
}

const MARK: Rgb = Rgb(0x1f, 0x78, 0xc8);
const MEDIAN: Rgb = Rgb(0x10, 0x3e, 0x7b);
const BAR: Rgb = Rgb(0x9c, 0xc4, 0xe4);
/// Width reserved for the two numbers after the marks.
const NUMBERS: f32 = 84.0;
/// Width reserved for the number after a bar.
const NUMBER: f32 = 44.0;
/// The bands between consecutive quantiles: the half-height and legend label of each.
const BANDS: [(f32, &str); 3] = [(4.5, "p95"), (2.5, "p99"), (0.75, "max")];
const DOT: Pen = Pen { color: MEDIAN, width: 10.0, dash: None };

impl Panel {
    /// Returns the panel's width relative to other panels.
    pub(super) fn relative_width(&self) -> f32 {
        match self.figures {
            MetricValues::Durations(_) => 2.0,
            MetricValues::Amounts(_) => 1.0,
        }
    }

    pub(super) fn draw(&self, place: &PanelBounds, sheet: &mut Canvas) -> Result<(), DrawError> {
        let name = Font::new()?.truncate_to_width(&self.name, SIZE, place.right - place.left);
        sheet.draw_text((place.left, HEADS), Anchor::Start, (SIZE, TEXT), name);
        match &self.figures {
            MetricValues::Durations(all) => draw_durations(all, place, sheet),
            MetricValues::Amounts(all) => draw_amounts(all, place, sheet),
        }
        Ok(())
    }
}

/// Draws the legend for duration panels.
pub(super) fn draw_legend(left: f32, sheet: &mut Canvas) -> Result<(), DrawError> {
    let (font, y) = (Font::new()?, HEADS - 25.0);
    sheet.draw_path(vec![PathSegment::From(left + 5.0, y)], DOT);
    sheet.draw_text((left + 14.0, y + 4.0), Anchor::Start, (SMALL, FAINT), "median");
    let mut x = left + 30.0 + font.width("median", SMALL);
    for (half, text) in BANDS {
        sheet.fill_rect([x, y - half, 20.0, 2.0 * half], MARK, 1.0);
        sheet.draw_text((x + 25.0, y + 4.0), Anchor::Start, (SMALL, FAINT), text);
        x += 41.0 + font.width(text, SMALL);
    }
    Ok(())
}

fn draw_durations(all: &[Option<[u64; 4]>], place: &PanelBounds, sheet: &mut Canvas) {
    let scale = LogScale::from_durations(all.iter().flatten().flatten().copied(), 1);
    let length = place.right - NUMBERS - place.left;
    let x = |ns: u64| place.left + length * scale.fraction(ns);
    for (part, label) in scale.ticks() {
        let x = place.left + length * part;
        let ends = vec![PathSegment::From(x, TOP), PathSegment::To(x, place.bottom + 3.0)];
        sheet.draw_path(ends, Pen { color: GRID, width: 1.0, dash: None });
        sheet.draw_text((x, place.bottom + 16.0), Anchor::Middle, (SMALL, FAINT), label);
    }
    for (at, quantiles) in all.iter().enumerate() {
        let Some(quantiles) = quantiles else { continue };
        let y = row_center_y(at);
        for ((from, to), (half, _)) in quantiles.iter().zip(&quantiles[1..]).zip(BANDS) {
            sheet.fill_rect([x(*from), y - half, x(*to) - x(*from), 2.0 * half], MARK, 1.0);
        }
        let [median, .., longest] = *quantiles;
        let end =
            vec![PathSegment::From(x(longest), y - 4.0), PathSegment::To(x(longest), y + 4.0)];
        sheet.draw_path(end, Pen { color: MARK, width: 1.5, dash: None });
        sheet.draw_path(vec![PathSegment::From(x(median), y)], DOT);
        let text =
            format!("{} … {}", format_rounded(median / 1_000), format_rounded(longest / 1_000));
        sheet.draw_text((place.right, y + 4.0), Anchor::End, (SMALL, TEXT), text);
    }
}

fn draw_amounts(all: &[Option<u64>], place: &PanelBounds, sheet: &mut Canvas) {
    let most = all.iter().flatten().copied().max().unwrap_or(0).max(1);
    let length = place.right - NUMBER - place.left;
    for (at, amount) in all.iter().enumerate() {
        let Some(amount) = *amount else { continue };
        let (y, width) = (row_center_y(at), length * (amount as f32 / most as f32));
        sheet.fill_rect([place.left, y - 6.0, width, 12.0], BAR, 1.0);
        let number = (place.left + width + 5.0, y + 4.0);
        sheet.draw_text(number, Anchor::Start, (SMALL, TEXT), format_rounded(amount));
    }
    let axis = vec![PathSegment::From(place.left, TOP), PathSegment::To(place.left, place.bottom)];
    sheet.draw_path(axis, Pen { color: FAINT, width: 1.0, dash: None });
}

/// Formats thousandths with at least three significant digits: `0.254`, `12.3`, `1,204`.
#[must_use]
pub fn format_rounded(n: u64) -> String {
    let step = match n {
        0..1_000 => 1,
        1_000..10_000 => 10,
        10_000..100_000 => 100,
        _ => 1_000,
    };
    format_thousandths((n + step / 2) / step * step)
}
