//! Rules for the manifests of workspace members.

use toml::{Table, Value};

use super::{Rule, layers};
use crate::tree::{Finding, Tree};

/// A workspace member.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) name: String,
    pub(super) dir: String,
    pub(super) dependencies: Vec<Dependency>,
    table: Table,
}

/// A dependency declared in a manifest.
#[derive(Debug)]
pub(super) struct Dependency {
    /// The real package name, even if the dependency is renamed.
    pub(super) package: String,
    pub(super) kind: DependencyKind,
    pub(super) optional: bool,
}

/// The kind of a dependency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DependencyKind {
    Normal,
    Build,
    Dev,
}

impl Member {
    /// Returns the path of this member's manifest.
    pub(super) fn manifest_path(&self) -> String {
        format!("{}/Cargo.toml", self.dir)
    }

    /// Returns whether a library or binary of this member has `test = false`.
    pub(super) fn disables_unit_tests(&self) -> bool {
        let binaries = self.table.get("bin").and_then(Value::as_array).into_iter().flatten();
        let mut targets = binaries.chain(self.table.get("lib"));
        targets.any(|target| target.get("test") == Some(&Value::Boolean(false)))
    }
}

/// Returns all crates except those that belong to another workspace.
pub(super) fn members(tree: &Tree) -> Vec<Member> {
    let root = parse_manifest("Cargo.toml", tree.text("Cargo.toml").unwrap_or_default());
    let shared = table_at(&root, &["workspace", "dependencies"]);
    let mut members = Vec::new();
    for (path, text) in tree.files() {
        let Some(dir) = path.strip_suffix("/Cargo.toml") else { continue };
        let table = parse_manifest(path, text);
        if table.contains_key("workspace") || dir.starts_with("examples/") {
            continue;
        }
        let name = str_at(&table, &["package", "name"]).unwrap_or(dir).into();
        let dependencies = dependencies(&table, shared);
        members.push(Member { name, dir: dir.into(), dependencies, table });
    }
    members
}

fn dependencies(table: &Table, shared: Option<&Table>) -> Vec<Dependency> {
    let targets = table_at(table, &["target"]).into_iter().flat_map(Table::values);
    let places = targets.filter_map(Value::as_table).chain([table]);
    let mut found = Vec::new();
    for place in places {
        for (key, kind) in [
            ("dependencies", DependencyKind::Normal),
            ("build-dependencies", DependencyKind::Build),
            ("dev-dependencies", DependencyKind::Dev),
        ] {
            for (name, value) in table_at(place, &[key]).into_iter().flatten() {
                let inherited = shared.and_then(|shared| shared.get(name));
                let renamed = [Some(value), inherited].into_iter().flatten();
                let package = renamed.filter_map(|value| value.get("package")?.as_str()).next();
                let package = package.unwrap_or(name).into();
                let optional = value.get("optional").and_then(Value::as_bool).unwrap_or(false);
                found.push(Dependency { package, kind, optional });
            }
        }
    }
    found
}

fn parse_manifest(path: &str, text: &str) -> Table {
    text.parse().unwrap_or_else(|error| panic!("{path} is not a valid manifest: {error}"))
}

fn value_at<'t>(table: &'t Table, keys: &[&str]) -> Option<&'t Value> {
    let (first, rest) = keys.split_first()?;
    rest.iter().try_fold(table.get(*first)?, |value, key| value.get(key))
}

fn table_at<'t>(table: &'t Table, keys: &[&str]) -> Option<&'t Table> {
    value_at(table, keys)?.as_table()
}

fn str_at<'t>(table: &'t Table, keys: &[&str]) -> Option<&'t str> {
    value_at(table, keys)?.as_str()
}

/// Every member must have a description, and must inherit its lints, edition, Rust version and
/// license from the workspace.
pub(crate) const MEMBERS_RULE: Rule = Rule {
    name: "members",
    check: check_members,
    bad: &[
        &[(
            "squall/Cargo.toml",
            "[package]\nname = 'squall'\nedition.workspace = true\n\
             rust-version.workspace = true\nlicense.workspace = true\n[lints]\nworkspace = true",
        )],
        &[(
            "squall/Cargo.toml",
            "[package]\nname = 'squall'\ndescription = 'It'\nedition.workspace = true\n\
             rust-version.workspace = true\nlicense.workspace = true",
        )],
        &[(
            "squall/Cargo.toml",
            "[package]\nname = 'squall'\ndescription = 'It'\nedition = '2021'\n\
             rust-version.workspace = true\nlicense.workspace = true\n[lints]\nworkspace = true",
        )],
    ],
    good: &[],
};

fn check_members(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in &members(tree) {
        let mut expect = |holds: bool, text: &str| {
            if !holds {
                findings.push(Finding::for_file(&member.manifest_path(), text));
            }
        };
        let inherits = |keys: &[&str]| value_at(&member.table, keys) == Some(&Value::Boolean(true));
        expect(inherits(&["lints", "workspace"]), "set `[lints] workspace = true`");
        for key in ["edition", "rust-version", "license"] {
            let text = format!("set `{key}.workspace = true`");
            expect(inherits(&["package", key, "workspace"]), &text);
        }
        let description = str_at(&member.table, &["package", "description"]);
        expect(description.is_some_and(|text| !text.trim().is_empty()), "add a `description`");
    }
    findings
}

const BANNED_METHODS: &[&str] =
    &["std::time::Instant::now", "std::time::SystemTime::now", "std::thread::spawn"];
const BANNED_TYPES: &[&str] = &["std::collections::HashMap", "std::collections::HashSet"];

/// Crates below layer 4 must ban clocks, threads and hash tables in their own `clippy.toml`. That
/// file replaces the root configuration, so it must also repeat the size thresholds.
pub(crate) const CLIPPY_BANS_RULE: Rule = Rule {
    name: "bans",
    check: check_clippy_bans,
    bad: &[
        &[("crates/squall-wire/Cargo.toml", "[package]\nname = \"squall-wire\"")],
        &[("crates/squall-node/clippy.toml", "disallowed-methods = []")],
        &[("crates/squall-node/clippy.toml", "too-many-lines-threshold = 700")],
    ],
    good: &[&[("squall/clippy.toml", "")]],
};

fn check_clippy_bans(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in &members(tree) {
        if layers::crate_layer(&member.name).is_none_or(|layer| layer > 3) {
            continue;
        }
        let path = format!("{}/clippy.toml", member.dir);
        let Some(text) = tree.text(&path) else {
            let text = "is missing: crates below layer 4 must ban clocks, threads and hash tables";
            findings.push(Finding::for_file(&path, text));
            continue;
        };
        let table = parse_manifest(&path, text);
        let banned = |key, path: &str| {
            let bans = table.get(key).and_then(Value::as_array).into_iter().flatten();
            let mut with_reason = bans.filter(|ban| ban.get("reason").is_some());
            with_reason.any(|ban| ban.get("path").and_then(Value::as_str) == Some(path))
        };
        // Checkers may use hash tables with a fixed seed for lookups.
        let types = if member.name == "squall-check" { &[] } else { BANNED_TYPES };
        let methods = BANNED_METHODS.iter().map(|method| ("disallowed-methods", method));
        for (key, path_banned) in methods.chain(types.iter().map(|name| ("disallowed-types", name)))
        {
            if !banned(key, path_banned) {
                let text = format!("`{key}` must list {path_banned}, with a reason");
                findings.push(Finding::for_file(&path, text));
            }
        }
        for (key, most) in [
            ("too-many-lines-threshold", 70),
            ("too-many-arguments-threshold", 6),
            ("cognitive-complexity-threshold", 20),
        ] {
            if table.get(key).and_then(Value::as_integer).is_none_or(|value| value > most) {
                findings.push(Finding::for_file(&path, format!("set `{key} = {most}`")));
            }
        }
    }
    findings
}
