//! The learner's service: builds it, and tests it with `squall test --cluster`.

use std::path::{Path, PathBuf};
use std::{env, fs};

use squall_commands::hunt::{Search, search_for_violation};
use squall_commands::test::DecidingRun;
use squall_terminal::exit::{Cause, ENVIRONMENT, Failure};
use squall_terminal::out::quote_path;
use squall_terminal::stop;
use squall_workbench::RunVerdict;
use squall_workbench::shim::servers::{GO_RUNNER_VARIABLE, LAUNCHER_WORDS};
use squall_world::ClockKind;

use super::engine::{Engine, EngineChoice};
use super::{Language, hooks};
use crate::check::{SkippedTests, StartFailure, parse_test_args};
use crate::course::{ClusterRun, Lesson, Session};
use crate::from_scratch::ExerciseCommands;
use crate::location::LessonLocation;
use crate::platform;
use crate::progress::STARS_TO_PASS;
use crate::rules::{TestedProgram, invariants_flag, invariants_name};
use crate::status_line::StatusTicker;
use crate::tools::{self, NPM, VENV_PYTHON};

/// The directory for the generated cluster files, which learners can also run themselves.
const CHECKS_DIR: &str = "checks";
/// The name of a session's usual cluster file.
const CLUSTER_FILE: &str = "cluster.toml";
/// The script beside the cluster files that starts squall, or a program in the project's directory.
const LAUNCHER_FILE: &str = "run.sh";
/// The script that wraps the launcher where only the hooks can simulate a power loss.
const POWER_LAUNCHER_FILE: &str = "run-with-power-loss.sh";
const GENERATED_HEADER: &str = "# Written by squall learn, which replaces this file each time.";

/// A service that is ready to start. Its directory is the current one.
pub(crate) struct Service {
    lesson: &'static Lesson,
    session: Session,
    /// The main source file.
    pub(crate) main_file: PathBuf,
    /// The shell code that starts the program named `$program`.
    command: String,
    engine: EngineChoice,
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
                "no server.py, server.ts or server.go in {}: create one with squall learn \
                 start {label}",
                dir.display()
            ))
        };
        let session = lesson.session.ok_or_else(missing)?;

        let needs_hooks = options.network.is_some()
            || lesson.metadata().real_time && !platform::has_volatile_disks();
        let exports = if needs_hooks { hooks::go_exports(dir) } else { String::new() };
        let commands = ExerciseCommands::prepare(dir, &exports)?;
        let obstacle = commands.as_ref().and_then(|commands| commands.obstacle_to_shims(dir));
        let (main_file, command) = match (commands, Language::detect(dir)) {
            (Some(commands), _) => {
                ("from scratch".into(), exports + &commands.launcher_script(dir))
            }
            (None, Some(language)) => {
                let main_file = Path::new("server").with_extension(language.extension());
                (main_file, build(dir, language, &exports)?)
            }
            (None, None) => return Err(missing()),
        };
        env::set_current_dir(dir)?;
        let engine = match (&options.network, obstacle) {
            (Some(kind), _) => {
                EngineChoice::new(Engine::RealTime, format!("--network {kind} runs in real time"))
            }
            (None, Some(why)) => EngineChoice::new(Engine::Shims.fallback(), why),
            (None, None) => EngineChoice::new(Engine::Shims, String::new()),
        };
        Ok(Self { lesson, session, main_file, command, engine, options: options.clone() })
    }

    /// Returns the reason why the runs and searches use real time, if they do.
    fn real_time_reason(&self) -> Option<String> {
        let by_design = || "this lesson runs in real time".to_owned();
        self.engine.real_time_reason().or_else(|| self.lesson.metadata().real_time.then(by_design))
    }

    /// Returns the value of `--engine` for the runs and searches, unless they use real time.
    fn engine_flag(&self) -> Option<&'static str> {
        self.engine.current().flag().filter(|_| !self.lesson.metadata().real_time)
    }

    fn can_lose_power_in_real_time(&self) -> bool {
        self.options.network.as_deref() != Some("proxies") && platform::has_volatile_disks()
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

    /// Prepares the service for its rules, which are simulated whenever that is possible.
    pub(crate) fn for_rules(&self) -> Result<TestedProgram, Failure> {
        Ok(TestedProgram::Service(self.write_launcher()?, self.engine.current()))
    }

    /// Writes the script that starts the service's programs, and returns its absolute path.
    pub(crate) fn write_launcher(&self) -> Result<PathBuf, Failure> {
        let text = format!(
            "{GENERATED_HEADER}\nprogram=$1 && shift\n[ \"$program\" != squall ] || exec \
             {} \"$@\"\ncd .. || exit\n{}",
            quote_path(&env::current_exe()?),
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
        skipped: &mut SkippedTests,
        ticker: &StatusTicker,
    ) -> Result<Result<DecidingRun, StartFailure>, Failure> {
        for (index, run) in runs.iter().enumerate() {
            ticker.begin_run(index, runs.len());
            let name = format!("star{}-run{}", star + 1, index + 1);
            // As in a lesson, the first run shows the effect of a mistake on the clients.
            let invariants =
                if index > 0 { invariants_flag(self.lesson, star + 1) } else { String::new() };
            let mut decisive = match self.simulate(run, &name, &invariants)? {
                Some(decisive) => decisive,
                None => match self.run_in_real_time(run, &name, skipped)? {
                    Ok(decisive) => decisive,
                    not_started => return Ok(not_started),
                },
            };
            // Invariants start with the second star, and only a simulation checks them.
            if star > 0 && !invariants.is_empty() && decisive.plan.clock == ClockKind::Wall {
                skipped.invariants = self.real_time_reason();
            }
            skipped.layer_reason =
                skipped.layer_reason.take().or_else(|| self.engine.take_layer_reason());
            hide_irrelevant_findings(&mut decisive);
            if decisive.judged.verdict != RunVerdict::Held
                || index + 1 == runs.len()
                || stop::is_requested()
            {
                return Ok(Ok(decisive));
            }
        }
        Err(Failure::data(format!("star {} of {} has no runs", star + 1, self.lesson.name)))
    }

    /// Performs a run in virtual time, unless the servers need real time.
    fn simulate(
        &self,
        run: &ClusterRun,
        name: &str,
        more_flags: &str,
    ) -> Result<Option<DecidingRun>, Failure> {
        let invariants = invariants_name(self.lesson, STARS_TO_PASS.into());
        let invariants = invariants.filter(|_| more_flags.is_empty());
        while let Some(engine) = self.engine_flag() {
            let faults = format_faults_key(&run.faults);
            let file = self.write_cluster_file(name, run.cluster.as_deref(), &faults)?;
            let flags = format!("{} {more_flags}", self.flags_for_run(run));
            let words = ["--cluster", &file, "--clock", "virtual", "--engine", engine];
            let args = parse_test_args(&words, &flags)?;
            match DecidingRun::diagnose_in_simulation(&args, invariants.as_deref())? {
                Ok(decisive) => return Ok(Some(decisive)),
                Err(why) => self.engine.fall_back(why),
            }
        }
        Ok(None)
    }

    /// The inner error is the reason why the servers did not start.
    fn run_in_real_time(
        &self,
        run: &ClusterRun,
        name: &str,
        skipped: &mut SkippedTests,
    ) -> Result<Result<DecidingRun, StartFailure>, Failure> {
        let (faults, template) = (format_faults_key(&run.faults), run.cluster.as_deref());
        if !faults.contains("\"power\"") || self.can_lose_power_in_real_time() {
            return self.test_cluster(&self.write_cluster_file(name, template, &faults)?, run);
        }

        let kills = faults.replace("\"power\"", "\"kill\"");
        let file = self.write_cluster_file_for(POWER_LAUNCHER_FILE, name, template, &kills)?;
        let script = format!("{GENERATED_HEADER}\n{}", hooks::power_loss_script(LAUNCHER_FILE)?);
        let checks = Path::new(CHECKS_DIR);
        fs::write(checks.join(POWER_LAUNCHER_FILE), script)?;

        // The learner may have run the cluster file directly since the last check.
        hooks::take_power_loss_gap(checks);
        let mut result = self.test_cluster(&file, run)?;
        if let Some(gap) = hooks::take_power_loss_gap(checks) {
            skipped.power_loss = Some(gap);
        }

        // Hints depend on the faults that took effect, and each of these kills was a power loss.
        if let Ok(decisive) = &mut result
            && let Some(count) = decisive.judged.faults.get("kill").copied()
        {
            decisive.judged.faults.insert("power".to_owned(), count);
            if !faults.contains("\"kill\"") {
                decisive.judged.faults.remove("kill");
            }
        }
        Ok(result)
    }

    /// Performs a run in real time. The inner error is the reason why the servers did not start.
    fn test_cluster(
        &self,
        file: &str,
        run: &ClusterRun,
    ) -> Result<Result<DecidingRun, StartFailure>, Failure> {
        let args = parse_test_args(&["--cluster", file], &self.flags_for_run(run))?;
        match DecidingRun::find(&args, None) {
            Err(failure) if failure.code() == ENVIRONMENT => {
                // The line of the generated file would look like the place of the error.
                let text = failure.text().strip_prefix(file).and_then(|it| it.split_once(": "));
                let why = text.map_or(failure.text(), |(_, why)| why).to_owned();
                let is_running = matches!(
                    failure.cause(),
                    Cause::NotReady | Cause::Rejected | Cause::RejectedOverHttp
                );
                Ok(Err(StartFailure { why, is_running, is_missing: false }))
            }
            result => result.map(Ok),
        }
    }

    /// Hunts with these flags. The inner error is the reason why that is not possible.
    pub(crate) fn search(
        &self,
        flags: &str,
    ) -> Result<Result<Option<DecidingRun>, String>, Failure> {
        let words: Vec<_> = flags.split_whitespace().collect();
        let (template, flags) = match &words[..] {
            ["--cluster", template, flags @ ..] => (Some(*template), flags),
            flags => (None, flags),
        };
        let file = self.write_cluster_file("hunt", template, "")?;
        let mut why = None;
        while let Some(engine) = self.engine_flag().filter(|_| why.is_none()) {
            let words = ["--cluster", &file, "--engine", engine].into_iter();
            let words: Vec<_> = words.chain(flags.iter().copied()).map(str::to_owned).collect();
            match search_for_violation(&words)? {
                Search::Complete(finding) => {
                    let mut finding = finding.map(|run| *run);
                    finding.iter_mut().for_each(hide_irrelevant_findings);
                    return Ok(Ok(finding));
                }
                Search::Inconclusive(why) => return Ok(Err(why)),
                // Only a fault may have led the service to something that the shims lack.
                Search::NotSimulated(reason)
                    if self.engine.current().fallback() == Engine::Layer =>
                {
                    self.engine.fall_back(reason);
                }
                Search::NotSimulated(reason) => why = Some(reason),
            }
        }

        let why = why.or_else(|| self.real_time_reason()).unwrap_or_default();
        let why = why.lines().next().unwrap_or_default();
        let remedy = match (platform::check_layer(), &self.options.network) {
            (_, Some(_)) => ". For a full star, check without --network",
            (Err(_), None) => {
                ". For a full star, remove the cause, or check in the development container"
            }
            (Ok(()), None) => "",
        };
        Ok(Err(format!("it needs virtual time: {why}{remedy}")))
    }

    /// Writes a cluster file for the service, from `settings` and one of the session's files.
    /// Returns its path.
    pub(super) fn write_cluster_file(
        &self,
        name: &str,
        template: Option<&str>,
        settings: &str,
    ) -> Result<String, Failure> {
        self.write_cluster_file_for(LAUNCHER_FILE, name, template, settings)
    }

    /// Like [`Self::write_cluster_file`], with the script that starts the programs.
    fn write_cluster_file_for(
        &self,
        launcher: &str,
        name: &str,
        template: Option<&str>,
        settings: &str,
    ) -> Result<String, Failure> {
        let (template, label) = (template.unwrap_or(CLUSTER_FILE), self.lesson.label());
        let missing = || Failure::data(format!("session {label} has no {template}"));
        // A lesson reports exceptions in its own terms.
        let mut text = format!("{GENERATED_HEADER}\nfail_on_errors = false\n{settings}");
        let mut rest = self.session.project_file(template).ok_or_else(missing)?;
        while let Some((before, after)) = rest.split_once("<<")
            && let Some((program, after)) = after.split_once(">>")
        {
            // A shell that waits for the program would keep it from using a warm process.
            let is_whole_command = before.ends_with("run = \"") && after.starts_with('"');
            let exec = if is_whole_command { "exec " } else { "" };
            text.push_str(&format!("{before}{exec}sh {launcher} {program}"));
            rest = after;
        }
        self.write_launcher()?;
        let path = format!("{CHECKS_DIR}/{}-{name}.toml", self.lesson.stored_id());
        fs::write(&path, text + rest)
            .map_err(|error| Failure::input_output(format!("cannot write {path}: {error}")))?;
        Ok(path)
    }
}

/// A server that has exited also misses `init`, which only lessons' nodes know about. A
/// lesson's report also has its own warning about exceptions.
fn hide_irrelevant_findings(run: &mut DecidingRun) {
    let hidden = ["SQ03", squall_world::real::APPLICATION_ERROR];
    run.judged.findings.retain(|(finding, _)| !hidden.contains(&finding.code));
}

/// Returns the `faults` key of a cluster file, unless there are none.
fn format_faults_key(faults: &str) -> String {
    let lines: String = faults.trim().lines().map(|it| format!("  {}\n", it.trim())).collect();
    if lines.is_empty() { lines } else { format!("faults = [\n{lines}]\n") }
}

/// Installs a service's libraries and compiles it. Returns the shell code that starts `$program`.
/// `exports` is the shell code that adds the hooks to a Go build.
fn build(dir: &Path, language: Language, exports: &str) -> Result<String, Failure> {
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
        Language::Go => {
            tools::check_installed(&tools::GO, &["go", "version"])?;
            let script = format!("{exports}go build -buildvcs=false -o build/ ./...");
            tools::compile_go(&tools::SHELL, dir, &["sh", "-c", &script], "build")?;
            let runner = format!("\"${GO_RUNNER_VARIABLE}\"");
            let run = "build/\"$program\" \"$@\"";
            return Ok(format!("[ -z {runner} ] || exec sh {runner} {run}\nexec {run}\n"));
        }
    };
    Ok(format!("exec {LAUNCHER_WORDS} {command} \"$@\"\n"))
}
