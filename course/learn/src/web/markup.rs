//! Renders a lesson's Markdown as HTML, with terminal blocks, diagrams and prediction tables.

use maud::{Html, html};
use pulldown_cmark::{CodeBlockKind, CowStr, Event, HeadingLevel, Tag, TagEnd, html::push_html};

use super::commands::ShellCommand;
use super::predictions::Predictions;
use super::recordings::{RUNS_DIR, recording_path};
use super::{Site, figure, hidden_bugs, highlight, install, svg, workspace};
use crate::course::Lesson;
use crate::diagram::Diagram;
use crate::guides::Guide;
use crate::language_text::{Spelling, join_alternatives};
use crate::terminal::markdown_parser;

/// A page with at least this many sections gets a table of contents.
const CONTENTS_SECTIONS_MIN: usize = 5;

/// Renders the text below the title as HTML.
pub(super) fn render_lesson(lesson: &Lesson, site: Site<'_>) -> String {
    render(&join_alternatives(lesson.text), lesson.name, site, Some(lesson))
}

pub(super) fn render_guide(guide: &Guide, site: Site<'_>) -> String {
    render(guide.text, guide.name, site, None)
}

fn render(text: &str, name: &str, site: Site<'_>, lesson: Option<&Lesson>) -> String {
    let text = text.split_once('\n').map_or("", |(_, text)| text);
    let mut writer = HtmlWriter {
        name,
        site,
        has_buttons: lesson.is_some(),
        has_workspace: lesson.is_some_and(|lesson| site.has_workspace(lesson)),
        spellings: lesson.map(|it| ["typescript", "go"].map(|name| Spelling::new(it, name))),
        heading: None,
        sections: Vec::new(),
        is_link_dropped: false,
        linked_lesson: None,
        events: Vec::new(),
        code: None,
        command_count: 0,
        predictions: Predictions::parse(text),
    };
    markdown_parser(text).for_each(|event| writer.handle_event(event));
    writer.insert_contents();
    let mut html = String::new();
    push_html(&mut html, writer.events.into_iter());
    // An empty corner cell of a table is not a header.
    html.replace("<th></th>", "<td></td>")
}

/// A second- or third-level heading.
struct SectionHeading {
    /// The index of its first event.
    position: usize,
    id: String,
    title: String,
    is_subsection: bool,
}

impl SectionHeading {
    fn render_link(&self) -> Html {
        html! { a href={ "#" (self.id) } { (self.title) } }
    }
}

struct HtmlWriter<'t> {
    /// The name of the page.
    name: &'t str,
    site: Site<'t>,
    /// Whether the page offers to show the runs of its commands.
    has_buttons: bool,
    has_workspace: bool,
    /// A lesson's names in TypeScript and Go. Rust spells them as Python does.
    spellings: Option<[Spelling; 2]>,
    sections: Vec<SectionHeading>,
    /// The index in `events` of the start of the current heading.
    heading: Option<usize>,
    /// Whether the current link leads to a file that the binary does not contain.
    is_link_dropped: bool,
    /// The lesson that the current link leads to.
    linked_lesson: Option<&'static Lesson>,
    events: Vec<Event<'t>>,
    /// The language and text of the current code block.
    code: Option<(String, String)>,
    /// The number of commands seen so far.
    command_count: usize,
    predictions: Predictions,
}

impl<'t> HtmlWriter<'t> {
    fn handle_event(&mut self, event: Event<'t>) {
        self.predictions.handle_event(&event);
        match event {
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(language))) => {
                self.code = Some((language.into_string(), String::new()));
            }
            Event::Text(text) if self.code.is_some() => {
                self.code.iter_mut().for_each(|(_, code)| code.push_str(&text));
            }
            Event::End(TagEnd::CodeBlock) if self.code.is_some() => self.end_code_block(),
            Event::Code(code) => self.push_inline_code(code),
            Event::Start(Tag::Table(_)) => {
                self.push(Html::from_already_escaped_const("<div class=\"table\">"));
                self.events.push(event);
            }
            Event::End(TagEnd::Table) => {
                self.events.push(event);
                self.push(html! {
                    (self.predictions.render_toggle().unwrap_or_default())
                    (Html::from_already_escaped_const("</div>"))
                });
            }
            Event::End(TagEnd::TableCell) => {
                if let Some(field) = self.predictions.render_choices() {
                    self.push(field);
                }
                self.events.push(event);
            }
            Event::Start(Tag::Link { link_type, dest_url, title, id }) => {
                self.linked_lesson = find_linked_lesson(&dest_url);
                match resolve_local_link(&dest_url, self.site) {
                    Some(url) => {
                        let dest_url = url.into();
                        self.events.push(Event::Start(Tag::Link {
                            link_type,
                            dest_url,
                            title,
                            id,
                        }));
                    }
                    None => self.is_link_dropped = true,
                }
            }
            Event::End(TagEnd::Link) if std::mem::take(&mut self.is_link_dropped) => {}
            Event::End(TagEnd::Link) => {
                self.events.push(event);
                // The reader of a lesson without a workspace has already been told.
                if let Some(lesson) = self.linked_lesson.filter(|_| self.has_workspace) {
                    self.push(install::render_mark(lesson, self.site));
                }
            }
            Event::Start(Tag::Image { link_type, dest_url, title, id }) => {
                let dest_url =
                    CowStr::from(self.site.file_url(&format!("{}/{dest_url}", self.name)));
                self.events.push(Event::Start(Tag::Image { link_type, dest_url, title, id }));
            }
            Event::Start(Tag::Heading { .. }) => {
                self.heading = Some(self.events.len());
                self.events.push(event);
            }
            Event::End(TagEnd::Heading(_)) => {
                self.assign_heading_id();
                self.events.push(event);
            }
            other => self.events.push(other),
        }
    }

    fn end_code_block(&mut self) {
        let Some((language, code)) = self.code.take() else { return };
        let block = self.render_code_block(&language, &code);
        self.push(block);
        if self.has_workspace {
            self.push(workspace::render_run_buttons(&language, &code));
            self.push(hidden_bugs::render_links(&code, self.site).unwrap_or_default());
        }
    }

    /// Gives the heading that has just ended the id that GitHub would give it.
    fn assign_heading_id(&mut self) {
        let Some(position) = self.heading else { return };
        let [Event::Start(Tag::Heading { level, id, .. }), parts @ ..] =
            &mut self.events[position..]
        else {
            return;
        };
        let texts = parts.iter().filter_map(|part| match part {
            Event::Text(text) | Event::Code(text) => Some(&**text),
            _ => None,
        });
        let title: String = texts.collect();
        let mut name = title.to_lowercase().replace(' ', "-");
        name.retain(|it| it.is_alphanumeric() || "-_".contains(it));
        *id = Some(name.clone().into());
        let is_subsection = *level == HeadingLevel::H3;
        if *level == HeadingLevel::H2 || is_subsection {
            self.sections.push(SectionHeading { position, id: name, title, is_subsection });
        }
    }

    /// Inserts a table of contents before the first section of a long page.
    fn insert_contents(&mut self) {
        if self.sections.len() < CONTENTS_SECTIONS_MIN {
            return;
        }
        let contents = html! {
            nav.contents aria-label="On this page" { details {
                summary { "On this page" span.current {} }
                ol { @for group in self.sections.chunk_by(|_, next| next.is_subsection) {
                    li {
                        (group[0].render_link())
                        @if group.len() > 1 {
                            ol { @for section in &group[1..] { li { (section.render_link()) } } }
                        }
                    }
                } }
            } }
        };
        self.events.insert(self.sections[0].position, Event::Html(contents.into_string().into()));
    }

    /// Adds inline code, with its spelling in each language for `learn.js` if they differ.
    fn push_inline_code(&mut self, code: CowStr<'t>) {
        let python: &str = &code;
        match self.spellings.as_ref().map(|all| all.each_ref().map(|it| it.apply(python))) {
            Some([typescript, go]) if typescript != python || go != python => self.push(html! {
                code data-python=(python) data-typescript=(typescript) data-go=(go) { (python) }
            }),
            _ => self.events.push(Event::Code(code)),
        }
    }

    fn push(&mut self, markup: Html) {
        self.events.push(Event::Html(markup.into_string().into()));
    }

    fn render_code_block(&mut self, language: &str, code: &str) -> Html {
        if let Some(command) = ShellCommand::parse(language, code) {
            self.command_count += 1;
            return self.render_terminal(self.command_count - 1, &command);
        }
        match language {
            crate::figures::LANGUAGE => figure::render(code, self.site),
            "mermaid" => match Diagram::parse(code) {
                Ok(diagram) => svg::render(&diagram),
                Err(_) => html! { pre { code { (code) } } },
            },
            _ => highlight::render_block(language, code),
        }
    }

    /// Renders a command, selectable with a single click, and its output.
    fn render_terminal(&self, at: usize, command: &ShellCommand) -> Html {
        html! {
            div.terminal id={ "command-" (at) } {
                (render_command_line(&command.line))
                @if !command.printed.is_empty() {
                    pre tabindex="0" role="group" aria-label="Command output" {
                        @for line in command.printed.lines() {
                            @match line.trim_start().chars().next() {
                                Some('✓') => span.good { (line) },
                                Some('✗') => span.bad { (line) },
                                // Request text presentation instead of a double-width emoji.
                                _ => (line.replace('⚡', "⚡\u{fe0e}")),
                            }
                            "\n"
                        }
                    }
                }
                @if self.has_buttons { (self.render_button(at, command).unwrap_or_default()) }
            }
        }
    }

    /// Renders the button that shows a command's run, live or as a recording.
    fn render_button(&self, at: usize, command: &ShellCommand) -> Option<Html> {
        const WATCH: &str = "Watch it happen";
        let link =
            |path: &str| html! { p.action { a.go href=(self.site.file_url(path)) { (WATCH) } } };
        if let Some(page) = command.demo_page() {
            return Some(link(&format!("{RUNS_DIR}/{page}")));
        }
        match self.site {
            Site::Exported { recordings, .. } => {
                recordings.get(&recording_path(self.name, at)).map(|path| link(path))
            }
            Site::Served { .. } if !command.is_watchable() && !command.is_playable() => None,
            Site::Served { key } => Some(html! {
                form.action method="post" action="/watch" {
                    input type="hidden" name="key" value=(key);
                    input type="hidden" name="lesson" value=(self.name);
                    input type="hidden" name="command" value=(at);
                    button { @if command.is_playable() { "Break it yourself" } @else { (WATCH) } }
                }
            }),
        }
    }
}

/// Returns the URL of a link, or `None` for a file that the binary does not contain.
fn resolve_local_link(link: &str, site: Site<'_>) -> Option<String> {
    if link.starts_with('#') || link.contains("://") {
        return Some(link.to_owned());
    }
    let (path, fragment) = link.split_at(link.find('#').unwrap_or(link.len()));
    let lesson = || find_linked_lesson(path).map(|lesson| lesson.name);
    let name = Guide::from_link(path).map(|guide| guide.name).or_else(lesson)?;
    Some(site.page_url(name) + fragment)
}

fn find_linked_lesson(link: &str) -> Option<&'static Lesson> {
    Lesson::find(Lesson::link_target(link.split('#').next()?)?).ok()
}

/// Renders a command so that it wraps only between its flags.
pub(super) fn render_command_line(line: &str) -> Html {
    html! { p.command { @for part in split_into_nowrap_parts(line) { span { (part) } " " } } }
}

/// Splits a command into parts that must not wrap, such as a flag and its value.
fn split_into_nowrap_parts(line: &str) -> Vec<String> {
    let mut parts: Vec<String> = Vec::new();
    for word in line.split(' ') {
        match parts.last_mut() {
            Some(flag)
                if flag == "--"
                    || (flag.starts_with('-') && !flag.contains(' ') && !word.starts_with('-')) =>
            {
                flag.push(' ');
                flag.push_str(word);
            }
            _ => parts.push(word.to_owned()),
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::course::{lessons, sessions};

    const SITE: Site<'static> = Site::Served { key: "secret" };

    #[test]
    fn commands_pictures_and_predictions_are_drawn() {
        let lesson = Lesson::find("7").unwrap();
        let html = render_lesson(lesson, SITE);
        for part in ["class=\"terminal\"", "<svg", "type=\"radio\"", "href=\"https://github.blog"] {
            assert!(html.contains(part), "{part}");
        }
        assert!(!html.contains("```") && !html.contains("href=\"../"));
        let first = ShellCommand::extract_all(lesson).remove(0);
        assert!(first.is_watchable() && first.line.ends_with("-- --without push-again"));
    }

    #[test]
    fn every_local_link_and_image_leads_to_a_page_and_a_heading() {
        let exercises = crate::course::HiddenBug::all().iter().map(|bug| &bug.exercise);
        let pages = lessons().chain(sessions()).chain(exercises);
        let pages = pages.map(|it| (it.name, render_lesson(it, SITE)));
        let guides = crate::guides::GUIDES.iter().map(|it| (it.name, render_guide(it, SITE)));
        let pages: std::collections::BTreeMap<_, _> = pages.chain(guides).collect();
        let values = |html: &str, name: &str| -> Vec<String> {
            let parts =
                html.split(&format!(" {name}=\"")).skip(1).map(str::to_owned).collect::<Vec<_>>();
            parts.iter().map(|rest| rest.split('"').next().unwrap().to_owned()).collect()
        };
        let mut count = 0;
        for (name, html) in &pages {
            let is_page = |link: &&String| !link.contains("://") && !link.starts_with("/runs/");
            for link in values(html, "href").iter().filter(is_page) {
                let (path, fragment) = link.split_once('#').unwrap_or((link, ""));
                let target = pages.get(path.strip_prefix('/').unwrap_or(name));
                let ids = values(target.unwrap_or_else(|| panic!("{name}: {link}")), "id");
                assert!(
                    fragment.is_empty() || ids.iter().any(|id| id == fragment),
                    "{name}: {link}"
                );
                count += 1;
            }
            for source in values(html, "src") {
                let file = source.rsplit('/').next().unwrap();
                assert!(Lesson::find(name).unwrap().image(file).is_some(), "{name}: {source}");
            }
        }
        assert!(count > 50);
        // Only a guide may mention a page that the binary does not contain.
        for lesson in lessons().chain(sessions()) {
            for event in markdown_parser(lesson.text) {
                if let Event::Start(Tag::Link { dest_url, .. }) = event {
                    assert!(
                        resolve_local_link(&dest_url, SITE).is_some(),
                        "{}: {dest_url}",
                        lesson.name
                    );
                }
            }
        }
    }

    #[test]
    fn every_lesson_becomes_a_page() {
        for lesson in lessons().chain(sessions()) {
            let html = render_lesson(lesson, SITE);
            assert_eq!(html.matches("<details>").count(), html.matches("</details>").count());
            assert!(!html.contains("sequenceDiagram"), "{}", lesson.name);
            assert!(html.contains("class=\"contents\""), "{}", lesson.name);
            let commands = ShellCommand::extract_all(lesson).len();
            assert_eq!(html.matches(" id=\"command-").count(), commands, "{}", lesson.name);
            let [fields, answers] =
                ["class=\"pills\"", "✓ right"].map(|it| html.matches(it).count());
            assert_eq!(fields, answers, "each prediction in {} has one right choice", lesson.name);
            assert!(fields > 0 || !lesson.is_session(), "{}", lesson.name);
        }
    }
}
