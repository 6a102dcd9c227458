//! Recognizes a service whose own code runs on one thread, and therefore needs no locks.
//!
//! The answer only saves time, so every doubt counts as a thread.

use std::fs;
use std::path::{Path, PathBuf};

use crate::from_scratch::ExerciseCommands;

/// The directories with libraries and generated files.
const FOREIGN_DIRS: [&str; 6] = ["__pycache__", "build", "checks", "data", "node_modules", "venv"];
/// A project with more files and directories than this is not examined.
const ENTRIES_MAX: usize = 1_000;
/// The programs that run Python or JavaScript without adding threads or processes.
const INTERPRETERS: [&str; 3] = ["node", "python", "python3"];
/// The lowercase signs that a source file starts a thread or a process.
const THREAD_WORDS: [&str; 5] = ["thread", "executor", "child_process", "cluster\"", "fork"];
/// The Python modules that call a program's code on another thread only if it has one of
/// [`THREAD_WORDS`]. FastAPI and Flask do so by default.
const PYTHON_MODULES: &str = "__future__ abc aiohttp asyncio base64 bisect collections contextlib \
    copy dataclasses datetime enum functools hashlib heapq http io itertools json logging math \
    operator os pathlib random re runpy secrets select selectors socket string struct sys time \
    traceback typing urllib uuid zlib";
/// The terminal client in the chat's starter, which reads the keyboard on a thread.
const CHAT_CLIENT: &str = "client.py";

/// Returns whether the project in this directory is known to have one thread.
pub(super) fn has_one_thread(project: &Path) -> bool {
    let commands = ExerciseCommands::read(project).ok().flatten();
    let is_interpreted = match &commands {
        Some(commands) => commands.by_program().all(|(_, command)| runs_script(command)),
        None => ["server.py", "server.ts"].iter().any(|name| project.join(name).is_file()),
    };
    let Some(sources) = list_sources(project).filter(|_| is_interpreted) else { return false };

    let is_own = |module: &str| {
        project.join(module).join("__init__.py").is_file()
            || sources.iter().any(|path| path.ends_with(format!("{module}.py")))
    };
    let is_harmless = |path: &PathBuf| {
        if commands.is_none() && path.ends_with(CHAT_CLIENT) {
            return true;
        }
        let Ok(text) = fs::read_to_string(path) else { return false };
        let is_python = path.extension().is_some_and(|extension| extension == "py");
        !mentions_threads(&text) && (!is_python || imports_only_known_modules(&text, is_own))
    };
    !sources.is_empty() && sources.iter().all(is_harmless)
}

/// Returns whether a command passes a script of the project directly to an interpreter.
fn runs_script(command: &str) -> bool {
    let words = shlex::split(command).unwrap_or_default();
    let Some((program, args)) = words.split_first() else { return false };
    let is_interpreter = INTERPRETERS.iter().any(|name| Path::new(program).ends_with(name));
    let script = args.iter().find(|arg| !arg.starts_with('-'));
    is_interpreter && script.is_some_and(|path| is_source(Path::new(path)) && !path.contains('/'))
}

fn is_source(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    ["py", "js", "cjs", "mjs", "ts", "mts"].iter().any(|known| extension == *known)
}

fn list_sources(project: &Path) -> Option<Vec<PathBuf>> {
    let mut sources = Vec::new();
    let mut dirs = vec![project.to_owned()];
    let mut count = 0;
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(dir).ok()? {
            count += 1;
            let path = entry.ok().filter(|_| count <= ENTRIES_MAX)?.path();
            let name = path.file_name()?.to_str()?;

            // The run directory has the same name as a likely package.
            let has_runs = name == "store" && !path.join("__init__.py").exists();
            if is_source(&path) {
                sources.push(path);
            } else if path.is_dir()
                && !(name.starts_with('.') || has_runs || FOREIGN_DIRS.contains(&name))
            {
                dirs.push(path);
            }
        }
    }
    Some(sources)
}

fn mentions_threads(source: &str) -> bool {
    let source = source.to_lowercase().replace('\'', "\"");
    THREAD_WORDS.iter().any(|word| source.contains(word))
}

fn imports_only_known_modules(source: &str, is_own: impl Fn(&str) -> bool) -> bool {
    let is_known = |path: &str| {
        // A relative import has an empty first part.
        let module = path.trim().split(['.', ' ']).next().unwrap_or_default();
        module.is_empty() || PYTHON_MODULES.split(' ').any(|name| name == module) || is_own(module)
    };
    source.lines().all(|line| match line.trim().split_once(' ') {
        Some(("import", modules)) => modules.split(',').all(is_known),
        Some(("from", rest)) if rest.contains(" import ") => is_known(rest),
        _ => true,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_script_without_threads_has_one_thread() {
        for (run, file, source, expected) in [
            ("python3 -u s.py", "s.py", "import json, os\nfrom aiohttp import web", true),
            ("node s.ts", "s.ts", "import http from 'node:http';", true),
            ("python3 s.py", "s.py", "from http.server import ThreadingHTTPServer", false),
            ("python3 s.py", "s.py", "import asyncio\nasyncio.to_thread(save)", false),
            ("python3 s.py", "s.py", "import json, fastapi", false),
            ("python3 -m gunicorn s:app", "s.py", "import json", false),
            ("node s.js", "s.js", "require('node:cluster')", false),
            ("./server", "tool.py", "import json", false),
        ] {
            let project = tempfile::tempdir().unwrap();
            fs::write(project.path().join("squall-run.toml"), format!("run = {run:?}")).unwrap();
            fs::write(project.path().join(file), source).unwrap();
            assert_eq!(has_one_thread(project.path()), expected, "{run}: {source}");
        }
    }
}
