//! The way from the site to an installed squall: its page, and the marks on the links that need it.

use maud::{Html, html};

use super::Site;
use super::page::{PageKind, render_document};
use crate::course::Lesson;
use crate::learning_paths::{Section, section_lessons};
use crate::progress::Progress;

/// The name of the installation page, which only the site with an engine has.
pub(super) const PAGE: &str = "install";
const TITLE: &str = "Install squall";

/// Returns the URL of the installation instructions, which every copy of the course contains.
fn url(site: Site<'_>) -> String {
    if site.runs_in_browser() {
        site.page_url(PAGE)
    } else {
        format!("{}#install", site.page_url("setup"))
    }
}

pub(super) fn render_link(site: Site<'_>) -> Html {
    html! { a href=(url(site)) { (TITLE) } }
}

/// Renders the link for the list of lessons, on the site that has the page.
pub(super) fn render_entry(site: Site<'_>) -> Html {
    html! {
        @if site.runs_in_browser() {
            li { a.entry href=(url(site)) { span {} span.name { (TITLE) } } }
        }
    }
}

/// Returns whether the site runs other exercises, but not this lesson's.
pub(super) const fn is_needed(lesson: &Lesson, site: Site<'_>) -> bool {
    site.runs_in_browser() && !site.has_workspace(lesson)
}

/// Renders the mark for a link to `lesson`, if it needs an installation.
pub(super) fn render_mark(lesson: &Lesson, site: Site<'_>) -> Html {
    html! { @if is_needed(lesson, site) { " " small.needs-install { "needs installation" } } }
}

/// Returns how many lessons of a path need an installation, on the site that runs the others.
pub(super) fn describe_need(sections: &[Section], site: Site<'_>) -> Option<String> {
    let lessons = section_lessons(sections);
    let count = lessons.iter().filter(|lesson| is_needed(lesson, site)).count();
    site.runs_in_browser().then(|| match count {
        0 => "Runs in your browser".to_owned(),
        _ if count == lessons.len() => "Needs installation".to_owned(),
        1 => "1 lesson needs installation".to_owned(),
        _ => format!("{count} lessons need installation"),
    })
}

/// Renders the notice at the top of a lesson that needs an installation.
pub(super) fn render_notice(lesson: &Lesson, site: Site<'_>) -> Html {
    html! {
        @if is_needed(lesson, site) {
            p.notice {
                "This exercise is a real server, and a browser has no sockets for it. "
                (render_link(site)) " and take your stars with you. "
                code { "squall learn " (lesson.label()) " --web" }
                " then opens this page with an editor."
            }
        }
    }
}

/// Renders the page without its instructions. They depend on the packages, so
/// `site/install/build.js` adds them.
pub(super) fn render_page(progress: &Progress, site: Site<'_>) -> Html {
    let content = html! {
        p.meta { "Guide" }
        h1 { (TITLE) }
        article id="installation" {}
    };
    render_document(TITLE, &content, (progress, site), PageKind::Other)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::web::{front_page, page};

    const MARK: &str = "needs installation";

    fn render_all(site: Site<'_>) -> [String; 2] {
        let progress = Progress::default();
        let last_simulated = Lesson::find("55").unwrap();
        let lesson = page::render_lesson(last_simulated, &progress, site);
        [lesson, front_page::render_index(&progress, site)].map(Html::into_string)
    }

    #[test]
    fn the_site_says_which_links_and_paths_need_an_installation() {
        let [lesson, home] =
            render_all(Site::Exported { recordings: &BTreeSet::new(), has_engine: true });

        let neighbors = lesson.split("<nav class=\"on\"").nth(1).unwrap();
        let (previous, next) = neighbors.split_once("<a class=\"go\"").unwrap();
        assert!(!previous.contains(MARK));
        assert!(next.split("</a>").next().unwrap().contains(MARK), "{next}");

        for text in ["Runs in your browser", "Needs installation", "lessons need installation"] {
            assert!(home.contains(text), "{text}");
        }
    }

    #[test]
    fn other_copies_of_the_course_have_no_marks_and_no_link_to_the_missing_page() {
        let plain = Site::Exported { recordings: &BTreeSet::new(), has_engine: false };
        for html in [Site::Served { key: "" }, plain].into_iter().flat_map(render_all) {
            assert!(!html.contains("needs-install") && !html.contains("install.html"));
        }
    }
}
