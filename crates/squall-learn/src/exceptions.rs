//! Finds uncaught exceptions in logs, with their place in the learner's code. A web framework turns
//! them into status 500, which is only an unknown outcome, so they would otherwise go unnoticed.

use std::fs::{self, File};
use std::io::Read;

use squall_commands::test::DecidingRun;

/// Maximum number of bytes searched in each log.
const LOG_BYTES_MAX: u64 = 4 << 20;
const PYTHON_HEADING: &str = "Traceback (most recent call last)";
/// Parts of the paths of frames that are not the learner's.
const LIBRARY_PATHS: &[&str] = &[
    "/lib/python",
    "<frozen",
    "node_modules",
    "node:",
    "<anonymous>",
    "/squall.",
    "squall_shim",
    "squall_reuse",
    "fork_server",
];
/// Parts of the errors that a correct server logs when a client or a peer disappears.
const EXPECTED_ERRORS: &[&str] = &["Connection", "Cancelled", "aborted", "ECONN", "EPIPE"];

/// The starts of the errors that no load on the machine can explain.
const PROGRAMMING_ERRORS: &[&str] = &[
    "ImportError",
    "IndentationError",
    "ModuleNotFoundError",
    "NameError",
    "ReferenceError",
    "SyntaxError",
    "TabError",
    "UnboundLocalError",
];

#[derive(Clone, Debug, serde::Serialize)]
pub(crate) struct Exception {
    pub(crate) error: String,
    /// The file and line of the innermost frame in the learner's code.
    pub(crate) place: String,
}

impl Exception {
    pub(crate) fn is_programming_error(&self) -> bool {
        PROGRAMMING_ERRORS.iter().any(|name| self.error.starts_with(name))
    }
}

/// Returns the first exception in the logs of a saved run, and the name of its node.
pub(crate) fn find_first_exception(run: &DecidingRun) -> Option<(String, Exception)> {
    let directory = run.dir().join("node-logs");
    let mut logs: Vec<_> = fs::read_dir(directory).ok()?.flatten().map(|it| it.path()).collect();
    logs.sort();
    logs.iter().find_map(|path| {
        let mut bytes = Vec::new();
        File::open(path).ok()?.take(LOG_BYTES_MAX).read_to_end(&mut bytes).ok()?;
        let exception = parse_first_exception(&String::from_utf8_lossy(&bytes))?;
        Some((path.file_stem()?.display().to_string(), exception))
    })
}

pub(crate) fn parse_first_exception(log: &str) -> Option<Exception> {
    // Python reports a syntax error in the main file without a heading.
    let heading = log.starts_with("  File \"").then_some(PYTHON_HEADING);
    let lines: Vec<_> = heading.into_iter().chain(log.lines()).collect();
    let is_own = |frame: &&&str| !LIBRARY_PATHS.iter().any(|part| frame.contains(part));
    let file_name = |path: &str| path.rsplit('/').next().unwrap_or_default().to_owned();
    let found = |(at, line): (usize, &&str)| {
        let rest = &lines[at + 1..];
        let trace = &rest[..rest.iter().take_while(|line| line.starts_with(' ')).count()];
        if line.starts_with(PYTHON_HEADING) {
            let frames = trace.iter().filter(is_own).rev();
            let frame = { frames }.find_map(|it| it.trim().strip_prefix("File \""))?;
            let (path, number) = frame.split_once("\", line ")?;
            let place = format!("{}:{}", file_name(path), number.split(',').next()?);
            return Some(((*rest.get(trace.len())?).to_owned(), place));
        }
        let frame = trace.iter().filter(is_own).find_map(|it| it.strip_prefix("    at "))?;
        Some(((*line).to_owned(), file_name(frame.trim_end_matches([')', '{', ' ']))))
    };
    let starts = lines.iter().enumerate().filter(|(_, line)| !line.starts_with(' '));
    starts
        .filter_map(found)
        .find(|(error, _)| !EXPECTED_ERRORS.iter().any(|part| error.contains(part)))
        .map(|(error, place)| Exception { error, place })
}

#[cfg(test)]
mod tests {
    fn parse_first_exception(log: &str) -> Option<(String, String)> {
        super::parse_first_exception(log).map(|it| (it.error, it.place))
    }

    #[test]
    fn a_syntax_error_has_a_place_although_it_has_no_traceback() {
        let log = "  File \"/app/node.py\", line 4\n    for it in all\n    ^\nSyntaxError: no\n";
        assert_eq!(
            parse_first_exception(log),
            Some(("SyntaxError: no".into(), "node.py:4".into()))
        );
    }

    #[test]
    fn the_learners_innermost_frame_is_found_in_both_languages() {
        let python = "Traceback (most recent call last):\n  File \"/app/api.py\", line 3, in a\n\
                      ConnectionResetError: lost\nTraceback (most recent call last):\n  File \
                      \"/app/api.py\", line 9, in a\n    b()\n  File \"/app/log.py\", line 7, in \
                      b\n  File \"/usr/lib/python3/json.py\", line 1, in c\nValueError: no\n";
        assert_eq!(
            parse_first_exception(python),
            Some(("ValueError: no".into(), "log.py:7".into()))
        );
        let node = "listening\nTypeError: no\n    at JSON.parse (<anonymous>)\n    at read \
                    (/app/log.ts:7:2)\n    at next (/app/node_modules/router/index.js:1:1)\n";
        assert_eq!(
            parse_first_exception(node),
            Some(("TypeError: no".into(), "log.ts:7:2".into()))
        );
        assert_eq!(parse_first_exception("listening\n  on port 80\n"), None);
    }
}
