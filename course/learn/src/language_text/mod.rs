//! Adapts a lesson's Markdown to one programming language, for the terminal and for READMEs.
//!
//! Three things depend on the language: passages in `<span data-language="…">`, adjacent code
//! blocks, and the spelling of names. A web page has them all, and `learn.js` selects among them.

mod spelling;
#[cfg(test)]
mod tests;

use std::ops::Range;

use pulldown_cmark::{CodeBlockKind, Event, Tag};

pub(crate) use self::spelling::Spelling;
use crate::course::Lesson;
use crate::terminal::markdown_parser;

/// The language whose names the texts use. Every exercise has a starter in it.
pub(crate) const DEFAULT_LANGUAGE: &str = "python";
const LANGUAGES: [&str; 4] = [DEFAULT_LANGUAGE, "typescript", "go", "rust"];

const PASSAGE_START: &str = "<span data-language=\"";
const PASSAGE_END: &str = "</span>";

/// Returns the lesson's text for `language`, or for Python if it has no starter in that language.
pub(crate) fn text_for(lesson: &Lesson, language: &str) -> String {
    let language = if lesson.has_starter(language) { language } else { DEFAULT_LANGUAGE };

    let text = select_passages(&join_alternatives(lesson.text), language);
    let text = select_code_blocks(&text, language);
    respell_names(&text, &Spelling::new(lesson, language))
}

/// Removes the slashes between alternative passages, which serve readers of the source file.
pub(crate) fn join_alternatives(text: &str) -> String {
    text.replace("</span> / <span", "</span><span")
}

fn select_passages(text: &str, language: &str) -> String {
    let mut pieces = text.split(PASSAGE_START);
    let mut selected = pieces.next().unwrap_or_default().to_owned();

    for piece in pieces {
        // An author's malformed passage stays visible.
        let (languages, rest) = piece.split_once("\">").unwrap_or((language, piece));
        let (passage, mut rest) = rest.split_once(PASSAGE_END).unwrap_or(("", rest));

        // An omitted passage takes its separator along, since spaces can be markup.
        if languages.split(' ').any(|name| name == language) {
            selected.push_str(passage);
        } else if selected.ends_with("\n\n") {
            rest = rest.trim_start();
        } else if selected.ends_with(' ') && rest.starts_with([' ', '\n']) {
            selected.pop();
        }
        selected.push_str(rest);
    }
    selected
}

/// Keeps one of each run of adjacent code blocks in different languages, by default the first.
fn select_code_blocks(text: &str, language: &str) -> String {
    let mut runs: Vec<Vec<(&str, Range<usize>)>> = Vec::new();
    let mut previous_end = 0;
    for (event, range) in markdown_parser(text).into_offset_iter() {
        let Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(fence))) = event else { continue };
        let Some(name) = LANGUAGES.into_iter().find(|name| *name == &*fence) else { continue };

        let is_adjacent = text[previous_end..range.start].trim().is_empty();
        previous_end = range.end;
        match runs.last_mut() {
            Some(run) if is_adjacent && run.iter().all(|(other, _)| *other != name) => {
                run.push((name, range));
            }
            _ => runs.push(vec![(name, range)]),
        }
    }

    // Replacing from the end keeps the earlier ranges valid.
    let mut selected = text.to_owned();
    for run in runs.iter().rev() {
        let (_, kept) = run.iter().find(|(name, _)| *name == language).unwrap_or(&run[0]);
        selected.replace_range(run[0].1.start..run[run.len() - 1].1.end, &text[kept.clone()]);
    }
    selected
}

fn respell_names(text: &str, spelling: &Spelling) -> String {
    let mut respelled = String::new();
    let mut copied = 0;
    for (event, range) in markdown_parser(text).into_offset_iter() {
        if matches!(event, Event::Code(_)) {
            respelled.push_str(&text[copied..range.start]);
            copied = range.end;
            respelled.push_str(&spelling.apply(&text[range]));
        }
    }
    respelled + &text[copied..]
}
