//! Converts the settings of a service to their long forms, in which they can be merged.

use std::path::{Component, Path, PathBuf};

use serde_json::{Map, Value, json};

use crate::document::{LIST_MARKER, remove_empty_settings};
use crate::project_files::ProjectFiles;
use crate::resolve::{one_or_more, scalar_text};
use crate::{array_items, object_fields};

/// Clients cannot use the later ports of a longer range.
const RANGE_PORTS_MAX: usize = 256;

pub(crate) struct Normalizer<'a> {
    pub(crate) project: &'a ProjectFiles,
    /// The directory to which paths are relative.
    pub(crate) directory: &'a Path,
}

impl Normalizer<'_> {
    pub(crate) fn normalize(&self, service: &mut Map<String, Value>) {
        remove_empty_settings(service);

        for (key, value) in service {
            let items = one_or_more(value).iter();
            *value = match key.as_str() {
                "environment" => self.to_variables(value),
                "volumes" => items.map(|it| self.to_volume(it)).collect(),
                "tmpfs" => items.cloned().collect(),
                "ports" | "expose" => {
                    items.flat_map(|it| expand_port_range(it).unwrap_or(vec![it.clone()])).collect()
                }
                "depends_on" if !value.is_object() => {
                    let started = json!({ "condition": "service_started", "required": true });
                    items.filter_map(scalar_text).map(|name| (name, started.clone())).collect()
                }
                "networks" if !value.is_object() => {
                    items.filter_map(scalar_text).map(|name| (name, json!({}))).collect()
                }
                "env_file" => Value::from_iter(items.map(|it| {
                    let path = self.locate_as_json(it.get("path").unwrap_or(it));
                    json!({ "path": path, "required": it["required"], "format": it["format"] })
                })),
                "build" => {
                    let mut build =
                        if value.is_object() { value.clone() } else { json!({ "context": value }) };
                    if let Some(context) = build.get_mut("context").filter(|it| !is_url(it)) {
                        *context = self.locate_as_json(context);
                    }
                    if let Some(args) = build.get_mut("args") {
                        *args = self.to_variables(args);
                    }
                    build
                }
                _ => continue,
            };
        }
    }

    /// Converts a table, or a list of `NAME=value`.
    fn to_variables(&self, value: &Value) -> Value {
        let listed =
            array_items(value).filter_map(Value::as_str).map(|it| match it.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (it, None),
            });
        let pairs = listed.chain(object_fields(value).map(|(name, it)| (&**name, scalar_text(it))));
        let mut table: Value = pairs.collect();
        if value.is_array() {
            table[LIST_MARKER] = Value::Null;
        }
        table
    }

    fn to_volume(&self, volume: &Value) -> Value {
        let parts = volume.as_str().map(|short| Vec::from_iter(short.split(':')));
        let mut volume = match parts.as_deref() {
            Some([target]) => json!({ "type": "volume", "target": target }),
            Some([source, target, modes @ ..]) => json!({
                "type": if source.starts_with(['.', '/', '~']) { "bind" } else { "volume" },
                "source": source,
                "target": target,
                "read_only": modes.iter().flat_map(|it| it.split(',')).any(|it| it == "ro"),
            }),
            _ => volume.clone(),
        };
        if volume["type"] == "bind" {
            volume["source"] = self.locate_as_json(&volume["source"]);
        }
        volume
    }

    /// Returns the absolute form of a path.
    pub(crate) fn locate(&self, path: &Value) -> PathBuf {
        let path = Path::new(path.as_str().unwrap_or_default());
        absolute_path(&match path.strip_prefix("~").ok().zip(self.project.variables.get("HOME")) {
            Some((rest, home)) => Path::new(home).join(rest),
            None => self.directory.join(path),
        })
    }

    pub(crate) fn locate_as_json(&self, path: &Value) -> Value {
        self.locate(path).to_string_lossy().into()
    }
}

fn is_url(context: &Value) -> bool {
    context.as_str().is_some_and(|it| it.contains("://") || it.starts_with("git@"))
}

/// Removes each `..` without following links, as Compose does.
pub(crate) fn absolute_path(path: &Path) -> PathBuf {
    let mut absolute = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir => drop(absolute.pop()),
            other => absolute.push(other),
        }
    }
    absolute
}

/// Returns an entry for each of the container's ports in `8000-8002:80-82/tcp`. Each keeps the
/// host's part as it is written.
fn expand_port_range(port: &Value) -> Option<Vec<Value>> {
    let text = port.as_str()?.to_lowercase();
    let (host, text) = text.split_at(text.rfind(':').map_or(0, |colon| colon + 1));
    let (range, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
    let (first, last) = range.split_once('-').unwrap_or((range, range));

    let ports = (first.parse::<u16>().ok()?..=last.parse().ok()?).take(RANGE_PORTS_MAX);
    Some(ports.map(|port| format!("{host}{port}/{protocol}").into()).collect())
}

/// Converts the numbers and Booleans that interpolation has left as strings.
pub(crate) fn restore_types(settings: &mut Value) -> Result<(), String> {
    for item in settings.as_array_mut().into_iter().flatten() {
        restore_types(item)?;
    }
    for (key, value) in settings.as_object_mut().into_iter().flatten() {
        match (key.as_str(), value.as_str().map(str::to_lowercase).as_deref()) {
            ("build" | "environment" | "labels" | "logging", _) => {}
            _ if key.starts_with("x-") => {}
            ("max_attempts" | "replicas" | "retries" | "scale", Some(text)) => {
                *value = text.parse::<u64>().map_err(|_| format!("{key} must be a number"))?.into();
            }
            ("disable" | "init" | "privileged" | "read_only" | "required", Some(text)) => {
                match text {
                    "true" | "yes" | "on" | "y" => *value = true.into(),
                    "false" | "no" | "off" | "n" => *value = false.into(),
                    _ => return Err(format!("{key} must be true or false")),
                }
            }
            _ => restore_types(value)?,
        }
    }
    Ok(())
}
