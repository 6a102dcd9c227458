//! Summarizes the reports of Go's race detector:
//!
//! ```text
//! WARNING: DATA RACE
//! Write at 0x00c0000a6120 by goroutine 9:
//!   main.main.func1()
//!       /home/ann/node/main.go:31 +0x1c4
//!
//! Previous read at 0x00c0000a6120 by goroutine 8:
//! ```

/// The code for findings about a data race.
pub const DATA_RACE: &str = "SQ20";

/// A scanner that finds race reports in a stream of lines.
#[derive(Debug, Default)]
pub(super) struct RaceReportScanner {
    /// The accesses of the current report, or `None` outside of a report.
    accesses: Option<Vec<String>>,
    /// The kind of the access whose stack is being read, until a frame of the program is found.
    kind: Option<&'static str>,
    /// Whether the last function name was one of the program's own.
    is_in_program: bool,
    /// The innermost frame of the current stack, for a race inside the standard library.
    innermost: Option<String>,
}

impl RaceReportScanner {
    /// Scans one line. Returns the two conflicting accesses once both are known.
    pub(super) fn scan_line(&mut self, line: &[u8]) -> Option<String> {
        if line == b"WARNING: DATA RACE" {
            *self = Self { accesses: Some(Vec::new()), ..Self::default() };
        }
        let accesses = self.accesses.as_mut()?;
        let line = String::from_utf8_lossy(line);
        if let Some((access, _)) = line.split_once(" at 0x") {
            self.kind = Some(if access.ends_with("ead") { "read" } else { "write" });
        } else if let Some(frame) = line.strip_prefix("      ") {
            let place = frame.rsplit('/').next()?.split(' ').next()?.to_owned();
            if self.is_in_program {
                accesses.push(format!("a {} at {place}", self.kind.take()?));
            }
            self.innermost.get_or_insert(place);
        } else if let Some(function) = line.strip_prefix("  ") {
            self.is_in_program = !is_in_standard_library(function);
        } else if line.is_empty() {
            let place = self.innermost.take().unwrap_or_else(|| "an unknown line".to_owned());
            accesses.push(format!("a {} at {place}", self.kind.take()?));
        }
        let [first, second] = &mut accesses[..] else { return None };
        // The order of the accesses differs between runs.
        let text = format!("{} and {}", (&*first).min(&*second), (&*first).max(&*second));
        self.accesses = None;
        Some(text)
    }
}

/// Recognizes the packages in which a program's races usually surface.
fn is_in_standard_library(function: &str) -> bool {
    let packages = ["runtime.", "internal/", "reflect.", "encoding/", "fmt.", "sort.", "slices."];
    packages.iter().chain(&["maps.", "container/", "math/"]).any(|it| function.starts_with(it))
}

#[cfg(test)]
mod tests {
    use super::RaceReportScanner;

    #[test]
    fn a_report_is_reduced_to_the_two_lines_of_the_program() {
        let report = "==================\nWARNING: DATA RACE\nWrite at 0x00c0 by goroutine 9:\n  \
             runtime.mapassign_fast64()\n      /go/src/runtime/map_fast64.go:93 +0x0\n  \
             main.main.func1()\n      /a/main.go:31 +0x1c4\n  main.serve()\n      /a/main.go:9 \
             +0x1\n\nPrevious read at 0x00c0 by goroutine 8:\n  main.gossip()\n      \
             /a/gossip.go:7 +0x2\n\nGoroutine 9 (running) created at:\n  main.main()\n      \
             /a/main.go:3 +0x3\n==================\n";
        let mut reports = RaceReportScanner::default();
        let found: Vec<_> =
            report.lines().filter_map(|line| reports.scan_line(line.as_bytes())).collect();
        assert_eq!(found, ["a read at gossip.go:7 and a write at main.go:31"]);
    }
}
