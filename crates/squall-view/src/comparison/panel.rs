//! A column of the comparison chart, which shows one metric for all runs.

use super::{FONT_SIZE, HEADINGS_Y, ROWS_TOP, SMALL_FONT, row_center_y};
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

const MARK_COLOR: Rgb = Rgb(0x1f, 0x78, 0xc8);
const MEDIAN_COLOR: Rgb = Rgb(0x10, 0x3e, 0x7b);
const BAR_COLOR: Rgb = Rgb(0x9c, 0xc4, 0xe4);
/// Width reserved for the two numbers after the marks.
const MARK_LABELS_WIDTH: f32 = 84.0;
/// Width reserved for the number after a bar.
const BAR_LABEL_WIDTH: f32 = 44.0;
/// The bands between consecutive quantiles: the half-height and legend label of each.
const BANDS: [(f32, &str); 3] = [(4.5, "p95"), (2.5, "p99"), (0.75, "max")];
const DOT_PEN: Pen = Pen { color: MEDIAN_COLOR, width: 10.0, dash: None };

impl Panel {
    /// Returns the panel's width relative to other panels.
    pub(super) fn relative_width(&self) -> f32 {
        match self.figures {
            MetricValues::Durations(_) => 2.0,
            MetricValues::Amounts(_) => 1.0,
        }
    }

    pub(super) fn draw(&self, place: &PanelBounds, sheet: &mut Canvas) -> Result<(), DrawError> {
        let name = Font::new()?.truncate_to_width(&self.name, FONT_SIZE, place.right - place.left);
        sheet.draw_text((place.left, HEADINGS_Y), Anchor::Start, (FONT_SIZE, TEXT), name);
        match &self.figures {
            MetricValues::Durations(all) => draw_durations(all, place, sheet),
            MetricValues::Amounts(all) => draw_bars(all, place, sheet),
        }
        Ok(())
    }
}

/// Draws the legend for duration panels.
pub(super) fn draw_legend(left: f32, sheet: &mut Canvas) -> Result<(), DrawError> {
    let (font, y) = (Font::new()?, HEADINGS_Y - 25.0);
    sheet.draw_path(vec![PathSegment::MoveTo(left + 5.0, y)], DOT_PEN);
    sheet.draw_text((left + 14.0, y + 4.0), Anchor::Start, (SMALL_FONT, FAINT), "median");
    let mut x = left + 30.0 + font.width("median", SMALL_FONT);
    for (half, text) in BANDS {
        sheet.fill_rect([x, y - half, 20.0, 2.0 * half], MARK_COLOR, 1.0);
        sheet.draw_text((x + 25.0, y + 4.0), Anchor::Start, (SMALL_FONT, FAINT), text);
        x += 41.0 + font.width(text, SMALL_FONT);
    }
    Ok(())
}

fn draw_durations(all: &[Option<[u64; 4]>], place: &PanelBounds, sheet: &mut Canvas) {
    let scale = LogScale::from_durations(all.iter().flatten().flatten().copied(), 1);
    let length = place.right - MARK_LABELS_WIDTH - place.left;
    let x = |ns: u64| place.left + length * scale.fraction(ns);
    for (part, label) in scale.ticks() {
        let x = place.left + length * part;
        let ends =
            vec![PathSegment::MoveTo(x, ROWS_TOP), PathSegment::LineTo(x, place.bottom + 3.0)];
        sheet.draw_path(ends, Pen { color: GRID, width: 1.0, dash: None });
        sheet.draw_text((x, place.bottom + 16.0), Anchor::Middle, (SMALL_FONT, FAINT), label);
    }
    for (at, quantiles) in all.iter().enumerate() {
        let Some(quantiles) = quantiles else { continue };
        let y = row_center_y(at);
        for ((from, to), (half, _)) in quantiles.iter().zip(&quantiles[1..]).zip(BANDS) {
            sheet.fill_rect([x(*from), y - half, x(*to) - x(*from), 2.0 * half], MARK_COLOR, 1.0);
        }
        let [median, .., longest] = *quantiles;
        let end = vec![
            PathSegment::MoveTo(x(longest), y - 4.0),
            PathSegment::LineTo(x(longest), y + 4.0),
        ];
        sheet.draw_path(end, Pen { color: MARK_COLOR, width: 1.5, dash: None });
        sheet.draw_path(vec![PathSegment::MoveTo(x(median), y)], DOT_PEN);
        let text =
            format!("{} … {}", format_rounded(median / 1_000), format_rounded(longest / 1_000));
        sheet.draw_text((place.right, y + 4.0), Anchor::End, (SMALL_FONT, TEXT), text);
    }
}

fn draw_bars(all: &[Option<u64>], place: &PanelBounds, sheet: &mut Canvas) {
    let max = all.iter().flatten().copied().max().unwrap_or(0).max(1);
    let length = place.right - BAR_LABEL_WIDTH - place.left;
    for (at, amount) in all.iter().enumerate() {
        let Some(amount) = *amount else { continue };
        let (y, width) = (row_center_y(at), length * (amount as f32 / max as f32));
        sheet.fill_rect([place.left, y - 6.0, width, 12.0], BAR_COLOR, 1.0);
        let number = (place.left + width + 5.0, y + 4.0);
        sheet.draw_text(number, Anchor::Start, (SMALL_FONT, TEXT), format_rounded(amount));
    }
    let axis = vec![
        PathSegment::MoveTo(place.left, ROWS_TOP),
        PathSegment::LineTo(place.left, place.bottom),
    ];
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
