//! `squall help PAGE`: the manual, for those who have only the binary.

mod pages;
mod sections;

use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, print_paged};
use squall_terminal::suggestions::{is_typo, nearest, unknown_name_message};

use self::pages::Page;
use crate::terminal::render_manual;

/// A search lists at most this many sections.
const RESULTS_MAX: usize = 8;

/// Prints the page that the first word names, or the section that the other words name. The
/// `commands` have help of their own, so a page with the name of one needs the suffix `.md`.
///
/// # Errors
/// If there is no such page or section. The message lists the sections that contain the words.
pub fn print(words: &[String], commands: &[&str]) -> Result<(), Failure> {
    let query = words.join(" ");
    let (name, section) = query.split_once([' ', '#']).unwrap_or((&query, ""));
    let Some(page) = Page::find(name) else {
        return Err(Failure::usage(explain_unknown_page(&query, commands)));
    };

    let mut text = page.text;
    if !section.is_empty() {
        let sections = sections::split(page.text);
        let Some(found) = sections.iter().find(|it| it.anchor == sections::anchor(section)) else {
            let anchors = Vec::from_iter(sections.iter().map(|it| it.anchor.as_str()));
            return Err(Failure::usage(unknown_name_message("section", section, &anchors)));
        };
        text = found.with_subsections;
    }

    let command_for_link = |link: &str| {
        let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
        Some(page.follow(path)?.command(anchor, commands))
    };
    print_paged(&render_manual(text, &command_for_link, Painter::stdout()))
}

/// Returns the command that prints the page with this name, if there is one.
#[must_use]
pub fn command_for(name: &str, commands: &[&str]) -> Option<String> {
    Some(Page::find(name)?.command("", commands))
}

fn explain_unknown_page(query: &str, commands: &[&str]) -> String {
    let pages = Vec::from_iter(Page::all().map(Page::name));
    let names = Vec::from_iter(commands.iter().copied().chain(pages.iter().map(String::as_str)));
    let mut text = format!("{query:?} is neither a command nor a page of the manual");
    if is_typo(query, &names)
        && let Some(name) = nearest(query, &names)
    {
        text.push_str(&format!("; did you mean {name}?"));
    }

    let results = search(query, commands);
    if !results.is_empty() {
        text.push_str(&format!("\n\nThese sections mention it:\n  {}", results.join("\n  ")));
    }
    text + "\n\nFor all pages, run: squall help manual"
}

/// Returns the commands for the sections that mention `query` most often.
fn search(query: &str, commands: &[&str]) -> Vec<String> {
    let query = query.to_lowercase();
    let mut results = Vec::new();
    for page in Page::all() {
        for section in sections::split(page.text) {
            let count = section.text.to_lowercase().matches(&query).count();
            if count > 0 {
                let is_in_title = section.anchor.contains(&sections::anchor(&query));
                results.push((is_in_title, count, page.command(&section.anchor, commands)));
            }
        }
    }

    results.sort_unstable();
    results.into_iter().rev().take(RESULTS_MAX).map(|(.., command)| command).collect()
}
