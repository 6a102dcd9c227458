//! The checks of a stage's sample that run no service. A stage has no starter, and each of its
//! mistakes exists in only some languages.

use std::path::Path;

use toml::Table;

use super::project::{LANGUAGES, Project};
use super::types::run_checker;
use super::variants::{Edited, edit_sources, load_variants};
use crate::lessons::programs::string_field;
use crate::lessons::{Check, CheckFailure};
use crate::measure::Program;
use crate::{Error, root};

const MISTAKES_MIN: usize = 6;
/// A stage with this file saves its data for the later ones.
const DATASET_FILE: &str = "dataset.lua";

pub(super) fn sample_checks(project: Project<'_>) -> [Check<'_>; 3] {
    [
        project.new_check("lint, types and unit tests", check_code),
        project.new_check("saved data", check_saved_data),
        project.new_check("list of mistakes", check_mistakes_apply),
    ]
}

fn check_code(project: Project<'_>, dir: &Path) -> Result<CheckFailure, Error> {
    project.apply_solution(dir)?;
    let commands: &[&str] = match project.language {
        "python" => &[
            "python3 -m ruff check --no-cache --config \"$RUFF_CONFIG\" --ignore I001 .",
            "python3 -m mypy --python-executable .venv/bin/python --disallow-untyped-defs \
             --cache-dir ../../mypy .",
            // Before Python 3.12, a run without any test succeeds.
            "find . -name 'test*.py' -not -path './.*' | grep -q .",
            ".venv/bin/python -m unittest",
        ],
        "go" => &[
            "! gofmt -l . | grep .",
            "go vet ./...",
            "find . -name '*_test.go' | grep -q .",
            "go test ./...",
        ],
        _ => &[
            "npm run --silent types",
            "npm run --silent build",
            "find build -name '*.test.js' | grep -q .",
            "node --test 'build/**/*.test.js'",
        ],
    };

    for command in commands {
        let shell = Program::new("sh").args(["-c", *command]);
        let shell = shell.env("RUFF_CONFIG", root().join(".ruff.toml"));
        if let Some(failure) = run_checker(shell, dir)? {
            return Ok(Some(format!("{command} failed {failure}")));
        }
    }
    Ok(None)
}

/// A learner who continues from the sample needs its files for the third star of later stages.
fn check_saved_data(project: Project<'_>, dir: &Path) -> Result<CheckFailure, Error> {
    project.apply_solution(dir)?;
    let stage = project.session;
    let topic = stage.name.split_once('-').unwrap_or_default().1;
    let file = format!("saved-data/{topic}.json");
    let is_missing = stage.dir.join(DATASET_FILE).exists() && !dir.join(&file).is_file();
    Ok(is_missing.then(|| format!("the sample has no {file}; its second star writes that file")))
}

fn check_mistakes_apply(project: Project<'_>, dir: &Path) -> Result<CheckFailure, Error> {
    let mistakes = load_variants(project.session, "mistake")?;
    if mistakes.len() < MISTAKES_MIN {
        return Ok(Some(format!(
            "mistakes.toml needs at least {MISTAKES_MIN} [[mistake]] entries"
        )));
    }

    project.apply_solution(dir)?;
    for variant in mistakes.iter().chain(&load_variants(project.session, "lazy")?) {
        if let Some(problem) = find_problem(project, dir, variant)? {
            return Ok(Some(format!("{}: {problem}", string_field(variant, "name"))));
        }
    }
    Ok(None)
}

fn find_problem(project: Project<'_>, dir: &Path, variant: &Table) -> Result<CheckFailure, Error> {
    if variant.contains_key(project.language) {
        return Ok(match edit_sources(project.language, dir, variant)? {
            Edited::Files(_) => None,
            Edited::Invalid(why) => Some(why),
        });
    }
    let has_edits = LANGUAGES.iter().any(|language| variant.contains_key(*language));
    Ok((!has_edits).then(|| "it has no edits in any language".to_owned()))
}
