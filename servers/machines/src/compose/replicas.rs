//! Turns each scaled service into one service for each replica.

use serde_json::{Map, Value, json};
use squall_compose::{array_items, object_fields};

use crate::NODES_MAX;

/// The key under which a replica records its service and its other host names.
pub(super) const REPLICA_KEY: &str = "x-squall-replica";

/// Replaces a service `db` that has several replicas with `db-1`, `db-2` and so on, and removes one
/// that has none. `project` is the name that Compose would put in the names of their containers.
pub(super) fn expand_replicas(services: &Value, project: &str) -> Result<Value, String> {
    let count = |service: &Value| {
        service["deploy"]["replicas"].as_u64().or(service["scale"].as_u64()).unwrap_or(1)
    };
    if let Some((name, _)) = object_fields(services).find(|(_, it)| count(it) > NODES_MAX.into()) {
        return Err(format!("{name} has more than {NODES_MAX} replicas"));
    }
    let names = |name: &str| match count(&services[name]) {
        1 => vec![name.to_owned()],
        count => (1..=count).map(|index| format!("{name}-{index}")).collect(),
    };
    let mut expanded = Map::new();
    for (name, service) in object_fields(services) {
        let mut service = service.clone();
        let awaited = &service["depends_on"];
        let started = json!({ "condition": "service_started" });
        let listed = array_items(awaited).filter_map(|it| Some((it.as_str()?, &started)));
        let awaited = listed.chain(object_fields(awaited).map(|(name, how)| (name.as_str(), how)));
        let awaited =
            awaited.flat_map(|(it, how)| names(it).into_iter().map(|it| (it, how.clone())));
        let awaited: Map<_, _> = awaited.collect();
        let Some(keys) = service.as_object_mut() else { continue };
        keys.remove("scale");
        keys.get_mut("deploy").and_then(Value::as_object_mut).map(|it| it.remove("replicas"));
        if keys.remove("depends_on").is_some() && !awaited.is_empty() {
            keys.insert("depends_on".to_owned(), awaited.into());
        }
        for (index, replica) in (1..).zip(names(name)) {
            let containers = ['-', '_'].map(|it| format!("{project}{it}{name}{it}{index}"));
            service[REPLICA_KEY] = json!({ "of": name, "containers": containers });
            if expanded.insert(replica.clone(), service.clone()).is_some() {
                return Err(format!("{replica} is the name of a service and of a replica"));
            }
        }
    }
    Ok(expanded.into())
}
