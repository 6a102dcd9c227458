//! Renders a sequence diagram as SVG, with one lifeline per participant and time running downward.

use std::ops::Range;

use maud::{Html, html};
use squall_history::wrap_text;

use crate::diagram::{Diagram, Step};

/// The approximate width of a character in pixels, used to keep labels clear of the next lifeline.
const CHAR_WIDTH: usize = 8;
/// Minimum distance between two lifelines, in pixels.
const GAP_MIN: usize = 110;
/// Layout sizes in pixels: a message row, a line of text, and the margin.
const ROW_HEIGHT: usize = 30;
const LINE_HEIGHT: usize = 17;
const MARGIN: usize = 12;
/// Minimum distance between a note and another participant's lifeline, in pixels.
const NOTE_CLEARANCE: usize = 8;

/// The width that a phone's screen leaves for a diagram, in pixels.
const NARROW_WIDTH: usize = 336;

/// The horizontal positions in one drawing of a diagram.
struct Layout {
    /// The x coordinate of each lifeline.
    places: Vec<usize>,
    width: usize,
}

impl Layout {
    /// Spaces the lifelines so that every label fits between its ends.
    fn wide(diagram: &Diagram) -> Self {
        let places = lifeline_positions(diagram);
        let last = diagram.participants.len().saturating_sub(1);
        let name_width = diagram.participants.last().map_or(0, |name| text_width(name) + 20);
        let overhang = (name_width / 2).max(note_overhang(diagram, last));
        Self { width: places.last().copied().unwrap_or(0) + overhang + MARGIN, places }
    }

    /// Spaces the lifelines evenly. Labels may then cross other lifelines, and names may wrap.
    fn narrow(diagram: &Diagram) -> Self {
        let count = diagram.participants.len();
        let places = (0..count).map(|at| NARROW_WIDTH * (2 * at + 1) / (2 * count)).collect();
        Self { places, width: NARROW_WIDTH }
    }

    /// Returns the space in which a note covers no lifelines but those from `first` to `last`.
    fn note_space(&self, first: usize, last: usize) -> Range<usize> {
        let left = self.places[..first].last().map_or(0, |x| x + NOTE_CLEARANCE);
        let right = self.places.get(last + 1).map_or(self.width, |x| x - NOTE_CLEARANCE);
        left..right
    }

    /// Wraps a label to fit `space`. Returns its lines, their width, and the nearest center to `x`
    /// at which they fit.
    fn place_label(
        &self,
        lines: &[String],
        x: usize,
        space: Range<usize>,
    ) -> (Vec<String>, usize, usize) {
        let chars = space.len().saturating_sub(16) / CHAR_WIDTH;
        let lines: Vec<_> = lines.iter().flat_map(|line| wrap_text(line, chars, "")).collect();
        let width = lines.iter().map(|line| text_width(line)).max().unwrap_or(0) + 16;
        let x = x.min(space.end.saturating_sub(width / 2)).max(space.start + width / 2);
        // A long word may exceed the space, but must stay in the drawing.
        (lines, width, x.min(self.width.saturating_sub(width / 2)).max(width / 2))
    }
}

/// Renders the diagram, with a text description of its steps for screen readers. One that is too
/// wide for a phone gets a second drawing, since scaling it down would make its text illegible.
pub(super) fn render(diagram: &Diagram) -> Html {
    let wide = Layout::wide(diagram);
    html! {
        figure.diagram {
            @if wide.width > NARROW_WIDTH {
                (render_drawing(diagram, &wide, Some("wide")))
                (render_drawing(diagram, &Layout::narrow(diagram), Some("narrow")))
            } @else {
                (render_drawing(diagram, &wide, None))
            }
        }
    }
}

fn render_drawing(diagram: &Diagram, layout: &Layout, class: Option<&str>) -> Html {
    let column = match class {
        Some("narrow") => layout.width / diagram.participants.len().max(1) - 4,
        _ => layout.width,
    };
    let wrap = |name: &String| wrap_text(name, column / CHAR_WIDTH, "");
    let names: Vec<_> = diagram.participants.iter().map(wrap).collect();
    let name_height = names.iter().map(Vec::len).max().unwrap_or(1) * LINE_HEIGHT + 9;
    let (steps, height) = render_steps(diagram, layout, name_height + 18);
    html! {
        svg class=[class] viewBox=(format!("0 0 {} {height}", layout.width)) width=(layout.width)
            role="img" aria-label=(diagram.render_text(0).join(". ")) {
            @for (lines, x) in names.iter().zip(&layout.places) {
                @let widest = lines.iter().map(|line| text_width(line)).max().unwrap_or(0);
                @let width = column.min(widest + 20);
                @let top = 4 + (name_height - lines.len() * LINE_HEIGHT) / 2;
                path.lifeline d=(format!("M{x} {}V{}", name_height + 4, height - 4)) {}
                rect.participant x=(x.saturating_sub(width / 2)) y="4" width=(width)
                    height=(name_height) rx="6" {}
                (render_lines("name", lines, *x, top + 9))
            }
            (steps)
        }
    }
}

/// Renders centered lines of text. `y` is the middle of the first.
fn render_lines(class: &str, lines: &[String], x: usize, y: usize) -> Html {
    html! { @for (at, line) in lines.iter().enumerate() {
        text class=(class) x=(x) y=(y + at * LINE_HEIGHT) { (line) }
    } }
}

fn text_width(text: &str) -> usize {
    text.chars().count() * CHAR_WIDTH
}

/// Returns the x coordinate of each lifeline, spaced so that all labels fit.
fn lifeline_positions(diagram: &Diagram) -> Vec<usize> {
    let half = |at: usize| diagram.participants.get(at).map_or(0, |name| text_width(name) / 2 + 10);
    let mut places = vec![half(0) + MARGIN];
    for at in 1..diagram.participants.len() {
        let mut place = places[at - 1] + GAP_MIN.max(half(at - 1) + half(at) + 10);
        for step in &diagram.steps {
            let (first, last, needed) = match step {
                Step::Message { from, to, text, .. } => {
                    (*from.min(to), *from.max(to), text_width(text) + 24)
                }
                Step::Note { first, last, lines } => {
                    let widest = lines.iter().map(|line| text_width(line)).max().unwrap_or(0);
                    (*first, *last, widest + 20)
                }
            };
            if last == at && first < at {
                place = place.max(places[first] + needed);
            }
        }
        places.push(place);
    }
    let shift = (note_overhang(diagram, 0) + MARGIN).saturating_sub(places[0]);
    places.into_iter().map(|place| place + shift).collect()
}

/// Returns how far the notes on this lifeline alone extend to each side.
fn note_overhang(diagram: &Diagram, at: usize) -> usize {
    let notes = diagram.steps.iter().filter_map(|step| match step {
        Step::Note { first, last, lines } if *first == at && *last == at => Some(lines),
        _ => None,
    });
    notes.flatten().map(|line| text_width(line) / 2 + 8).max().unwrap_or(0)
}

/// Renders the steps from `y` downward. Also returns the height of the whole drawing.
fn render_steps(diagram: &Diagram, layout: &Layout, mut y: usize) -> (Html, usize) {
    let (places, mut parts) = (&layout.places, Vec::new());
    for step in &diagram.steps {
        match step {
            Step::Message { from, to, text, is_lost } => {
                let middle = usize::midpoint(places[*from], places[*to]);
                let (lines, _, x) =
                    layout.place_label(std::slice::from_ref(text), middle, 0..layout.width);
                parts.push(render_lines("said", &lines, x, y + 5));
                y += lines.len().saturating_sub(1) * LINE_HEIGHT;
                parts.push(render_arrow((places[*from], places[*to]), y + 18, *is_lost));
                y += ROW_HEIGHT;
            }
            Step::Note { first, last, lines } => {
                let middle = usize::midpoint(places[*first], places[*last]);
                let (lines, width, x) =
                    layout.place_label(lines, middle, layout.note_space(*first, *last));
                let height = lines.len() * LINE_HEIGHT + 8;
                parts.push(html! {
                    rect.note x=(x - width / 2) y=(y) width=(width) height=(height) rx="4" {}
                    @if first == last {
                        circle.owner cx=(middle) cy=(y) r="3.5" {}
                    }
                    (render_lines("note", &lines, x, y + 13))
                });
                y += height + 10;
            }
        }
    }
    (html! { @for part in &parts { (part) } }, y + 12)
}

/// Renders a message's arrow at height `line`. A lost one ends in a cross short of its target.
fn render_arrow((from, to): (usize, usize), line: usize, is_lost: bool) -> Html {
    let (end, head) = match (from < to, is_lost) {
        (true, false) => (to - 3, format!("M{} {}l-9 -5v10z", to - 1, line)),
        (false, false) => (to + 3, format!("M{} {}l9 -5v10z", to + 1, line)),
        (true, true) => (to - 16, x_mark_path(to - 14, line)),
        (false, true) => (to + 16, x_mark_path(to + 14, line)),
    };
    html! {
        path.message.gone[is_lost] d=(format!("M{from} {line}H{end}")) {}
        path class=(if is_lost { "lost" } else { "head" }) d=(head) {}
    }
}

fn x_mark_path(x: usize, y: usize) -> String {
    format!("M{} {}l10 10m0 -10l-10 10", x - 5, y - 5)
}
