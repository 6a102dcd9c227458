//! Advice for files that describe an application, but are not cluster files yet.

use std::path::Path;

use squall_config::{Entry, Error};

/// Recognizes a file that squall cannot read.
pub(super) fn check_format(path: &Path, text: &str) -> Result<(), Error> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_toml = path.extension().is_some_and(|it| it.eq_ignore_ascii_case("toml"));
    if is_toml || Entry::from_toml(text).is_ok() {
        return Ok(());
    }

    let root = Entry::from_yaml(text).unwrap_or_default();
    let has = |key| root.get(key).is_some();
    let advice = if name.starts_with("Procfile") {
        "this is a Procfile. In a cluster.toml, give each of its lines a table such as \
         [nodes.web], with the command as run; squall new cluster http writes an example"
    } else if name.starts_with("Dockerfile") {
        "this is a Dockerfile; pass a compose.yaml with a service that has \"build: .\""
    } else if has("openapi") || has("swagger") {
        "this is an OpenAPI document, which does not say how to start the servers. In a \
         cluster.toml or compose.yaml, list its requests under operations and http; squall new \
         cluster shop writes an example"
    } else if has("apiVersion") && has("kind") {
        "this is a Kubernetes manifest; describe the same containers in a compose.yaml"
    } else {
        return Ok(());
    };
    Err(Error { line: 0, text: advice.to_owned() })
}

/// Returns the error for a Compose file without `x-squall`, with the lines to add.
pub(super) fn suggest_settings(root: &Entry) -> Error {
    const REDIS_PORT: u16 = 6379;
    const POSTGRES_PORT: u16 = 5432;

    let services = root.get("services").and_then(|it| it.table().ok()).unwrap_or_default();
    if services.is_empty() && root.get("include").is_none() {
        return root.error("a YAML file must be a Compose file, but this one has no services");
    }

    // The application is usually the service that is built here, or that depends on the others.
    let rank = |service: &Entry| ["build", "depends_on"].map(|key| service.get(key).is_some());
    let listening = services.iter().filter_map(|service| Some((service, first_port(service)?)));
    let application = listening.max_by_key(|(service, _)| rank(service));
    let (name, port) = application.map_or(("SERVICE", 8000), |(it, port)| (&it.key, port));

    let lines = match services.iter().find(|service| service.key.contains("test")) {
        Some(tests) => format!(
            "  drivers:\n    \
             tests: {{ service: {} }}  # for faults too, add tolerates_faults: true",
            tests.key.escape_debug()
        ),
        None if port == REDIS_PORT => "  client: redis".to_owned(),
        None if port == POSTGRES_PORT => "  client: postgres".to_owned(),
        None => format!(
            "  check: python3 check.py {{{}}}  # exits with 1 if an invariant is violated\n  \
             operations:\n    \
             order: {{ args: {{ id: unique }} }}\n  \
             http:\n    \
             order: {{ ask: \"POST /orders/{{id}}\", \"200\": {{}} }}",
            name.escape_debug()
        ),
    };
    root.error(format!(
        "no client is given. Add a section like this, which Compose ignores:\n\n\
         x-squall:\n  port: {port}\n{lines}\n\n\
         To test a database itself, pass --client instead, as in --client redis."
    ))
}

fn first_port(service: &Entry) -> Option<u16> {
    let port = service.get("ports").or_else(|| service.get("expose"))?.list().first()?;
    let text = port.get("target").unwrap_or(port).text().ok()?;
    text.rsplit(':').next()?.trim_end_matches("/tcp").parse().ok()
}
