//! The grades as lines in the terminal, as CSV and as JUnit XML.

use std::io::{self, Write};
use std::path::Path;

use quick_xml::Writer;
use quick_xml::events::BytesText;
use squall_terminal::exit::Failure;
use squall_terminal::files::{self, OutputKind};
use squall_terminal::out::{COLUMNS, Painter, escape_for_display, print_stderr, write_paragraph};
use squall_terminal::secrets::mask;
use squall_terminal::stop;

use super::checking::Grade;
use super::discovery::Submission;
use crate::check::{Completion, skipped_test_verdict};
use crate::cli::learn::GradeArgs;
use crate::overview::format_earned;

/// Maximum length of a reason in the terminal.
const REASON_CHARS_MAX: usize = 300;

/// Without the byte order mark, Excel misreads UTF-8.
const CSV_HEADER: &str = "\u{feff}student,lesson,stars,complete,result,reason,seed,skipped,\
                          full_stars,provisional_stars,file\n";
/// A table to which the teacher has added a column is no longer squall's.
const GRADES: OutputKind = OutputKind {
    writer: "--csv",
    description: "a table of grades",
    is_own: |text| text.starts_with(CSV_HEADER),
};

type Row<'s> = (&'s Submission, Grade);

/// The output files. They are checked first, so that a wrong path does not waste the grading.
pub(super) struct ReportFiles<'a> {
    csv: Option<&'a Path>,
    junit: Option<&'a Path>,
}

impl<'a> ReportFiles<'a> {
    pub(super) fn check(args: &'a GradeArgs, submissions: &[Submission]) -> Result<Self, Failure> {
        let csv = args.csv.as_deref();
        let junit = args.junit.as_deref();
        if let Some((csv, junit)) = csv.zip(junit)
            && files::is_same(csv, junit)
            && !files::is_stream(csv)
        {
            return Err(Failure::usage("--csv and --junit name the same file"));
        }

        let mut inputs = Vec::new();
        for candidate in submissions.iter().flat_map(|submission| &submission.candidates) {
            inputs.extend(candidate.program.iter().map(|program| candidate.place.join(program)));
            inputs.push(candidate.place.clone());
        }
        for (path, kind) in [(csv, GRADES), (junit, OutputKind::JUNIT)] {
            if let Some(path) = path {
                kind.check(path, &inputs)?;
            }
        }
        Ok(Self { csv, junit })
    }

    pub(super) fn write(self, grades: &[Row<'_>], seed: u64) -> Result<(), Failure> {
        if let Some(path) = self.csv {
            write_report(path, &|bytes| write_csv(bytes, grades, seed))?;
        }
        if let Some(path) = self.junit {
            write_report(path, &|bytes| write_junit(bytes, grades))?;
        }
        Ok(())
    }
}

/// Writes a file, unless that would replace earlier grades with those of an interrupted command.
fn write_report(
    path: &Path,
    render: &dyn Fn(&mut Vec<u8>) -> io::Result<()>,
) -> Result<(), Failure> {
    let name = path.display();
    if stop::is_requested() && files::has_contents(path) {
        print_stderr(&format!("squall: interrupted, so {name} still has the earlier grades"));
        return Ok(());
    }

    let mut bytes = Vec::new();
    let written = render(&mut bytes).and_then(|()| files::replace(path, &bytes));
    written.map_err(|error| Failure::input_output(format!("cannot write {name}: {error}")))
}

/// Formats a grade, with room for this many characters of the student's and the lesson's name.
pub(super) fn format_grade(
    submission: &Submission,
    grade: &Grade,
    width: usize,
    label_width: usize,
) -> String {
    let paint = Painter::stdout();
    let mark = match grade.completion() {
        Completion::Complete => paint.success("✓"),
        Completion::Undecided => paint.warning("?"),
        Completion::Incomplete => paint.failure("✗"),
    };
    let student = escape_for_display(&submission.student);
    let label = submission.lesson.map(|it| it.label()).unwrap_or_default();
    let stars = format_earned(grade.stars, grade.full_stars);
    let start = format!(
        "{student:width$}  {label:label_width$}  {stars}  {}",
        escape_for_display(&grade.file)
    );
    let start = start.trim_end();

    let notes = [("provisional, skipped", &grade.skipped), (&grade.result, &grade.reason)];
    let notes = notes.iter().filter(|(_, text)| !text.is_empty());
    let why = notes.map(|(label, text)| format!("{label}: {text}")).collect::<Vec<_>>().join("; ");
    let why = squall_history::shorten(escape_for_display(&why).into_owned(), REASON_CHARS_MAX);
    if why.is_empty() || start.chars().count() + why.chars().count() + 4 <= COLUMNS {
        return format!("{mark} {start}  {}", paint.faint(&why)).trim_end().to_owned();
    }
    let mut lines = String::new();
    write_paragraph(4, &why, &mut lines);
    format!("{mark} {start}\n{}", paint.faint(lines.trim_end()))
}

/// Formats the lines below the table. After an interruption, there are fewer grades than `total`.
pub(super) fn format_summary(grades: &[Row<'_>], total: usize, seed: &str) -> String {
    let complete = count_grades(grades, Completion::Complete);
    let undecided = count_grades(grades, Completion::Undecided);
    let mut text = format!("\n{complete} of {total} submissions complete their lesson");
    match undecided {
        0 => text.push('.'),
        1 => text.push_str(", and 1 is undecided (?)."),
        count => text.push_str(&format!(", and {count} are undecided (?).")),
    }

    let stars: usize = grades.iter().map(|(_, it)| usize::from(it.provisional_stars())).sum();
    if stars > 0 {
        let subject = if stars == 1 { "star is" } else { "stars are" };
        text.push_str(&format!(
            "\n{stars} {subject} provisional (✧), because some tests did not run."
        ));
    }
    if undecided > 0 {
        if !cfg!(target_os = "linux") {
            text.push_str("\nGrade on Linux, where the most tests can run.");
        }
        text.push_str(&format!(
            "\nTo see what would let the tests run, enter the student's directory and run:\n  \
             squall learn check --seed {seed}"
        ));
    }
    text
}

pub(super) fn count_grades(grades: &[Row<'_>], completion: Completion) -> usize {
    grades.iter().filter(|(_, grade)| grade.completion() == completion).count()
}

fn lesson_name(submission: &Submission) -> &'static str {
    submission.lesson.map_or("", |lesson| lesson.name)
}

fn write_csv(file: &mut Vec<u8>, grades: &[Row<'_>], seed: u64) -> io::Result<()> {
    file.write_all(CSV_HEADER.as_bytes())?;
    let mut csv = csv::Writer::from_writer(file);
    for (submission, grade) in grades {
        csv.write_record([
            escape_spreadsheet_cell(&submission.student).as_str(),
            lesson_name(submission),
            &grade.stars.to_string(),
            grade.completion().as_str(),
            &grade.result,
            &escape_spreadsheet_cell(&mask(&grade.reason)),
            &format!("{seed:#x}"),
            &grade.skipped,
            &grade.full_stars.to_string(),
            &grade.provisional_stars().to_string(),
            &escape_spreadsheet_cell(&grade.file),
        ])?;
    }
    csv.flush()
}

/// Keeps a spreadsheet from reading a cell as a formula, a number or a date.
fn escape_spreadsheet_cell(text: &str) -> String {
    let text = escape_for_display(text);
    // A spreadsheet in another locale also starts a new cell at each semicolon.
    let text =
        text.replace(";=", ";'=").replace(";+", ";'+").replace(";-", ";'-").replace(";@", ";'@");
    if text.starts_with(|first: char| !first.is_alphabetic()) { format!("'{text}") } else { text }
}

fn write_junit(file: &mut Vec<u8>, grades: &[Row<'_>]) -> io::Result<()> {
    file.write_all(b"<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n")?;
    let tests = grades.len().to_string();
    let failures = count_grades(grades, Completion::Incomplete).to_string();
    let errors = count_grades(grades, Completion::Undecided).to_string();
    let counts =
        [("name", "squall learn"), ("tests", &tests), ("failures", &failures), ("errors", &errors)];

    let mut xml = Writer::new_with_indent(file, ' ', 2);
    xml.create_element("testsuites").write_inner_content(|xml| {
        let suite = xml.create_element("testsuite").with_attributes(counts);
        suite
            .write_inner_content(|xml| grades.iter().try_for_each(|it| write_test_case(xml, it)))
            .map(drop)
    })?;
    xml.into_inner().write_all(b"\n")
}

fn write_test_case(
    xml: &mut Writer<&mut Vec<u8>>,
    (submission, grade): &Row<'_>,
) -> io::Result<()> {
    let student = escape_for_display(&submission.student);
    let time = format!("{:.3}", grade.elapsed.as_secs_f64());
    let file = escape_for_display(&grade.file);
    let attributes = [
        ("classname", &*student),
        ("name", lesson_name(submission)),
        ("time", &time),
        ("file", &file),
    ];

    let element = xml.create_element("testcase").with_attributes(attributes);
    if grade.completion() == Completion::Complete && grade.provisional_stars() == 0 {
        return element.write_empty().map(drop);
    }
    element.write_inner_content(|xml| write_test_outcome(xml, grade)).map(drop)
}

/// An undecided submission is an error, because CI systems pass a report with skipped tests.
fn write_test_outcome(xml: &mut Writer<&mut Vec<u8>>, grade: &Grade) -> io::Result<()> {
    let provisional = grade.provisional_stars();
    let note =
        format!("skipped: {}; provisional stars: {provisional} of {}", grade.skipped, grade.stars);

    let outcome = match grade.completion() {
        Completion::Complete => None,
        Completion::Undecided => {
            Some(("error", skipped_test_verdict().as_str(), &grade.skip_reason))
        }
        Completion::Incomplete => Some(("failure", grade.result.as_str(), &grade.reason)),
    };
    if let Some((element, kind, reason)) = outcome {
        let reason = escape_for_display(&mask(reason)).into_owned();
        let attributes = [("type", kind), ("message", reason.as_str())];
        xml.create_element(element).with_attributes(attributes).write_empty()?;
    }

    if provisional > 0 {
        xml.create_element("system-out").write_text_content(BytesText::new(&note))?;
    }
    Ok(())
}
