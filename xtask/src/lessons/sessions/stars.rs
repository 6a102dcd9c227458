//! Checks the verdicts and hints of a session's starter, solution, mistakes and lazy programs.

use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;
use toml::Table;

use super::Options;
use super::project::{Project, starter_languages, write_file};
use super::variants::{Edited, edit_sources, load_variants};
use crate::lessons::programs::string_field;
use crate::lessons::{Check, CheckFailure};
use crate::{Error, print_line};

/// The longest time that a correct service may need for a star.
const STAR_TIME_MAX: Duration = Duration::from_secs(60);
/// The costs vary a little with the version of a runtime.
const COST_TOLERANCE: f64 = 0.15;
const HELD: &str = "held";
/// The expected result of a program that may fail with any hint.
const REFUSED: &str = "any failure";

pub(super) fn star_checks<'a>(
    project: Project<'a>,
    options: &Options,
) -> Result<Vec<Check<'a>>, Error> {
    let session = project.session;
    let languages = starter_languages(session);
    let is_due = project.language == languages[session.number() as usize % languages.len()];
    if options.piece && !is_due && options.lang.is_none() {
        return Ok(Vec::new());
    }
    // A learner sees only the first star that the starter fails.
    let stars =
        session.table_array("star").into_iter().map(|star| string_field(star, "starter")).zip(1..);
    let (expected, first) = { stars }.find(|(expected, _)| *expected != HELD).unwrap_or(("", 1));
    let starter = move |project: Project<'_>, dir: &Path| {
        match check_star(project, dir, first, expected)? {
            // A stage starts from the previous sample, which must not complete it.
            None if session.is_stage() && first != 2 => check_star(project, dir, 2, REFUSED),
            complaint => Ok(complaint),
        }
    };
    let stars = if options.piece { vec![2] } else { [vec![1, 3], vec![2; options.times]].concat() };
    // The limit is for simulations. CI shares its cores, so its times mean nothing.
    let is_timed = !options.piece && !options.real_time;
    let solution = move |project: Project<'_>, dir: &Path| {
        project.apply_solution(dir)?;
        let mut complaints =
            stars.into_iter().map(|star| check_star_earned(project, dir, star, is_timed));
        complaints.find(|it| !matches!(it, Ok(None))).unwrap_or(Ok(None))
    };
    let mut checks =
        vec![project.new_check("starter", starter), project.new_check("solution", solution)];
    checks.extend(variant_checks(project, options)?);
    Ok(checks)
}

fn variant_checks<'a>(project: Project<'a>, options: &Options) -> Result<Vec<Check<'a>>, Error> {
    let is_stage = project.session.is_stage();
    let mut checks = Vec::new();
    for kind in ["mistake", "lazy"] {
        let list = load_variants(project.session, kind)?;
        if list.len() < 2 && !is_stage {
            let complaint = format!("mistakes.toml needs at least two [[{kind}]] entries");
            checks.push(project.new_check(kind, |_, _| Ok(Some(complaint))));
        }
        for variant in list.into_iter().filter(|_| !options.piece) {
            if options.two_stars && variant.get("star").and_then(toml::Value::as_integer) > Some(2)
            {
                continue;
            }
            // Only some of the variants exist in Go, or in any one language of a stage.
            if (is_stage || project.language == "go") && !variant.contains_key(project.language) {
                continue;
            }
            let name = format!("{kind} {}", string_field(&variant, "name"));
            checks.push(project.new_check(&name, move |project, dir| {
                check_variant_rejected(project, dir, &variant)
            }));
        }
    }
    Ok(checks)
}

/// Applies a variant's edits to the solution, and checks that its star rejects the result.
fn check_variant_rejected(
    project: Project<'_>,
    dir: &Path,
    variant: &Table,
) -> Result<CheckFailure, Error> {
    project.apply_solution(dir)?;
    let files = match edit_sources(project.language, dir, variant)? {
        Edited::Files(files) => files,
        Edited::Invalid(why) => return Ok(Some(why)),
    };
    for (name, text) in files {
        write_file(&dir.join(name), &text)?;
    }
    let star = variant.get("star").and_then(toml::Value::as_integer).unwrap_or(1);
    check_star(project, dir, star, string_field(variant, "hint"))
}

/// Checks that a solution earns a star, and reports how long that took.
fn check_star_earned(
    project: Project<'_>,
    dir: &Path,
    star: i64,
    is_timed: bool,
) -> Result<CheckFailure, Error> {
    let begun = Instant::now();
    if let Some(complaint) = check_star(project, dir, star, HELD)? {
        return Ok(Some(complaint));
    }
    let (Project { session, language, .. }, took) = (project, begun.elapsed());
    print_line(&format!(
        "  {} {language}: star {star} held in {} s",
        session.name,
        took.as_secs()
    ))?;

    let is_simulated = !project.is_real_time && !session.is_real_time();
    if project.replays
        && is_simulated
        && let Some(complaint) = check_replay(project, dir)?
    {
        return Ok(Some(complaint));
    }
    Ok((is_timed && took > STAR_TIME_MAX).then(|| format!("star {star} took over a minute")))
}

/// Checks one star. `expected` is [`HELD`], [`REFUSED`], or hint keys separated by commas.
fn check_star(
    project: Project<'_>,
    dir: &Path,
    star: i64,
    expected: &str,
) -> Result<CheckFailure, Error> {
    let number = star.to_string();
    let mut check = vec!["learn", "check", "--json", "--star", &number];
    if project.is_real_time {
        check.extend(["--network", "proxies"]);
    }

    let ran = project.sandbox.run_squall(&check, dir)?;
    let mut lines = ran.stdout.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let Some(result) = lines.find(|line| line["type"] == "star") else {
        return Ok(Some(format!("star {star} has no result: {}{}", ran.stdout, ran.stderr)));
    };
    let (verdict, hint) = (&result["verdict"], &result["hint-key"]);
    let mut skipped = result["skipped"].as_array().into_iter().flatten();
    // Only a simulation has a search and invariants.
    let needs_simulation = |it: &Value| it["test"] == "search" || it["test"] == "invariants";
    let has_gap = skipped.any(|it| !needs_simulation(it) || result["clock"] != "wall");
    let is_expected = match expected {
        HELD => verdict == HELD && !has_gap,
        REFUSED => verdict != HELD && verdict != "unknown",
        _ if project.is_real_time && !hint.is_null() => verdict != HELD,
        keys => verdict != HELD && has_hint(&result, keys),
    };
    if !is_expected {
        let (signs, skipped, why) = (&result["signs"], &result["skipped"], &result["why"]);
        return Ok(Some(format!(
            "star {star}: expected {expected}, but got {verdict} with signs {signs}, hint {hint} \
             and skipped tests {skipped}: {why}"
        )));
    }

    let costs = lines.find(|line| line["type"] == "costs");
    if let Some(complaint) = costs.as_ref().and_then(compare_costs) {
        return Ok(Some(complaint));
    }

    // A fallback would hide that the session no longer works on a Mac.
    let may_use_real_time = project.is_real_time || project.session.is_real_time();
    if !may_use_real_time && (result["clock"] == "wall" || result["engine"] == "layer") {
        return Ok(Some(format!("star {star} did not run on the shims: {result}")));
    }
    match project.replays && verdict != HELD && result["engine"] == "shims" {
        true => check_replay(project, dir),
        false => Ok(None),
    }
}

/// Checks that `[sample-costs]` has the figures that a check of the sample has measured.
fn compare_costs(line: &Value) -> CheckFailure {
    let differs = |pointer: &str| {
        let [own, sample] = ["own", "sample"].map(|side| line[side].pointer(pointer)?.as_f64());
        own.zip(sample).is_none_or(|(own, sample)| (own - sample).abs() > COST_TOLERANCE)
    };
    let figures = ["/set/syncs", "/set/messages", "/get/syncs", "/get/messages"];
    let is_outdated = figures.into_iter().any(differs);
    is_outdated.then(|| format!("[sample-costs] is outdated; the sample has {}", line["own"]))
}

/// Returns whether a result has one of these hints. `KEY: TEXT` also gives the first words.
fn has_hint(result: &Value, expected: &str) -> bool {
    let (keys, start) = expected.split_once(": ").unwrap_or((expected, ""));
    let words = result["hint"].as_str().unwrap_or_default().split_whitespace();
    keys.split(", ").any(|key| result["hint-key"] == key)
        && Vec::from_iter(words).join(" ").starts_with(start)
}

/// Checks that the latest run in `dir` has the same hash again, with a new process for each start.
fn check_replay(project: Project<'_>, dir: &Path) -> Result<CheckFailure, Error> {
    let ran =
        project.sandbox.squall_command(&["replay"], dir).env("SQUALL_LAUNCHERS", "0").run()?;
    let is_identical = ["identical run", "the same steps"].iter().any(|it| ran.stdout.contains(it));
    Ok((!is_identical).then(|| format!("the replay differs: {}{}", ran.stdout, ran.stderr)))
}
