//! Finds out what has changed since a plan of simulated servers was run.

use std::env;

use squall_servers::{ClusterFile, Overrides};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;
use squall_world::Plan;

use super::simulation::{Project, RecordedEnvironment, Recording};
use crate::replay::{ChangedInputs, list_names};

pub(crate) fn find_changed_inputs(plan: &Plan) -> Result<ChangedInputs, Failure> {
    let Some(recording) = Recording::of(plan) else {
        return Ok(ChangedInputs::default());
    };
    let project = Project::of(plan);
    let environment = RecordedEnvironment::of(plan);
    let mut names = recording.files.changed_files(&project);
    names.extend(find_changed_images(plan, &project)?);
    // The project's own files come first.
    names.sort_by_key(|name| name.starts_with('/'));
    let variables = environment.changed_variables(&project);
    let mentioned = recording.find_mentioned(variables.clone(), &project);
    let unset = environment.withheld_variables().filter(|name| env::var_os(name).is_none());
    let missing = recording.find_mentioned(unset.map(str::to_owned).collect(), &project);
    let is_relevant = names.iter().any(|name| !name.starts_with('/')) || !mentioned.is_empty();
    let may_be_fix = is_relevant && missing.is_empty();
    let others = variables.iter().filter(|name| !mentioned.contains(name));
    names.extend(missing.iter().chain(&mentioned).chain(others).map(|name| format!("${name}")));
    let withheld = environment.withheld_variables().map(|name| format!("${name}")).collect();
    Ok(ChangedInputs { names, may_be_fix, missing, withheld })
}

fn find_changed_images(plan: &Plan, project: &Project) -> Result<Vec<String>, Failure> {
    let recorded = &plan.knobs.servers.images;
    let Some(knob) = plan.knobs.servers.cluster.as_ref().filter(|_| !recorded.is_empty()) else {
        return Ok(Vec::new());
    };
    let mut environment = RecordedEnvironment::of(plan).apply(project);
    environment.image_cache = super::backend::image_cache(&knob.file)?;
    let overrides = Overrides { workload: Some(&plan.workload), client: knob.client.as_deref() };
    let file = ClusterFile::read_for_simulation(&knob.file, overrides, &environment, Some(plan))?;

    let changed = file
        .image_digests()
        .filter(|(service, digest)| recorded.get(*service).is_none_or(|old| old != digest));
    Ok(changed.map(|(service, _)| format!("the image of {service}")).collect())
}

/// Names the variables that the project mentions, and that the servers do not get as they are now.
pub(crate) fn warn_about_variables(plan: &Plan) -> Result<(), Failure> {
    let recording = Recording::of(plan).filter(|_| plan.knobs.servers.environment.is_some());
    let Some(recording) = recording else { return Ok(()) };
    let project = Project::of(plan);
    let environment = RecordedEnvironment::of(plan);
    let unset = environment.names().filter(|name| env::var_os(name).is_none());
    let (lost, restored) = unset
        .map(str::to_owned)
        .partition(|name| environment.withheld_variables().any(|it| it == name));
    for (names, text) in [
        (restored, "restored from the plan; any value, even an empty one, overrides that"),
        (lost, "unset, because the plan withholds what may be a secret"),
        (environment.new_variables(), "left out, as in the recorded run"),
    ] {
        let names = recording.find_mentioned(names, &project);
        if !names.is_empty() {
            print_stderr(&format!("squall: environment: {}: {text}", list_names(&names)));
        }
    }
    Ok(())
}
