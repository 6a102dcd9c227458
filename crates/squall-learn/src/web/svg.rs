//! Renders a sequence diagram as SVG, with one lifeline per participant and time running downward.

use maud::{Markup, html};

use crate::diagram::{Diagram, Step};

/// The approximate width of a character in pixels, used to keep labels clear of the next lifeline.
const CHAR_WIDTH: usize = 8;
/// Minimum distance between two lifelines, in pixels.
const GAP_MIN: usize = 110;
/// Layout sizes in pixels: the header, a message row, a line of a note, and the margin.
const HEADER_HEIGHT: usize = 44;
const ROW_HEIGHT: usize = 30;
const NOTE_LINE_HEIGHT: usize = 17;
const MARGIN: usize = 12;

/// Renders the diagram, with a text description of its steps for screen readers.
pub(super) fn render(diagram: &Diagram) -> Markup {
    let places = lifeline_positions(diagram);
    let name_width =
        |at: usize| diagram.participants.get(at).map_or(0, |name| text_width(name) + 20);
    let last = diagram.participants.len().saturating_sub(1);
    let total_width = places.last().copied().unwrap_or(0)
        + (name_width(last) / 2).max(note_overhang(diagram, last));
    let total_width = total_width + MARGIN;
    let (steps, total_height) = render_steps(diagram, &places);
    let alt_text = diagram.render_text(0).join(". ");
    html! {
        figure.diagram {
            svg viewBox=(format!("0 0 {total_width} {total_height}")) width=(total_width)
                role="img" aria-label=(alt_text) {
                @for (at, (name, x)) in diagram.participants.iter().zip(&places).enumerate() {
                    path.lifeline d=(format!("M{x} 30V{}", total_height - 4)) {}
                    rect.participant x=(x - name_width(at) / 2) y="4" width=(name_width(at))
                        height="26" rx="6" {}
                    text x=(x) y="17" { (name) }
                }
                (steps)
            }
        }
    }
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

fn render_steps(diagram: &Diagram, places: &[usize]) -> (Markup, usize) {
    let mut y = HEADER_HEIGHT;
    let mut parts = Vec::new();
    for step in &diagram.steps {
        match step {
            Step::Message { from, to, text, is_lost } => {
                parts.push(render_message((places[*from], places[*to]), y, text, *is_lost));
                y += ROW_HEIGHT;
            }
            Step::Note { first, last, lines } => {
                let middle = usize::midpoint(places[*first], places[*last]);
                let box_width = lines.iter().map(|line| text_width(line)).max().unwrap_or(0) + 16;
                let box_height = lines.len() * NOTE_LINE_HEIGHT + 8;
                parts.push(html! {
                    rect.note x=(middle.saturating_sub(box_width / 2)) y=(y)
                        width=(box_width) height=(box_height) rx="4" {}
                    @for (at, line) in lines.iter().enumerate() {
                        text.note x=(middle) y=(y + 13 + at * NOTE_LINE_HEIGHT) { (line) }
                    }
                });
                y += box_height + 10;
            }
        }
    }
    (html! { @for part in &parts { (part) } }, y + 12)
}

/// Renders an arrow with its label above. A lost message ends in a cross short of its target.
fn render_message((from, to): (usize, usize), y: usize, text: &str, is_lost: bool) -> Markup {
    let line = y + 18;
    let middle = usize::midpoint(from, to);
    let (end, head) = match (from < to, is_lost) {
        (true, false) => (to - 3, format!("M{} {}l-9 -5v10z", to - 1, line)),
        (false, false) => (to + 3, format!("M{} {}l9 -5v10z", to + 1, line)),
        (true, true) => (to - 16, x_mark_path(to - 14, line)),
        (false, true) => (to + 16, x_mark_path(to + 14, line)),
    };
    html! {
        text.said x=(middle) y=(y + 7) { (text) }
        path.message.gone[is_lost] d=(format!("M{from} {line}H{end}")) {}
        path class=(if is_lost { "lost" } else { "head" }) d=(head) {}
    }
}

fn x_mark_path(x: usize, y: usize) -> String {
    format!("M{} {}l10 10m0 -10l-10 10", x - 5, y - 5)
}
