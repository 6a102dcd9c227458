//! A chart that compares runs, with one row per run and one panel per metric.
//!
//! ```text
//! topology  rate            latency in ms         answered a second    messages
//! grid        10   held     ●━━━━──|  102 … 305   ▇▇▇▇▇▇▇ 9.9          ▇▇▇▇▇▇ 22.4
//!            100   broken      ●━━━━━━━──|  …     ▇▇▇▇▇▇▇▇▇▇▇▇ 99      ▇▇ 5.8
//! ```

mod panel;

pub use self::panel::{MetricValues, Panel, format_rounded};

use self::panel::PanelBounds;
use crate::DrawError;
use crate::canvas::{Anchor, Canvas, PathSegment, Pen};
use crate::color::{FAINT, GRID, Rgb, TEXT};
use crate::font::Font;
use crate::text::truncate;

/// A comparison of several runs.
#[derive(Clone, Debug, Default)]
pub struct Comparison {
    /// The chart's title.
    pub title: String,
    /// A subtitle that applies to all runs.
    pub remark: String,
    /// The names of the parameters that differ between the runs.
    pub varied: Vec<String>,
    /// The runs, one per row.
    pub runs: Vec<ComparedRun>,
    /// The metrics, one per panel.
    pub panels: Vec<Panel>,
    /// The command that reproduces the runs.
    pub command: String,
}

/// One run in a comparison.
#[derive(Clone, Debug, Default)]
pub struct ComparedRun {
    /// The run's value for each varied parameter.
    pub values: Vec<String>,
    /// The run's verdict, such as `held`.
    pub verdict: String,
}

const WIDTH: u16 = 1_000;
const MARGIN: f32 = 16.0;
/// The y coordinates of the column headings and of the first row.
const HEADINGS_Y: f32 = 92.0;
const ROWS_TOP: f32 = 104.0;
const ROW_HEIGHT: u16 = 26;
/// Total height of everything but the rows: the header, axis labels and command.
const FIXED_HEIGHT: u16 = 154;
/// Maximum number of runs; drawing more is an error.
const RUNS_MAX: u16 = 1_000;
/// Length at which a parameter value is truncated.
const VALUE_CHARS_MAX: usize = 24;
const GAP: f32 = 22.0;
const FONT_SIZE: f32 = 12.0;
const SMALL_FONT: f32 = 10.5;

impl Comparison {
    /// Draws all runs in one chart.
    pub(crate) fn draw(&self) -> Result<Canvas, DrawError> {
        let count = u16::try_from(self.runs.len()).ok().filter(|count| *count <= RUNS_MAX);
        let count = count
            .ok_or_else(|| DrawError(format!("too many runs to compare ({})", self.runs.len())))?;
        let (size, bottom) =
            ((WIDTH, FIXED_HEIGHT + ROW_HEIGHT * count), ROWS_TOP + f32::from(ROW_HEIGHT * count));
        let mut sheet = Canvas { size, title: self.title.clone(), shapes: Vec::new() };
        sheet.draw_text((MARGIN, 26.0), Anchor::Start, (16.0, TEXT), &self.title);
        sheet.draw_text((MARGIN, 45.0), Anchor::Start, (FONT_SIZE, FAINT), &self.remark);
        let room = f32::from(WIDTH) - 2.0 * MARGIN;
        let command = Font::new()?.truncate_to_width(&self.command, SMALL_FONT, room);
        let last = f32::from(sheet.size.1) - 14.0;
        sheet.draw_text((MARGIN, last), Anchor::Start, (SMALL_FONT, FAINT), command);
        self.draw_separators(&mut sheet);
        let left = self.draw_text_columns(&mut sheet)?;
        let shares = self.panels.iter().map(Panel::relative_width).sum::<f32>().max(1.0);
        let room = f32::from(WIDTH) - MARGIN - left;
        if self.panels.iter().any(|panel| matches!(panel.figures, MetricValues::Durations(_))) {
            panel::draw_legend(left, &mut sheet)?;
        }
        let mut from = left;
        for panel in &self.panels {
            let width = room * panel.relative_width() / shares;
            let place = PanelBounds { left: from, right: from + width - GAP, bottom };
            panel.draw(&place, &mut sheet)?;
            from += width;
        }
        Ok(sheet)
    }

    /// Draws a separator above each group of runs that share their first parameter value.
    fn draw_separators(&self, sheet: &mut Canvas) {
        let pen = Pen { color: GRID, width: 1.0, dash: None };
        let mut before = None;
        for (at, run) in self.runs.iter().enumerate() {
            let first = run.values.first();
            if at == 0 || (self.varied.len() > 1 && first != before) {
                let y = ROWS_TOP + f32::from(ROW_HEIGHT) * at as f32;
                let ends = [
                    PathSegment::MoveTo(MARGIN, y),
                    PathSegment::LineTo(f32::from(WIDTH) - MARGIN, y),
                ];
                sheet.draw_path(ends.into(), pen);
            }
            before = first;
        }
    }

    /// Draws the parameter and verdict columns, and returns the x coordinate where they end.
    fn draw_text_columns(&self, sheet: &mut Canvas) -> Result<f32, DrawError> {
        let font = Font::new()?;
        let mut x = MARGIN;
        let mut column = |name: &str, words: Vec<(String, Rgb)>| {
            let all = words.iter().map(|(text, _)| text.as_str()).chain([name]);
            let width = all.map(|text| font.width(text, FONT_SIZE)).fold(0.0, f32::max);
            sheet.draw_text((x, HEADINGS_Y), Anchor::Start, (FONT_SIZE, FAINT), name);
            for (at, (text, ink)) in words.into_iter().enumerate() {
                sheet.draw_text((x, row_center_y(at) + 4.0), Anchor::Start, (FONT_SIZE, ink), text);
            }
            x += width + GAP;
        };
        for (at, name) in self.varied.iter().enumerate() {
            column(name, self.runs.iter().map(|run| (parameter_label(run, at), TEXT)).collect());
        }
        let verdict = |run: &ComparedRun| (run.verdict.clone(), verdict_color(&run.verdict));
        column("", self.runs.iter().map(verdict).collect());
        Ok(x)
    }
}

fn parameter_label(run: &ComparedRun, at: usize) -> String {
    let value = run.values.get(at).map_or("", String::as_str);
    truncate(value, VALUE_CHARS_MAX).into_owned()
}

/// Returns the y coordinate of the center of a run's row.
fn row_center_y(at: usize) -> f32 {
    ROWS_TOP + f32::from(ROW_HEIGHT) * (at as f32 + 0.5)
}

fn verdict_color(verdict: &str) -> Rgb {
    match verdict {
        "held" => Rgb(0x1d, 0x7a, 0x3e),
        "broken" | "node error" => Rgb(0xb3, 0x1b, 0x1b),
        _ => Rgb(0x9a, 0x5b, 0x00),
    }
}
