//! The steps that apply to a service after all files have been merged, and only if it is enabled.

use std::path::Path;

use serde_json::{Value, json};

use crate::project_files::ProjectFiles;
use crate::resolve::scalar_text;
use crate::scalars::split_command;
use crate::variables::Variables;
use crate::warn_once;
use crate::{array_items, object_fields};

/// Adds the variables of a service's `env_file` to its `environment`, which takes precedence.
pub fn apply_env_files(service: &mut Value, files: &mut ProjectFiles) -> Result<(), String> {
    let mut entries: Vec<Value> = Vec::new();
    for entry in array_items(&service["env_file"].take()) {
        match entries.iter_mut().find(|it| it["path"] == entry["path"]) {
            Some(earlier) => *earlier = entry.clone(),
            None => entries.push(entry.clone()),
        }
    }

    let mut outer = Variables::new();
    let own = object_fields(&service["environment"]);
    outer.extend(own.filter_map(|(name, value)| Some((name.clone(), scalar_text(value)?))));
    outer.extend(files.variables.clone());

    let mut variables = Variables::new();
    for entry in entries {
        let path = Path::new(entry["path"].as_str().unwrap_or_default());
        match entry["format"].as_str() {
            _ if entry["required"] == false && !path.exists() => {}
            None => files.read_env_file(path, &outer, &mut variables)?,
            Some("raw") => variables.extend(parse_raw_env_file(&files.read(path)?, &outer)),
            Some(other) => return Err(format!("env_file has the unknown format {other}")),
        }
    }

    let mut environment = json!(variables);
    for (name, value) in object_fields(&service["environment"]) {
        environment[name] = value.clone();
    }
    service["environment"] = environment;
    Ok(())
}

/// Parses the format of `docker run --env-file`, which has neither quotes nor interpolation.
fn parse_raw_env_file(text: &str, outer: &Variables) -> Variables {
    let lines = text.lines().map(str::trim_start).filter(|line| !line.starts_with('#'));
    let pairs = lines.filter_map(|it| it.split_once('=').or_else(|| Some((it, outer.get(it)?))));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// A service starts after those that it links to.
pub(crate) fn add_linked_dependencies(service: &mut Value) {
    for link in Vec::from_iter(array_items(&service["links"]).filter_map(scalar_text)) {
        let dependency = &mut service["depends_on"][link.split(':').next().unwrap_or_default()];
        if dependency.is_null() {
            *dependency = json!({ "condition": "service_started" });
        }
    }
}

/// Splits a `command` or an `entrypoint` that is a string into its words.
pub fn split_commands(name: &str, service: &mut Value) -> Result<(), String> {
    for key in ["command", "entrypoint"] {
        let Some(text) = scalar_text(&service[key]) else { continue };
        let unbalanced = || format!("{key} has an open quote, or an unquoted parenthesis");
        let (words, dropped) = split_command(&text).ok_or_else(unbalanced)?;

        if let Some(operator) = dropped.chars().next() {
            warn_once(format!(
                "as in Compose, the {key} of {name} ends before \"{operator}\"; for a shell, use \
                 sh -c"
            ));
        }
        service[key] = words.into();
    }
    Ok(())
}
