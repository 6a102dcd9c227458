//! Deploys a project's final solution with Docker Compose, and checks its containers.

use std::path::Path;

use super::project::{Project, write_file};
use crate::Error;
use crate::lessons::{Check, CheckFailure, read_file};
use crate::measure::Program;

/// Returns the check for a project's last session, and nothing for the others.
pub(super) fn deployment_check(project: Project<'_>) -> Option<Check<'_>> {
    (!project.session.table_array("probe").is_empty())
        .then(|| project.new_check("containers", deploy))
}

fn deploy(project: Project<'_>, dir: &Path) -> Result<CheckFailure, Error> {
    project.apply_solution(dir)?;
    // Compose reads `.env`. Port 0 makes the engine pick a free host port.
    let (name, language) = (&project.session.name, project.language);
    let mut settings = format!("COMPOSE_PROJECT_NAME={name}-{language}-{}\n", std::process::id());
    let file = read_file(&dir.join("compose.yaml"))?;
    let variables = file.split("${").skip(1).filter_map(|rest| rest.split([':', '}']).next());
    settings.extend(variables.filter(|it| it.ends_with("_PORT")).map(|it| format!("{it}=0\n")));
    write_file(&dir.join(".env"), &settings)?;

    let has_plugin = Program::new("docker").args(["compose", "version"]).run()?.code == Some(0);
    let compose = |words: &str| {
        let command = format!("docker{}compose {words}", if has_plugin { " " } else { "-" });
        Program::new("sh").args(["-c", &command]).current_dir(dir).run()
    };
    let mut ran = compose("up --build --detach")?;
    if ran.code == Some(0) {
        ran = project.sandbox.run_squall(&["learn", "check", "--containers"], dir)?;
    }
    compose("down --volumes --timeout 1")?;
    Ok((ran.code != Some(0)).then(|| format!("{}{}", ran.stdout, ran.stderr)))
}
