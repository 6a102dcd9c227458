//! Registers the secrets that a cluster's services receive, so that all output masks their values.

use std::path::Path;

use serde_json::Value;
use squall_terminal::secrets::{
    declare_public, mask_terminal, register_command, register_project, register_secret_file,
    register_variable,
};

use super::{BROWSER, ClusterFile, read_text};

impl ClusterFile {
    /// `path` is that of the file, whose directory has the services' sources.
    pub(super) fn register_secrets(&self, path: &Path) {
        mask_terminal();
        for node in &self.nodes {
            declare_public(&node.machine.name);
        }

        let of_nodes = self.nodes.iter().flat_map(|node| &node.env);
        for (name, value) in of_nodes.chain(self.drivers.list.iter().flat_map(|driver| &driver.env))
        {
            register_variable(name, &value.text);
        }
        let commands = self.nodes.iter().flat_map(|node| node.first.iter().chain(&node.run));
        let drivers = self.drivers.list.iter().map(|driver| &driver.run);
        for command in commands.chain(drivers).chain(&self.setup).chain(&self.check) {
            register_command(&command.text);
        }

        if let Some(browser) = self.settings.get(BROWSER) {
            register_fields("", &browser.json());
        }

        if let Some(compose) = &self.compose {
            for service in &compose.services {
                register_service(compose.definition(&service.name));
            }
            let files = compose.secret_files().filter(|file| file.is_file());
            for text in files.filter_map(|file| read_text(file).ok()) {
                register_secret_file(&text);
            }
        }
        register_project(path);
    }
}

fn register_service(service: &Value) {
    for (name, value) in service["environment"].as_object().into_iter().flatten() {
        register_variable(name, &to_text(value));
    }
    for command in [&service["entrypoint"], &service["command"]] {
        register_command(&to_text(command));
    }
}

/// Registers the secrets among the fields and headers of requests, such as a login's password.
fn register_fields(name: &str, value: &Value) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                register_fields(name, value);
            }
        }
        Value::Array(items) => {
            for item in items {
                register_fields(name, item);
            }
        }
        // A result's pointer and a placeholder only refer to a secret.
        Value::String(text) if !text.starts_with('/') && !text.contains('{') => {
            register_variable(name, text);
        }
        _ => {}
    }
}

fn to_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(words) => Vec::from_iter(words.iter().map(to_text)).join(" "),
        other => other.to_string(),
    }
}
