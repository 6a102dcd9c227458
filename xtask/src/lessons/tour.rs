//! Tests the starters of the tour's stops. Their solutions are those of full lessons.

use std::fs;

use super::{Check, CheckFailure, Lesson, Sandbox};
use crate::Error;

/// Returns a check for the starter in each language.
pub(super) fn starter_checks<'a>(sandbox: &'a Sandbox, stop: &'a Lesson) -> [Check<'a>; 3] {
    ["python", "typescript", "go"].map(|language| Check {
        name: format!("{} starter {language}", stop.name),
        run: Box::new(move || check_starter(sandbox, stop, language)),
    })
}

/// A starter must run, and fail the first or the second star.
fn check_starter(sandbox: &Sandbox, stop: &Lesson, language: &str) -> Result<CheckFailure, Error> {
    let dir = sandbox.create_dir(&format!("stop-{}-{language}", stop.name))?;
    sandbox.run_squall(&["learn", "start", &stop.name, "--lang", language, "--dir", "."], &dir)?;
    let ran = sandbox.run_squall(&["learn", "check", &stop.name, "--json"], &dir)?;
    fs::remove_dir_all(&dir).ok();

    let stars = super::parse_stars(&ran.stdout);
    let is_refused = matches!(&stars[..], [last] | [_, last] if last["verdict"] == "broken");
    Ok((!is_refused).then(|| format!("{}{}", ran.stdout, ran.stderr)))
}
