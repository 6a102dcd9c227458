//! Rejects the mistakes that Compose rejects, and that a simulation would otherwise ignore.
//!
//! The keys are those of the Compose Specification. Settings that a simulation never reads are not
//! examined further, and a number is accepted in place of a string.

use serde_json::Value;
use squall_config::{Entry, Error};
use squall_terminal::suggestions::{is_typo, nearest};

use crate::{array_items, object_fields};

const SERVICE_KEYS: &str = "annotations attach blkio_config build cap_add cap_drop cgroup \
    cgroup_parent command configs container_name cpu_count cpu_percent cpu_period cpu_quota \
    cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset credential_spec depends_on deploy develop \
    device_cgroup_rules devices dns dns_opt dns_search domainname entrypoint env_file environment \
    expose extends external_links extra_hosts gpus group_add healthcheck hostname image init ipc \
    isolation label_file labels links logging mac_address mem_limit mem_reservation \
    mem_swappiness memswap_limit models network_mode networks oom_kill_disable oom_score_adj pid \
    pids_limit platform ports post_start pre_start pre_stop privileged profiles provider \
    pull_policy pull_refresh_after read_only restart runtime scale secrets security_opt shm_size \
    stdin_open stop_grace_period stop_signal storage_opt sysctls tmpfs tty ulimits use_api_socket \
    user userns_mode uts volumes volumes_from working_dir";
const BUILD_KEYS: &str = "additional_contexts args cache_from cache_to context dockerfile \
    dockerfile_inline entitlements extra_hosts isolation labels network no_cache no_cache_filter \
    platforms privileged provenance pull sbom secrets shm_size ssh tags target ulimits";
const DEPLOY_KEYS: &str = "endpoint_mode labels mode placement replicas resources restart_policy \
    rollback_config update_config";
const NETWORK_KEYS: &str = "aliases driver_opts gw_priority interface_name ipv4_address \
    ipv6_address link_local_ips mac_address priority";
const HEALTHCHECK_KEYS: &str = "disable interval retries start_interval start_period test timeout";

#[derive(Clone, Copy)]
enum Rule {
    /// If it is a table, it has only these keys and extensions.
    Keys(&'static str),
    Table,
    List,
    Collection,
    /// It is a scalar, or a list of scalars.
    Words,
    Scalar,
}

/// In a path, `*` stands for each value of a table, `-` for each element of a list, and `|`
/// separates alternative keys.
const FILE_RULES: &[(&str, Rule)] = &[
    ("", Rule::Keys("configs include models name networks secrets services version volumes")),
    ("services|volumes|networks|secrets|configs", Rule::Table),
    ("include", Rule::List),
    ("volumes *", Rule::Keys("driver driver_opts external labels name")),
];
const SERVICE_RULES: &[(&str, Rule)] = &[
    ("", Rule::Keys(SERVICE_KEYS)),
    ("build", Rule::Keys(BUILD_KEYS)),
    ("configs|secrets -", Rule::Keys("gid mode source target uid")),
    ("depends_on *", Rule::Keys("condition required restart")),
    ("deploy", Rule::Keys(DEPLOY_KEYS)),
    ("deploy restart_policy", Rule::Keys("condition delay max_attempts window")),
    ("env_file -", Rule::Keys("format path required")),
    ("healthcheck", Rule::Keys(HEALTHCHECK_KEYS)),
    ("networks *", Rule::Keys(NETWORK_KEYS)),
    ("ports -", Rule::Keys("app_protocol host_ip mode name protocol published target")),
    ("volumes -", Rule::Keys("bind consistency image read_only source target tmpfs type volume")),
    ("deploy|healthcheck", Rule::Table),
    ("configs|expose|links|ports|profiles|secrets|volumes", Rule::List),
    ("depends_on|environment|networks", Rule::Collection),
    ("command|entrypoint|tmpfs", Rule::Words),
    ("command|depends_on|entrypoint|environment|networks -", Rule::Scalar),
    ("environment *", Rule::Scalar),
    ("hostname|image|restart|stop_signal|user|working_dir", Rule::Scalar),
];

pub(crate) fn check_file(file: &Entry) -> Result<(), Error> {
    FILE_RULES.iter().try_for_each(|(path, rule)| check_path(file, path, *rule))
}

pub(crate) fn check_service(service: &Entry) -> Result<(), Error> {
    SERVICE_RULES.iter().try_for_each(|(path, rule)| check_path(service, path, *rule))
}

fn check_path(entry: &Entry, path: &str, rule: Rule) -> Result<(), Error> {
    if entry.tag() == Some("!reset") {
        return Ok(());
    }

    let (step, rest) = path.split_once(' ').unwrap_or((path, ""));
    let check = |inner| check_path(inner, rest, rule);
    match step {
        "" => check_rule(entry, rule),
        "*" => entry.table().unwrap_or_default().iter().try_for_each(check),
        "-" if entry.is_list() => entry.list().iter().try_for_each(check),
        keys => keys.split('|').filter_map(|key| entry.get(key)).try_for_each(check),
    }
}

fn check_rule(entry: &Entry, rule: Rule) -> Result<(), Error> {
    let is_collection = entry.is_table() || entry.is_list();
    let problem = match rule {
        Rule::Keys(known) => return check_keys(entry, &Vec::from_iter(known.split(' '))),
        _ if !is_collection && entry.json().is_null() => return Ok(()),
        Rule::Table if !entry.is_table() => "must be a table",
        Rule::List if !entry.is_list() => "must be a list",
        Rule::Collection if !is_collection => "must be a list or a table",
        Rule::Words if entry.is_table() => "must be a string or a list",
        Rule::Scalar if is_collection => "has a list or a table in place of a string",
        _ => return Ok(()),
    };
    Err(entry.error(format!("{} {problem}", entry.key)))
}

fn check_keys(table: &Entry, known: &[&str]) -> Result<(), Error> {
    let is_unknown = |it: &&Entry| !known.contains(&&*it.key) && !it.key.starts_with("x-");
    let Some(entry) = table.table().unwrap_or_default().iter().find(is_unknown) else {
        return Ok(());
    };

    let hint = match nearest(&entry.key, known) {
        Some(near) if is_typo(&entry.key, known) => format!("; did you mean {near}?"),
        _ => String::new(),
    };
    Err(entry.error(format!("unknown key {:?} in {}{hint}", entry.key, table.key)))
}

/// Checks that the project declares everything that a merged service refers to.
pub fn check_references(service: &Value, project: &Value) -> Result<(), String> {
    let volumes = array_items(&service["volumes"]).filter(|it| it["type"] == "volume");
    let volumes = volumes.filter_map(|it| Some(("volumes", it["source"].as_str()?)));
    let networks = object_fields(&service["networks"]).filter(|(name, _)| *name != "default");
    let networks = networks.map(|(name, _)| ("networks", name.as_str()));
    let files = ["configs", "secrets"].into_iter().flat_map(|section| {
        let names = array_items(&service[section]).map(|it| it.get("source").unwrap_or(it));
        names.filter_map(move |name| Some((section, name.as_str()?)))
    });

    for (section, name) in volumes.chain(networks).chain(files) {
        if project[section].get(name).is_none() {
            return Err(format!("{name} is not declared under the top-level key {section}"));
        }
    }
    Ok(())
}
