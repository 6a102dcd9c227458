//! `squall learn start`: the beginning of a lesson's program, in a folder of its own.

use std::path::Path;

use super::course::{Lesson, Program, lessons};
use super::here;
use super::place::home_of;
use crate::cli::{StartArgs, unknown};
use crate::exit::Failure;
use crate::new;
use crate::out::{paragraph, say, shell_word};
use crate::test::node_without_typescript;

/// Writes the folder, and says how to go on.
pub(super) fn run(args: &StartArgs) -> Result<u8, Failure> {
    let lesson = Lesson::find(&args.lesson)?;
    let number = lesson.number();
    let home = home_of(&here()?);
    if lesson.programs.is_empty() {
        return Err(Failure::usage(format!(
            "lesson {number} needs no program: read it with squall learn {number}, and answer its \
             questions with squall learn check {number}"
        )));
    }
    let program = match &args.language {
        Some(language) => in_language(lesson, language)?,
        None => usual(lesson, &home),
    };
    let folder = args.dir.clone().unwrap_or_else(|| home.join(lesson.name));
    let mut files = new::library(program.language)?;
    files.push((new::main_file(program.language)?, program.starter.to_owned()));
    files.push(("README.md", readme(lesson)));
    let names = new::create(&folder, &files, program.language)?;
    let here = here()?;
    let shown = folder.strip_prefix(&here).unwrap_or(&folder).to_string_lossy().into_owned();
    let shown = shell_word(&shown).into_owned();
    let mut text = String::new();
    paragraph(0, &format!("Created {names} in {shown}."), &mut text);
    text.push_str(&format!(
        "\n  cd {shown}\n  squall learn check     judge it as it is\n  \
         squall learn watch     judge it each time you save\n"
    ));
    if program.language == "typescript"
        && let Some(version) = node_without_typescript()
    {
        let old = format!("Node {version} cannot run TypeScript, as 22.18 and newer do.");
        text.push_str(&format!(
            "\n{old}\nFirst run npm install in that folder: it gets a compiler.\n"
        ));
    }
    if args.language.is_none() {
        let others: Vec<_> = lesson.programs.iter().map(|it| it.language).collect();
        let others: Vec<_> = others.into_iter().filter(|it| *it != program.language).collect();
        let or = format!("This is {}; --lang also takes {}.", program.language, others.join(", "));
        text.push_str(&format!("\n{or}\n"));
    }
    say(&text).map(|()| 0)
}

/// The program of a lesson in a language that somebody names.
pub(super) fn in_language(
    lesson: &'static Lesson,
    name: &str,
) -> Result<&'static Program, Failure> {
    let full = new::language_name(name).unwrap_or(name);
    lesson.program(full).ok_or_else(|| {
        let known: Vec<_> = lesson.programs.iter().map(|program| program.language).collect();
        Failure::usage(unknown("language of this lesson", name, &known))
    })
}

/// The language of the lesson that was begun before this one, or the first one.
fn usual(lesson: &'static Lesson, home: &Path) -> &'static Program {
    let before = lessons().take_while(|it| it.name != lesson.name).collect::<Vec<_>>();
    let begun = before.into_iter().rev().find_map(|it| new::language_in(&home.join(it.name)));
    begun.and_then(|language| lesson.program(language)).unwrap_or(&lesson.programs[0])
}

/// The task of a lesson: what its text says from *Build it* on, up to the next part.
fn readme(lesson: &Lesson) -> String {
    let number = lesson.number();
    let title = lesson.text.lines().next().unwrap_or_default();
    let task = lesson.text.split("\n## Build it\n").nth(1).unwrap_or_default();
    let task = task.split("\n## ").next().unwrap_or_default().trim();
    format!(
        "{title}\n\n`squall learn {number}` shows the whole lesson. `squall learn check` judges \
         the program in this folder, and `squall learn watch` does so each time you save.\n\n\
         {task}\n"
    )
}
