//! A diagram of a log as clients observed it, with a column per offset and a row per operation.
//!
//! ```text
//! offset            0   1   2   5
//! 12 process 3 send     7
//! 14 process 1 poll 4   7       9
//! ```

use crate::DrawError;
use crate::canvas::{Anchor, Canvas, PathSegment, Pen};
use crate::color::{FAINT, GRID, Rgb, TEXT};
use crate::font::Font;
use crate::text::{format_count, truncate};

/// The contents of a log diagram.
#[derive(Clone, Debug, Default)]
pub struct LogDiagram {
    /// The title, which identifies the log.
    pub title: String,
    /// The log's offsets, in ascending order.
    pub offsets: Vec<u64>,
    /// The observations, one row per operation.
    pub lines: Vec<LogLine>,
}

/// The messages that one operation sent or polled.
#[derive(Clone, Debug)]
pub struct LogLine {
    /// The operation's label.
    pub name: String,
    /// For each message: its index in [`LogDiagram::offsets`], its text, and whether it was sent
    /// rather than polled.
    pub seen: Vec<(usize, String, bool)>,
}

const MARGIN: f32 = 16.0;
const FONT_SIZE: f32 = 11.0;
const NAMES_WIDTH: usize = 190;
const COLUMN_WIDTH: usize = 44;
const LINE_HEIGHT: usize = 16;
const TOP: usize = 64;
/// Size limits that keep the diagram quick to render. Omitted columns and rows are counted.
const COLUMNS_MAX: usize = 1_000;
const LINES_MAX: usize = 2_000;
const VALUE_CHARS_MAX: usize = 6;
const SENT_COLOR: Rgb = Rgb(0xcf, 0xe3, 0xf5);

impl LogDiagram {
    pub(crate) fn draw(&self) -> Result<Canvas, DrawError> {
        let font = Font::new()?;
        // Show the newest offsets; problems with older messages show up when they are polled again.
        let skipped = self.offsets.len().saturating_sub(COLUMNS_MAX);
        let is_shown = |line: &&LogLine| line.seen.iter().any(|(place, ..)| *place >= skipped);
        let lines: Vec<_> = self.lines.iter().filter(is_shown).take(LINES_MAX).collect();
        let columns = self.offsets.len() - skipped;
        let size = (
            NAMES_WIDTH + COLUMN_WIDTH * columns.max(10) + 16,
            TOP + LINE_HEIGHT * lines.len() + 16,
        );
        let pixels = |length: usize| {
            u16::try_from(length).map_err(|_| DrawError(String::from("the log is too long")))
        };
        let size = (pixels(size.0)?, pixels(size.1)?);
        let mut sheet = Canvas { size, title: self.title.clone(), shapes: Vec::new() };
        sheet.draw_text((MARGIN, 24.0), Anchor::Start, (15.0, TEXT), &self.title);
        let left_out = self.lines.len() - lines.len();
        if skipped + left_out > 0 {
            let (offsets, operations) =
                (format_count(skipped, "offset"), format_count(left_out, "operation"));
            let text = format!("omitted: the first {offsets} and {operations}");
            sheet.draw_text((MARGIN, 40.0), Anchor::Start, (FONT_SIZE, FAINT), text);
        }
        let x = |column: usize| (NAMES_WIDTH + COLUMN_WIDTH * column) as f32;
        let bottom = f32::from(size.1) - 12.0;
        for (column, offset) in self.offsets[skipped..].iter().enumerate() {
            let rail =
                vec![PathSegment::MoveTo(x(column), 60.0), PathSegment::LineTo(x(column), bottom)];
            sheet.draw_path(rail, Pen { color: GRID, width: 1.0, dash: None });
            let name =
                font.truncate_to_width(&offset.to_string(), FONT_SIZE, COLUMN_WIDTH as f32 - 4.0);
            sheet.draw_text((x(column) + 3.0, 56.0), Anchor::Start, (FONT_SIZE, FAINT), name);
        }
        for (at, line) in lines.iter().enumerate() {
            let y = (TOP + LINE_HEIGHT * at + 11) as f32;
            let name =
                font.truncate_to_width(&line.name, FONT_SIZE, NAMES_WIDTH as f32 - MARGIN - 6.0);
            sheet.draw_text((MARGIN, y), Anchor::Start, (FONT_SIZE, TEXT), name);
            for (place, value, is_sent) in line.seen.iter().filter(|it| it.0 >= skipped) {
                let x = x(place - skipped);
                if *is_sent {
                    sheet.fill_rect(
                        [x + 1.0, y - 11.0, COLUMN_WIDTH as f32 - 2.0, 14.0],
                        SENT_COLOR,
                        1.0,
                    );
                }
                let ink = if *is_sent { TEXT } else { FAINT };
                let value = truncate(value, VALUE_CHARS_MAX);
                sheet.draw_text((x + 3.0, y), Anchor::Start, (FONT_SIZE, ink), value);
            }
        }
        Ok(sheet)
    }
}
