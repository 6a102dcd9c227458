//! Describes how to start a node's program, and diagnoses failures to start.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use squall_node::{Instant, Moment};

use super::exec_error::{edit_command, explain_exec_error, is_mach_o, quote_path};
use super::language::{Language, first_line};
use super::shim::SHIM_VARIABLE;

/// The specification of a node that runs as an external program.
#[derive(Clone, Debug)]
pub struct ProcessSpec {
    /// The program. A relative path is resolved against this process's working directory.
    pub program: PathBuf,
    /// The program's arguments.
    pub args: Vec<OsString>,
    /// The working directory. If `None`, the node runs in its data directory.
    pub directory: Option<PathBuf>,
    /// The node's data directory, passed as `SQUALL_DATA`. It is emptied at the start of the run
    /// and preserved across restarts.
    pub data: PathBuf,
    /// The run's seed, passed as `SQUALL_SEED`.
    pub seed: u64,
    /// Environment variables to add to those inherited from this process.
    pub env: Vec<(OsString, OsString)>,
}

/// The reason that a program cannot be started, with a suggested fix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpawnError {
    /// A description of the problem.
    pub what: String,
    /// The suggested fix, as a command where possible.
    pub help: String,
}

/// The environment variable that asks a process to report the end of each turn.
const TURNS_VARIABLE: &str = "SQUALL_TURNS";
/// The environment variable that is set for the programs of a hunt.
pub const HUNT_VARIABLE: &str = "SQUALL_HUNT";
pub(super) const HASH_SEED_VARIABLE: &str = "PYTHONHASHSEED";

impl ProcessSpec {
    /// Checks whether the program can be started, without starting it.
    ///
    /// # Errors
    /// Fails if the program is missing, empty or not executable, or if its interpreter or working
    /// directory is missing.
    pub fn check(&self) -> Result<(), SpawnError> {
        if let Some(directory) = &self.directory {
            check_directory(directory)?;
        }
        let program = self.program_path();
        let path = self.program.display();
        let found =
            fs::metadata(&program).map_err(|error| missing_program_error(&self.program, &error))?;
        if found.is_dir() {
            let inside = find_only_executable(&program).unwrap_or_else(|| "PROGRAM".to_owned());
            return Err(SpawnError {
                what: format!("{path} is a directory, not a program"),
                help: format!("--bin {}", self.program.join(inside).display()),
            });
        }
        if !found.is_file() {
            return Err(SpawnError {
                what: format!("{path} is a device or a pipe, not a program"),
                help: "--bin FILE, where FILE is a program or a script".to_owned(),
            });
        }
        if found.len() == 0 {
            return Err(SpawnError {
                what: format!("{path} is empty: it contains no program"),
                help: format!("write or build the program, then check it: ls -l {path}"),
            });
        }
        if found.permissions().mode() & 0o111 == 0 {
            let extension = program.extension().and_then(|it| it.to_str()).unwrap_or_default();
            let help = match ["c", "cc", "cpp", "cs", "java", "kt", "rs"].contains(&extension) {
                true => "compile it, and pass the executable or a script that starts it".to_owned(),
                false => format!("chmod +x {}", quote_path(&path.to_string())),
            };
            return Err(SpawnError { what: format!("{path} is not executable"), help });
        }
        match first_line(&program) {
            Some(line) if line.starts_with("#!") => check_interpreter(&self.program, &line),
            Some(line) if line.starts_with('\u{feff}') => {
                Err(self.explain_spawn_error(&rustix::io::Errno::NOEXEC.into()))
            }
            // On macOS, `posix_spawnp` would pass any other file to the shell instead of failing.
            _ if cfg!(target_os = "macos") && !is_mach_o(&program) => {
                Err(self.explain_spawn_error(&rustix::io::Errno::NOEXEC.into()))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Returns the extra environment variables for a process that runs in turns. They ask it to
    /// report the end of each turn, and fix its initial time and random seeds so that runs are
    /// reproducible.
    pub(super) fn turn_protocol_env(
        &self,
        incarnation: u32,
        now: Moment,
    ) -> Vec<(&'static str, String)> {
        let name = self.data.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let protocol = match self.has_shim() {
            true => (SHIM_VARIABLE, self.shim_settings((&name, incarnation), now)),
            false => (TURNS_VARIABLE, "1".to_owned()),
        };
        vec![
            protocol,
            ("SQUALL_SEED", format!("{:#x}", self.incarnation_seed(incarnation))),
            ("SQUALL_LIFE", incarnation.to_string()),
            ("SQUALL_NODE", name),
            ("SQUALL_NOW", now.now.since(Instant::ZERO).as_millis().to_string()),
            (HASH_SEED_VARIABLE, self.hash_seed()),
            // Allows a Go program to seed its default random number generator.
            ("GODEBUG", "randseednop=0".to_owned()),
        ]
    }

    /// Returns whether the program runs in a hunt.
    pub(super) fn is_in_hunt(&self) -> bool {
        self.env.iter().any(|(name, _)| name == HUNT_VARIABLE)
    }

    /// Returns the seed of an incarnation. A real process does not repeat its random numbers after
    /// a restart.
    fn incarnation_seed(&self, incarnation: u32) -> u64 {
        self.seed ^ (u64::from(incarnation) << 40)
    }

    /// Returns the seed of Python's string hashes in virtual time.
    pub(super) fn hash_seed(&self) -> String {
        match self.env.iter().find(|(name, _)| name == HASH_SEED_VARIABLE) {
            Some((_, seed)) => seed.to_string_lossy().into_owned(),
            None => (self.seed & u64::from(u32::MAX)).to_string(),
        }
    }

    /// Empties the node's data directory, and the system-call layer's `/tmp` beside it.
    pub(super) fn clear_data_dir(&self) -> io::Result<()> {
        let mut temporary = self.data.clone().into_os_string();
        temporary.push(".tmp");
        fs::remove_dir_all(temporary).ok();
        match fs::remove_dir_all(&self.data) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
        fs::create_dir_all(&self.data)
    }

    /// Returns the variables that the program gets besides the inherited ones. Of two with the same
    /// name, the later one counts.
    pub(super) fn environment(&self, further: &[(&str, String)]) -> Vec<(OsString, OsString)> {
        let mut variables = vec![
            ("SQUALL".into(), "1".into()),
            ("SQUALL_SEED".into(), format!("{:#x}", self.seed).into()),
            ("SQUALL_DATA".into(), to_absolute_path(&self.data).into()),
        ];
        variables.extend(self.env.iter().cloned());
        variables.extend(further.iter().map(|(name, value)| (name.into(), value.into())));
        variables
    }

    pub(super) fn working_dir(&self) -> PathBuf {
        self.directory.clone().unwrap_or_else(|| to_absolute_path(&self.data))
    }

    /// Explains why the operating system failed to start a program that passed the checks.
    pub(super) fn explain_spawn_error(&self, error: &io::Error) -> SpawnError {
        let language = Language::guess(&self.program, &self.args);
        let args: Vec<_> = self.args.iter().map(|arg| arg.to_string_lossy()).collect();
        explain_exec_error(
            (&self.program, &self.program_path()),
            (language, &args.join(" ")),
            error,
        )
    }

    pub(super) fn program_path(&self) -> PathBuf {
        to_absolute_path(&self.program)
    }
}

/// Makes a path absolute, because the child runs in a different working directory.
fn to_absolute_path(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}

/// Checks the working directory up front, because the OS reports the same error for a missing
/// directory and a missing program.
fn check_directory(directory: &Path) -> Result<(), SpawnError> {
    let path = directory.display();
    let (what, help) = match fs::metadata(directory) {
        Ok(found) if found.is_dir() => return Ok(()),
        Ok(_) => ("is not a directory".to_owned(), format!("ls -ld {path}")),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            ("does not exist".to_owned(), format!("mkdir -p {path}"))
        }
        Err(error) => (format!("cannot be read: {error}"), format!("ls -ld {path}")),
    };
    Err(SpawnError { what: format!("the nodes' working directory {path} {what}"), help })
}

/// Checks that the interpreter named in a script's shebang line exists.
fn check_interpreter(program: &Path, line: &str) -> Result<(), SpawnError> {
    let path = program.display();
    if line.ends_with('\r') {
        return Err(SpawnError {
            what: format!(
                "the first line of {path} ends with a carriage return (a Windows line ending)"
            ),
            help: edit_command(r"s/\r$//", &path.to_string()),
        });
    }
    let mut words = line.trim_start_matches("#!").split_whitespace();
    let interpreter = words.next().unwrap_or_default();
    let command = words.find(|arg| !arg.starts_with('-') && !arg.contains('='));
    let is_missing = if interpreter.ends_with("/env") && Path::new(interpreter).exists() {
        command.is_some_and(|name| find_in_path(name).is_none())
    } else {
        !Path::new(interpreter).exists()
    };
    if !is_missing {
        return Ok(());
    }
    let wanted = if interpreter.ends_with("/env") { command } else { None };
    let wanted = wanted.unwrap_or(interpreter);
    let name = wanted.rsplit('/').next().unwrap_or(wanted);
    let what = format!("{path} needs the interpreter {wanted}, which does not exist");
    // Another version of the interpreter may work: python3.12 → python3.
    let plain = name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    let newest = format!("{plain}3");
    let near = [name, &newest, plain].into_iter().find(|name| find_in_path(name).is_some());
    let help = match near {
        Some(near) => {
            edit_command(&format!("s|.*|#!/usr/bin/env {near}| if $. == 1"), &path.to_string())
        }
        None => {
            format!("install {name}, or specify another interpreter in the first line of {path}")
        }
    };
    Err(SpawnError { what, help })
}

pub(super) fn find_in_path(name: &str) -> Option<PathBuf> {
    if name.contains('/') {
        return Some(PathBuf::from(name)).filter(|path| path.exists());
    }
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|dir| dir.join(name)).find(|file| file.is_file())
}

/// Reports a missing program, and suggests the file that was probably meant.
fn missing_program_error(program: &Path, error: &io::Error) -> SpawnError {
    let path = program.display();
    let what = match error.kind() {
        io::ErrorKind::NotFound => format!("{path} does not exist"),
        _ => format!("{path} cannot be read: {error}"),
    };
    let dir = match program.parent() {
        Some(dir) if !dir.as_os_str().is_empty() => dir,
        Some(_) | None => Path::new("."),
    };
    let wanted = program.file_stem().unwrap_or_default().as_bytes().to_ascii_lowercase();
    let is_near = |name: &OsString| {
        let stem = Path::new(name).file_stem().unwrap_or_default().as_bytes().to_ascii_lowercase();
        stem == wanted || (wanted.len() > 3 && stem.starts_with(&wanted[..wanted.len() - 1]))
    };
    let names = fs::read_dir(dir).into_iter().flatten().flatten().map(|file| file.file_name());
    let near = names.filter(is_near).min();
    let help = match near {
        Some(near) => format!("--bin {}", dir.join(near).display()),
        // A bare name was also searched for in `PATH`.
        None if dir == Path::new(".") && !program.starts_with(".") => {
            format!("include the file's directory, as in --bin ./{path}, or install {path}")
        }
        None => {
            let there = dir.ancestors().find(|dir| dir.is_dir());
            format!("ls {}", there.unwrap_or(Path::new(".")).display())
        }
    };
    SpawnError { what, help }
}

/// Returns the only executable file in a directory, unless the directory is world-writable.
fn find_only_executable(dir: &Path) -> Option<String> {
    if fs::metadata(dir).ok()?.permissions().mode() & 0o002 != 0 {
        return None;
    }
    let files = fs::read_dir(dir).ok()?.flatten();
    let is_executable = |file: &fs::DirEntry| {
        file.metadata()
            .is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
    };
    let mut programs = files.filter(is_executable);
    let only = programs.next()?;
    programs.next().is_none().then(|| only.file_name().to_string_lossy().into_owned())
}
