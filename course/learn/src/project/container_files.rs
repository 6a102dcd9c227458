//! The Dockerfile and the Compose file of a project from scratch, which follow its run commands.

use std::path::Path;

use serde_json::json;

use super::COMPOSE_FILE;
use crate::course::Session;
use crate::from_scratch::ExerciseCommands;

/// The language whose starter has the Compose file that all other languages adapt.
const MODEL_LANGUAGE: &str = "python";
/// The start of a line of that file that selects a program, up to the program's name.
const MODEL_COMMAND: &str = "command: [\"python\", \"";
const IGNORED_FILES: &str = "\
.git
.venv
node_modules
target
checks
saved-data
store
!store/*.go
";

/// A base image, and the signs that a project needs it.
struct Toolchain {
    image: &'static str,
    /// The file that lists a project's libraries.
    manifest: &'static str,
    /// The program that its build or run command starts.
    tool: &'static str,
    /// The command that installs the libraries, unless the build does so.
    install: Option<&'static str>,
}

static TOOLCHAINS: [Toolchain; 4] = [
    Toolchain { image: "golang:1", manifest: "go.mod", tool: "go", install: None },
    Toolchain { image: "rust:1", manifest: "Cargo.toml", tool: "cargo", install: None },
    Toolchain {
        image: "python:3.15-slim",
        manifest: "requirements.txt",
        tool: "python3",
        install: Some("pip install --no-cache-dir -r requirements.txt"),
    },
    Toolchain {
        image: "node:26-slim",
        manifest: "package.json",
        tool: "node",
        install: Some("npm install --no-audit --no-fund"),
    },
];

/// Returns the name and the text of each file that deploys the project in `dir`. There is a Compose
/// file only if the session supplies one.
pub(crate) fn container_files(
    session: Session,
    commands: &ExerciseCommands,
    dir: &Path,
) -> Vec<(&'static str, String)> {
    let mut files = vec![
        ("Dockerfile", render_dockerfile(commands, dir)),
        (".dockerignore", IGNORED_FILES.into()),
    ];

    let starter = session.added_files(MODEL_LANGUAGE);
    if let Some(model) = starter.get(COMPOSE_FILE) {
        files.push((COMPOSE_FILE, model.lines().map(|line| adapt_line(line, commands)).collect()));

        let mounted = starter.iter().filter(|(name, _)| model.contains(&format!("\"./{name}:")));
        files.extend(mounted.map(|(name, text)| (*name, (*text).to_owned())));
    }
    files
}

/// Returns whether learners get a Compose file in this session, instead of writing it.
pub(super) fn supplies_compose_file(session: Session) -> bool {
    session.added_files(MODEL_LANGUAGE).contains_key(COMPOSE_FILE)
}

fn render_dockerfile(commands: &ExerciseCommands, dir: &Path) -> String {
    let uses =
        |tool: &str| [&commands.build, &commands.run].iter().any(|line| first_word(line) == tool);
    let by_command = TOOLCHAINS.iter().find(|toolchain| uses(toolchain.tool));
    let has_manifest = |toolchain: &&Toolchain| dir.join(toolchain.manifest).is_file();
    let toolchain = by_command.or_else(|| TOOLCHAINS.iter().find(has_manifest));

    let mut text =
        "# Keep the commands in this file equal to those in squall-run.toml.\n".to_owned();
    match toolchain {
        Some(Toolchain { image, .. }) => text.push_str(&format!("FROM {image}\n")),
        None => {
            text.push_str("# Choose an image that has your language.\nFROM debian:stable-slim\n");
        }
    }
    text.push_str("WORKDIR /app\nCOPY . .\n");

    if let Some(install) = toolchain.filter(has_manifest).and_then(|toolchain| toolchain.install) {
        text.push_str(&format!("RUN {install}\n"));
    }
    if !commands.build.trim().is_empty() {
        text.push_str(&format!("RUN {}\n", exec_form(&commands.build)));
    }
    text.push_str(&format!(
        "# Inside a container, a server must listen on all addresses to be reachable.\n\
         ENV HOST=0.0.0.0 DATA_DIR=/data\nCMD {}\n",
        exec_form(&commands.run)
    ));
    text
}

/// Returns a line of the model Compose file, with the learner's command in place of Python's.
fn adapt_line(line: &str, commands: &ExerciseCommands) -> String {
    let Some((indent, rest)) = line.split_once(MODEL_COMMAND) else { return format!("{line}\n") };
    let program = rest.split('.').next().unwrap_or_default();

    // A learner usually writes a further program only after this file exists.
    let own = commands.by_program().find(|(name, _)| *name == program);
    let command =
        own.map_or_else(|| format!("{} {program}", commands.run), |(_, line)| line.into());

    // Compose would interpolate a single dollar sign.
    format!(
        "{indent}# Keep this equal to the command for {program} in squall-run.toml.\n\
         {indent}command: {}\n",
        exec_form(&command).replace('$', "$$")
    )
}

/// Returns a shell command as a JSON list of arguments, which needs a shell only if it uses one.
fn exec_form(command: &str) -> String {
    let is_plain = command.chars().all(|c| c.is_alphanumeric() || " ./_-".contains(c));
    let words: Vec<_> =
        if is_plain { command.split_whitespace().collect() } else { vec!["sh", "-c", command] };
    let quoted: Vec<_> = words.iter().map(|word| json!(word).to_string()).collect();
    format!("[{}]", quoted.join(", "))
}

fn first_word(command: &str) -> &str {
    command.split_whitespace().next().unwrap_or_default()
}
