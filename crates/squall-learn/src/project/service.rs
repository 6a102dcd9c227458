//! The learner's service: builds it, and tests it with `squall test --cluster`.

use std::path::{Path, PathBuf};
use std::{env, fs};

use squall_commands::test::DecidingRun;
use squall_servers::Backend;
use squall_terminal::exit::{ENVIRONMENT, Failure};
use squall_terminal::out::{print_stderr, shell_quote};
use squall_terminal::stop;
use squall_workbench::RunVerdict;

use super::{Language, exceptions};
use crate::check::parse_test_args;
use crate::course::{ClusterRun, Lesson, Session};
use crate::from_scratch::ExerciseCommands;
use crate::location::LessonLocation;
use crate::status_line::StatusTicker;
use crate::tools::{self, NPM, VENV_PYTHON};

/// The directory for the generated cluster files, which learners can also run themselves.
const CHECKS_DIR: &str = "checks";
/// The name of a session's usual cluster file.
const CLUSTER_FILE: &str = "cluster.toml";
/// The script beside the cluster files that starts squall, or a program in the project's directory.
const LAUNCHER_FILE: &str = "run.sh";
const GENERATED_HEADER: &str = "# Written by squall learn, which replaces this file each time.";

/// Describes the first exception that a server logged in the latest run, if there was one.
pub(crate) fn latest_exception() -> Option<String> {
    exceptions::find_first_exception(Path::new("store/latest/node-logs"))
}

/// A service that is ready to start. Its directory is the current one.
pub(crate) struct Service {
    lesson: &'static Lesson,
    session: Session,
    /// The main source file.
    pub(crate) main_file: PathBuf,
    /// The shell code that starts the program named `$program`.
    command: String,
    can_lose_power: bool,
    options: RunOverrides,
}

/// The user's changes to the runs of a session.
#[derive(Clone, Debug, Default)]
pub(crate) struct RunOverrides {
    pub(crate) seed: Option<u64>,
    pub(crate) network: Option<String>,
}

impl Service {
    /// Changes to the project's directory, installs its libraries, and compiles it if necessary.
    pub(crate) fn prepare(place: &LessonLocation, options: &RunOverrides) -> Result<Self, Failure> {
        let (LessonLocation { lesson, dir, .. }, label) = (place, place.lesson.label());
        let missing = || {
            Failure::no_input(format!(
                "no server.py or server.ts in {}: create one with squall learn start {label}",
                dir.display()
            ))
        };
        let session = lesson.session.ok_or_else(missing)?;
        let (main_file, command) = match (ExerciseCommands::prepare(dir)?, Language::detect(dir)) {
            (Some(commands), _) => ("from scratch".into(), commands.launcher_script()),
            (None, Some(language)) => {
                (Path::new("server").with_extension(language.extension()), build(dir, language)?)
            }
            (None, None) => return Err(missing()),
        };
        env::set_current_dir(dir)?;
        let namespaces = Backend::Namespaces;
        let can_lose_power = options.network.as_deref() != Some("proxies")
            && namespaces.check().is_ok()
            && namespaces.check_supports_power_loss().is_ok();
        Ok(Self { lesson, session, main_file, command, can_lose_power, options: options.clone() })
    }

    /// Returns the flags of a run, with the user's changes.
    fn flags_for_run(&self, run: &ClusterRun) -> String {
        let mut words: Vec<_> = run.flags.split_whitespace().map(str::to_owned).collect();
        if let Some(seed) = self.options.seed
            && let Some(flag) = words.iter().position(|arg| arg == "--seed")
        {
            words[flag + 1] = seed.to_string();
        }
        words.extend(self.options.network.iter().map(|kind| format!("--network={kind}")));
        words.join(" ")
    }

    /// Writes the script that starts the service's programs, and returns its absolute path.
    pub(crate) fn write_launcher(&self) -> Result<PathBuf, Failure> {
        let text = format!(
            "{GENERATED_HEADER}\nprogram=$1 && shift\n[ \"$program\" != squall ] || exec \
             {} \"$@\"\ncd .. || exit\n{}",
            shell_quote(&env::current_exe()?.to_string_lossy()),
            self.command
        );
        let path = Path::new(CHECKS_DIR).join(LAUNCHER_FILE);
        fs::create_dir_all(CHECKS_DIR).and_then(|()| fs::write(&path, text)).map_err(|error| {
            Failure::input_output(format!("cannot write {}: {error}", path.display()))
        })?;
        Ok(std::path::absolute(path)?)
    }

    /// Returns the first of a star's runs that does not hold, or else the last one. The inner error
    /// is the reason why the servers did not start.
    pub(crate) fn evaluate_star(
        &self,
        (star, runs): (usize, &[ClusterRun]),
        ticker: &StatusTicker,
    ) -> Result<Result<DecidingRun, String>, Failure> {
        for (index, run) in runs.iter().enumerate() {
            ticker.begin_run(index, runs.len());
            let mut faults = run.faults.clone();
            if !self.can_lose_power && faults.contains("\"power\"") {
                faults = faults.replace("\"power\"", "\"kill\"");
                print_stderr(
                    "\nsquall cannot simulate a power loss here, so it only kills the servers, \
                        and a \
                     missing fsync goes unnoticed; see squall doctor",
                );
            }
            let name = format!("star{}-run{}", star + 1, index + 1);
            let file = self.write_cluster_file(
                &name,
                run.cluster.as_deref(),
                &format_faults_key(&faults),
            )?;
            let mut decisive = match DecidingRun::find(
                &parse_test_args(&["--cluster", &file], &self.flags_for_run(run))?,
                None,
            ) {
                Err(failure) if failure.code() == ENVIRONMENT => {
                    // The line of the generated file would look like the place of the error.
                    let text =
                        failure.text().strip_prefix(&file).and_then(|it| it.split_once(": "));
                    return Ok(Err(text.map_or(failure.text(), |(_, why)| why).to_owned()));
                }
                result => result?,
            };
            // A server that has exited also misses `init`, which only lessons' nodes know about.
            decisive.judged.findings.retain(|(finding, _)| finding.code != "SQ03");
            if decisive.judged.word != RunVerdict::Held
                || index + 1 == runs.len()
                || stop::is_requested()
            {
                return Ok(Ok(decisive));
            }
        }
        Err(Failure::data(format!("star {} of {} has no runs", star + 1, self.lesson.name)))
    }

    /// Writes a cluster file for the service, from `settings` and one of the session's files.
    /// Returns its path.
    pub(super) fn write_cluster_file(
        &self,
        name: &str,
        template: Option<&str>,
        settings: &str,
    ) -> Result<String, Failure> {
        let (template, label) = (template.unwrap_or(CLUSTER_FILE), self.lesson.label());
        let missing = || Failure::data(format!("session {label} has no {template}"));
        let mut text = format!("{GENERATED_HEADER}\n{settings}");
        let mut rest = self.session.file(template).ok_or_else(missing)?;
        while let Some((before, after)) = rest.split_once("<<")
            && let Some((program, after)) = after.split_once(">>")
        {
            text.push_str(&format!("{before}sh {LAUNCHER_FILE} {program}"));
            rest = after;
        }
        self.write_launcher()?;
        let path = format!("{CHECKS_DIR}/{label}-{name}.toml");
        fs::write(&path, text + rest)
            .map_err(|error| Failure::input_output(format!("cannot write {path}: {error}")))?;
        Ok(path)
    }
}

/// Returns the `faults` key of a cluster file, unless there are none.
fn format_faults_key(faults: &str) -> String {
    let lines: String = faults.trim().lines().map(|it| format!("  {}\n", it.trim())).collect();
    if lines.is_empty() { lines } else { format!("faults = [\n{lines}]\n") }
}

/// Installs a service's libraries and compiles it. Returns the shell code that starts `$program`.
fn build(dir: &Path, language: Language) -> Result<String, Failure> {
    let command = match language {
        Language::Python => {
            tools::install_requirements(dir)?;
            format!("{VENV_PYTHON} -u \"$program\".py")
        }
        Language::TypeScript => {
            tools::install_packages(dir)?;
            // Compiling first, as the Dockerfile does, works with any version of Node.
            tools::compile(&NPM, dir, &["npm", "run", "--silent", "build"])?;
            "node --enable-source-maps build/\"$program\".js".to_owned()
        }
    };
    Ok(format!("exec {command} \"$@\"\n"))
}
