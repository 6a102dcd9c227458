//! The links to and from the pages of debugging exercises.

use maud::{Html, html};

use super::Site;
use crate::course::{HiddenBug, Lesson};

/// Renders the links below a code block with `squall learn start LESSON --debug`.
pub(super) fn render_links(block: &str, site: Site<'_>) -> Option<Html> {
    let name = block.trim().strip_prefix("squall learn start ")?.strip_suffix(" --debug")?;
    let bugs = HiddenBug::list(Lesson::find(name).ok()?);

    Some(html! {
        p.hidden-bugs {
            "Or in this browser:"
            @for bug in bugs {
                " " a href=(site.page_url(bug.exercise.name)) { "Hidden bug " (bug.index + 1) }
            }
        }
    })
}

/// Renders the links to the full lesson and to its next exercise, if `lesson` is an exercise.
pub(super) fn render_neighbors(lesson: &Lesson, site: Site<'_>) -> Option<Html> {
    let bug = HiddenBug::find(lesson.name)?;
    let next = bug.next();

    Some(html! {
        nav.on aria-label="Other lessons" {
            a href=(site.page_url(bug.base.name)) { "← " (bug.base.metadata().title) }
            a.go href=(site.page_url(next.exercise.name)) { "Hidden bug " (next.index + 1) " →" }
        }
    })
}
