//! The front page: a cluster to break, the learner's next lesson, and the learning paths.

use maud::{Html, html};

use super::page::{PageKind, render_document};
use super::path_page::{format_length, path_page_name};
use super::{Site, figure, install};
use crate::figures::HOME_FIGURE;
use crate::learning_paths::{LearningPath, PATHS, TOUR, all_sections, section_lessons};
use crate::overview::{
    WHOLE_COURSE, WHOLE_COURSE_AUDIENCE, WHOLE_COURSE_TITLE, next_lesson, sections,
    selected_learning_path,
};
use crate::progress::Progress;

pub(super) fn render_index(progress: &Progress, site: Site<'_>) -> Html {
    let content = html! {
        section.hero {
            h1 { "Learn distributed systems " em { "by breaking them" } }
            p.lead {
                "Cut the network, crash a leader, and see what goes wrong. Then write the code \
                 that survives it, from your first retry to your own Raft database."
            }
            div.invitation {
                (render_next_step(progress, site))
                a href="#paths" {
                    @match selected_learning_path(progress) {
                        Some(path) => { "Your path: " (path.name) }
                        None => "Choose a path",
                    }
                }
            }
            p.requirements { (render_requirements(site)) }
            (figure::render(HOME_FIGURE, site))
        }

        h2 id="paths" { "Choose a path" }
        ul.paths {
            @for path in PATHS { (render_card(Some(path), progress, site)) }
            (render_card(None, progress, site))
        }

        h2 { "How a lesson works" }
        (render_method(site))
    };
    render_document("Learn distributed systems", &content, (progress, site), PageKind::Home)
}

/// Renders the main button. `ui/next-lesson.js` updates it from the browser's storage.
fn render_next_step(progress: &Progress, site: Site<'_>) -> Html {
    let listed = section_lessons(&sections(progress));
    let has_begun = selected_learning_path(progress).is_some()
        || listed.iter().any(|lesson| progress.is_done(lesson));

    html! {
        @if let Some(lesson) = next_lesson(&listed, progress).filter(|_| has_begun) {
            a.go id="next-lesson" href=(site.page_url(lesson.name)) {
                "Continue: " (lesson.metadata().title) " →"
            }
        } @else {
            @let first = section_lessons(&TOUR.sections())[0];
            a.go id="next-lesson" href=(site.page_url(first.name)) data-starts-path=(TOUR.name) {
                "Start the tour →"
            }
        }
    }
}

fn render_requirements(site: Site<'_>) -> Html {
    html! {
        @if site.runs_in_browser() {
            "Python and TypeScript run in your browser, without an account. "
            (install::render_link(site)) " for Go, Rust and real servers."
        } @else {
            "In Python, TypeScript, Go or Rust. Everything runs on your machine."
        }
    }
}

/// Renders the card of a path, or of the whole course, with a mark for each lesson.
fn render_card(path: Option<&LearningPath>, progress: &Progress, site: Site<'_>) -> Html {
    let name = path.map_or(WHOLE_COURSE, |path| path.name);
    let title = path.map_or(WHOLE_COURSE_TITLE, |path| path.title);
    let audience = path.map_or(WHOLE_COURSE_AUDIENCE, |path| path.audience);
    let sections = path.map_or_else(all_sections, LearningPath::sections);

    html! {
        li { a.card href=(site.page_url(&path_page_name(name))) {
            strong { (title) }
            span { "For " (audience) }
            span.track aria-hidden="true" {
                @for lesson in section_lessons(&sections) {
                    span.done[progress.is_done(lesson)] data-name=(lesson.name) {}
                }
            }
            span.meta {
                (format_length(&sections))
                @if let Some(need) = install::describe_need(&sections, site) { br; (need) }
            }
        } }
    }
}

fn render_method(site: Site<'_>) -> Html {
    html! {
        ol.method {
            li {
                strong { "Break it" }
                "A lesson opens with a small cluster. Make it fail, and then read why it did."
            }
            li {
                strong { "Build it" }
                @if site.engine().is_some() {
                    "Complete the starter program, in the editor beside the text."
                } @else {
                    (install::render_link(site))
                    ", and complete the program that "
                    code { "squall learn start echo" } " creates."
                }
            }
            li {
                strong { "Check it" }
                "squall runs your code under faults. A failure comes with a hint and a replay. \
                 Two of three stars complete the lesson."
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chosen_path_is_named() {
        let mut progress = Progress::default();
        let render = |it: &Progress| render_index(it, Site::Served { key: "" }).into_string();
        assert!(!render(&progress).contains("Your path"));

        progress.learning_path = Some("systems".to_owned());
        assert!(render(&progress).contains("Your path: systems"));
    }
}
