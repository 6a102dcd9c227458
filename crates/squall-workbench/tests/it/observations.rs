//! The table of observations agrees with the manual, and every row has a test.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use squall_workbench::Observation;

const MANUAL: &str = include_str!("../../../../docs/verdicts.md");
/// The start of the comment with which a test lists the rows that it covers.
const MARKER: &str = "// Observations:";

#[test]
fn the_manual_lists_every_kind_with_its_consequence_and_reason() {
    let rows = Vec::from_iter(MANUAL.lines().filter(|line| line.starts_with("| `")));
    assert_eq!(rows.len(), Observation::ALL.len());

    for (row, kind) in rows.iter().zip(Observation::ALL) {
        let ending = format!("| {} | {} |", kind.consequence().name(), kind.reason());
        assert!(row.starts_with(&format!("| `{}` |", kind.name())), "{row}");
        assert!(row.ends_with(&ending), "{row}");
    }
}

#[test]
fn every_documented_finding_code_has_exactly_one_row() {
    let headings = MANUAL.lines().filter_map(|line| line.strip_prefix("### ")?.split_once(':'));
    // The codes with an E describe histories.
    let codes = headings.map(|(code, _)| code).filter(|it| !it.starts_with('E'));
    let codes = Vec::from_iter(codes);
    assert!(codes.contains(&"SQ33"));

    for code in codes {
        let rows = Observation::ALL.iter().filter(|kind| kind.codes().contains(&code));
        assert_eq!(rows.count(), 1, "{code}");
    }
}

/// Adds the rows that the tests below `dir` list, and asserts that each of them exists.
fn collect_tested_rows(dir: &Path, tested: &mut BTreeSet<&'static str>) {
    for path in dir.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            collect_tested_rows(&path, tested);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let source = fs::read_to_string(&path).unwrap();
            let lines = Vec::from_iter(source.lines().map(str::trim));

            for (index, line) in lines.iter().enumerate() {
                let Some(names) = line.strip_prefix(MARKER) else { continue };
                let place = format!("{}:{}", path.display(), index + 1);
                assert_eq!(lines.get(index + 1), Some(&"#[test]"), "{place}: not above a test");

                for name in names.split(',').map(str::trim) {
                    let kind = Observation::ALL.iter().find(|kind| kind.name() == name);
                    let kind = kind.unwrap_or_else(|| panic!("{place}: unknown row {name:?}"));
                    tested.insert(kind.name());
                }
            }
        }
    }
}

#[test]
fn every_row_has_a_test() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut tested = BTreeSet::new();
    for dir in ["course", "crates", "servers", "squall"] {
        collect_tested_rows(&root.join(dir), &mut tested);
    }

    let names = Observation::ALL.iter().map(|kind| kind.name());
    let untested = Vec::from_iter(names.filter(|name| !tested.contains(name)));
    assert!(untested.is_empty(), "no test lists {untested:?} in a line `{MARKER} NAME, NAME`");
}
