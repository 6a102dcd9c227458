//! Prepares the commands of servers for the shims; see `runtimes/services.md`.
//!
//! A program without a shim would use the real network and the real time. So a command is
//! inspected before it starts, as far as it is simple enough for that.

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use squall_world::ProcessSpec;

use super::loader::{self, Part};
use super::{ProgramError, cache, first_line, go, scripts, self_test};

/// The variable with the script that runs a Go program. It is set only on the shims.
pub const GO_RUNNER_VARIABLE: &str = "SQUALL_GO";

/// The variable with the path of squall, which is set if there are warm processes.
const LAUNCHER_VARIABLE: &str = "SQUALL_LAUNCHER";
/// The shell words that offer the command after them to the warm processes, if there are any.
pub const LAUNCHER_WORDS: &str = r#"${SQUALL_LAUNCHER:+"$SQUALL_LAUNCHER" __launch}"#;
/// Like [`LAUNCHER_WORDS`], but also adds `exec`, because a warm process cannot replace a shell
/// that waits for its program.
const EXEC_LAUNCHER_WORDS: &str = r#"${SQUALL_LAUNCHER:+exec "$SQUALL_LAUNCHER" __launch}"#;

/// The words that only lead up to the program.
const PREFIXES: [&str; 7] = ["exec", "env", "if", "then", "else", "while", "do"];
/// The characters that end a command, or begin one inside another.
const SEPARATORS: [char; 6] = [';', '|', '&', '\n', '`', '('];
/// The commands that use neither the network nor the clock.
const HARMLESS: [&str; 14] = [
    ":", "[", "cat", "cd", "echo", "export", "grep", "head", "ls", "mkdir", "printf", "tail",
    "test", "true",
];
/// The variables through which the shims are loaded.
const LOADER_VARIABLES: [&str; 2] = ["PYTHONPATH=", "NODE_OPTIONS="];
/// Python's flags that skip the loader.
const ISOLATING_FLAGS: [&str; 3] = ["-S", "-I", "-E"];

/// The result of inspecting a shell command.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ServerCommand {
    /// All its programs have a shim, if it is run in this form.
    Supported(String),
    /// It is, or runs, a shell script whose programs are not known.
    Script,
    /// It cannot run on the shims. The text follows the name of its node.
    Unsupported(String),
}

/// Inspects a command that runs in `directory`, with `search_path` as its `PATH`.
#[must_use]
pub fn inspect_command(command: &str, directory: &Path, search_path: &OsStr) -> ServerCommand {
    let without_redirections = command.trim().replace(">&", ">");
    if without_redirections.replace("&&", "").contains(SEPARATORS) {
        return inspect_script(&without_redirections, directory, search_path);
    }

    let mut directory = directory.to_owned();
    let mut parts = Vec::new();
    let last = command.matches("&&").count();
    for (index, part) in command.split("&&").enumerate() {
        match inspect_simple_command(part, &mut directory, search_path, index == last) {
            ServerCommand::Supported(adapted) => parts.push(adapted),
            other => return other,
        }
    }
    ServerCommand::Supported(parts.join("&&"))
}

/// Looks for a program without a shim in a compound command. Quotes may hide one.
fn inspect_script(script: &str, directory: &Path, search_path: &OsStr) -> ServerCommand {
    let mut directory = directory.to_owned();
    for part in script.split(SEPARATORS) {
        match inspect_simple_command(part, &mut directory, search_path, false) {
            ServerCommand::Supported(adapted) if adapted != part => {
                return ServerCommand::Unsupported("starts Go from a shell script".to_owned());
            }
            refusal @ ServerCommand::Unsupported(_) => return refusal,
            ServerCommand::Supported(_) | ServerCommand::Script => {}
        }
    }
    ServerCommand::Script
}

fn inspect_simple_command(
    text: &str,
    directory: &mut PathBuf,
    search_path: &OsStr,
    is_last: bool,
) -> ServerCommand {
    let unsupported = ServerCommand::Unsupported;
    let Some(words) = shlex::split(text) else { return ServerCommand::Script };
    if let Some(word) =
        words.iter().find(|word| LOADER_VARIABLES.iter().any(|name| word.starts_with(name)))
    {
        let name = word.split('=').next().unwrap_or_default();
        return unsupported(format!("replaces {name} in its command"));
    }

    let assigns_path = words.iter().any(|word| word.starts_with("PATH="));
    let is_prefix = |word: &&String| PREFIXES.contains(&word.as_str()) || word.contains('=');
    let start = words.iter().take_while(is_prefix).count();
    let launcher = choose_launcher_words(&words[..start]).filter(|_| is_last);
    let words: Vec<_> = words[start..].iter().map(String::as_str).collect();
    let with_words = |inserted: &str, replaced: usize| {
        // Only the words up to the program change, so that the shell still expands the others.
        let mut tokens: Vec<_> = text.trim_start().splitn(start + replaced + 1, ' ').collect();
        let is_plain = |token: &&str| !token.is_empty() && !token.contains(['"', '\'']);
        if tokens.len() <= start + replaced || !tokens[..start + replaced].iter().all(is_plain) {
            return None;
        }
        tokens.splice(start..start + replaced, [inserted]);
        Some(ServerCommand::Supported(format!(" {}", tokens.join(" "))))
    };
    let with_go_runner = |replaced: usize| {
        let runner = format!("sh \"${GO_RUNNER_VARIABLE}\"");
        with_words(&runner, replaced).unwrap_or(ServerCommand::Script)
    };

    match words[..] {
        // The shell would find other programs than this function does.
        _ if assigns_path => return ServerCommand::Script,
        ["." | "source" | "eval" | "command", ..] => return ServerCommand::Script,
        ["cd", target] | [target, ..] if target.contains(['$', '~']) => {
            return ServerCommand::Script;
        }
        ["cd", target] => directory.push(target),
        ["go", "run", _, second, ..]
            if Path::new(second).extension().is_some_and(|end| end == "go") =>
        {
            return unsupported("lists several Go files; use go run with their directory".into());
        }
        [] | ["uv", "run", ..] => {}
        [name, ..] if HARMLESS.contains(&name) => {}
        ["go", "run", package, ..] if go::is_source(&directory.join(package)) => {
            return with_go_runner(2);
        }
        [name, ref arguments @ ..] => {
            // If it does not exist, the shell reports that better than squall could.
            let Some(program) = find_program(name, directory, search_path) else {
                return ServerCommand::Supported(text.to_owned());
            };
            if scripts::is_interpreted(&program) {
                let shebang = first_line(&program);
                let flags = arguments.iter().copied().take_while(|word| word.starts_with('-'));
                let mut flags = flags.chain(shebang.split_whitespace());
                if let Some(flag) = flags.find(|flag| ISOLATING_FLAGS.contains(flag)) {
                    return unsupported(format!("runs Python with {flag}"));
                } else if let Some(adapted) = launcher.and_then(|words| with_words(words, 0)) {
                    return adapted;
                }
            } else if scripts::is_script(&program) {
                return ServerCommand::Script;
            } else if name != "go" && go::is_go_binary(&program) {
                return with_go_runner(0);
            } else {
                return unsupported(format!(
                    "runs {name}, a program other than Python, Node.js or Go"
                ));
            }
        }
    }
    ServerCommand::Supported(text.to_owned())
}

/// Returns the launcher's words for a command that has these words before its program.
fn choose_launcher_words(prefixes: &[String]) -> Option<&'static str> {
    let has = |name: &str| prefixes.iter().any(|word| word == name);
    match (has("exec"), has("env")) {
        (true, _) => Some(LAUNCHER_WORDS),
        (false, false) => Some(EXEC_LAUNCHER_WORDS),
        (false, true) => None,
    }
}

fn find_program(name: &str, directory: &Path, search_path: &OsStr) -> Option<PathBuf> {
    if name.contains('/') {
        return Some(directory.join(name)).filter(|path| path.is_file());
    }
    let mut candidates =
        std::env::split_paths(search_path).map(|dir| directory.join(dir).join(name));
    candidates.find(|path| path.is_file())
}

/// Adds the variables with which Python, Node.js and Go get their shims for servers. With the
/// settings of a `recorder`, they also get that.
///
/// # Errors
/// If the cache is not writable.
pub fn add_variables(
    env: &mut Vec<(OsString, OsString)>,
    recorder: Option<&str>,
) -> io::Result<()> {
    static RUNNER_DIR: OnceLock<PathBuf> = OnceLock::new();
    let (runner, text) = squall_runtimes::go::RUNNER;
    let runner = cache::unpack_once(&RUNNER_DIR, "go-runner", &[(runner, text)])?.join(runner);

    let mut spec = ProcessSpec {
        program: PathBuf::new(),
        args: Vec::new(),
        directory: None,
        data: PathBuf::new(),
        seed: 0,
        env: std::mem::take(env),
    };
    loader::add_part(&mut spec, Part::Service)?;
    if let Some(settings) = recorder {
        loader::add_part(&mut spec, Part::Recorder)?;
        spec.env.push((super::recorder::VARIABLE.into(), settings.into()));
    }
    *env = spec.env;

    env.extend([
        (GO_RUNNER_VARIABLE.into(), runner.into()),
        ("PYTHONHASHSEED".into(), "0".into()),
        // File operations then finish in the order in which they began.
        ("UV_THREADPOOL_SIZE".into(), "1".into()),
        ("SQUALL_COMPILE_CACHE".into(), cache::cache_dir()?.join("compiled").into()),
    ]);
    Ok(())
}

/// Makes the commands that have [`LAUNCHER_WORDS`] ask for a warm process.
pub fn add_launcher(env: &mut Vec<(OsString, OsString)>) {
    env.extend(self_test::squall_path().map(|path| (LAUNCHER_VARIABLE.into(), path.into())));
}

/// Returns the build with the shim for a Go binary or package. With the settings of a `recorder`,
/// it is a recorded one.
///
/// # Errors
/// If its source cannot be found or built, or if its toolchain is not supported.
pub fn build_go_server(path: &Path, recorder: Option<&str>) -> Result<PathBuf, ProgramError> {
    go::build_server(path, recorder.map(OsStr::new))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inspect(command: &str) -> ServerCommand {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("bin")).unwrap();
        for (name, text) in [
            ("bin/python3", ""),
            ("bin/sh", ""),
            ("bin/redis-server", ""),
            ("bin/uvicorn", "#!/venv/bin/python3.12\n"),
            ("main.go", "package main\n"),
        ] {
            std::fs::write(dir.path().join(name), text).unwrap();
        }
        std::fs::write(dir.path().join("bin/server"), b"\xff Go buildinf:..").unwrap();
        inspect_command(command, dir.path(), "bin".as_ref())
    }

    #[test]
    fn interpreters_get_the_launcher() {
        for (command, adapted) in [
            ("exec python3 -u app.py >&2", " exec LAUNCH python3 -u app.py >&2"),
            ("PORT=1 uvicorn app:app", " PORT=1 EXEC uvicorn app:app"),
            ("cd bin && ./python3 x", "cd bin && EXEC ./python3 x"),
            ("python3 a && python3 b", "python3 a && EXEC python3 b"),
            ("NAME='a b' python3 x", "NAME='a b' python3 x"),
        ] {
            let adapted = adapted.replace("LAUNCH", LAUNCHER_WORDS);
            let adapted = adapted.replace("EXEC", EXEC_LAUNCHER_WORDS);
            assert_eq!(inspect(command), ServerCommand::Supported(adapted));
        }
    }

    #[test]
    fn go_programs_get_the_runner() {
        for (command, adapted) in [
            ("go run . -port $PORT", r#" sh "$SQUALL_GO" . -port $PORT"#),
            ("cd bin && exec ./server 'a b'", r#"cd bin && exec sh "$SQUALL_GO" ./server 'a b'"#),
        ] {
            assert_eq!(inspect(command), ServerCommand::Supported(adapted.to_owned()));
        }
    }

    #[test]
    fn a_program_that_would_load_no_shim_is_refused() {
        for command in [
            "python3 a.py && redis-server",
            "python3 -S a.py",
            "go run main.go store.go -port 1",
            "PYTHONPATH=. python3 a",
            "if true; then redis-server; fi",
            "echo a; bin/server",
        ] {
            assert!(matches!(inspect(command), ServerCommand::Unsupported(_)), "{command}");
        }
        for command in [
            "sh start.sh",
            "cd ~/app && ./server",
            "PATH=. server",
            "echo a; python3 a.py",
            "$PROGRAM",
        ] {
            assert_eq!(inspect(command), ServerCommand::Script, "{command}");
        }
    }
}
