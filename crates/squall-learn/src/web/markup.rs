//! Renders a lesson's Markdown as HTML, with terminal blocks, diagrams and prediction tables.

use maud::{Markup, PreEscaped, html};
use pulldown_cmark::{CodeBlockKind, CowStr, Event, Tag, TagEnd, html::push_html};

use super::predictions::Predictions;
use super::{highlight, svg};
use crate::course::Lesson;
use crate::diagram::Diagram;
use crate::guides::Guide;
use crate::terminal::markdown_parser;

/// A shell command in a lesson.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ShellCommand {
    /// The command, joined into a single line.
    pub(super) line: String,
}

impl ShellCommand {
    /// Returns the lesson's commands, in order.
    pub(super) fn extract_all(lesson: &Lesson) -> Vec<Self> {
        let blocks = lesson.text.split("```console\n").skip(1);
        blocks.filter_map(|rest| Some(split_console_block(rest.split("```").next()?).0)).collect()
    }

    /// Returns whether the command is a single run of built-in nodes, which a page can display.
    pub(super) fn is_watchable(&self) -> bool {
        let is_one_run = !self.line.contains("--seeds") && !self.line.contains("--bin");
        self.line.starts_with("squall test ") && is_one_run
    }
}

/// Splits a console block into the command and its output.
fn split_console_block(block: &str) -> (ShellCommand, &str) {
    let mut end = 0;
    for line in block.split_inclusive('\n') {
        end += line.len();
        if !line.trim_end().ends_with('\\') {
            break;
        }
    }
    let typed = block[..end].trim_start_matches("$ ").replace("\\\n", "");
    let line = typed.split_whitespace().collect::<Vec<_>>().join(" ");
    (ShellCommand { line }, &block[end..])
}

/// Renders the text below the title as HTML. `key` authorizes the page to run the lesson's
/// commands.
pub(super) fn render_lesson(lesson: &Lesson, key: &str) -> String {
    render(lesson.text, lesson.name, Some(key))
}

pub(super) fn render_guide(guide: &Guide) -> String {
    render(guide.text, guide.name, None)
}

fn render(text: &str, name: &str, key: Option<&str>) -> String {
    let text = text.split_once('\n').map_or("", |(_, text)| text);
    let mut writer = HtmlWriter {
        name,
        key,
        heading: None,
        is_link_dropped: false,
        events: Vec::new(),
        code: None,
        command_count: 0,
        predictions: Predictions::parse(text),
    };
    markdown_parser(text).for_each(|event| writer.handle_event(event));
    let mut html = String::new();
    push_html(&mut html, writer.events.into_iter());
    // An empty corner cell of a table is not a header.
    html.replace("<th></th>", "<td></td>")
}

struct HtmlWriter<'t> {
    /// The name of the page.
    name: &'t str,
    /// `None` if the page's commands cannot be run.
    key: Option<&'t str>,
    /// The index in `events` of the start of the current heading.
    heading: Option<usize>,
    /// Whether the current link leads to a file that the binary does not contain.
    is_link_dropped: bool,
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
            Event::End(TagEnd::CodeBlock) if self.code.is_some() => {
                if let Some((language, code)) = self.code.take() {
                    let block = self.render_code_block(&language, &code);
                    self.push(block);
                }
            }
            Event::Start(Tag::Table(_)) => {
                self.push(html! { (PreEscaped("<div class=\"table\">")) });
                self.events.push(event);
            }
            Event::End(TagEnd::Table) => {
                self.events.push(event);
                self.push(html! { (self.predictions.render_toggle().unwrap_or_default())
                (PreEscaped("</div>")) });
            }
            Event::End(TagEnd::TableCell) => {
                if let Some(field) = self.predictions.render_choices() {
                    self.push(field);
                }
                self.events.push(event);
            }
            Event::Start(Tag::Link { link_type, dest_url, title, id }) => {
                match resolve_local_link(&dest_url) {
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
            Event::Start(Tag::Image { link_type, dest_url, title, id }) => {
                let dest_url = CowStr::from(format!("/{}/{dest_url}", self.name));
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

    /// Gives the heading that has just ended the id that GitHub would give it.
    fn assign_heading_id(&mut self) {
        let Some([start, parts @ ..]) = self.heading.map(|at| &mut self.events[at..]) else {
            return;
        };
        let texts = parts.iter().filter_map(|part| match part {
            Event::Text(text) | Event::Code(text) => Some(text.to_lowercase().replace(' ', "-")),
            _ => None,
        });
        let mut name: String = texts.collect();
        name.retain(|it| it.is_alphanumeric() || "-_".contains(it));
        if let Event::Start(Tag::Heading { id, .. }) = start {
            *id = Some(name.into());
        }
    }

    fn push(&mut self, markup: Markup) {
        self.events.push(Event::Html(markup.into_string().into()));
    }

    fn render_code_block(&mut self, language: &str, code: &str) -> Markup {
        match language {
            "console" => {
                let (command, printed) = split_console_block(code);
                let at = self.command_count;
                self.command_count += 1;
                self.render_terminal(at, &command, printed)
            }
            "mermaid" => match Diagram::parse(code) {
                Ok(diagram) => svg::render(&diagram),
                Err(_) => html! { pre { code { (code) } } },
            },
            _ => highlight::render_block(language, code),
        }
    }

    /// Renders a command, selectable with a single click, and its output.
    fn render_terminal(&self, at: usize, command: &ShellCommand, printed: &str) -> Markup {
        html! {
            div.terminal id={ "command-" (at) } {
                (render_command_line(&command.line))
                pre tabindex="0" role="group" aria-label="Command output" {
                    @for line in printed.trim_end().lines() {
                        @match line.trim_start().chars().next() {
                            Some('✓') => span.good { (line) },
                            Some('✗') => span.bad { (line) },
                            // Request text presentation instead of a double-width emoji.
                            _ => (line.replace('⚡', "⚡\u{fe0e}")),
                        }
                        "\n"
                    }
                }
                @if let Some(key) = self.key.filter(|_| command.is_watchable()) {
                    form method="post" action="/watch" {
                        input type="hidden" name="key" value=(key);
                        input type="hidden" name="lesson" value=(self.name);
                        input type="hidden" name="command" value=(at);
                        button { "Watch it happen" }
                    }
                }
            }
        }
    }
}

/// Returns the URL of a link on this server, or `None` for a file that the binary does not contain.
fn resolve_local_link(link: &str) -> Option<String> {
    if link.starts_with('#') || link.contains("://") {
        return Some(link.to_owned());
    }
    let (path, fragment) = link.split_at(link.find('#').unwrap_or(link.len()));
    let lesson = || Some(Lesson::find(Lesson::link_target(path)?).ok()?.name);
    let name = Guide::from_link(path).map(|guide| guide.name).or_else(lesson)?;
    Some(format!("/{name}{fragment}"))
}

/// Renders a command so that it wraps only between its flags.
pub(super) fn render_command_line(line: &str) -> Markup {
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

    #[test]
    fn commands_pictures_and_predictions_are_drawn() {
        let lesson = Lesson::find("7").unwrap();
        let html = render_lesson(lesson, "secret");
        for part in ["class=\"terminal\"", "<svg", "type=\"radio\"", "href=\"https://github.blog"] {
            assert!(html.contains(part), "{part}");
        }
        assert!(!html.contains("```") && !html.contains("href=\"../"));
        let first = ShellCommand::extract_all(lesson).remove(0);
        assert!(first.is_watchable() && first.line.ends_with("-- --without push-again"));
    }

    #[test]
    fn every_local_link_and_image_leads_to_a_page_and_a_heading() {
        let pages = lessons().chain(sessions()).map(|it| (it.name, render_lesson(it, "")));
        let guides = crate::guides::GUIDES.iter().map(|it| (it.name, render_guide(it)));
        let pages: std::collections::BTreeMap<_, _> = pages.chain(guides).collect();
        let values = |html: &str, name: &str| -> Vec<String> {
            let parts =
                html.split(&format!(" {name}=\"")).skip(1).map(str::to_owned).collect::<Vec<_>>();
            parts.iter().map(|rest| rest.split('"').next().unwrap().to_owned()).collect()
        };
        let mut count = 0;
        for (name, html) in &pages {
            for link in values(html, "href").iter().filter(|link| !link.contains("://")) {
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
                    assert!(resolve_local_link(&dest_url).is_some(), "{}: {dest_url}", lesson.name);
                }
            }
        }
    }

    #[test]
    fn every_lesson_becomes_a_page() {
        for lesson in lessons().chain(sessions()) {
            let html = render_lesson(lesson, "");
            assert_eq!(html.matches("<details>").count(), html.matches("</details>").count());
            assert!(!html.contains("sequenceDiagram"), "{}", lesson.name);
            let [fields, answers] =
                ["class=\"pills\"", "✓ right"].map(|it| html.matches(it).count());
            assert_eq!(fields, answers, "each prediction in {} has one right choice", lesson.name);
            assert!(fields > 0 || !lesson.is_session(), "{}", lesson.name);
        }
    }
}
