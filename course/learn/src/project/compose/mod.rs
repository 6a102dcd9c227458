//! Describes a learner's Compose project to the rules, which run its services without Docker.

mod dockerfile;

use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};
use squall_machines::{ComposeFile, Environment};
use squall_terminal::files::read_text;

use self::dockerfile::ImageSettings;
use super::COMPOSE_FILE;

/// Returns the project in `dir`, with every setting in its long form and without null values.
///
/// A service whose image the project builds also has `built`: the path of its Dockerfile, and the
/// `environment` and `command` that the Dockerfile gives the image.
pub(crate) fn describe_project(dir: &Path) -> Result<Value, String> {
    let path = dir.join(COMPOSE_FILE);
    if !path.is_file() {
        return Err(format!("the project has no {COMPOSE_FILE}"));
    }
    let mut project = ComposeFile::resolve_in(&path, &[], &Environment::inherit())?.to_json();

    let services = project["services"].as_object().cloned().unwrap_or_default();
    for (name, service) in &services {
        // A network that is named without options is still joined.
        for (network, options) in service["networks"].as_object().into_iter().flatten() {
            if options.is_null() {
                project["services"][name]["networks"][network] = json!({});
            }
        }

        let Some(build) = find_build(service, &services) else { continue };
        let image = describe_image(build, dir).map_err(|why| format!("{name}: {why}"))?;
        project["services"][name]["built"] = image;
    }

    remove_nulls(&mut project);
    Ok(project)
}

/// Returns a service's own `build`, or that of the service which builds its image.
fn find_build<'p>(service: &'p Value, services: &'p Map<String, Value>) -> Option<&'p Value> {
    let image = service["image"].as_str();
    let builders =
        services.values().filter(|other| image.is_some() && other["image"].as_str() == image);
    let mut builds = [service].into_iter().chain(builders).map(|builder| &builder["build"]);
    builds.find(|build| build.is_object())
}

fn describe_image(build: &Value, dir: &Path) -> Result<Value, String> {
    let context = PathBuf::from(build["context"].as_str().unwrap_or_default());
    let path = context.join(build["dockerfile"].as_str().unwrap_or("Dockerfile"));
    let name = path.strip_prefix(dir).unwrap_or(&path).display().to_string();

    let text = match build["dockerfile_inline"].as_str() {
        Some(text) => text.to_owned(),
        None => read_text(&path).map_err(|error| format!("cannot read {name}: {error}"))?,
    };
    let image = ImageSettings::parse(&text, build["target"].as_str())
        .map_err(|why| format!("{name} {why}"))?;
    Ok(json!({
        "dockerfile": name,
        "environment": image.environment,
        "entrypoint": image.entrypoint,
        "command": image.command,
    }))
}

/// In Lua, a missing field is easier to test for than a null.
fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_service_has_its_host_address_and_the_variables_of_another_services_image() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(describe_project(dir.path()).unwrap_err(), "the project has no compose.yaml");

        let text = "services:\n  a: { build: ., image: kv }\n  b: { image: kv, ports: \
                    ['192.0.2.1:81:80'] }\n  c: { image: redis, networks: { default: null } }\n";
        fs::write(dir.path().join(COMPOSE_FILE), text).unwrap();
        assert!(describe_project(dir.path()).unwrap_err().contains("a: cannot read Dockerfile"));

        fs::write(dir.path().join("Dockerfile"), "FROM scratch\nENV DATA_DIR=/data\n").unwrap();
        let services = describe_project(dir.path()).unwrap()["services"].take();
        assert_eq!(services["b"]["built"]["environment"], json!({ "DATA_DIR": "/data" }));
        assert_eq!(services["b"]["ports"], json!(["192.0.2.1:81:80/tcp"]));
        assert_eq!(services["c"].get("built"), None);
        assert_eq!(services["c"]["networks"], json!({ "default": {} }));
    }
}
