use super::report::{RunMetadata, format_quantity, render_page, render_table};
use super::*;

fn constant_measure(_: Effort) -> Result<Figure, Error> {
    Ok(Figure { value: 2.0, note: "2 of 2 | all".into() })
}

fn failing_measure(_: Effort) -> Result<Figure, Error> {
    Err(Error::Program("not found".into()))
}

const fn row(figure: &'static str, target: Target) -> Row {
    Row {
        topic: "a",
        figure,
        target,
        measure: constant_measure,
        quick: Some(Duration::from_secs(1)),
    }
}

const MET_ROW: Row = row("held", Target::less_than(4.0, "min"));
const MISSED_ROW: Row = row("short", Target::at_least(1_500_000.0, "messages/s"));
const SLOW_ROW: Row = Row { quick: None, topic: "b", ..row("slow", Target::at_most(2.0, "s")) };
const FAILING_ROW: Row =
    Row { measure: failing_measure, ..row("fails", Target::greater_than(1.0, "")) };

fn options(topic: Option<&str>, effort: Effort) -> Options {
    Options { topic: topic.map(String::from), effort, out: None }
}

fn measure_rows(rows: &[Row], order: &Options) -> Vec<Outcome> {
    rows.iter().map(|row| measure_row(row, order)).collect()
}

#[test]
fn short_and_failed_rows_fail_the_whole() {
    let quick = options(None, Effort::Quick);
    assert!(run(&[MET_ROW], &quick).expect("the options are valid"));
    assert!(!run(&[MET_ROW, MISSED_ROW], &quick).expect("the options are valid"));
    assert!(!run(&[MET_ROW, FAILING_ROW], &quick).expect("the options are valid"));
    // Rows that are not run do not affect the result.
    assert!(run(&[MET_ROW, SLOW_ROW], &quick).expect("the options are valid"));
    assert!(
        run(&[MISSED_ROW, SLOW_ROW], &options(Some("b"), Effort::Full))
            .expect("the options are valid")
    );
}

#[test]
fn an_unknown_topic_lists_those_that_exist() {
    let error =
        run(&[MET_ROW, SLOW_ROW], &options(Some("c"), Effort::Full)).expect_err("c is not a topic");
    assert_eq!(error.to_string(), "unknown topic \"c\"; the topics are a, b");
}

#[test]
fn targets_are_met_or_not() {
    let met = |target: Target| [1.0, 2.0, 3.0].map(|value| target.is_met_by(value));
    assert_eq!(met(Target::less_than(2.0, "")), [true, false, false]);
    assert_eq!(met(Target::at_most(2.0, "")), [true, true, false]);
    assert_eq!(met(Target::exactly(2.0, "")), [false, true, false]);
    assert_eq!(met(Target::at_least(2.0, "")), [false, true, true]);
    assert_eq!(met(Target::greater_than(2.0, "")), [false, false, true]);
    assert!(!Target::less_than(2.0, "").is_met_by(f64::NAN));
}

#[test]
fn quantities_are_readable() {
    assert_eq!(format_quantity(1_234_567.8, "messages/s"), "1,234,568 messages/s");
    assert_eq!(format_quantity(3.4567, "min"), "3.46 min");
    assert_eq!(format_quantity(4.0, "min"), "4 min");
    assert_eq!(format_quantity(0.0432, "s"), "0.043 s");
    assert_eq!(format_quantity(-123.4, "%"), "-123%");
}

#[test]
fn rows_have_names_of_their_own_and_topics_stay_together() {
    let mut figures = ROWS.iter().map(|row| row.figure).collect::<Vec<_>>();
    figures.sort_unstable();
    figures.dedup();
    assert_eq!(figures.len(), ROWS.len(), "rows are read back from the page by name");
    let mut topics = ROWS.iter().map(|row| row.topic).collect::<Vec<_>>();
    topics.dedup();
    let parts = topics.len();
    topics.sort_unstable();
    topics.dedup();
    assert_eq!(topics.len(), parts);
}

#[test]
fn what_is_only_shown_takes_any_number() {
    assert!(Target::informational("").is_met_by(-1.0));
    assert!(!Target::informational("").is_met_by(f64::NAN));
    assert_eq!(Target::informational("s").to_string(), "none");
}

#[test]
fn the_table_is_aligned() {
    let rows = [MET_ROW, MISSED_ROW, SLOW_ROW, FAILING_ROW];
    let table = render_table(rows.iter().zip(&measure_rows(&rows, &options(None, Effort::Quick))));
    let expected = "\
topic  metric  result        target                  status
a      held    2 min         < 4 min                 met      2 of 2 | all
a      short   2 messages/s  ≥ 1,500,000 messages/s  missed   2 of 2 | all
b      slow    –             ≤ 2 s                   not run
a      fails   –             > 1                     failed   not found";
    assert_eq!(table, expected);
}

fn run_metadata(commit: &str) -> RunMetadata {
    RunMetadata { commit: commit.into(), date: "2026-01-02".into(), machine: "a machine".into() }
}

#[test]
fn a_row_that_was_not_run_keeps_its_previous_result() {
    let rows = [MET_ROW, SLOW_ROW];
    let full = measure_rows(&rows, &options(None, Effort::Full));
    let first = render_page(&rows, &full, &run_metadata("first"), "");
    let old_line = "| slow | 2 s | 2 of 2 / all | ≤ 2 s | met | first |";
    assert!(first.contains(old_line), "{first}");
    assert!(first.contains("## Missed targets\n\nNone.\n"), "{first}");
    let quick = measure_rows(&rows, &options(None, Effort::Quick));
    let second = render_page(&rows, &quick, &run_metadata("second"), &first);
    assert!(
        second.contains("| held | 2 min | 2 of 2 / all | < 4 min | met | second |"),
        "{second}"
    );
    assert!(second.contains(old_line), "{second}");
    let stricter = [Row { target: Target::less_than(1.0, "s"), ..SLOW_ROW }];
    let third = render_page(&stricter, &[Outcome::NotRun], &run_metadata("third"), &first);
    assert!(third.contains("| slow | – |  | < 1 s | not run | – |"), "{third}");
}

#[test]
fn a_result_is_never_attributed_to_another_machine() {
    let rows = [MET_ROW, Row { quick: None, ..MISSED_ROW }, SLOW_ROW];
    let full = measure_rows(&rows, &options(None, Effort::Full));
    let first = render_page(&rows, &full, &run_metadata("first"), "");
    let elsewhere = RunMetadata { machine: "a laptop".into(), ..run_metadata("second") };
    let quick = measure_rows(&rows, &options(None, Effort::Quick));
    let second = render_page(&rows, &quick, &elsewhere, &first);
    let (measured, kept) = second.split_once("## b").expect("the page has both topics");
    assert!(measured.contains("Machine: a laptop\n") && !measured.contains("first"), "{measured}");
    assert!(kept.contains("Machine: a machine\n") && kept.contains("| first |"), "{kept}");
}

#[test]
fn the_page_survives_a_round_trip() {
    let rows =
        [MET_ROW, MISSED_ROW, FAILING_ROW, row("shown", Target::informational("s")), SLOW_ROW];
    let quick = measure_rows(&rows, &options(None, Effort::Quick));
    let first = render_page(&rows, &quick, &run_metadata("first"), "");
    let missed = "| [a](#a) | short | 2 messages/s | ≥ 1,500,000 messages/s |\n\
                  | [a](#a) | fails | – | > 1 |\n\n";
    assert!(first.contains(missed), "{first}");
    let not_run = vec![Outcome::NotRun; rows.len()];
    assert_eq!(render_page(&rows, &not_run, &run_metadata("first"), &first), first);
}

#[test]
fn the_published_page_matches_the_generator() {
    let path = crate::root().join("docs/scorecard.md");
    let published = std::fs::read_to_string(path).expect("the page exists");
    let generated =
        render_page(&ROWS, &vec![Outcome::NotRun; ROWS.len()], &run_metadata("now"), &published);
    let is_stable = |line: &&str| !line.starts_with("Last updated");
    let published: Vec<&str> = published.lines().filter(is_stable).collect();
    let generated: Vec<&str> = generated.lines().filter(is_stable).collect();
    assert_eq!(published, generated, "run `cargo xtask scorecard TOPIC --out docs/scorecard.md`");
}

#[test]
fn a_ratio_shows_both_figures() {
    let figure = benchmark::ratio(3_000.0, 1_500.0, "Redis", "requests/s");
    assert_eq!(format_quantity(figure.value, "x"), "2 x");
    assert_eq!(figure.note, "squall 3,000 requests/s; Redis 1,500 requests/s");
}
