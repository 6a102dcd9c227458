//! `messages.svg`: every message as an arrow from its sender to its receiver.
//!
//! Columns are actors, and rows are events in order, evenly spaced regardless of time. Lost
//! messages are dashed and end in a cross. For a long run, this file shows the first and last
//! messages, and the rest are on separate pages.

mod columns;
mod rows;

use std::fmt::{self, Write};

use squall_history::{Value, format_thousands};

use self::columns::Columns;
use self::rows::Rows;
use crate::color;
use crate::run::{DeliveryOutcome, Fault, Message, PAGE_MESSAGES_MAX, Page, Run};
use crate::svg::Px;
use crate::text::{EscapedText, format_duration, format_seconds, truncate};
use crate::{DrawError, catch_draw_panic};

const STYLE: &str = include_str!("style.css");
const ROW_HEIGHT: f32 = 20.0;
/// Height reserved for the title and caption.
const HEADER_HEIGHT: f32 = 70.0;
/// Number of rows after which the column names are repeated.
const NAME_REPEAT_ROWS: usize = 50;
const LABEL_CHARS: usize = 48;
/// Maximum number of page links that fit on one line.
const LINKS_MAX: u64 = 25;
/// Approximate width of a character in a label.
const CHAR_WIDTH: f32 = 5.8;

/// Returns the contents of `messages.svg`.
pub(crate) fn draw(run: &Run<'_>) -> String {
    render_svg(run, None)
}

fn render_svg(run: &Run<'_>, page: Option<&Page>) -> String {
    let mut out = String::new();
    Diagram::new(run, page).write(&mut out).expect("writing to a string cannot fail");
    out
}

impl Page {
    /// Returns the page's path, relative to the directory of `messages.svg`.
    #[must_use]
    pub fn file(&self) -> String {
        format!("messages/{}", page_file_name(self.number))
    }

    /// Draws the page and returns the file's contents.
    ///
    /// # Errors
    /// See [`crate::DiagramKind::draw`].
    pub fn draw(&self) -> Result<Vec<u8>, DrawError> {
        catch_draw_panic(|| Ok(render_svg(&self.run, Some(self)).into_bytes()))
    }
}

fn page_file_name(page: u64) -> String {
    format!("{page:03}.svg")
}

struct Diagram<'r> {
    run: &'r Run<'r>,
    /// The page being drawn, or `None` for the main diagram.
    page: Option<&'r Page>,
    columns: Columns,
    rows: Rows,
}

impl<'r> Diagram<'r> {
    fn new(run: &'r Run<'r>, page: Option<&'r Page>) -> Self {
        Self { run, page, columns: Columns::from_run(run), rows: Rows::from_run(run) }
    }

    fn messages(&self) -> impl Iterator<Item = &'r Message> {
        self.run.first.iter().chain(&self.run.last)
    }

    fn y(&self, row: usize) -> f32 {
        HEADER_HEIGHT + ROW_HEIGHT * (row + 2 + 2 * (row / NAME_REPEAT_ROWS)) as f32
    }

    fn write(&self, out: &mut String) -> fmt::Result {
        let width = Px(self.columns.width);
        let height = Px(self.y(self.rows.count) + ROW_HEIGHT);
        let page = self.page.map_or_else(String::new, |page| format!(", page {}", page.number));
        let title = format!("{}: message sequence{page}", self.run.workload);
        let title = EscapedText(&title);
        let arrow = |id: &str, ink: &str| {
            format!(
                "<marker id=\"{id}\" viewBox=\"0 0 10 10\" refX=\"9\" refY=\"5\" markerWidth=\"8\" \
                 markerHeight=\"8\" markerUnits=\"userSpaceOnUse\" orient=\"auto\">\
                 <polygon points=\"0,1 10,5 0,9\" fill=\"{ink}\"/></marker>"
            )
        };
        let arrows = [("a", "#000"), ("c", "#81bffc"), ("e", "#ff1e90")];
        let arrows: String = arrows.iter().map(|(id, ink)| arrow(id, ink)).collect();
        writeln!(
            out,
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
             viewBox=\"0 0 {width} {height}\">\n<title>{title}</title>\n<style>{STYLE}</style>\n\
             <defs>{arrows}<marker id=\"x\" viewBox=\"0 0 10 10\" refX=\"5\" refY=\"5\" \
             markerWidth=\"10\" markerHeight=\"10\" markerUnits=\"userSpaceOnUse\">\
             <polygon points=\"1,0 5,4 9,0 10,1 6,5 10,9 9,10 5,6 1,10 0,9 4,5 0,1\" \
             fill=\"#c00000\"/></marker></defs>\n\
             <rect width=\"{width}\" height=\"{height}\" fill=\"#fff\"/>\n\
             <text x=\"12\" y=\"22\" style=\"font-size:15px\">{title}</text>"
        )?;
        self.write_caption(out)?;
        self.write_lifelines(out)?;
        for fault in &self.run.faults {
            self.write_fault(fault, out)?;
        }
        self.write_time_labels(out)?;
        for message in self.messages() {
            self.write_message(message, out)?;
        }
        self.write_gap(out)?;
        out.write_str("</svg>\n")
    }

    fn write_caption(&self, out: &mut String) -> fmt::Result {
        let lost =
            self.messages().filter(|it| matches!(it.outcome, DeliveryOutcome::Lost(..))).count();
        let drawn = self.run.first.len() + self.run.last.len();
        let count = match self.run.messages_between {
            0 => format_thousands(drawn as u64),
            between => format!(
                "{} of {}",
                format_thousands(drawn as u64),
                format_thousands(drawn as u64 + between)
            ),
        };
        let folded = if self.columns.folded_client_count > 0 {
            format!("{} clients share a column. ", self.columns.folded_client_count)
        } else {
            String::new()
        };
        writeln!(
            out,
            "<text class=\"faint\" x=\"12\" y=\"40\">{count} messages, {} lost (dashed, with a \
             cross). Client messages are blue and errors are pink. {folded}Initialization is \
             omitted. Hover over a message for details.</text>",
            format_thousands(lost as u64)
        )?;
        let Some(page) = self.page else { return Ok(()) };
        let ends = || "../messages.svg".to_owned();
        let before = if page.number == 1 { ends() } else { page_file_name(page.number - 1) };
        let after = if page.is_last { ends() } else { page_file_name(page.number + 1) };
        writeln!(
            out,
            "<text class=\"link end\" x=\"{}\" y=\"22\"><a href=\"{before}\">previous</a>  <a \
             href=\"{after}\">next</a></text>",
            Px(self.columns.width - 12.0)
        )
    }

    /// Draws the actors' lifelines, and repeats their names at intervals.
    fn write_lifelines(&self, out: &mut String) -> fmt::Result {
        let bottom = Px(self.y(self.rows.count));
        for (x, _) in &self.columns.headers {
            let (x, top) = (Px(*x), Px(HEADER_HEIGHT));
            writeln!(
                out,
                "<line class=\"life\" x1=\"{x}\" x2=\"{x}\" y1=\"{top}\" y2=\"{bottom}\"/>"
            )?;
        }
        for row in (0..=self.rows.count).step_by(NAME_REPEAT_ROWS) {
            let y = Px(self.y(row) - 1.5 * ROW_HEIGHT);
            for (x, name) in &self.columns.headers {
                let (x, name) = (Px(*x), EscapedText(name));
                writeln!(out, "<text class=\"name said mid\" x=\"{x}\" y=\"{y}\">{name}</text>")?;
            }
        }
        Ok(())
    }

    /// Draws horizontal bands at the start and end of a fault.
    fn write_fault(&self, fault: &Fault, out: &mut String) -> fmt::Result {
        let ends = fault.end.map(|end| (end, "ends"));
        for ((e, _), verb) in [Some((fault.begin, "begins")), ends].into_iter().flatten() {
            let Some(row) = self.rows.row(e) else { continue };
            let y = self.y(row);
            let (top, text, ink) = (Px(y - 10.0), Px(y + 1.0), color::for_fault(&fault.kind));
            let about = format!("{} {verb}: {}", fault.kind, fault.targets);
            writeln!(
                out,
                "<rect x=\"70\" y=\"{top}\" width=\"{}\" height=\"15\" fill=\"{ink}\"/>\
                 <text x=\"76\" y=\"{text}\">{}</text>",
                Px(self.columns.width - 82.0),
                EscapedText(&truncate(&about, 150))
            )?;
        }
        Ok(())
    }

    /// Labels each row with its time, unless that equals the time of the row above.
    fn write_time_labels(&self, out: &mut String) -> fmt::Result {
        let mut before = String::new();
        for (row, at) in self.rows.times.iter().enumerate() {
            let ms = at / 1_000_000;
            let time = format!("{}.{:03} s", ms / 1_000, ms % 1_000);
            if time != before {
                let y = Px(self.y(row) + 2.0);
                writeln!(out, "<text class=\"faint end\" x=\"62\" y=\"{y}\">{time}</text>")?;
            }
            before = time;
        }
        Ok(())
    }

    fn write_message(&self, message: &Message, out: &mut String) -> fmt::Result {
        let Some(row) = self.rows.row(message.sent.0) else { return Ok(()) };
        let (x, y) = (self.columns.x(message.from), self.y(row));
        let to = self.columns.x(message.to);
        let (end, is_lost) = match &message.outcome {
            // The message was dropped when sent, so the arrow ends halfway to the next row.
            DeliveryOutcome::Lost(at, _) if at.0 == message.sent.0 => {
                ((x + (to - x) * 0.4, y + 10.0), true)
            }
            DeliveryOutcome::Lost(at, _) => ((to, self.event_y(at.0, row)), true),
            DeliveryOutcome::Received(at) => ((to, self.event_y(at.0, row)), false),
            DeliveryOutcome::InFlight => ((x + (to - x) * 0.4, y + 10.0), false),
        };
        let class = match () {
            () if message.name == "error" => "error",
            () if self.columns.is_client(message.from) || self.columns.is_client(message.to) => {
                "client"
            }
            () => "",
        };
        let lost = if is_lost { " lost" } else { "" };
        write!(
            out,
            "<g class=\"{class}{lost}\"><title>{}</title>",
            EscapedText(&self.tooltip(message))
        )?;
        let (x1, y1, x2, y2) = (Px(x), Px(y), Px(end.0), Px(end.1));
        if message.from == message.to {
            write!(out, "<path d=\"M{x1} {y1}h14V{y2}H{x2}\"/>")?;
        } else {
            write!(out, "<path d=\"M{x1} {y1}L{x2} {y2}\"/>")?;
        }
        let label = truncate(&self.label(message), LABEL_CHARS).into_owned();
        // Place the label next to the sender, on the arrow's side if it fits.
        let length = CHAR_WIDTH * label.chars().count() as f32;
        let fits_right = x + length + 12.0 < self.columns.width;
        let is_right = if to >= x { fits_right } else { x - length - 6.0 < 70.0 };
        let (class, at) = if is_right { ("said", x + 6.0) } else { ("said end", x - 6.0) };
        let (at, y) = (Px(at), Px(y - 4.0));
        writeln!(
            out,
            "<text class=\"{class}\" x=\"{at}\" y=\"{y}\">{}</text></g>",
            EscapedText(&label)
        )
    }

    /// Returns the y coordinate of a trace event, or that of the gap if the event is omitted.
    fn event_y(&self, e: u64, sent_row: usize) -> f32 {
        self.y(self.rows.row(e).or(self.rows.gap).unwrap_or(sent_row + 1))
    }

    /// Returns an arrow's label: the client if its column is shared, then the message name and
    /// body.
    fn label(&self, message: &Message) -> String {
        let folded =
            [message.from, message.to].into_iter().find(|it| self.columns.shares_column(*it));
        let who = folded.map_or_else(String::new, |it| format!("{}: ", self.run.actors.list[it].0));
        if let Some(text) = &message.text {
            return who + text;
        }
        let mut label = format!("{who}{}", message.name);
        match Value::from_json(&message.body).ok().as_ref().and_then(Value::as_pairs) {
            Some(fields) => {
                let known = ["type", "msg_id", "in_reply_to"];
                let is_known = |key: &Value| key.as_text().is_some_and(|key| known.contains(&key));
                for (key, value) in fields.into_iter().filter(|(key, _)| !is_known(key)) {
                    let key = key.as_text().unwrap_or_default();
                    label.push_str(&format!(" {key} {}", value.to_json()));
                }
            }
            None => label.push_str(&format!(" ({})", message.body)),
        }
        label
    }

    /// Returns the tooltip for a message.
    fn tooltip(&self, message: &Message) -> String {
        let name = |place: usize| &self.run.actors.list[place].0;
        let took = |at: &(u64, u64)| format_duration(at.1.saturating_sub(message.sent.1));
        let fate = match &message.outcome {
            DeliveryOutcome::InFlight => "still in flight at the end of the run".to_owned(),
            DeliveryOutcome::Received(at) => format!("received after {}, #{}", took(at), at.0),
            DeliveryOutcome::Lost(at, why) => format!("lost after {}, #{}: {why}", took(at), at.0),
        };
        format!(
            "{} → {} at {}, #{}\n{fate}\n{}",
            name(message.from),
            name(message.to),
            format_seconds(message.sent.1),
            message.sent.0,
            message.text.as_ref().unwrap_or(&message.body)
        )
    }

    /// Draws a band in place of the omitted messages, with their count and links to their pages.
    fn write_gap(&self, out: &mut String) -> fmt::Result {
        let Some(row) = self.rows.gap else { return Ok(()) };
        let (y, text) = (Px(self.y(row) - 8.0), Px(self.y(row) + 5.0));
        let count = format_thousands(self.run.messages_between);
        let pages = self.run.messages_between.div_ceil(PAGE_MESSAGES_MAX as u64);
        write!(
            out,
            "<rect y=\"{y}\" width=\"{}\" height=\"18\" fill=\"#222\"/><text x=\"76\" \
             y=\"{text}\" style=\"fill:#fff\">{count} more messages are on separate pages:",
            Px(self.columns.width)
        )?;
        let step = usize::try_from(pages / LINKS_MAX + 1).unwrap_or(usize::MAX);
        for page in (1..=pages).step_by(step) {
            let file = page_file_name(page);
            write!(out, " <a href=\"messages/{file}\" style=\"fill:#9cf\">{page}</a>")?;
        }
        writeln!(out, "</text>")
    }
}
