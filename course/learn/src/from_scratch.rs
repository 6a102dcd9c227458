//! Exercises from scratch, in any language: a specification for each stage, and a run command.

use std::collections::BTreeMap;
use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stdout, quote_path, shell_quote, write_paragraph};
use squall_workbench::shim::servers::{self, GO_RUNNER_VARIABLE, ServerCommand};
use squall_workbench::{RunVerdict, shim};

use crate::cli::StartArgs;
use crate::course::{Lesson, LessonMetadata, lessons, sessions};
use crate::location::{find_course_dir, read_current_lesson, write_current_lesson};
use crate::start::render_spec;
use crate::{new, project, tools, working_dir};

/// The file in which the learner says how to build and run the program.
const COMMANDS_FILE: &str = "squall-run.toml";
/// A lesson's specification.
pub(crate) const SPEC_FILE: &str = "spec.md";
/// The directories that checks write: generated cluster files, and saved runs.
const IGNORED_DIRS: &str = "/checks\n/store\n";
/// The directory of the lessons that build a simulated Raft.
const RAFT_DIRECTORY: &str = "my-simulated-raft";
const RAFT_LESSONS: RangeInclusive<u32> = 22..=25;
/// The hints that refer only to the specification, by the same keys as the lesson's own.
const HINTS_FILE: &str = "spec-hints.toml";

/// The contents of [`COMMANDS_FILE`].
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ExerciseCommands {
    #[serde(default)]
    pub(crate) build: String,
    #[serde(default)]
    pub(crate) run: String,
    /// The further programs of a service, such as `worker`.
    #[serde(default)]
    programs: BTreeMap<String, String>,
}

/// Returns the stages that share a directory with `lesson`, or nothing if it has no specification.
pub(crate) fn exercise_stages(lesson: &Lesson) -> Vec<&'static Lesson> {
    let all = lessons().chain(sessions()).filter(|it| it.file(SPEC_FILE).is_some());
    let stages: Vec<_> = all.filter(|it| dir_name(it) == dir_name(lesson)).collect();
    if stages.iter().any(|it| it.name == lesson.name) { stages } else { Vec::new() }
}

pub(crate) fn dir_name(lesson: &Lesson) -> String {
    match lesson.session {
        Some(_) => lesson.dir_name(),
        None if RAFT_LESSONS.contains(&lesson.number()) => RAFT_DIRECTORY.to_owned(),
        None => format!("my-{}", lesson.topic()),
    }
}

pub(crate) fn is_exercise_dir(dir: &Path) -> bool {
    dir.join(COMMANDS_FILE).is_file()
}

/// Replaces a lesson's hints, which name the starter's code and steps. `spec` is the path of the
/// specification.
pub(crate) fn use_spec_hints(lesson: &Lesson, spec: &str, metadata: &mut LessonMetadata) {
    // The hints of a stage already refer only to its specification.
    if !lesson.is_stage() {
        let text = lesson.file(HINTS_FILE).unwrap_or_default();
        metadata.hints = toml::from_str(text).expect("every spec-hints.toml is tested");
        metadata.star.iter_mut().for_each(|star| star.hints.clear());
    }
    let general = format!("Compare this run with the requirements in {spec}.");
    metadata.hints.entry(RunVerdict::Broken.as_str().to_owned()).or_insert(general);
}

/// Returns the path of a lesson's specification in an exercise from scratch.
pub(crate) fn spec_path(lesson: &Lesson) -> String {
    format!("spec/{}.md", lesson.name)
}

/// `squall learn start --from-scratch`: writes the specifications up to this stage.
pub(crate) fn start(lesson: &Lesson, dir: &Path, args: &StartArgs) -> Result<u8, Failure> {
    let mut stages = exercise_stages(lesson);
    // In a language without a starter, the lesson's text serves as the specification.
    if stages.is_empty() && !args.from_scratch {
        stages.push(Lesson::find(lesson.name)?);
    }
    let Some(position) = stages.iter().position(|it| it.name == lesson.name) else {
        let specified = lessons().filter(|it| it.file(SPEC_FILE).is_some());
        return Err(Failure::usage(format!(
            "--from-scratch is for the sessions of the projects, and for the lessons {}",
            Vec::from_iter(specified.map(Lesson::label)).join(", ")
        )));
    };
    let label = dir.strip_prefix(working_dir()?).unwrap_or(dir).to_string_lossy().into_owned();
    let is_other =
        read_current_lesson(dir).is_some_and(|it| !stages.iter().any(|own| own.name == it.name));
    if is_other || (read_current_lesson(dir).is_some() && !is_exercise_dir(dir)) {
        return Err(Failure::cannot_create(format!(
            "{label} already contains another exercise, so nothing was written; choose a different \
             directory with --dir DIR"
        )));
    }
    let mut created = new::FileSet::default();
    if !is_exercise_dir(dir) {
        let is_go = args.language.as_deref().and_then(new::language_name) == Some("go");
        let go_module =
            is_go.then(|| ("go.mod", format!("module {}\n\ngo 1.22\n", dir_name(lesson))));
        for (name, text) in go_module.into_iter().chain([(".gitignore", IGNORED_DIRS.to_owned())]) {
            if !dir.join(name).exists() {
                created.add(&dir.join(name), &text, false)?;
            }
        }
        // This file marks the directory as an exercise, so it follows the others.
        let commands = commands_template(lesson, args.language.as_deref());
        created.add(&dir.join(COMMANDS_FILE), &commands, false)?;
    }
    for stage in stages[..=position].iter().filter(|it| !dir.join(spec_path(it)).exists()) {
        let spec = stage.file(SPEC_FILE).map_or_else(|| render_spec(stage), str::to_owned);
        created.add(&dir.join(spec_path(stage)), &spec, false)?;
    }
    let deployment = add_container_files(lesson, dir, &mut created)?;
    write_current_lesson(dir, lesson)?;
    created.keep();
    let mut text = String::new();
    let summary = format!(
        "Stage {} of {}: {}. Write a program that meets the specification in {}, and make sure \
         that {COMMANDS_FILE} runs it.",
        position + 1,
        stages.len(),
        lesson.metadata().title,
        Path::new(&label).join(spec_path(lesson)).display(),
    );
    write_paragraph(0, &(summary + &deployment), &mut text);
    text.push('\n');
    if !label.is_empty() {
        text.push_str(&format!("  cd {}\n", shell_quote(&label)));
    }
    print_stdout(&(text + "  squall learn check     test this stage\n")).map(|()| 0)
}

/// Adds the missing files for Docker, if this stage deploys its project. Returns a sentence about
/// them that starts with a space, or an empty string.
fn add_container_files(
    lesson: &Lesson,
    dir: &Path,
    created: &mut new::FileSet,
) -> Result<String, Failure> {
    let Some(session) = lesson.session.filter(|_| !lesson.metadata().probe.is_empty()) else {
        return Ok(String::new());
    };
    let label = lesson.label();
    let Ok(Some(commands)) = ExerciseCommands::read(dir) else {
        return Ok(format!(" Once it does, squall learn start {label} adds the files for Docker."));
    };

    let mut names = Vec::new();
    for (name, text) in project::container_files(session, &commands, dir) {
        if !dir.join(name).exists() {
            created.add(&dir.join(name), &text, false)?;
            names.push(name);
        }
    }
    if names.is_empty() {
        return Ok(String::new());
    }
    Ok(format!(" These new files deploy it with the same commands: {}.", names.join(", ")))
}

/// Returns the directory for `squall learn start`, if the exercise is one from scratch.
pub(crate) fn exercise_dir(lesson: &Lesson, args: &StartArgs) -> Result<Option<PathBuf>, Failure> {
    let (here, stages) = (working_dir()?, exercise_stages(lesson));
    let is_own = |dir: &Path| {
        let current = read_current_lesson(dir).filter(|_| is_exercise_dir(dir));
        current.is_some_and(|it| stages.iter().any(|stage| stage.name == it.name))
    };
    let dir = match &args.dir {
        Some(path) => here.join(path),
        None if is_own(&here) => here,
        None => find_course_dir(&here).join(dir_name(lesson)),
    };
    // A guided lesson has a directory of its own, so only a session continues from elsewhere.
    let continues = is_own(&dir) && (lesson.session.is_some() || dir == working_dir()?);
    Ok((args.from_scratch || continues).then_some(dir))
}

fn commands_template(lesson: &Lesson, language: Option<&str>) -> String {
    let name = if lesson.session.is_some() { "server" } else { "node" };
    let go = if lesson.session.is_some() {
        ("go build -o server .", "./server")
    } else {
        ("", "go run .")
    };
    let examples = [
        ("go", go.0.to_owned(), go.1.to_owned()),
        ("python", String::new(), format!("python3 {name}.py")),
        ("typescript", String::new(), format!("node {name}.ts")),
        ("javascript", String::new(), format!("node {name}.js")),
        ("rust", "cargo build".to_owned(), format!("target/debug/{name}")),
    ];
    let language = language.and_then(new::language_name);
    let chosen = examples.iter().find(|(known, ..)| Some(*known) == language);
    let (build, run) = chosen.map_or(("", ""), |(_, build, run)| (build, run));
    let mut text = format!(
        "# How `squall learn check` builds and starts your program, from this directory.\n\
         build = {build:?}\nrun = {run:?}\n\n# Examples:\n"
    );
    for (language, build, run) in &examples {
        let build =
            if build.is_empty() { String::new() } else { format!(", after build = {build:?}") };
        text.push_str(&format!("#   {language:<11} run = {run:?}{build}\n"));
    }
    if lesson.session.is_some() {
        text.push_str(
            "\n# The commands for any further programs that a specification asks for.\n\
             [programs]\n# worker = \"./server worker\"\n",
        );
    }
    text
}

impl ExerciseCommands {
    /// Reads the commands in `dir` and runs the build, if the exercise is one from scratch.
    /// `exports` is shell code that precedes the build.
    pub(crate) fn prepare(dir: &Path, exports: &str) -> Result<Option<Self>, Failure> {
        let Some(commands) = Self::read(dir)? else { return Ok(None) };
        let _notice = commands.build.contains("go build").then(shim::BuildNotice::start);
        tools::compile(&tools::SHELL, dir, &["sh", "-c", &format!("{exports}{}", commands.build)])?;
        Ok(Some(commands))
    }

    /// Like [`Self::prepare`], without the build.
    pub(crate) fn read(dir: &Path) -> Result<Option<Self>, Failure> {
        if !is_exercise_dir(dir) {
            return Ok(None);
        }
        let bytes = fs::read(dir.join(COMMANDS_FILE))
            .map_err(|error| Failure::no_input(format!("cannot read {COMMANDS_FILE}: {error}")))?;
        let text = String::from_utf8_lossy(&bytes);
        let commands: Self = toml::from_str(&text).map_err(|error: toml::de::Error| {
            let line = error.span().map_or(1, |span| text[..span.start].split('\n').count());
            Failure::data(format!("{COMMANDS_FILE}:{line}: {}", error.message()))
        })?;
        if commands.run.trim().is_empty() {
            return Err(Failure::data(format!(
                "{COMMANDS_FILE}: set run to the command for your program"
            )));
        }
        Ok(Some(commands))
    }

    /// Returns the name and the command of each program of a service.
    pub(crate) fn by_program(&self) -> impl Iterator<Item = (&str, &str)> {
        let others = self.programs.iter().map(|(name, command)| (name.as_str(), command.as_str()));
        [("server", self.run.as_str())].into_iter().chain(others)
    }

    /// Returns shell code that runs the program named `$program`. The guided exercise's unit tests
    /// do not apply to other code.
    pub(crate) fn launcher_script(&self, dir: &Path) -> String {
        let case = |(name, command): (&str, &String)| {
            let on_shims = match inspect(command, dir) {
                ServerCommand::Supported(adapted) if adapted != *command => format!(
                    "[ -z \"${GO_RUNNER_VARIABLE}\" ] || exec sh -c {}; ",
                    shell_quote(&adapted)
                ),
                _ => String::new(),
            };
            format!("  {}) {on_shims}exec sh -c {} ;;\n", shell_quote(name), shell_quote(command))
        };
        let cases: String = self.service_commands().map(case).collect();
        format!(
            "case $program in\n{cases}  test_*) ;;\n  *) echo \"{COMMANDS_FILE} has no $program \
             under [programs]\" >&2 && exit 1 ;;\nesac\n"
        )
    }

    /// Returns the reason why a service cannot run on the shims, if its commands show one.
    pub(crate) fn obstacle_to_shims(&self, dir: &Path) -> Option<String> {
        self.service_commands().find_map(|(_, command)| match inspect(command, dir) {
            ServerCommand::Supported(_) => None,
            ServerCommand::Unsupported(why) => Some(format!("{COMMANDS_FILE} {why}")),
            _ => Some(format!(
                "{COMMANDS_FILE} runs a shell script, instead of Python, Node.js or Go directly"
            )),
        })
    }

    /// Returns the name and the command of each program of a service.
    fn service_commands(&self) -> impl Iterator<Item = (&str, &String)> {
        let others = self.programs.iter().map(|(name, command)| (name.as_str(), command));
        [("server", &self.run)].into_iter().chain(others)
    }

    /// Returns the value of `--bin` for a node, followed by its arguments.
    pub(crate) fn node_command(&self, dir: &Path) -> Result<Vec<String>, Failure> {
        let words = shlex::split(&self.run).unwrap_or_default();
        let is_plain = !self.run.contains(['|', '&', ';', '$', '<', '>', '*'])
            && words.first().is_some_and(|program| !program.contains('='));
        // Each node runs in a directory of its own.
        let absolute = |arg: &String| match dir.join(arg) {
            path if path.exists() => path.to_string_lossy().into_owned(),
            _ => arg.clone(),
        };
        Ok(match &words[..] {
            _ if !is_plain => {
                let script = format!("cd {} && {}", quote_path(dir), self.run);
                vec!["sh".to_owned(), "-c".to_owned(), script]
            }
            [go, run, source, rest @ ..] if go == "go" && run == "run" => {
                if !shim::is_go_source(&dir.join(source)) {
                    return Err(Failure::no_input(format!(
                        "{COMMANDS_FILE}: {source} has no Go source yet"
                    )));
                }
                [source].into_iter().chain(rest).map(absolute).collect()
            }
            [program, rest @ ..] if !program.contains('/') => {
                [program.clone()].into_iter().chain(rest.iter().map(absolute)).collect()
            }
            all => all.iter().map(absolute).collect(),
        })
    }
}

fn inspect(command: &str, dir: &Path) -> ServerCommand {
    servers::inspect_command(command, dir, &std::env::var_os("PATH").unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hints_from_scratch_name_only_what_the_specification_has() {
        for lesson in lessons().chain(sessions()).filter(|it| it.file(SPEC_FILE).is_some()) {
            let stages = exercise_stages(lesson).into_iter();
            let specs: String = stages.filter_map(|it| it.file(SPEC_FILE)).collect();
            let mut metadata = lesson.metadata();
            use_spec_hints(lesson, &spec_path(lesson), &mut metadata);
            assert!(metadata.hints.len() > 3, "{} has too few hints", lesson.name);
            for hint in metadata.hints.values() {
                let words = hint.split(|c: char| !c.is_alphanumeric() && c != '_');
                for word in words {
                    let is_identifier = word.contains('_')
                        || word.chars().any(char::is_lowercase)
                            && word.chars().skip(1).any(char::is_uppercase);
                    assert!(!is_identifier || specs.contains(word), "{}: {word}", lesson.name);
                    // A stage's steps are the same for every learner.
                    let is_guided = word == "starter" || word == "step" && !lesson.is_stage();
                    assert!(!is_guided, "{}: {hint}", lesson.name);
                }
            }
        }
    }
}
