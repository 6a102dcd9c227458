//! Runs scripts whose `#!` line is missing, or names an interpreter of another machine.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;

use super::create_file;
use crate::tools::is_in_path;

/// Returns `script`, or a hidden copy beside it if its interpreter must be replaced. The original
/// is left unchanged, since the learner may still use it on the other machine.
pub(super) fn runnable_script(script: &Path) -> Result<PathBuf, Failure> {
    let text = fs::read_to_string(script).unwrap_or_default();

    // A byte order mark hides the `#!` line. Editors that write one also end lines with CRLF.
    let unmarked = text.strip_prefix('\u{feff}').filter(|rest| rest.starts_with("#!"));
    let unmarked = unmarked.map(|rest| rest.replace("\r\n", "\n"));
    let has_mark = unmarked.is_some();
    let replaced = replace_missing_interpreter(script, unmarked.as_deref().unwrap_or(&text));
    let Some(repaired) = replaced.or(unmarked) else { return Ok(script.to_owned()) };

    let name = script.file_name().unwrap_or_default().to_string_lossy();
    let copy = script.with_file_name(format!(".local-{name}"));
    fs::remove_file(&copy).ok();
    create_file(&copy, &repaired, true)?;
    // `squall learn watch` would take a newer file for an edit.
    File::options().write(true).open(&copy)?.set_modified(script.metadata()?.modified()?)?;

    let line = repaired.lines().next().unwrap_or_default();
    let (problem, remedy) = if has_mark {
        (format!("{name} starts with a byte order mark"), "save it as UTF-8 without BOM".to_owned())
    } else if text.starts_with("#!") {
        let problem = format!("The interpreter of {name} is not installed");
        (problem, format!("change its first line to: {line}"))
    } else {
        (format!("{name} has no #! line"), format!("add this first line: {line}"))
    };
    print_stderr(&format!(
        "{problem}, so this check runs a copy, .local-{name}.\nTo run {name} itself, {remedy}\n"
    ));
    Ok(copy)
}

/// Returns the text of a script with a new `#!` line, if it has none, or if its interpreter is
/// missing and `PATH` has a substitute.
pub(crate) fn replace_missing_interpreter(script: &Path, text: &str) -> Option<String> {
    // The site runs a program without the line, so its download must run too.
    if !text.is_empty() && !text.trim_start_matches('\u{feff}').starts_with("#!") {
        let interpreter = match script.file_name()?.to_str()? {
            "node.py" => "python3",
            "node.ts" | "node.js" => "node",
            _ => return None,
        };
        let code = text.trim_start_matches('\u{feff}');
        return Some(format!("#!/usr/bin/env {interpreter}\n{code}"));
    }

    let (line, code) = text.strip_prefix("#!")?.split_once('\n')?;
    let mut words = line.split_whitespace();
    let mut interpreter = words.next()?;
    let mut is_installed = interpreter.starts_with('/') && Path::new(interpreter).is_file();
    if interpreter.ends_with("/env") {
        interpreter = words.find(|word| !word.starts_with('-') && !word.contains('='))?;
        is_installed &= is_in_path(interpreter);
    }
    if is_installed {
        return None;
    }

    let name = interpreter.rsplit(['/', '\\']).next()?.trim_end_matches(".exe");
    let family = name.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.');
    let substitute = match (family, script.extension().and_then(|it| it.to_str())) {
        ("uv", _) if is_in_path("uv") => "uv",
        ("python", _) | (_, Some("py")) => "python3",
        _ if is_in_path(family) => family,
        (_, Some("js" | "cjs" | "mjs" | "ts")) => "node",
        _ => return None,
    };
    if !is_in_path(substitute) {
        return None;
    }

    // Flags such as Python's -u matter, but a different program would reject them.
    let flags = words.collect::<Vec<_>>().join(" ");
    Some(if flags.is_empty() || !substitute.starts_with(family) {
        format!("#!/usr/bin/env {substitute}\n{code}")
    } else {
        format!("#!/usr/bin/env -S {substitute} {flags}\n{code}")
    })
}
