//! Reads the `drivers` table and the `test_template` directory.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use squall_collections::sort;
use squall_config::{Entry, Error};
use squall_machines::ComposeFile;
use squall_terminal::out::quote_path;
use squall_terminal::suggestions::unknown_name_message;

use super::Script;

pub(super) const DRIVERS: &str = "drivers";
pub(super) const TEMPLATE: &str = "test_template";
const COPIES_MAX: u16 = 64;
const DEFAULT_TIMEOUT_SECONDS: u16 = 300;
const PREFIXES: [(&str, Role); 7] = [
    ("first_", Role::First),
    ("parallel_driver_", Role::Parallel),
    ("serial_driver_", Role::Serial),
    ("singleton_driver_", Role::Singleton),
    ("anytime_", Role::Anytime),
    ("eventually_", Role::Eventually),
    ("finally_", Role::Finally),
];

/// When a command runs; see `docs/drivers.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// An entry of `drivers`.
    Plain {
        count: u16,
        repeats: bool,
    },
    First,
    Parallel,
    Serial,
    Singleton,
    Anytime,
    Eventually,
    Finally,
}

#[derive(Clone, Debug)]
pub(crate) struct Driver {
    pub(crate) name: String,
    pub(crate) role: Role,
    pub(crate) run: Script,
    /// The index of the service whose command it is. `run` is then empty.
    pub(crate) service: Option<usize>,
    pub(crate) env: Vec<(String, Script)>,
    pub(crate) tolerates_faults: bool,
}

#[derive(Debug)]
pub(crate) struct DriverSettings {
    pub(crate) list: Vec<Driver>,
    /// How long a command may continue after the recovery.
    pub(crate) timeout: Duration,
    /// The directory that simulated programs see as `/opt/antithesis`.
    pub(crate) antithesis_dir: Option<PathBuf>,
}

/// Returns the entries that name a Compose service as a driver.
pub(super) fn service_names(settings: &Entry) -> impl Iterator<Item = &Entry> {
    settings
        .get(DRIVERS)
        .into_iter()
        .flat_map(Entry::table)
        .flatten()
        .filter_map(|it| it.get("service"))
}

pub(super) fn parse_drivers(
    settings: &Entry,
    compose: Option<&ComposeFile>,
    directory: &Path,
) -> Result<DriverSettings, Error> {
    let tables = settings.get(DRIVERS).map(Entry::table).transpose()?.unwrap_or_default();
    let mut list =
        tables.iter().map(|it| parse_driver(it, compose)).collect::<Result<Vec<_>, _>>()?;
    if let Some(entry) = settings.get(TEMPLATE) {
        list.extend(read_template(entry, directory)?);
    } else if let Some(entry) = settings.get(DRIVERS).filter(|_| list.is_empty()) {
        return Err(entry.error("drivers needs a table such as [drivers.api], with run"));
    }
    let seconds = settings.get("driver_timeout").map(|it| it.number(1, u16::MAX)).transpose()?;
    let antithesis_dir = settings.get("antithesis_dir").map(|it| find_dir(it, directory));
    Ok(DriverSettings {
        list,
        timeout: Duration::from_secs(seconds.unwrap_or(DEFAULT_TIMEOUT_SECONDS).into()),
        antithesis_dir: antithesis_dir.transpose()?,
    })
}

fn parse_driver(table: &Entry, compose: Option<&ComposeFile>) -> Result<Driver, Error> {
    if !table.is_table() {
        return Err(table.error(format!("{} belongs in a table such as [drivers.api]", table.key)));
    } else if !table.key.chars().all(|it| it.is_alphanumeric() || "-_".contains(it)) {
        return Err(table.error("a driver's name has only letters, digits, dashes and underscores"));
    }

    let (run, service) = if let Some((entry, compose)) = table.get("service").zip(compose) {
        table.check_known_keys(&["service", "repeat", "tolerates_faults"])?;
        let name = entry.text()?;
        let known = Vec::from_iter(compose.services.iter().map(|service| &*service.name));
        let unknown = || entry.error(unknown_name_message("service", &name, &known));
        let index = known.iter().position(|it| *it == name).ok_or_else(unknown)?;
        (Script { text: String::new(), line: entry.line }, Some(index))
    } else {
        table.check_known_keys(&["run", "env", "count", "repeat", "tolerates_faults"])?;
        let entry = table.require("run", "\"pytest -x\"")?;
        if entry.text()?.trim().is_empty() {
            return Err(entry.error("run has an empty command"));
        }
        (Script::from_entry(entry)?, None)
    };

    let flag = |key, default| table.get(key).map_or(Ok(default), Entry::flag);
    let count = table.get("count").map_or(Ok(1), |count| count.number(1, COPIES_MAX))?;
    let variables = table.get("env").map(Entry::table).transpose()?.unwrap_or_default();
    let env = variables.iter().map(|it| Ok((it.key.clone(), Script::from_entry(it)?)));
    Ok(Driver {
        name: table.key.clone(),
        role: Role::Plain { count, repeats: flag("repeat", true)? },
        run,
        service,
        env: env.collect::<Result<_, _>>()?,
        tolerates_faults: flag("tolerates_faults", false)?,
    })
}

fn find_dir(entry: &Entry, directory: &Path) -> Result<PathBuf, Error> {
    let name = entry.text()?;
    let path = directory.join(&name).canonicalize().ok().filter(|path| path.is_dir());
    path.ok_or_else(|| entry.error(format!("{}: {name} is not a directory", entry.key)))
}

fn read_template(entry: &Entry, directory: &Path) -> Result<Vec<Driver>, Error> {
    let dir = find_dir(entry, directory)?;
    let files = dir.read_dir().map_err(|error| entry.error(format!("{TEMPLATE}: {error}")))?;
    let mut names = Vec::from_iter(files.flatten().flat_map(|it| it.file_name().into_string()));
    names.retain(|name| !dir.join(name).is_dir() && !name.ends_with('~'));
    sort::ascending(&mut names);
    let mut list = Vec::new();
    for name in names {
        let Some((_, role)) = PREFIXES.iter().find(|(prefix, _)| name.starts_with(prefix)) else {
            continue;
        };
        let path = Path::new(".").join(entry.text()?).join(&name);
        let path = quote_path(&path);
        if !dir.join(&name).metadata().is_ok_and(|it| it.permissions().mode() & 0o111 != 0) {
            return Err(entry.error(format!("{name} is not executable; try: chmod +x {path}")));
        }
        let run = Script { text: path.replace('{', "{{").replace('}', "}}"), line: entry.line };
        list.push(Driver {
            name,
            role: *role,
            run,
            service: None,
            env: Vec::new(),
            tolerates_faults: true,
        });
    }
    if list.is_empty() {
        let prefixes = PREFIXES.map(|(prefix, _)| prefix).join(", ");
        return Err(entry.error(format!("no file in {} begins with {prefixes}", entry.text()?)));
    }
    Ok(list)
}
