//! Renders a block of code with syntax coloring.

use maud::{Html, html};
use synoptic::{TokOpt, from_extension};

const TAB_WIDTH: usize = 4;

/// Each language of a code fence, and its file extension.
const EXTENSIONS: &[(&str, &str)] = &[
    ("python", "py"),
    ("typescript", "ts"),
    ("javascript", "js"),
    ("go", "go"),
    ("rust", "rs"),
    ("json", "json"),
    ("toml", "toml"),
    ("yaml", "yaml"),
];

pub(super) fn render_block(language: &str, code: &str) -> Html {
    let lines: Vec<String> = code.lines().map(str::to_owned).collect();
    let extension = EXTENSIONS.iter().find(|(name, _)| *name == language).map(|(_, it)| *it);
    let mut highlighter = extension.and_then(|it| from_extension(it, TAB_WIDTH));
    highlighter.iter_mut().for_each(|highlighter| highlighter.run(&lines));
    let tokens = |index: usize, line: &String| match &highlighter {
        Some(highlighter) => highlighter.line(index, line),
        None if language == "sh" => shell_tokens(line),
        None => vec![TokOpt::None(line.clone())],
    };
    html! {
        div.code data-language=[Some(language).filter(|it| !it.is_empty())] {
            pre tabindex="0" role="group" aria-label="Code" { code {
                @for (index, line) in lines.iter().enumerate() {
                    @for token in tokens(index, line) {
                        @match token {
                            TokOpt::Some(text, kind) => span class={ "token-" (kind) } { (text) },
                            TokOpt::None(text) => (text),
                        }
                    }
                    "\n"
                }
            } }
        }
    }
}

/// The course's commands have no keywords, so only their comments are colored.
fn shell_tokens(line: &str) -> Vec<TokOpt> {
    let start = if line.starts_with('#') { Some(0) } else { line.find("  # ") };
    let (command, comment) = line.split_at(start.unwrap_or(line.len()));
    let comment = start.map(|_| TokOpt::Some(comment.to_owned(), "comment".to_owned()));
    [TokOpt::None(command.to_owned())].into_iter().chain(comment).collect()
}
