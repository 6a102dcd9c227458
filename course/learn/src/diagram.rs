//! Sequence diagrams in lessons, parsed and drawn as text.
//!
//! The source format is the subset of Mermaid's sequence diagrams that lessons use: `participant`,
//! notes over participants, and messages, where an arrow ending in `x` marks a lost one. GitHub
//! renders the same source.

/// A sequence diagram.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Diagram {
    /// The participants' labels.
    pub(crate) participants: Vec<String>,
    pub(crate) steps: Vec<Step>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// A message from one participant to another.
    Message { from: usize, to: usize, text: String, is_lost: bool },
    /// A note that spans the participants from `first` to `last`.
    Note { first: usize, last: usize, lines: Vec<String> },
}

/// The arrow tokens, and whether each marks a lost message.
const ARROWS: &[(&str, bool)] = &[("-->>", false), ("->>", false), ("--x", true), ("-x", true)];

impl Diagram {
    /// Parses a diagram from Mermaid source.
    ///
    /// # Errors
    /// Returns the first line that cannot be parsed.
    pub(crate) fn parse(source: &str) -> Result<Self, String> {
        let mut lines = source.lines().map(str::trim).filter(|line| !line.is_empty());
        match lines.next() {
            Some("sequenceDiagram") => {}
            other => return Err(other.unwrap_or("an empty diagram").to_owned()),
        }
        let (mut ids, mut participants, mut steps) = (Vec::new(), Vec::new(), Vec::new());
        for line in lines {
            if let Some(rest) = line.strip_prefix("participant ") {
                let (id, name) = rest.split_once(" as ").unwrap_or((rest, rest));
                ids.push(id);
                participants.push(name.to_owned());
                continue;
            }
            steps.push(parse_step(line, &ids).ok_or_else(|| line.to_owned())?);
        }
        Ok(Self { participants, steps })
    }
}

fn parse_step(line: &str, ids: &[&str]) -> Option<Step> {
    let place = |id: &str| ids.iter().position(|known| *known == id.trim());
    if let Some(rest) = line.strip_prefix("Note over ") {
        let (over, text) = rest.split_once(':')?;
        let places: Option<Vec<usize>> = over.split(',').map(place).collect();
        let (first, last) = (*places.as_ref()?.iter().min()?, *places.as_ref()?.iter().max()?);
        let lines = text.split("<br/>").map(|part| part.trim().to_owned()).collect();
        return Some(Step::Note { first, last, lines });
    }
    let (who, text) = line.split_once(':')?;
    let (arrow, is_lost) = ARROWS.iter().find(|(arrow, _)| who.contains(arrow))?;
    let (from, to) = who.split_once(arrow)?;
    let text = text.trim().to_owned();
    Some(Step::Message { from: place(from)?, to: place(to)?, text, is_lost: *is_lost })
}

/// Minimum number of columns between two lifelines.
const GAP_MIN: usize = 12;
/// The columns that an arrow needs besides its label: both ends, plus a dash and a space on each
/// side.
const ARROW_COLUMNS: usize = 7;

impl Diagram {
    /// Draws the diagram as text. If it does not fit in `columns`, lists one step per line instead.
    pub(crate) fn render_text(&self, columns: usize) -> Vec<String> {
        let places = self.lifeline_columns();
        let width = places
            .last()
            .map_or(0, |last| last + self.participants.last().map_or(0, text_width) / 2);
        if width >= columns { self.render_list() } else { self.render_lifelines(&places) }
    }

    /// Returns the column of each lifeline, spaced so that all labels fit.
    fn lifeline_columns(&self) -> Vec<usize> {
        let half = |at: usize| self.participants.get(at).map_or(0, text_width).div_ceil(2);
        let mut places = vec![half(0)];
        for at in 1..self.participants.len() {
            let mut place = places[at - 1] + GAP_MIN.max(half(at - 1) + half(at) + 2);
            for step in &self.steps {
                let (first, last, needed) = match step {
                    Step::Message { from, to, text, .. } => {
                        (*from.min(to), *from.max(to), text_width(text) + ARROW_COLUMNS)
                    }
                    Step::Note { first, last, lines } => {
                        (*first, *last, lines.iter().map(text_width).max().unwrap_or(0) + 4)
                    }
                };
                if last == at && first < at {
                    place = place.max(places[first] + needed);
                }
            }
            places.push(place);
        }
        places
    }

    fn render_lifelines(&self, places: &[usize]) -> Vec<String> {
        let bare = CanvasRow::with_lifelines(places);
        let mut head = CanvasRow::default();
        for (name, place) in self.participants.iter().zip(places) {
            head.write_at(place.saturating_sub(text_width(name) / 2), name);
        }
        let mut lines = vec![head, bare.clone()];
        for step in &self.steps {
            match step {
                Step::Message { from, to, text, is_lost } => {
                    let mut line = bare.clone();
                    line.draw_arrow((places[*from], places[*to]), text, *is_lost);
                    lines.push(line);
                }
                Step::Note { first, last, lines: texts } => {
                    let middle = usize::midpoint(places[*first], places[*last]);
                    for text in texts {
                        let mut line = bare.clone();
                        let from = middle.saturating_sub(text_width(text) / 2 + 1);
                        line.write_at(from, &format!(" {text} "));
                        lines.push(line);
                    }
                }
            }
        }
        lines.push(bare);
        lines.into_iter().map(CanvasRow::into_line).collect()
    }

    fn render_list(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for step in &self.steps {
            match step {
                Step::Message { from, to, text, is_lost } => {
                    let arrow = if *is_lost { "─✗" } else { "→" };
                    let (from, to) = (&self.participants[*from], &self.participants[*to]);
                    lines.push(format!("{from} {arrow} {to}: {text}"));
                }
                Step::Note { first, last, lines: texts } => {
                    let who = self.participants[*first..=*last].join(", ");
                    lines.push(format!("({who}: {})", texts.join(" ")));
                }
            }
        }
        lines
    }
}

fn text_width(text: impl AsRef<str>) -> usize {
    textwrap::core::display_width(text.as_ref())
}

/// A line of characters that can be overwritten.
#[derive(Clone, Debug, Default)]
struct CanvasRow(Vec<char>);

impl CanvasRow {
    /// Returns a row that contains only the lifelines.
    fn with_lifelines(places: &[usize]) -> Self {
        let mut canvas = Self::default();
        places.iter().for_each(|place| canvas.write_at(*place, "│"));
        canvas
    }

    fn write_at(&mut self, from: usize, text: &str) {
        for (at, letter) in (from..).zip(text.chars()) {
            if self.0.len() <= at {
                self.0.resize(at + 1, ' ');
            }
            self.0[at] = letter;
        }
    }

    /// Draws a labeled arrow between two columns. A lost message ends in a cross.
    fn draw_arrow(&mut self, (from, to): (usize, usize), text: &str, is_lost: bool) {
        let (left, right) = (from.min(to), from.max(to));
        let between = right - left - 1;
        let mut line: Vec<char> = "─".repeat(between).chars().collect();
        let text: Vec<char> = format!(" {text} ").chars().collect();
        let start = (between.saturating_sub(text.len())) / 2;
        for (at, letter) in text.into_iter().enumerate().take(between.saturating_sub(start)) {
            line[start + at] = letter;
        }
        let (head, end) = if from < to { ('▶', between - 1) } else { ('◀', 0) };
        line[end] = if is_lost { '✗' } else { head };
        self.write_at(left + 1, &line.into_iter().collect::<String>());
    }

    fn into_line(self) -> String {
        self.0.into_iter().collect::<String>().trim_end().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "sequenceDiagram
        participant c as client
        participant n1
        participant n5
        Note over n1,n5: the network is cut
        c->>n1: broadcast 0
        n1--xn5: 0 (lost)
        n5->>n1: 7";

    #[test]
    fn a_diagram_is_drawn_with_letters() {
        let drawn = Diagram::parse(SOURCE).unwrap().render_text(80);
        assert_eq!(
            drawn.join("\n"),
            "client              n1                    n5\n   \
                │                 │                     │\n   \
                │                 │ the network is cut  │\n   \
                │── broadcast 0 ─▶│                     │\n   \
                │                 │───── 0 (lost) ─────✗│\n   \
                │                 │◀──────── 7 ─────────│\n   \
                │                 │                     │"
        );
    }

    #[test]
    fn what_is_too_wide_is_told_in_lines() {
        let lines = Diagram::parse(SOURCE).unwrap().render_text(20);
        assert_eq!(lines[0], "(n1, n5: the network is cut)");
        assert_eq!(lines[2], "n1 ─✗ n5: 0 (lost)");
    }

    #[test]
    fn every_diagram_of_the_course_is_understood() {
        for lesson in super::super::course::lessons() {
            let sources = lesson.text.split("```mermaid\n").skip(1);
            for source in sources.filter_map(|rest| rest.split("```").next()) {
                let read = Diagram::parse(source);
                assert!(read.is_ok(), "{}: {read:?}", lesson.name);
            }
        }
    }
}
