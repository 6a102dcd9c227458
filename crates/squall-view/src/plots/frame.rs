//! The elements common to all plots: axes, fault shading and the legend.

use squall_collections::SortedSet;

use super::CANVAS_SIZE;
use crate::DrawError;
use crate::canvas::{Anchor, Canvas, PathSegment, Pen};
use crate::color::{self, FAINT, GRID, TEXT};
use crate::font::Font;
use crate::run::Run;
use crate::text::format_seconds;

const SMALL_FONT: f32 = 11.0;
/// The y coordinate where the panels start, below the title and legend.
const PANELS_TOP: f32 = 56.0;
/// Height of the label row for one kind of fault.
const FAULT_ROW_HEIGHT: f32 = 13.0;
/// Headroom for the upper half of the highest marks.
const HEADROOM: f32 = 8.0;
const GRID_PEN: Pen = Pen { color: GRID, width: 1.0, dash: None };

/// The plotting area of one panel.
pub(super) struct PlotArea {
    left: f32,
    right: f32,
    top: f32,
    bottom: f32,
    end_ns: u64,
    /// The kinds of faults in the run, each of which gets a label row.
    fault_kinds: Vec<String>,
}

/// A legend entry: a symbol and its meaning.
pub(super) struct LegendEntry {
    /// The symbol, centered on the origin and at most 16 pixels wide.
    pub(super) steps: Vec<PathSegment>,
    pub(super) pen: Pen,
    pub(super) text: String,
}

impl PlotArea {
    /// Lays out `count` panels side by side.
    pub(super) fn layout_row(count: usize, run: &Run<'_>) -> Vec<Self> {
        let kinds: SortedSet<_> = run.faults.iter().map(|fault| fault.kind.clone()).collect();
        let kinds: Vec<_> = kinds.into_iter().collect();
        let width = (f32::from(CANVAS_SIZE.0) - 16.0) / count.max(1) as f32;
        let place = |at: usize| Self {
            left: 8.0 + width * at as f32 + 44.0,
            right: 8.0 + width * (at + 1) as f32 - 14.0,
            top: PANELS_TOP + 20.0 + FAULT_ROW_HEIGHT * kinds.len() as f32,
            bottom: f32::from(CANVAS_SIZE.1) - 26.0,
            end_ns: run.end_ns.max(1),
            fault_kinds: kinds.clone(),
        };
        (0..count).map(place).collect()
    }

    /// Returns the x coordinate for a time.
    pub(super) fn x(&self, at_ns: u64) -> f32 {
        self.left + (self.right - self.left) * (at_ns as f32 / self.end_ns as f32)
    }

    /// Returns the y coordinate for a fraction of the height, measured from the bottom.
    pub(super) fn y(&self, part: f32) -> f32 {
        self.bottom - (self.bottom - self.top - HEADROOM) * part
    }

    /// Draws faults and axes.
    pub(super) fn draw(
        &self,
        run: &Run<'_>,
        ticks: &[(f32, String)],
        sheet: &mut Canvas,
    ) -> Result<(), DrawError> {
        self.shade_faults(run, sheet)?;
        for (part, label) in ticks {
            let y = self.y(*part);
            sheet.draw_path(
                vec![PathSegment::MoveTo(self.left, y), PathSegment::LineTo(self.right, y)],
                GRID_PEN,
            );
            sheet.draw_text((self.left - 6.0, y + 4.0), Anchor::End, (SMALL_FONT, FAINT), label);
        }
        let room = (self.right - self.left) / 60.0;
        let mut counts = (1..20_u64).rev();
        let count_max = counts.find(|count| *count as f32 <= room).unwrap_or(1);
        for (at, label) in time_ticks(self.end_ns, count_max) {
            let x = self.x(at);
            let ends = vec![
                PathSegment::MoveTo(x, self.bottom),
                PathSegment::LineTo(x, self.bottom + 4.0),
            ];
            sheet.draw_path(ends, Pen { color: FAINT, ..GRID_PEN });
            sheet.draw_text((x, self.bottom + 17.0), Anchor::Middle, (SMALL_FONT, FAINT), label);
        }
        let axis = vec![
            PathSegment::MoveTo(self.left, self.bottom),
            PathSegment::LineTo(self.right, self.bottom),
        ];
        sheet.draw_path(axis, Pen { color: FAINT, ..GRID_PEN });
        Ok(())
    }

    /// Draws the panel's name, followed by `note` if it fits.
    pub(super) fn draw_label(
        &self,
        name: &str,
        note: &str,
        sheet: &mut Canvas,
    ) -> Result<(), DrawError> {
        let y = self.top - FAULT_ROW_HEIGHT * self.fault_kinds.len() as f32 - 7.0;
        let font = Font::new()?;
        let name = font.truncate_to_width(name, 13.0, self.right - self.left);
        let end = self.left + font.width(&name, 13.0) + 8.0;
        sheet.draw_text((self.left, y), Anchor::Start, (13.0, TEXT), name);
        if end + font.width(note, SMALL_FONT) < self.right {
            sheet.draw_text((end, y), Anchor::Start, (SMALL_FONT, FAINT), note);
        }
        Ok(())
    }

    /// Shades the duration of each fault. Each kind has its own label row above the plot, so that
    /// overlapping faults can be distinguished.
    fn shade_faults(&self, run: &Run<'_>, sheet: &mut Canvas) -> Result<(), DrawError> {
        let font = Font::new()?;
        for (lane, kind) in self.fault_kinds.iter().enumerate() {
            let (ink, mut free) = (color::for_fault(kind), self.left);
            let top = self.top - FAULT_ROW_HEIGHT * (self.fault_kinds.len() - lane) as f32;
            let of_kind = || run.faults.iter().filter(|fault| fault.kind == *kind);
            for fault in of_kind() {
                let x = self.x(fault.begin.1);
                let width = (self.x(fault.end.map_or(run.end_ns, |it| it.1)) - x).max(1.0);
                sheet.fill_rect([x, top, width, FAULT_ROW_HEIGHT - 1.0], ink, 1.0);
                sheet.fill_rect([x, self.top, width, self.bottom - self.top], ink, 0.4);
            }
            // A label may extend past its fault. If the next fault starts under it, they share it.
            for fault in of_kind() {
                let x = self.x(fault.begin.1) + 3.0;
                let end = x + font.width(kind, 10.0);
                if x >= free && end <= self.right {
                    sheet.draw_text((x, top + 9.5), Anchor::Start, (10.0, TEXT), kind);
                    free = end + 4.0;
                }
            }
        }
        Ok(())
    }
}

/// Draws the legend in a row below the title.
pub(super) fn draw_legend(keys: &[LegendEntry], sheet: &mut Canvas) -> Result<(), DrawError> {
    let font = Font::new()?;
    let mut x = 28.0;
    for key in keys {
        let moved = key.steps.iter().map(|step| match *step {
            PathSegment::MoveTo(dx, dy) => PathSegment::MoveTo(x + dx, 42.0 + dy),
            PathSegment::LineTo(dx, dy) => PathSegment::LineTo(x + dx, 42.0 + dy),
        });
        sheet.draw_path(moved.collect(), key.pen);
        sheet.draw_text((x + 16.0, 46.0), Anchor::Start, (12.0, TEXT), &key.text);
        x += font.width(&key.text, 12.0) + 48.0;
    }
    Ok(())
}

/// Returns at most `count_max + 1` labeled ticks at round times, starting at 0.
pub(crate) fn time_ticks(end_ns: u64, count_max: u64) -> Vec<(u64, String)> {
    let step = tick_step(end_ns, count_max);
    (0..=end_ns / step).map(|at| (at * step, format_seconds(at * step))).collect()
}

/// Returns the smallest of 1, 2, 5, 10, 20, … that fits into `span` at most `count_max` times.
pub(super) fn tick_step(span: u64, count_max: u64) -> u64 {
    let mut steps = (0..19).flat_map(|digits| [1, 2, 5].map(|first| first * 10_u64.pow(digits)));
    steps.find(|step| span / step <= count_max).unwrap_or(u64::MAX)
}
