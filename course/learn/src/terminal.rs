//! Renders a lesson or a page of the manual for the terminal, with wrapping and color.
//!
//! Answers and hints are collapsed sections (`<details>`) in the source. In the terminal, each has
//! a number and is shown only on request.

use std::io::{self, Write};

use pulldown_cmark::{CodeBlockKind, Event, LinkType, Options, Parser, Tag, TagEnd};

use crate::course::Lesson;
use crate::diagram::Diagram;
use crate::figures::{self, Figure};
use crate::guides::Guide;
use crate::layout::{Cell, Style, TextLayout};
use squall_terminal::out::Painter;

/// The part of a lesson to show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LessonPart {
    /// Everything except the collapsed sections.
    Open,
    /// The collapsed section with this number, counting from 1.
    Folded(usize),
}

/// Returns the command that shows the target of a link.
type LinkCommand<'f> = &'f dyn Fn(&str) -> Option<String>;

/// Returns a Markdown parser with the extensions that lessons use.
pub(crate) fn markdown_parser(text: &str) -> Parser<'_> {
    Parser::new_ext(text, Options::ENABLE_TABLES)
}

/// Returns the language and the text of each fenced code block.
pub(crate) fn code_blocks(text: &str) -> Vec<(String, String)> {
    let mut events = markdown_parser(text);
    let mut blocks = Vec::new();
    while let Some(event) = events.next() {
        if let Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(language))) = event {
            let mut block = String::new();
            while let Some(Event::Text(text)) = events.next() {
                block.push_str(&text);
            }
            blocks.push((language.into_string(), block));
        }
    }
    blocks
}

/// Renders `text` for the terminal. `name` identifies the lesson on the command line. Returns an
/// empty string if the requested section does not exist.
pub(crate) fn render_markdown(text: &str, name: &str, part: LessonPart, paint: Painter) -> String {
    render(text, name, part, &command_for_course_link, paint)
}

/// Renders a page of the manual, whose links may also lead to other pages.
pub(crate) fn render_manual(
    text: &str,
    command_for_link: LinkCommand<'_>,
    paint: Painter,
) -> String {
    let command = |link: &str| command_for_link(link).or_else(|| command_for_course_link(link));
    render(text, "", LessonPart::Open, &command, paint)
}

fn command_for_course_link(link: &str) -> Option<String> {
    let lesson = Lesson::link_target(link).and_then(|name| Lesson::find(name).ok());
    let name = Guide::from_link(link).map(|it| it.name.to_owned()).or(lesson.map(Lesson::label))?;
    Some(format!("squall learn {name}"))
}

fn render(
    text: &str,
    name: &str,
    part: LessonPart,
    command_for_link: LinkCommand<'_>,
    paint: Painter,
) -> String {
    let mut writer = TerminalWriter {
        layout: TextLayout::new(paint),
        name,
        part,
        command_for_link,
        collapsed_count: 0,
        is_collapsed: false,
        code: None,
        links: Vec::new(),
        named_pages: Vec::new(),
        table: None,
    };
    markdown_parser(text).for_each(|event| writer.handle_event(event));
    writer.layout.finish()
}

/// Prints a prompt, and leaves the cursor on its line.
pub(crate) fn print_prompt(prompt: &str) -> io::Result<()> {
    write!(io::stdout(), "{prompt}")?;
    io::stdout().flush()
}

/// Returns the title of the first collapsed section in some HTML.
pub(crate) fn section_title(html: &str) -> &str {
    let title = html.split_once("<summary>").and_then(|(_, rest)| rest.split_once("</"));
    title.map_or("", |(title, _)| title)
}

struct TerminalWriter<'t> {
    layout: TextLayout,
    name: &'t str,
    part: LessonPart,
    command_for_link: LinkCommand<'t>,
    /// The number of collapsed sections seen so far.
    collapsed_count: usize,
    is_collapsed: bool,
    /// The language and text of the current code block.
    code: Option<(String, String)>,
    /// The targets of the open links.
    links: Vec<String>,
    /// The pages whose command has been printed. Later links to them show only their text.
    named_pages: Vec<String>,
    table: Option<Vec<Vec<Cell>>>,
}

impl TerminalWriter<'_> {
    /// Returns whether the current content should be displayed.
    fn is_visible(&self) -> bool {
        match self.part {
            LessonPart::Open => !self.is_collapsed,
            LessonPart::Folded(number) => self.is_collapsed && self.collapsed_count == number,
        }
    }

    fn handle_event(&mut self, event: Event<'_>) {
        if let Event::Html(html) | Event::InlineHtml(html) = &event {
            self.handle_html(html);
            return;
        }
        if !self.is_visible() {
            return;
        }
        match event {
            Event::Start(tag) => self.start_tag(tag),
            Event::End(tag) => self.end_tag(tag),
            Event::Text(text) => match &mut self.code {
                Some((_, code)) => code.push_str(&text),
                None => self.layout.write(&text),
            },
            Event::Code(text) => self.layout.write_styled(Style::Code, &text),
            Event::SoftBreak => self.layout.write(" "),
            Event::HardBreak => self.layout.end_line(),
            Event::Rule => self.layout.write_rule(),
            _ => {}
        }
    }

    fn start_tag(&mut self, tag: Tag<'_>) {
        match tag {
            Tag::Heading { .. } => self.layout.push_style(Style::Bold),
            Tag::Strong => self.layout.push_style(Style::Bold),
            Tag::Emphasis => self.layout.push_style(Style::Italic),
            Tag::CodeBlock(kind) => {
                let language = match kind {
                    CodeBlockKind::Fenced(language) => language.into_string(),
                    CodeBlockKind::Indented => String::new(),
                };
                self.code = Some((language, String::new()));
            }
            Tag::List(first) => self.layout.begin_list(first),
            Tag::Item => self.layout.begin_item(),
            // An autolink's text is already its URL.
            Tag::Link { link_type: LinkType::Autolink, .. } => self.links.push(String::new()),
            Tag::Link { dest_url, .. } => self.links.push(dest_url.into_string()),
            Tag::Image { .. } => self.layout.write("["),
            Tag::Table(_) => self.table = Some(Vec::new()),
            Tag::TableHead | Tag::TableRow => {
                if let Some(rows) = &mut self.table {
                    rows.push(Vec::new());
                }
            }
            _ => {}
        }
    }

    fn end_tag(&mut self, tag: TagEnd) {
        match tag {
            TagEnd::Heading(_) => {
                self.layout.pop_style();
                self.layout.break_paragraph();
            }
            TagEnd::Strong | TagEnd::Emphasis => self.layout.pop_style(),
            TagEnd::Paragraph => self.layout.break_paragraph(),
            TagEnd::Item => self.layout.end_item(),
            TagEnd::List(_) => self.layout.end_list(),
            TagEnd::CodeBlock => {
                if let Some((language, code)) = self.code.take() {
                    self.write_code_block(&language, &code);
                }
            }
            TagEnd::Link => {
                if let Some(link) = self.links.pop() {
                    self.write_link(&link);
                }
            }
            TagEnd::Image => self.layout.write("]"),
            TagEnd::TableCell => {
                let cell = self.layout.take_cell();
                if let Some(row) = self.table.as_mut().and_then(|rows| rows.last_mut()) {
                    row.push(cell);
                }
            }
            TagEnd::Table => {
                if let Some(rows) = self.table.take() {
                    self.layout.write_table(&rows);
                }
            }
            _ => {}
        }
    }

    fn write_code_block(&mut self, language: &str, code: &str) {
        if language == figures::LANGUAGE {
            return self.write_figure(code);
        }
        if language == "mermaid"
            && let Ok(diagram) = Diagram::parse(code)
        {
            let lines = diagram.render_text(self.layout.code_columns());
            self.layout.write_verbatim(lines.iter().map(|line| (Style::Plain, line.as_str())));
            return;
        }
        let mut is_command = false;
        let lines = code.lines().map(|line| {
            is_command = language == "console" && (line.starts_with("$ ") || is_command);
            let style = if is_command { Style::Bold } else { Style::Plain };
            is_command = is_command && line.ends_with('\\');
            (style, line)
        });
        self.layout.write_verbatim(lines);
    }

    /// Renders a figure as its goal and the command that opens it.
    fn write_figure(&mut self, block: &str) {
        match Figure::from_block(block) {
            Ok(figure) => {
                self.layout.write_styled(Style::Bold, "Try it: ");
                self.layout.write(&figure.goal);
                self.write_code_block("console", &format!("$ {}", figure.command()));
            }
            Err(failure) => self.write_code_block("text", failure.text()),
        }
    }

    /// Renders a link to another page as a command, and an external link as its URL.
    fn write_link(&mut self, link: &str) {
        match (self.command_for_link)(link) {
            Some(command) if self.named_pages.contains(&command) => {}
            Some(command) => {
                self.layout.write(" (");
                self.layout.write_styled(Style::Code, &command);
                self.layout.write(")");
                self.named_pages.push(command);
            }
            None if link.starts_with("http") => {
                self.layout.write(" ");
                self.layout.write_url(link);
            }
            None => {}
        }
    }

    fn handle_html(&mut self, html: &str) {
        if html.contains("<details>") {
            self.collapsed_count += 1;
            if self.part == LessonPart::Open {
                let command = format!("squall learn {} --open {}", self.name, self.collapsed_count);
                self.layout.write_collapsed_section(section_title(html), &command);
            }
            self.is_collapsed = true;
        }
        if html.contains("</details>") {
            self.is_collapsed = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "\
# 7. Cuts

What a *cut* does to `n5`, told in a sentence that is so long that it does not fit into one line.

```console
$ squall test \\
    -w echo
✓ held
```

- One.
- **Two**, see [Echo](../01-echo/lesson.md).

| node | fault |
|---|---|
| **A** | none |

<details><summary>Answer</summary>

Yes, `n5`.

</details>

End.
";

    #[test]
    fn no_lesson_is_wider_than_the_terminal() {
        let mut wide = Vec::new();
        for lesson in crate::course::lessons().chain(crate::course::sessions()) {
            let folded = (1..=lesson.text.matches("<details>").count()).map(LessonPart::Folded);
            for part in folded.chain([LessonPart::Open]) {
                let text = render_markdown(lesson.text, &lesson.label(), part, Painter::none());
                let lines = text.lines().filter(|line| line.chars().count() > 80);
                wide.extend(lines.map(|line| format!("{}: {line}", lesson.name)));
            }
        }
        assert!(wide.is_empty(), "{}", wide.join("\n"));
    }

    #[test]
    fn a_text_is_wrapped_and_what_is_folded_has_a_number() {
        let rendered = render_markdown(TEXT, "7", LessonPart::Open, Painter::none());
        let expected = "\
7. Cuts

What a cut does to `n5`, told in a sentence that is so long that it does not fit
into one line.

    $ squall test \\
        -w echo
    ✓ held

  - One.
  - Two, see Echo (`squall learn echo`).

    node  fault
    ────  ─────
    A     none

  ▸ Answer: squall learn 7 --open 1

End.
";
        assert_eq!(rendered, expected);
        assert_eq!(
            render_markdown(TEXT, "7", LessonPart::Folded(1), Painter::none()),
            "Yes, `n5`.\n"
        );
        assert_eq!(render_markdown(TEXT, "7", LessonPart::Folded(2), Painter::none()), "");
    }
}
