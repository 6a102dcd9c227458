//! The course's web pages: the home page and the lessons, each with a sidebar that lists all
//! lessons.

use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::markup;
use crate::course::{Lesson, LessonMetadata, lessons, sessions};
use crate::guides::{GUIDES, Guide, LISTED_COUNT};
use crate::learning_paths::{LearningPath, MEETING_FORMAT};
use crate::overview::{format_stars, next_lesson, sections, selected_learning_path};
use crate::progress::Progress;

pub(super) const STYLE: &str = include_str!("style.css");
pub(super) const SCRIPT: &str = include_str!("learn.js");
pub(super) const ICON: &str = include_str!("../../../squall-commands/src/serve/icon.svg");

/// Renders a lesson's page.
pub(super) fn render_lesson(lesson: &Lesson, progress: &Progress, key: &str) -> Markup {
    let (facts, number) = (lesson.metadata(), lesson.number());
    // The links to the neighbors follow the chosen path, unless the lesson is not on it.
    let mut others: Vec<_> = sections(progress).into_iter().flat_map(|it| it.lessons).collect();
    if others.iter().all(|other| other.name != lesson.name) {
        others = lessons().chain(sessions()).collect();
    }
    let at = others.iter().position(|other| other.name == lesson.name).unwrap_or(0);
    let before = at.checked_sub(1).and_then(|at| others.get(at));
    let content = html! {
        p.meta { (lesson.kind_name()) " " (number) }
        h1 { (facts.title) }
        (PreEscaped(markup::render_lesson(lesson, key)))
        @if lesson.has_exercise() { (render_start_commands(lesson, progress)) }
        nav.on aria-label="Other lessons" {
            @if let Some(lesson) = before {
                a href={ "/" (lesson.name) } { "← " (lesson_title(lesson)) }
            }
            @if let Some(lesson) = others.get(at + 1) {
                a href={ "/" (lesson.name) } { (lesson_title(lesson)) " →" }
            }
        }
    };
    render_document(&lesson_title(lesson), &content, progress, Some(lesson))
}

pub(super) fn render_guide(guide: &Guide, progress: &Progress) -> Markup {
    let content = html! {
        p.meta { "Guide" }
        h1 { (guide.title()) }
        (PreEscaped(markup::render_guide(guide)))
    };
    render_document(guide.title(), &content, progress, None)
}

/// Renders the home page.
pub(super) fn render_index(progress: &Progress) -> Markup {
    let listed: Vec<_> = sections(progress).into_iter().flat_map(|it| it.lessons).collect();
    let next = next_lesson(&listed, progress);
    let content = html! {
        h1 { "Learn to build distributed systems" }
        p.lead {
            "Go from a program that answers a single message to a database that survives machine \
             failures. Write it in your own language and get results in seconds."
        }
        ol {
            li { "Read a lesson here. It shows how a system fails, and why." }
            li { "Create its starter program in a terminal: " code { "squall learn start 1 \
                 --lang python" } }
            li {
                "Write the missing parts. " code { "squall learn watch" }
                " checks them each time you save, and gives you a hint if they fail."
            }
        }
        p { "Everything runs on your machine, and you need no account. Earn two of the \
             three stars to complete a lesson." }
        p {
            "To put the ideas to use, take the " a href="/s1" { "ten project sessions" } ". You \
             build four real services with everyday libraries, and deploy them with Docker Compose."
        }
        @if let Some(lesson) = next {
            p { a.go href={ "/" (lesson.name) } { (lesson_title(lesson)) " →" } }
        }
        @if let Some(path) = selected_learning_path(progress) { (render_path_summary(path)) }
    };
    render_document("Learn", &content, progress, None)
}

/// Renders the description of a learning path, and its schedule for a study group.
fn render_path_summary(path: &LearningPath) -> Markup {
    html! {
        h2 { "Your path: " (path.name) }
        p { (path.description) " To list all lessons, run " code { "squall learn --path all" } "." }
        @for section in path.sections().iter().filter(|section| !section.command.is_empty()) {
            p { strong { (section.title) } }
            div.terminal {
                (markup::render_command_line(&format!("squall test {}", section.command)))
            }
        }
        @if !path.meetings.is_empty() {
            h2 { "For a study group: six two-hour meetings" }
            p { (MEETING_FORMAT) }
            ol { @for meeting in path.meetings {
                li {
                    strong { (meeting.title) ". " }
                    (meeting.agenda) " " em { (meeting.question) }
                }
            } }
        }
    }
}

/// Renders the commands for starting the lesson's exercise.
fn render_start_commands(lesson: &Lesson, progress: &Progress) -> Markup {
    let number = lesson.label();
    let stars = progress.stars(lesson);
    let told = format!("{stars} of 3 stars");
    html! {
        section.card.check aria-labelledby="begin" {
            div.top {
                h3 id="begin" { "Your program" }
                span.stars role="img" aria-label=(told) { (format_stars(stars)) }
            }
            div {
                div.line { p.command { "squall learn start " (number) " --lang python" } }
                div.line { p.command {
                    "squall learn " (if lesson.session.is_some() { "check" } else { "watch" })
                } }
            }
            @if !crate::from_scratch::exercise_stages(lesson).is_empty() {
                div {
                    small { "Or from the specification alone, in any language:" }
                    div.line { p.command { "squall learn start " (number) " --from-scratch" } }
                }
            }
        }
    }
}

fn lesson_title(lesson: &Lesson) -> String {
    lesson.text.lines().next().unwrap_or_default().trim_start_matches("# ").to_owned()
}

fn render_document(
    title: &str,
    content: &Markup,
    progress: &Progress,
    here: Option<&Lesson>,
) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · squall" }
                link rel="stylesheet" href="/learn.css";
                script type="module" src="/learn.js" {}
                link rel="icon" href="/icon.svg" type="image/svg+xml";
            }
            body {
                header {
                    a.brand href="/" { img src="/icon.svg" alt="" width="22" height="22"; "squall" }
                    span { "Learn" }
                    (render_language_menu(here))
                    a.to-map href="#map" { "All lessons" }
                }
                div.columns {
                    main { (content) }
                    nav.map id="map" aria-label="All lessons" { (render_sidebar(progress, here)) }
                }
            }
        }
    }
}

/// Renders the menu of languages, which `learn.js` reveals.
fn render_language_menu(here: Option<&Lesson>) -> Markup {
    let names =
        [("python", "Python"), ("typescript", "TypeScript"), ("go", "Go"), ("rust", "Rust")];
    let available =
        here.filter(|lesson| lesson.has_exercise()).map(|lesson| match lesson.session {
            Some(_) => "python typescript".to_owned(),
            None => lesson.programs.iter().map(|it| it.language).collect::<Vec<_>>().join(" "),
        });
    html! {
        label.language hidden {
            span { "Language" }
            select data-available=[available] {
                @for (value, name) in names { option value=(value) { (name) } }
            }
        }
    }
}

fn render_sidebar(progress: &Progress, here: Option<&Lesson>) -> Markup {
    let sections = sections(progress);
    let listed = || sections.iter().flat_map(|section| &section.lessons);
    let done = listed().filter(|lesson| progress.is_done(lesson)).count();
    html! {
        h2 {
            @if let Some(path) = selected_learning_path(progress) { "Path: " (path.name) }
            @else { "All lessons" }
        }
        p { (done) " of " (listed().count()) " done" }
        @for section in &sections {
            h3 { (section.title) }
            ul { @for lesson in &section.lessons {
                li { (render_sidebar_entry(lesson, progress, here)) }
            } }
        }
        h3 { "Guides" }
        ul { @for guide in &GUIDES[..LISTED_COUNT] {
            li { a href={ "/" (guide.name) } { span.number {} span.name { (guide.label()) } } }
        } }
    }
}

fn render_sidebar_entry(lesson: &Lesson, progress: &Progress, here: Option<&Lesson>) -> Markup {
    let LessonMetadata { title, minutes, .. } = lesson.metadata();
    let (is_done, stars) = (progress.is_done(lesson), progress.stars(lesson));
    let is_here = here.is_some_and(|it| it.name == lesson.name);
    html! {
        a.done[is_done] href={ "/" (lesson.name) } aria-current=[is_here.then_some("page")] {
            @if is_done {
                span.number role="img" aria-label="done" { "✓" }
            } @else {
                span.number { (lesson.label()) }
            }
            span.name { (title) }
            @if stars > 0 {
                span.time role="img" aria-label=(format!("{stars} of 3 stars")) {
                    ("★".repeat(stars.into()))
                }
            } @else {
                span.time { (minutes) " min" }
            }
        }
    }
}
