//! Mutants that nobody thought of: drawn from all that `cargo mutants` would try.
//!
//! It says where each is and what it changes; here each is put behind a switch, so that all are
//! built at once. What can't be switched (a field left out of a struct, an operator in a macro) is
//! not drawn.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

use serde_json::Value;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{CRATE, read, write};
use crate::measure::Program;
use crate::{Error, root, tell};

/// A mutant of `cargo mutants`.
#[derive(Clone, Debug)]
pub(super) struct Drawn {
    /// File, place and change, in its words.
    pub name: String,
    /// Its file, below the root.
    pub file: String,
    edit: Edit,
}

/// What is done to a text: from `whole` to `becomes` in place of `part`, while the mutant lives.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Edit {
    /// The expression that is there twice afterwards; empty if something is only put in.
    whole: Range<usize>,
    part: Range<usize>,
    becomes: String,
}

/// The mutants of the crate in an order that the seed determines, and what each of them changes.
///
/// # Errors
/// If `cargo mutants` is missing, or says what is not understood.
pub(super) fn shuffled(seed: u64) -> Result<Vec<Drawn>, Error> {
    let list = ["mutants", "--list", "--json", "--package"];
    let package = Path::new(CRATE).file_name().unwrap_or_default();
    let cargo = Program::new("cargo").in_folder(&root()).args(list).args([package]);
    let ran = cargo.run_checked().map_err(|error| {
        Error::Program(format!("{error}; `cargo install --locked cargo-mutants` installs it"))
    })?;
    let all: Vec<Value> = serde_json::from_str(&ran.stdout)
        .map_err(|error| Error::Answer(format!("cargo mutants: {error}")))?;
    let mut by_file: BTreeMap<String, Vec<&Value>> = BTreeMap::new();
    for mutant in &all {
        by_file.entry(text(mutant, "file")?).or_default().push(mutant);
    }
    let mut drawn = Vec::new();
    for (file, mutants) in by_file {
        let source = read(&root().join(&file))?;
        let places = Places::of(&source)?;
        for mutant in mutants {
            if let Some(edit) = places.edit(mutant)? {
                drawn.push(Drawn { name: text(mutant, "name")?, file: file.clone(), edit });
            }
        }
    }
    tell(&format!("{} mutants, of which {} can be switched", all.len(), drawn.len()));
    // Drawn by its words and not by its place, each stays among them when others are edited.
    let mut met: BTreeMap<String, u64> = BTreeMap::new();
    let key = |mutant: Drawn| {
        let words = without_place(&mutant.name);
        let before = met.entry(words.clone()).or_default();
        *before += 1;
        (xxh3_64_with_seed(format!("{words} {before}").as_bytes(), seed), mutant)
    };
    let mut keyed: Vec<(u64, Drawn)> = drawn.into_iter().map(key).collect();
    keyed.sort_by_key(|(key, _)| *key);
    Ok(keyed.into_iter().map(|(_, mutant)| mutant).collect())
}

/// Those that survive by what an earlier run printed.
pub(super) fn survivors(all: Vec<Drawn>, report: &str) -> Vec<Drawn> {
    let lines = report.lines().filter_map(|line| line.strip_suffix(": SURVIVES"));
    let names: BTreeSet<String> = lines.map(without_place).collect();
    all.into_iter().filter(|mutant| names.contains(&without_place(&mutant.name))).collect()
}

/// What a mutant is called, `FILE:LINE:COLUMN: WORDS`, without line and column.
fn without_place(name: &str) -> String {
    match name.split_once(": ") {
        Some((place, words)) => {
            format!("{} {words}", place.split(':').next().unwrap_or_default())
        }
        None => name.to_owned(),
    }
}

fn text(mutant: &Value, field: &str) -> Result<String, Error> {
    let text = mutant.get(field).and_then(Value::as_str).map(str::to_owned);
    text.ok_or_else(|| Error::Answer(format!("cargo mutants: a mutant without {field}")))
}

/// The expressions of a source that mutants are about, by where they can be told apart.
struct Places {
    /// Where each line begins.
    lines: Vec<usize>,
    source: String,
    /// By where its operator is: the whole expression.
    operators: BTreeMap<usize, Range<usize>>,
    /// By where an arm begins: where its pattern ends, and its guard.
    arms: BTreeMap<usize, (usize, Option<Range<usize>>)>,
}

impl Places {
    fn of(source: &str) -> Result<Self, Error> {
        let file = syn::parse_file(source).map_err(|error| Error::Answer(error.to_string()))?;
        let ends = source.match_indices('\n').map(|(at, _)| at + 1);
        let mut places = Self {
            lines: [0].into_iter().chain(ends).collect(),
            source: source.to_owned(),
            operators: BTreeMap::new(),
            arms: BTreeMap::new(),
        };
        places.visit_file(&file);
        Ok(places)
    }

    /// The place of a line and column, both from 1.
    fn place(&self, position: &Value) -> Option<usize> {
        let number = |field| usize::try_from(position.get(field)?.as_u64()?.checked_sub(1)?).ok();
        let start = *self.lines.get(number("line")?)?;
        let rest = self.source[start..].char_indices().nth(number("column")?);
        Some(rest.map_or(self.source.len(), |(at, _)| start + at))
    }

    /// What a mutant does, if it can be switched.
    fn edit(&self, mutant: &Value) -> Result<Option<Edit>, Error> {
        let place = |end| self.place(mutant.pointer(&format!("/span/{end}"))?);
        let (Some(start), Some(end)) = (place("start"), place("end")) else {
            return Err(Error::Answer("cargo mutants: a mutant without a place".into()));
        };
        let (span, becomes) = (start..end, text(mutant, "replacement")?);
        Ok(match text(mutant, "genre")?.as_str() {
            "BinaryOperator" | "UnaryOperator" => {
                let whole = self.operators.get(&start).cloned();
                whole.map(|whole| Edit { whole, part: span, becomes })
            }
            "MatchArmGuard" => Some(Edit { whole: span.clone(), part: span, becomes }),
            "FnValue" => {
                let becomes = format!("if MUTANT {{ return {becomes}; }} ");
                Some(Edit { whole: start..start, part: start..start, becomes })
            }
            "MatchArm" => self.arms.get(&start).map(|(end, guard)| match guard {
                Some(guard) => {
                    Edit { whole: guard.clone(), part: guard.clone(), becomes: "false".into() }
                }
                None => Edit { whole: *end..*end, part: *end..*end, becomes: " if !MUTANT".into() },
            }),
            _ => None,
        })
    }
}

impl<'ast> Visit<'ast> for Places {
    fn visit_expr_binary(&mut self, node: &'ast syn::ExprBinary) {
        self.operators.insert(node.op.span().byte_range().start, node.span().byte_range());
        visit::visit_expr_binary(self, node);
    }

    fn visit_expr_unary(&mut self, node: &'ast syn::ExprUnary) {
        self.operators.insert(node.op.span().byte_range().start, node.span().byte_range());
        visit::visit_expr_unary(self, node);
    }

    fn visit_arm(&mut self, node: &'ast syn::Arm) {
        let pattern = node.pat.span().byte_range();
        let guard = node.guard.as_ref().map(|(_, guard)| guard.span().byte_range());
        self.arms.insert(node.span().byte_range().start, (pattern.end, guard));
        visit::visit_arm(self, node);
    }
}

/// A source with its mutants in it.
struct Mutated {
    text: String,
    /// Which bytes are there because of which mutant.
    ranges: Vec<(Range<usize>, usize)>,
}

/// Puts mutants into their source, each with its number.
fn put_into(source: &str, mut edits: Vec<(usize, &Edit)>) -> Mutated {
    edits.sort_by_key(|(number, edit)| (edit.whole.start, Reverse(edit.whole.end), *number));
    let mut mutated = Mutated { text: String::new(), ranges: Vec::new() };
    mutated.add(source, 0..source.len(), &edits);
    mutated
}

impl Mutated {
    /// Adds a part of the source with those of the edits, outer ones first, that are inside it.
    fn add(&mut self, source: &str, range: Range<usize>, edits: &[(usize, &Edit)]) {
        let mut at = range.start;
        for (index, (number, edit)) in edits.iter().enumerate() {
            if edit.whole.start < at || edit.whole.end > range.end {
                continue;
            }
            let switch = format!("crate::mutant({number})");
            self.text.push_str(&source[at..edit.whole.start]);
            let start = self.text.len();
            if edit.whole.is_empty() {
                self.text.push_str(&edit.becomes.replace("MUTANT", &switch));
            } else {
                let inner = &edits[index + 1..];
                self.text.push_str(&format!("(if {switch} {{ "));
                self.add(source, edit.whole.start..edit.part.start, inner);
                self.text.push_str(&edit.becomes);
                self.add(source, edit.part.end..edit.whole.end, inner);
                self.text.push_str(" } else { ");
                self.add(source, edit.whole.clone(), inner);
                self.text.push_str(" })");
            }
            self.ranges.push((start..self.text.len(), *number));
            at = edit.whole.end;
        }
        self.text.push_str(&source[at..range.end]);
    }

    /// The mutant that a place in the text is there for; else the last one before it.
    fn blamed(&self, place: usize) -> Option<usize> {
        let around = self.ranges.iter().filter(|(range, _)| range.contains(&place));
        let inner = around.min_by_key(|(range, _)| range.len());
        let before = || self.ranges.iter().filter(|(range, _)| range.end <= place);
        inner.or_else(|| before().max_by_key(|(range, _)| range.end)).map(|(_, number)| *number)
    }
}

/// Puts the first `count` mutants that compile into the copy of the workspace in `folder`, numbered
/// from 1, and says which those are.
///
/// # Errors
/// If the copy does not compile for another reason.
pub(super) fn plant(folder: &Path, all: &[Drawn], count: usize) -> Result<Vec<Drawn>, Error> {
    let library = format!("{CRATE}/src/lib.rs");
    let mut unfit: BTreeSet<usize> = BTreeSet::new();
    loop {
        let fit = (0..all.len()).filter(|at| !unfit.contains(at)).take(count);
        let fit: Vec<usize> = fit.collect();
        let mut by_file: BTreeMap<&str, Vec<(usize, &Edit)>> =
            BTreeMap::from([(&*library, Vec::new())]);
        // Files that no mutant is left in must become what they were.
        for mutant in all {
            by_file.entry(&mutant.file).or_default();
        }
        for (number, at) in (1..).zip(&fit) {
            by_file.entry(&all[*at].file).or_default().push((number, &all[*at].edit));
        }
        let mut mutated = BTreeMap::new();
        for (file, edits) in by_file {
            let now = put_into(&read(&root().join(file))?, edits);
            let switches = if file == library { super::SWITCHES } else { "" };
            write(&folder.join(file), &format!("{}{switches}", now.text))?;
            mutated.insert(file, now);
        }
        let blamed = blamed(folder, &mutated)?;
        if blamed.is_empty() {
            return Ok(fit.into_iter().map(|at| all[at].clone()).collect());
        }
        tell(&format!("{} do not compile, others take their places", blamed.len()));
        unfit.extend(blamed.into_iter().map(|number| fit[number - 1]));
    }
}

/// The mutants without which the workspace would compile, or at least get further.
fn blamed(folder: &Path, mutated: &BTreeMap<&str, Mutated>) -> Result<BTreeSet<usize>, Error> {
    let package = Path::new(CRATE).file_name().unwrap_or_default();
    let cargo = Program::new("cargo").in_folder(folder).args(["check", "--locked", "--lib"]);
    let cargo = cargo.args(["--message-format=json", "--package"]).args([package]);
    let cargo = cargo.env("CARGO_TARGET_DIR", root().join("target/mutants"));
    let ran = cargo.env("RUSTFLAGS", "-Awarnings").run()?;
    let mut blamed = BTreeSet::new();
    for line in ran.json_lines()? {
        let message = line.get("message").filter(|m| m["level"] == "error");
        let spans = message.and_then(|message| message["spans"].as_array());
        for span in spans.into_iter().flatten().filter(|span| span["is_primary"] == true) {
            let file = span["file_name"].as_str().unwrap_or_default();
            let place = span["byte_start"].as_u64().and_then(|at| usize::try_from(at).ok());
            let source = mutated.get(file).zip(place);
            blamed.extend(source.and_then(|(source, place)| source.blamed(place)));
        }
    }
    if blamed.is_empty() && ran.code != Some(0) {
        let last = ran.stderr.lines().rev().take(5).collect::<Vec<_>>().join(" | ");
        return Err(Error::Program(format!("cargo check: {last}")));
    }
    Ok(blamed)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The place of a piece of text, as `cargo mutants` gives it.
    fn mutant(source: &str, genre: &str, piece: &str, replacement: &str) -> Value {
        let position = |at: usize| {
            let line = source[..at].matches('\n').count() + 1;
            let column = source[..at].chars().rev().take_while(|c| *c != '\n').count() + 1;
            json!({ "line": line, "column": column })
        };
        let at = source.find(piece).expect("a piece of the source");
        let span = json!({ "start": position(at), "end": position(at + piece.len()) });
        json!({ "genre": genre, "replacement": replacement, "span": span })
    }

    #[test]
    fn every_kind_is_switched() {
        let source = "fn f(a: u8) -> bool {\n    let é = a < 3 && !g(a);\n    match a {\n        \
                      1 => é,\n        2 if a > 0 => true,\n        _ => false,\n    }\n}\n";
        let places = Places::of(source).expect("Rust");
        let edits = [
            ("BinaryOperator", "<", "=="),
            ("BinaryOperator", "&&", "||"),
            ("UnaryOperator", "!", ""),
            ("MatchArm", "1 => é", ""),
            ("MatchArmGuard", "a > 0", "true"),
            ("FnValue", "let é", "false"),
        ];
        let edits = edits.map(|(genre, piece, replacement)| {
            let mutant = mutant(source, genre, piece, replacement);
            places.edit(&mutant).expect("a mutant").expect("it can be switched")
        });
        let mutated = put_into(source, (1..).zip(&edits).collect());
        syn::parse_file(&mutated.text).expect("still Rust");
        for piece in [
            "(if crate::mutant(1) { a == 3 } else { a < 3 })",
            " || (if crate::mutant(3) { g(a) } else { !g(a) }) } else { ",
            "1 if !crate::mutant(4) => é",
            "2 if (if crate::mutant(5) { true } else { a > 0 }) => true",
            "{\n    if crate::mutant(6) { return false; } let é",
        ] {
            assert!(mutated.text.contains(piece), "{piece}\n{}", mutated.text);
        }
        assert_eq!(mutated.blamed(mutated.text.find("a == 3").expect("the first")), Some(1));
        let none = mutant(source, "StructField", "3", "");
        assert_eq!(places.edit(&none).expect("a mutant"), None);
    }
}
