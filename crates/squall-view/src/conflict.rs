//! A diagram of conflicting operations: their time spans and the ordering constraints among them.
//!
//! ```text
//! T1  client 3, 1.2 s: txn [["append", 8, 1]]
//!        |━━━━━━━━━|                           ─╮
//! T2  client 1, 1.3 s: txn [["r", 8, []]]       1
//!              |━━━━━|                         ◂╯
//! 1  T1 before T2, because …
//! ```

use squall_history::Kind;

use crate::DrawError;
use crate::canvas::{Anchor, Canvas, PathSegment, Pen};
use crate::color::{self, FAINT, GRID, TEXT};
use crate::font::Font;
use crate::text::format_seconds;

/// The contents of a conflict diagram.
#[derive(Clone, Debug, Default)]
pub struct Conflict {
    /// A one-sentence description of the anomaly.
    pub title: String,
    /// The operations, in display order.
    pub operations: Vec<OperationSpan>,
    /// The ordering constraints, which form a cycle if the operations contradict each other.
    pub orders: Vec<OrderConstraint>,
}

/// An operation and its time span.
#[derive(Clone, Debug)]
pub struct OperationSpan {
    /// A short label, such as `T1`.
    pub name: String,
    /// A description of the client, request and result.
    pub text: String,
    /// The operation's outcome.
    pub outcome: Kind,
    /// The invocation time, in ns.
    pub from_ns: u64,
    /// The completion time in ns, or `None` if it is unknown.
    pub until_ns: Option<u64>,
}

/// A constraint that one operation precedes another, as indexes into [`Conflict::operations`].
#[derive(Clone, Debug)]
pub struct OrderConstraint {
    /// The earlier operation.
    pub from: usize,
    /// The later operation.
    pub to: usize,
    /// A one-sentence explanation.
    pub why: String,
}

const WIDTH: u16 = 1_000;
const MARGIN: f32 = 16.0;
const FONT_SIZE: f32 = 12.5;
const SMALL_FONT: f32 = 11.0;
const ROW_HEIGHT: usize = 42;
const LINE_HEIGHT: usize = 17;
/// Total height of the margins above and below the operations, excluding text.
const FIXED_HEIGHT: usize = 60;
/// Horizontal spacing between arrows. Beyond `ARROW_COLUMNS_MAX` arrows, lanes are reused.
const ARROW_SPACING: f32 = 20.0;
const ARROW_COLUMNS_MAX: usize = 16;

/// The diagram's bounds and time range.
struct DiagramBounds {
    left: f32,
    right: f32,
    top: f32,
    from_ns: u64,
    until_ns: u64,
}

impl DiagramBounds {
    fn x(&self, at_ns: u64) -> f32 {
        let span = (self.until_ns - self.from_ns).max(1) as f32;
        let at = at_ns.clamp(self.from_ns, self.until_ns) - self.from_ns;
        self.left + (self.right - self.left) * (at as f32 / span)
    }

    /// Returns the y coordinate of the center of an operation's bar.
    fn y(&self, at: usize) -> f32 {
        self.top + (ROW_HEIGHT * at) as f32 + 24.0
    }
}

impl Conflict {
    pub(crate) fn draw(&self) -> Result<Canvas, DrawError> {
        // Leave a margin, because the browser may use a wider font.
        let (font, room) = (Font::new()?, 0.84 * (f32::from(WIDTH) - 2.0 * MARGIN));
        let title = font.wrap(&self.title, 15.0, room);
        let reasons = self.orders.iter().enumerate().map(|(at, order)| {
            let text = format!("{}   {}", at + 1, order.why);
            font.wrap(&text, FONT_SIZE, room)
        });
        let reasons: Vec<_> = reasons.flatten().collect();
        let times = || self.operations.iter().flat_map(|it| [Some(it.from_ns), it.until_ns]);
        let lanes = self.orders.len().min(ARROW_COLUMNS_MAX) as f32;
        let place = DiagramBounds {
            left: MARGIN + 8.0,
            right: f32::from(WIDTH) - MARGIN - 10.0 - ARROW_SPACING * lanes,
            top: 20.0 + (LINE_HEIGHT * title.len()) as f32,
            from_ns: times().flatten().min().unwrap_or(0),
            until_ns: times().flatten().max().unwrap_or(0),
        };
        let below = place.top + (ROW_HEIGHT * self.operations.len()) as f32;
        let lines = title.len() + reasons.len();
        let height =
            u16::try_from(FIXED_HEIGHT + ROW_HEIGHT * self.operations.len() + LINE_HEIGHT * lines);
        let height = height.map_err(|_| {
            DrawError(format!("too many operations to draw ({})", self.operations.len()))
        })?;
        let mut sheet =
            Canvas { size: (WIDTH, height), title: self.title.clone(), shapes: Vec::new() };
        for (at, line) in title.into_iter().enumerate() {
            let y = 24.0 + (LINE_HEIGHT * at) as f32;
            sheet.draw_text((MARGIN, y), Anchor::Start, (15.0, TEXT), line);
        }
        for (at, operation) in self.operations.iter().enumerate() {
            operation.draw(at, &place, &font, &mut sheet);
        }
        for (at, order) in self.orders.iter().enumerate() {
            order.draw(at, &place, &mut sheet);
        }
        for (x, at, anchor) in
            [(place.left, place.from_ns, Anchor::Start), (place.right, place.until_ns, Anchor::End)]
        {
            sheet.draw_text((x, below + 12.0), anchor, (SMALL_FONT, FAINT), format_seconds(at));
        }
        for (at, line) in reasons.into_iter().enumerate() {
            let y = below + 36.0 + (LINE_HEIGHT * at) as f32;
            sheet.draw_text((MARGIN, y), Anchor::Start, (FONT_SIZE, TEXT), line);
        }
        Ok(sheet)
    }
}

impl OperationSpan {
    fn draw(&self, at: usize, place: &DiagramBounds, font: &Font, sheet: &mut Canvas) {
        let y = place.y(at);
        let rail = vec![PathSegment::MoveTo(place.left, y), PathSegment::LineTo(place.right, y)];
        sheet.draw_path(rail, Pen { color: GRID, width: 1.0, dash: None });
        let text = format!("{}  {}", self.name, self.text);
        let text = font.truncate_to_width(&text, FONT_SIZE, place.right - MARGIN);
        sheet.draw_text((MARGIN, y - 10.0), Anchor::Start, (FONT_SIZE, TEXT), text);
        // An operation with an unknown outcome may take effect at any later time.
        let (from, until) = (place.x(self.from_ns), self.until_ns.map(|until| place.x(until)));
        let dash = if until.is_none() { Some([6.0, 6.0]) } else { None };
        let pen = Pen { color: color::for_outcome(self.outcome), width: 5.0, dash };
        sheet.draw_path(
            vec![
                PathSegment::MoveTo(from, y),
                PathSegment::LineTo(until.unwrap_or(place.right), y),
            ],
            pen,
        );
        let ends = [Some(from), until].into_iter().flatten();
        let ends =
            ends.flat_map(|x| [PathSegment::MoveTo(x, y - 6.0), PathSegment::LineTo(x, y + 6.0)]);
        sheet.draw_path(ends.collect(), Pen { width: 1.5, dash: None, ..pen });
    }
}

impl OrderConstraint {
    /// Draws an arrow beside the operations, labeled with the number of its explanation.
    fn draw(&self, at: usize, place: &DiagramBounds, sheet: &mut Canvas) {
        let lane = place.right + 16.0 + ARROW_SPACING * (at % ARROW_COLUMNS_MAX) as f32;
        let (from, to) = (place.y(self.from) + 5.0, place.y(self.to) - 5.0);
        let (end, middle) = (place.right + 4.0, (from + to) / 2.0);
        let pen = Pen { color: FAINT, width: 1.5, dash: None };
        let path = [
            PathSegment::MoveTo(end, from),
            PathSegment::LineTo(lane, from),
            PathSegment::LineTo(lane, to),
            PathSegment::LineTo(end, to),
            PathSegment::MoveTo(end + 5.0, to - 3.5),
            PathSegment::LineTo(end, to),
            PathSegment::LineTo(end + 5.0, to + 3.5),
        ];
        sheet.draw_path(path.into(), pen);
        sheet.fill_rect([lane - 8.0, middle - 8.0, 16.0, 16.0], color::BACKGROUND, 1.0);
        let number = (at + 1).to_string();
        sheet.draw_text((lane, middle + 4.0), Anchor::Middle, (FONT_SIZE, TEXT), number);
    }
}
