//! Prediction tables: empty cells become choices, which are marked against the lesson's answers.

use maud::{Html, html};
use pulldown_cmark::{Event, Tag, TagEnd};

use crate::terminal::markdown_parser;

/// The text of a table's cells, row by row. The first row is the header.
type Table = Vec<Vec<String>>;

/// The tables of a lesson, and the position of the cell that is being rendered.
pub(super) struct Predictions {
    tables: Vec<Table>,
    /// The numbers of tables, rows and cells that have begun. The last two restart for each parent.
    position: [usize; 3],
    /// The emphasized phrases of the last paragraph, which are the choices.
    choices: Vec<String>,
    is_emphasis: bool,
}

impl Predictions {
    pub(super) fn parse(text: &str) -> Self {
        let (mut tables, mut is_cell) = (Vec::<Table>::new(), false);
        for event in markdown_parser(text) {
            let rows = tables.last_mut();
            match event {
                Event::Start(Tag::Table(_)) => tables.push(Vec::new()),
                Event::Start(Tag::TableHead | Tag::TableRow) => {
                    rows.into_iter().for_each(|rows| rows.push(Vec::new()));
                }
                Event::Start(Tag::TableCell) => {
                    rows.and_then(|it| it.last_mut())
                        .into_iter()
                        .for_each(|it| it.push(String::new()));
                    is_cell = true;
                }
                Event::End(TagEnd::TableCell) => is_cell = false,
                Event::Text(text) | Event::Code(text) if is_cell => {
                    let cell = rows.and_then(|rows| rows.last_mut()?.last_mut());
                    cell.into_iter().for_each(|cell| cell.push_str(&text));
                }
                _ => {}
            }
        }
        Self { tables, position: [0; 3], choices: Vec::new(), is_emphasis: false }
    }

    /// Follows the rendering. It must see every event of the text, in order.
    pub(super) fn handle_event(&mut self, event: &Event<'_>) {
        let [table, row, cell] = self.position;
        match event {
            Event::Start(Tag::Table(_)) => self.position = [table + 1, 0, 0],
            Event::Start(Tag::TableHead | Tag::TableRow) => self.position = [table, row + 1, 0],
            Event::Start(Tag::TableCell) => self.position = [table, row, cell + 1],
            Event::Start(Tag::Paragraph) => self.choices.clear(),
            Event::Text(text) if self.is_emphasis => self.choices.push(text.to_string()),
            _ => {}
        }
        self.is_emphasis = matches!(event, Event::Start(Tag::Emphasis));
    }

    /// Returns the answers to the current table if it is a prediction: the next table of the same
    /// shape, provided that the current one has choices and a row to fill in.
    fn answers(&self) -> Option<&Table> {
        let (table, later) = self.tables.get(self.position[0].checked_sub(1)?..)?.split_first()?;
        let is_open = table.iter().skip(1).all(|row| row.last().is_some_and(String::is_empty));
        let is_alike =
            |other: &&Table| other.len() == table.len() && other[0].len() == table[0].len();
        later.iter().find(is_alike).filter(|_| is_open && self.choices.len() > 1)
    }

    /// Renders the choices for the current cell, if it is an empty cell of a prediction.
    pub(super) fn render_choices(&self) -> Option<Html> {
        let [table, row, cell] = self.position;
        let answer = self.answers()?.get(row - 1)?.get(cell - 1)?.to_lowercase();
        let is_correct = |choice: &&String| answer.contains(&choice.to_lowercase());
        let right = self.choices.iter().filter(is_correct).max_by_key(|choice| choice.len());
        (row > 1 && self.tables[table - 1][row - 1][cell - 1].is_empty()).then(|| {
            html! {
                div.pills role="group" aria-label="Your prediction" {
                    @for choice in &self.choices {
                        label {
                            input type="radio" name={ "prediction-" (table) "-" (row) "-" (cell) }
                                value=(choice);
                            (choice)
                            @if right == Some(choice) {
                                span.mark.right { "✓ right" }
                            } @else if right.is_some() {
                                span.mark.wrong { "✗ wrong" }
                            }
                        }
                    }
                }
            }
        })
    }

    /// Renders the switch that shows the marks, if the current table is a prediction.
    pub(super) fn render_toggle(&self) -> Option<Html> {
        self.answers()
            .map(|_| html! { label.marks { input type="checkbox"; " Mark my predictions" } })
    }
}
