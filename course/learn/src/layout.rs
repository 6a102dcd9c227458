//! Lays out styled text for the terminal, with word wrapping.

use squall_terminal::out::{COLUMNS, Painter};

/// A text style.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Style {
    Plain,
    Bold,
    Italic,
    Code,
    Faint,
}

/// The indentation of code blocks.
const CODE_MARGIN: &str = "    ";
/// The separator between table columns.
const TABLE_GAP: &str = "  ";
/// The minimum width to which a table column is shrunk.
const CELL_WIDTH_MIN: usize = 8;

/// A word with its width in columns.
#[derive(Clone, Debug)]
struct Word {
    text: String,
    width: usize,
    /// Whether the word is preceded by a space.
    has_leading_space: bool,
}

/// The contents of a table cell.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cell(Vec<Word>);

/// The output so far, and the words of the current line.
#[derive(Debug)]
pub(crate) struct TextLayout {
    paint: Painter,
    out: String,
    words: Vec<Word>,
    /// Whether a space follows the last word.
    has_trailing_space: bool,
    styles: Vec<Style>,
    /// The open lists, each with its next item number if it is ordered.
    lists: Vec<Option<u64>>,
    /// The marker for the first line of the current list item.
    bullet: Option<String>,
}

impl TextLayout {
    pub(crate) fn new(paint: Painter) -> Self {
        Self {
            paint,
            out: String::new(),
            words: Vec::new(),
            has_trailing_space: false,
            styles: Vec::new(),
            lists: Vec::new(),
            bullet: None,
        }
    }

    /// Returns the text, ending in a single newline.
    pub(crate) fn finish(mut self) -> String {
        self.end_line();
        let text = self.out.trim_end();
        if text.is_empty() { String::new() } else { format!("{text}\n") }
    }

    pub(crate) fn push_style(&mut self, style: Style) {
        self.styles.push(style);
    }

    pub(crate) fn pop_style(&mut self) {
        self.styles.pop();
    }

    pub(crate) fn write(&mut self, text: &str) {
        let style = self.styles.last().copied().unwrap_or(Style::Plain);
        self.write_styled(style, text);
    }

    /// Appends text. If it does not start with a space, it continues the previous word.
    pub(crate) fn write_styled(&mut self, style: Style, text: &str) {
        // Without color, mark code with backticks.
        let text = match style {
            Style::Code if !self.paint.is_enabled() => format!("`{text}`"),
            _ => text.to_owned(),
        };
        self.has_trailing_space |= text.starts_with(char::is_whitespace);
        for part in text.split_whitespace() {
            let word = Word {
                text: self.apply_style(style, part),
                width: part.chars().count(),
                has_leading_space: self.has_trailing_space,
            };
            self.words.push(word);
            self.has_trailing_space = true;
        }
        self.has_trailing_space = text.ends_with(char::is_whitespace);
    }

    /// Appends a URL in parentheses. One that does not fit on a line is broken into pieces, each of
    /// which is a hyperlink (OSC 8) to the whole URL where the output has styles.
    pub(crate) fn write_url(&mut self, url: &str) {
        let characters: Vec<_> = format!("({url})").chars().collect();
        // Punctuation may follow.
        let room = COLUMNS - self.margin() - 1;
        for piece in characters.chunks(room) {
            let mut text = self.apply_style(Style::Faint, &String::from_iter(piece));
            if self.paint.is_enabled() && characters.len() > room {
                text = format!("\x1b]8;;{url}\x1b\\{text}\x1b]8;;\x1b\\");
            }
            self.words.push(Word { text, width: piece.len(), has_leading_space: true });
        }
        self.has_trailing_space = false;
    }

    fn apply_style(&self, style: Style, text: &str) -> String {
        match style {
            Style::Plain => text.to_owned(),
            Style::Bold => self.paint.bold(text),
            Style::Italic => self.paint.italic(text),
            Style::Code => self.paint.code(text),
            Style::Faint => self.paint.faint(text),
        }
    }

    fn margin(&self) -> usize {
        self.lists.len() * 4
    }

    /// Flushes the pending words, wrapping them as needed.
    pub(crate) fn end_line(&mut self) {
        let words = std::mem::take(&mut self.words);
        self.has_trailing_space = false;
        if words.is_empty() {
            return;
        }
        let margin = self.margin();
        for (at, line) in wrap_words(&words, COLUMNS - margin).into_iter().enumerate() {
            let bullet = if at == 0 { self.bullet.take() } else { None };
            let start = bullet.unwrap_or_default();
            self.out.push_str(&format!("{start:>margin$}{line}\n"));
        }
    }

    pub(crate) fn break_paragraph(&mut self) {
        self.end_line();
        self.ensure_blank_line();
    }

    /// Adds a blank line, unless there already is one.
    fn ensure_blank_line(&mut self) {
        if !self.out.is_empty() && !self.out.ends_with("\n\n") {
            self.out.push('\n');
        }
    }

    pub(crate) fn write_rule(&mut self) {
        self.out.push_str(&"─".repeat(COLUMNS));
        self.out.push_str("\n\n");
    }

    pub(crate) fn begin_list(&mut self, first: Option<u64>) {
        self.end_line();
        self.lists.push(first);
    }

    pub(crate) fn begin_item(&mut self) {
        let bullet = match self.lists.last_mut() {
            Some(Some(number)) => {
                *number += 1;
                format!("{}. ", *number - 1)
            }
            _ => "- ".to_owned(),
        };
        self.bullet = Some(bullet);
    }

    pub(crate) fn end_item(&mut self) {
        self.end_line();
    }

    pub(crate) fn end_list(&mut self) {
        self.lists.pop();
        self.ensure_blank_line();
    }

    /// Returns the width available for a line of code.
    pub(crate) fn code_columns(&self) -> usize {
        COLUMNS - CODE_MARGIN.len()
    }

    /// Writes lines without wrapping them.
    pub(crate) fn write_verbatim<'l>(&mut self, lines: impl Iterator<Item = (Style, &'l str)>) {
        self.end_line();
        self.ensure_blank_line();
        let lines: Vec<_> = lines.collect();
        // A block that fits the screen only with a smaller margin gets one.
        let width = lines.iter().map(|(_, line)| line.chars().count()).max().unwrap_or(0);
        let room = COLUMNS.checked_sub(width);
        let margin = room.and_then(|room| CODE_MARGIN.get(..room)).unwrap_or(CODE_MARGIN);
        for (style, line) in lines {
            let line = if line.is_empty() { String::new() } else { self.apply_style(style, line) };
            self.out.push_str(format!("{margin}{line}").trim_end());
            self.out.push('\n');
        }
        self.ensure_blank_line();
    }

    /// Writes the title of a collapsed section and the command that shows it.
    pub(crate) fn write_collapsed_section(&mut self, title: &str, command: &str) {
        self.end_line();
        let fits = format!("  ▸ {title}: {command}").chars().count() <= COLUMNS;
        let gap = if fits { " " } else { "\n    " };
        let command = self.paint.code(command);
        // Omit the blank line between consecutive collapsed sections.
        let is_next = self.out.trim_end().rsplit('\n').next().is_some_and(|l| l.contains('▸'));
        if is_next {
            self.out.truncate(self.out.trim_end().len() + 1);
        }
        self.out.push_str(&format!("  ▸ {}:{gap}{command}\n\n", self.paint.bold(title)));
    }

    /// Takes the pending words as a table cell.
    pub(crate) fn take_cell(&mut self) -> Cell {
        self.has_trailing_space = false;
        Cell(std::mem::take(&mut self.words))
    }

    /// Writes a table whose first row is the header.
    pub(crate) fn write_table(&mut self, rows: &[Vec<Cell>]) {
        let count = rows.iter().map(Vec::len).max().unwrap_or(0);
        let width = |cell: &Cell| cell.0.iter().map(|word| word.width + 1).sum::<usize>();
        let mut widths: Vec<usize> = (0..count)
            .map(|at| rows.iter().filter_map(|row| row.get(at)).map(width).max().unwrap_or(0))
            .map(|width| width.saturating_sub(1))
            .collect();
        let room = COLUMNS - CODE_MARGIN.len() - TABLE_GAP.len() * count.saturating_sub(1);
        while widths.iter().sum::<usize>() > room {
            match widths.iter_mut().max() {
                Some(widest) if *widest > CELL_WIDTH_MIN => *widest -= 1,
                _ => break,
            }
        }
        for (at, row) in rows.iter().enumerate() {
            self.write_row(row, &widths);
            if at == 0 {
                let rules = widths.iter().map(|width| "─".repeat(*width)).collect::<Vec<_>>();
                self.out.push_str(&format!("{CODE_MARGIN}{}\n", rules.join(TABLE_GAP)));
            }
        }
        self.ensure_blank_line();
    }

    fn write_row(&mut self, row: &[Cell], widths: &[usize]) {
        let cells: Vec<Vec<(String, usize)>> =
            row.iter().zip(widths).map(|(cell, width)| wrap_with_widths(&cell.0, *width)).collect();
        for at in 0..cells.iter().map(Vec::len).max().unwrap_or(0).max(1) {
            let mut line = CODE_MARGIN.to_owned();
            for (cell, room) in cells.iter().zip(widths) {
                let (text, width) = cell.get(at).cloned().unwrap_or_default();
                line.push_str(&text);
                line.push_str(&" ".repeat(room.saturating_sub(width) + TABLE_GAP.len()));
            }
            self.out.push_str(line.trim_end());
            self.out.push('\n');
        }
    }
}

fn wrap_words(words: &[Word], columns: usize) -> Vec<String> {
    wrap_with_widths(words, columns).into_iter().map(|(line, _)| line).collect()
}

/// Wraps words to `columns`, and returns each line with its width. Parts of a word stay together.
fn wrap_with_widths(words: &[Word], columns: usize) -> Vec<(String, usize)> {
    let mut lines: Vec<(String, usize)> = Vec::new();
    let mut rest = words;
    while let Some(first) = rest.first() {
        let joined = rest[1..].iter().take_while(|word| !word.has_leading_space).count();
        let (together, after) = rest.split_at(1 + joined);
        rest = after;
        let width: usize = together.iter().map(|word| word.width).sum();
        let text: String = together.iter().map(|word| word.text.as_str()).collect();
        match lines.last_mut() {
            Some((line, used)) if first.has_leading_space && *used + 1 + width <= columns => {
                line.push(' ');
                line.push_str(&text);
                *used += 1 + width;
            }
            _ => lines.push((text, width)),
        }
    }
    lines
}
