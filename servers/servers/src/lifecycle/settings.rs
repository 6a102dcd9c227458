//! Reads `restart`, `depends_on`, `healthcheck` and `job`, from either kind of file.

use std::time::Duration;

use serde_json::{Value, json};
use squall_config::{Entry, Error};
use squall_terminal::suggestions::unknown_name_message;

use crate::file::{Node, Script};
use crate::sessions::quote_words;

const HEALTHCHECK_KEYS: [&str; 6] =
    ["test", "interval", "timeout", "retries", "start_period", "start_interval"];
const CONDITIONS: [(&str, Condition); 3] = [
    ("service_started", Condition::Started),
    ("service_healthy", Condition::Healthy),
    ("service_completed_successfully", Condition::Completed),
];
/// Docker's defaults for a health check.
const DEFAULT_INTERVAL: Duration = Duration::from_secs(30);
const DEFAULT_START_INTERVAL: Duration = Duration::from_secs(5);
const DEFAULT_RETRIES: u64 = 3;
/// A TOML file's health check is repeated at this interval, by default until `init_timeout`.
const TOML_INTERVAL: &str = "250ms";
/// Docker's default for `stop_grace_period`.
const DEFAULT_GRACE_PERIOD: Duration = Duration::from_secs(10);
/// A longer duration is rejected.
const DURATION_MAX: Duration = Duration::from_secs(24 * 3_600);

#[derive(Clone, Debug, Default)]
pub(crate) struct Lifecycle {
    pub(crate) restart: RestartPolicy,
    pub(super) dependencies: Vec<Dependency>,
    pub(super) healthcheck: Option<Healthcheck>,
    /// Whether it runs once, and must succeed before the load begins.
    pub(crate) is_job: bool,
    /// Whether it runs only as a driver.
    pub(crate) is_driver: bool,
    /// How long a service may take to stop, before it is killed.
    pub(crate) grace_period: Duration,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum RestartPolicy {
    #[default]
    Never,
    Always,
    OnFailure {
        attempts_max: u64,
    },
}

#[derive(Clone, Debug)]
pub(super) struct Dependency {
    name: String,
    line: usize,
    is_required: bool,
    /// The indexes of the node, or of all nodes of the group.
    pub(super) nodes: Vec<usize>,
    /// `None` stands for [`Lifecycle::ready_condition`].
    pub(super) condition: Option<Condition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
    Started,
    Healthy,
    Completed,
}

#[derive(Clone, Debug)]
pub(super) struct Healthcheck {
    /// Quoted words. Only those of a TOML file can have placeholders.
    pub(super) command: Script,
    pub(super) interval: Duration,
    pub(super) timeout: Duration,
    /// The number of failures after the start period that make the node unhealthy, if any.
    pub(super) retries: Option<u64>,
    pub(super) start_period: Duration,
    pub(super) start_interval: Duration,
}

impl Lifecycle {
    pub(crate) fn from_toml(group: &Entry) -> Result<Self, Error> {
        let is_job = group.get("job").map_or(Ok(false), Entry::flag)?;
        let mut lifecycle = Self { is_job, ..Self::default() };

        if let Some(entry) = group.get("restart") {
            lifecycle.restart = parse_policy(&entry.text()?).map_err(|why| entry.error(why))?;
            if is_job && lifecycle.restart == RestartPolicy::Always {
                return Err(
                    entry.error("a job that always restarts never ends; use \"on-failure\"")
                );
            }
        }

        if let Some(entry) = group.get("depends_on") {
            let table = match entry.is_table() {
                true => entry.json(),
                false => entry
                    .list()
                    .iter()
                    .map(|it| Ok((it.text()?, Value::Null)))
                    .collect::<Result<_, _>>()?,
            };
            lifecycle.dependencies = parse_dependencies(&table, entry, None)?;
        }

        if let Some(entry) = group.get("healthcheck") {
            let mut table = json!({ "test": entry.json() });
            if entry.is_table() {
                entry.check_known_keys(&HEALTHCHECK_KEYS)?;
                entry.require("test", "\"pg_isready -h {ip}\"")?;
                table = entry.json();
            }
            table["interval"] = table.get("interval").cloned().unwrap_or(TOML_INTERVAL.into());
            lifecycle.healthcheck = parse_healthcheck(&table, entry)?;
        }
        Ok(lifecycle)
    }

    /// `definition` is the resolved service, and `entry` its place in the file.
    pub(crate) fn from_compose(definition: &Value, entry: &Entry) -> Result<Self, Error> {
        let at = |key| entry.get(key).unwrap_or(entry);
        let deployed = &definition["deploy"]["restart_policy"];
        let restart = match (deployed["condition"].as_str(), deployed["max_attempts"].as_u64()) {
            _ if deployed.is_null() => parse_policy(definition["restart"].as_str().unwrap_or("no"))
                .map_err(|why| at("restart").error(why))?,
            (Some("none"), _) => RestartPolicy::Never,
            (Some("on-failure"), max) => {
                RestartPolicy::OnFailure { attempts_max: max.unwrap_or(u64::MAX) }
            }
            _ => RestartPolicy::Always,
        };
        let dependencies = parse_dependencies(
            &definition["depends_on"],
            at("depends_on"),
            Some(Condition::Started),
        )?;
        let grace_period = match &definition["stop_grace_period"] {
            Value::Null => DEFAULT_GRACE_PERIOD,
            value => parse_grace_period(value).ok_or_else(|| {
                at("stop_grace_period").error("stop_grace_period must be a duration, such as 30s")
            })?,
        };
        Ok(Self { restart, dependencies, grace_period, ..Self::default() })
    }

    /// Sets the health check of a simulated service.
    pub(crate) fn set_healthcheck(&mut self, table: &Value, entry: &Entry) -> Result<(), Error> {
        self.healthcheck = parse_healthcheck(table, entry)?;
        if let Some(check) = &mut self.healthcheck {
            check.retries.get_or_insert(DEFAULT_RETRIES);
        }
        Ok(())
    }

    pub(crate) fn health_command(&self) -> Option<&Script> {
        self.healthcheck.as_ref().map(|check| &check.command)
    }

    /// Returns the strongest condition that the node can meet.
    pub(super) const fn ready_condition(&self) -> Condition {
        match self.healthcheck {
            _ if self.is_job => Condition::Completed,
            Some(_) => Condition::Healthy,
            None => Condition::Started,
        }
    }
}

fn parse_grace_period(value: &Value) -> Option<Duration> {
    let duration = match value {
        // Some versions of Compose print nanoseconds.
        Value::Number(ns) => Duration::from_nanos(ns.as_u64()?),
        _ if value == "0" => Duration::ZERO,
        _ => value.as_str()?.parse::<jiff::SignedDuration>().ok()?.try_into().ok()?,
    };
    Some(duration.min(DURATION_MAX))
}

fn parse_policy(text: &str) -> Result<RestartPolicy, String> {
    let attempts = text.strip_prefix("on-failure:").and_then(|count| count.parse().ok());
    match (text, attempts) {
        ("no" | "", _) => Ok(RestartPolicy::Never),
        ("always" | "unless-stopped", _) => Ok(RestartPolicy::Always),
        ("on-failure", _) | (_, Some(0)) => Ok(RestartPolicy::OnFailure { attempts_max: u64::MAX }),
        (_, Some(attempts_max)) => Ok(RestartPolicy::OnFailure { attempts_max }),
        _ => Err(unknown_name_message("value of restart", text, &["no", "always", "on-failure"])),
    }
}

fn parse_dependencies(
    table: &Value,
    entry: &Entry,
    default: Option<Condition>,
) -> Result<Vec<Dependency>, Error> {
    let mut dependencies = Vec::new();
    for (name, options) in table.as_object().into_iter().flatten() {
        let mut condition = default;
        if let Some(text) = options.get("condition").unwrap_or(options).as_str() {
            let unknown =
                || entry.error(unknown_name_message("condition", text, &CONDITIONS.map(|it| it.0)));
            condition = Some(CONDITIONS.iter().find(|it| it.0 == text).ok_or_else(unknown)?.1);
        }
        let is_required = options["required"] != false;
        let name = name.clone();
        dependencies.push(Dependency {
            name,
            line: entry.line,
            is_required,
            nodes: Vec::new(),
            condition,
        });
    }
    Ok(dependencies)
}

fn parse_healthcheck(table: &Value, entry: &Entry) -> Result<Option<Healthcheck>, Error> {
    let to_text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let test = match &table["test"] {
        Value::Null => return Ok(None),
        Value::Array(words) => words.iter().map(to_text).collect(),
        command => vec!["CMD-SHELL".to_owned(), to_text(command)],
    };
    let text = match &Vec::from_iter(test.iter().map(String::as_str))[..] {
        _ if table["disable"] == true => return Ok(None),
        [] | ["NONE", ..] => return Ok(None),
        ["CMD-SHELL", command, ..] if !command.trim().is_empty() => {
            quote_words(&["/bin/sh", "-c", command])
        }
        ["CMD", words @ ..] if !words.is_empty() => quote_words(words),
        _ => return Err(entry.error("a health check is a command, or a list that starts with CMD")),
    };

    let duration = |key: &str, default| {
        let parsed = to_text(&table[key]).parse::<jiff::SignedDuration>();
        match parsed.ok().and_then(|it| Duration::try_from(it).ok()) {
            _ if table[key].is_null() => Ok(default),
            Some(Duration::ZERO) => Ok(default),
            Some(duration) if duration <= DURATION_MAX => Ok(duration),
            _ => {
                Err(entry.error(format!("{key} must be a duration of up to a day, such as \"5s\"")))
            }
        }
    };
    let retries = Some(&table["retries"]).filter(|it| !it.is_null()).map(|it| to_text(it).parse());
    Ok(Some(Healthcheck {
        command: Script { text, line: entry.line },
        interval: duration("interval", DEFAULT_INTERVAL)?,
        timeout: duration("timeout", DEFAULT_INTERVAL)?,
        retries: retries.transpose().map_err(|_| entry.error("retries must be a whole number"))?,
        start_period: duration("start_period", Duration::ZERO)?,
        start_interval: duration("start_interval", DEFAULT_START_INTERVAL)?,
    }))
}

/// Finds the nodes of each dependency, and checks that all can be met.
pub(crate) fn link_dependencies(nodes: &mut [Node]) -> Result<(), Error> {
    for index in 0..nodes.len() {
        let mut dependencies = std::mem::take(&mut nodes[index].lifecycle.dependencies);
        for dependency in &mut dependencies {
            let linked = link_dependency(dependency, nodes);
            linked.map_err(|text| Error { line: dependency.line, text })?;
        }
        nodes[index].lifecycle.dependencies = dependencies;
    }

    // Repeatedly removing the nodes that can start leaves those that a cycle blocks.
    let mut blocked = Vec::from_iter(0..nodes.len());
    while let Some(&first) = blocked.first() {
        let previous = blocked.clone();
        blocked.retain(|node| {
            let mut awaited = nodes[*node].lifecycle.dependencies.iter().flat_map(|it| &it.nodes);
            awaited.any(|other| previous.contains(other))
        });
        if blocked == previous {
            let names = Vec::from_iter(blocked.iter().map(|node| &*nodes[*node].machine.name));
            let text =
                format!("depends_on has a cycle, so these cannot start: {}", names.join(", "));
            return Err(Error { line: nodes[first].lifecycle.dependencies[0].line, text });
        }
    }
    Ok(())
}

fn link_dependency(dependency: &mut Dependency, nodes: &[Node]) -> Result<(), String> {
    let name = &dependency.name;
    for (index, node) in nodes.iter().enumerate() {
        let problem = match (dependency.condition, &node.lifecycle) {
            _ if node.machine.name != *name && node.group != *name => continue,
            (_, Lifecycle { is_driver: true, .. }) => "is a driver",
            (Some(Condition::Healthy), Lifecycle { healthcheck: None, .. }) => "has no healthcheck",
            (Some(Condition::Completed), Lifecycle { is_job: false, .. }) => "lacks job = true",
            _ => {
                dependency.nodes.push(index);
                continue;
            }
        };
        return Err(format!("depends_on waits for {name}, which {problem}"));
    }

    if dependency.nodes.is_empty() && dependency.is_required {
        let known = Vec::from_iter(nodes.iter().map(|node| &*node.machine.name));
        return Err(unknown_name_message("node", name, &known));
    }
    Ok(())
}
