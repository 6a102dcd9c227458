//! Finds uncaught exceptions in the servers' logs. A web framework turns them into status 500,
//! which a checker must treat as an unknown outcome, so they would otherwise go unnoticed.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

/// Maximum number of bytes searched in each log.
const LOG_BYTES_MAX: u64 = 4 << 20;
/// Parts of the paths of frames that are not the learner's.
const LIBRARY_PATHS: &[&str] = &["/lib/python", "<frozen", "node_modules", "node:", "<anonymous>"];
/// Parts of the errors that a correct server logs when a client or a peer disappears.
const EXPECTED_ERRORS: &[&str] = &["Connection", "Cancelled", "aborted", "ECONN", "EPIPE"];

/// Describes the first exception in the logs in a directory, if there is one.
pub(super) fn find_first_exception(directory: &Path) -> Option<String> {
    let mut logs: Vec<_> = fs::read_dir(directory).ok()?.flatten().map(|it| it.path()).collect();
    logs.sort();
    logs.iter().find_map(|path| {
        let mut bytes = Vec::new();
        File::open(path).ok()?.take(LOG_BYTES_MAX).read_to_end(&mut bytes).ok()?;
        let (error, place) = parse_first_exception(&String::from_utf8_lossy(&bytes))?;
        Some(format!("{} logged an exception at {place}: {error}", path.file_stem()?.display()))
    })
}

/// Returns the first exception's message, and its innermost frame in the learner's code.
fn parse_first_exception(log: &str) -> Option<(String, String)> {
    let lines: Vec<_> = log.lines().collect();
    let is_own = |frame: &&&str| !LIBRARY_PATHS.iter().any(|part| frame.contains(part));
    let file_name = |path: &str| path.rsplit('/').next().unwrap_or_default().to_owned();
    let found = |(at, line): (usize, &&str)| {
        let rest = &lines[at + 1..];
        let trace = &rest[..rest.iter().take_while(|line| line.starts_with(' ')).count()];
        if line.starts_with("Traceback (most recent call last)") {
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
}

#[cfg(test)]
mod tests {
    use super::parse_first_exception;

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
