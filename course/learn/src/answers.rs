//! `squall learn LESSON --answers`: reveals a lesson's collapsed sections, one for each key press.

use std::io::{self, IsTerminal};

use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, print_verbatim};

use crate::course::Lesson;
use crate::terminal::{LessonPart, print_prompt, render_markdown, section_title};

/// Prints each section after its question. Without a terminal, it does not wait for the reader.
pub(crate) fn run(lesson: &Lesson, text: &str) -> Result<u8, Failure> {
    let paint = Painter::stdout();
    let render = |text, part| render_markdown(text, &lesson.label(), part, paint);
    let is_interactive = io::stdin().is_terminal() && io::stdout().is_terminal();

    let pieces: Vec<_> = text.split("<details>").collect();
    for (pair, number) in pieces.windows(2).zip(1..) {
        let heading = pair[0].lines().rfind(|line| line.starts_with("## "));
        let question = pair[0].trim_end().rsplit("\n\n").next().filter(|it| it.starts_with("**"));
        for context in heading.into_iter().chain(question) {
            print_verbatim(&(render(context, LessonPart::Open) + "\n"))?;
        }
        print_verbatim(&format!("  ▸ {}\n", paint.bold(section_title(pair[1]))))?;

        let mut reply = String::new();
        if is_interactive {
            print_prompt(&paint.faint("    Press Enter to reveal it, or type s (skip) or q: "))?;
            if io::stdin().read_line(&mut reply)? == 0 || reply.starts_with(['q', 'Q']) {
                break;
            }
        }
        if !reply.starts_with(['s', 'S']) {
            print_verbatim(&format!("\n{}", render(text, LessonPart::Folded(number))))?;
        }
        print_verbatim("\n")?;
    }
    Ok(0)
}
