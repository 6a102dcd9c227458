//! The table of observations agrees with the manual.

use squall_workbench::Observation;

const MANUAL: &str = include_str!("../../../../docs/verdicts.md");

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
