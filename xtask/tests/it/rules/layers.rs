//! Crate layering. Each crate is assigned to a layer, and depends only on lower layers.

use super::Rule;
use super::manifests::{DependencyKind, Member, members};
use crate::tree::{Finding, Tree};

/// Builds a sample from a member manifest with the given lines. The member is placed in `crates/`
/// unless a directory is specified.
macro_rules! member {
    ($name:literal $(, $line:literal)*) => {
        &[(
            concat!("crates/", $name, "/Cargo.toml"),
            concat!("[package]\nname = '", $name, "'\n", $($line, "\n"),*),
        )]
    };
    ($folder:literal => $name:literal $(, $line:literal)*) => {
        &[(
            concat!($folder, "/Cargo.toml"),
            concat!("[package]\nname = '", $name, "'\n", $($line, "\n"),*),
        )]
    };
}

/// The layer of each crate. The systems are on layer 8 and need no entry. Adding an entry
/// is a design decision: a crate must have a one-sentence purpose, belong to one layer, and have
/// two users, a reason to be published, or cold code that would otherwise be optimized.
const LAYERS: &[(&str, u8)] = &[
    ("squall-collections", 0),
    ("squall-node", 0),
    ("squall-history", 0),
    ("squall-kernel", 0),
    ("squall-runtimes", 0),
    ("squall-layer", 1),
    ("squall-wire", 1),
    ("squall-disk", 1),
    ("squall-check", 1),
    ("squall-rpc", 1),
    ("squall-raft", 2),
    ("squall-swim", 2),
    ("squall-balance", 2),
    ("squall-replica", 2),
    ("squall-world", 3),
    ("squall-stdio", 3),
    ("squall-tcp", 3),
    ("squall-web", 3),
    ("squall-terminal", 4),
    ("squall-harness", 4),
    ("squall-view", 4),
    ("squall-shards", 4),
    ("squall-page", 5),
    ("squall-traffic", 5),
    ("squall-debugger", 6),
    ("squall-config", 5),
    ("squall-images", 5),
    ("squall-compose", 6),
    ("squall-machines", 6),
    ("squall-clients", 7),
    ("squall-har", 9),
    ("squall-servers", 9),
    ("squall-cluster", 6),
    ("squall-workload", 5),
    ("squall-system", 7),
    ("squall-workloads", 9),
    ("squall-workbench", 10),
    ("squall-commands", 11),
    ("squall-benchmarks", 11),
    ("squall-learn", 12),
    ("squall", 13),
];

const SYSTEMS_LAYER: u8 = 8;

/// The directories of the crates in [`LAYERS`] that are not in `crates/`.
pub(super) const DIRECTORIES: &[(&str, &str)] = &[
    ("squall", "squall"),
    ("squall-balance", "systems/balancer/core"),
    ("squall-benchmarks", "benches/benchmarks"),
    ("squall-clients", "servers/clients"),
    ("squall-cluster", "systems/cluster"),
    ("squall-compose", "servers/compose"),
    ("squall-config", "servers/config"),
    ("squall-har", "servers/har"),
    ("squall-images", "servers/images"),
    ("squall-kernel", "servers/kernel"),
    ("squall-layer", "servers/layer"),
    ("squall-learn", "course/learn"),
    ("squall-machines", "servers/machines"),
    ("squall-runtimes", "runtimes"),
    ("squall-servers", "servers/servers"),
    ("squall-shards", "systems/files/core"),
    ("squall-swim", "systems/gossip/core"),
    ("squall-system", "systems/system"),
    ("squall-tcp", "systems/tcp"),
    ("squall-traffic", "servers/traffic"),
    ("squall-workloads", "workloads"),
];

/// The only dependencies allowed between crates on the same layer.
const SAME_LAYER_DEPENDENCIES: &[(&str, &str)] = &[
    ("squall-node", "squall-collections"),
    ("squall-history", "squall-collections"),
    ("squall-replica", "squall-raft"),
    ("squall-machines", "squall-compose"),
    ("squall-store", "squall-raft-kv"),
];

/// Crates whose workspace dependencies are more restricted than their layer requires.
const ALLOWED_DEPENDENCIES: &[(&str, &[&str])] = &[
    ("squall-check", &["squall-collections", "squall-history"]),
    ("squall-view", &["squall-collections", "squall-history"]),
];

/// Returns the layer of a member, or `None` if it has not been assigned one.
fn member_layer(member: &Member) -> Option<u8> {
    if is_system(&member.dir) {
        return Some(SYSTEMS_LAYER);
    }
    crate_layer(&member.name)
}

/// Returns the layer of a crate listed in [`LAYERS`].
pub(super) fn crate_layer(name: &str) -> Option<u8> {
    LAYERS.iter().find(|(listed, _)| *listed == name).map(|(_, layer)| *layer)
}

/// Crates may depend only on lower layers. Dev-dependencies and `xtask` are exempt.
pub(crate) const DIRECTION_RULE: Rule = Rule {
    name: "arrows",
    check: check_dependency_direction,
    bad: &[
        member!("squall-node", "[dependencies]", "squall-world.path = 'x'"),
        member!("squall-disk", "[dependencies]", "squall-wire.path = 'x'"),
        member!("squall-disk", "[dependencies]", "w = { package = 'squall-world', path = 'x' }"),
        member!("squall-disk", "[target.'cfg(unix)'.dependencies]", "squall-world.path = 'x'"),
        member!("squall-disk", "[build-dependencies]", "squall-world.path = 'x'"),
        member!("squall-check", "[dependencies]", "squall-node.path = 'x'"),
        member!("squall-raft", "[dependencies]", "squall-replica.path = 'x'"),
        member!("systems/chat" => "squall-chat", "[dependencies]", "squall-workbench.path = 'x'"),
        member!("squall" => "squall", "[dependencies]", "xtask.path = 'x'"),
    ],
    good: &[
        member!("squall-disk", "[dev-dependencies]", "squall-world.path = 'x'"),
        member!("squall-replica", "[dependencies]", "squall-raft.path = 'x'"),
        member!("squall-check", "[dependencies]", "squall-history.path = 'x'"),
        member!("systems/chat" => "squall-chat", "[dependencies]", "squall-world.path = 'x'"),
        member!("xtask" => "xtask", "[dependencies]", "squall.path = 'x'"),
    ],
};

fn check_dependency_direction(tree: &Tree) -> Vec<Finding> {
    let members = members(tree);
    let mut findings = Vec::new();
    for from in members.iter().filter(|member| member.name != "xtask") {
        for dependency in from.dependencies.iter().filter(|found| found.kind != DependencyKind::Dev)
        {
            let to = &dependency.package;
            let to_layer = match members.iter().find(|member| member.name == *to) {
                Some(member) => member_layer(member),
                None => crate_layer(to),
            };
            let within = SAME_LAYER_DEPENDENCIES.contains(&(from.name.as_str(), to.as_str()));
            let only = ALLOWED_DEPENDENCIES.iter().find(|(name, _)| *name == from.name);
            let text = match (member_layer(from), to_layer) {
                _ if to == "xtask" => String::from("nothing may depend on xtask"),
                (Some(above), Some(below)) if below >= above && !within => format!(
                    "{} is on layer {above} and must not depend on {to} on layer {below}: \
                     dependencies must point to lower layers",
                    from.name
                ),
                (_, Some(_)) if only.is_some_and(|(_, known)| !known.contains(&to.as_str())) => {
                    format!("{} knows only histories, and must not depend on {to}", from.name)
                }
                _ => continue,
            };
            findings.push(Finding::for_file(&from.manifest_path(), text));
        }
    }
    findings
}

/// Every crate must be listed in [`LAYERS`] and located in the expected directory.
pub(crate) const LOCATIONS_RULE: Rule = Rule {
    name: "homes",
    check: check_crate_locations,
    bad: &[
        member!("squall-extra"),
        member!("systems/squall-wire" => "squall-wire"),
        member!("crates/disks" => "squall-disk"),
        member!("tools/x" => "x"),
    ],
    good: &[
        member!("squall-raft"),
        member!("systems/chat" => "squall-chat"),
        member!("fuzz" => "fuzz", "[workspace]"),
    ],
};

fn check_crate_locations(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for Member { name, dir, .. } in &members(tree) {
        let home = match crate_layer(name) {
            Some(_) => match DIRECTORIES.iter().find(|(listed, _)| listed == name) {
                Some((_, directory)) => String::from(*directory),
                None => format!("crates/{name}"),
            },
            None if name == "xtask" => String::from("xtask"),
            None if is_system(dir) => continue,
            None => {
                let text = format!("{name} is missing from the layer table in {}", file!());
                findings.push(Finding::for_file(dir, text));
                continue;
            }
        };
        if *dir != home {
            findings.push(Finding::for_file(dir, format!("{name} belongs in {home}")));
        }
    }
    findings
}

fn is_system(dir: &str) -> bool {
    let is_shared = DIRECTORIES.iter().any(|(_, directory)| *directory == dir);
    !is_shared && dir.strip_prefix("systems/").is_some_and(|name| !name.contains('/'))
}

/// Core crates must not have third-party dependencies.
pub(crate) const CORE_DEPENDENCIES_RULE: Rule = Rule {
    name: "cores",
    check: check_core_dependencies,
    bad: &[
        member!("squall-node", "[dependencies]", "serde = '1'"),
        member!("squall-node", "[dependencies]", "rand_core = '0.9'"),
        member!("squall-raft", "[dependencies]", "serde = '1'"),
    ],
    good: &[
        member!(
            "squall-node",
            "[dependencies]",
            "rand_core = { version = '0.9', optional = true }"
        ),
        member!("squall-node", "[dev-dependencies]", "proptest = '1'"),
        member!("squall-raft", "[dependencies]", "squall-node.path = 'x'"),
    ],
};

fn check_core_dependencies(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for core in members(tree).iter().filter(|member| is_core(&member.name)) {
        for dependency in core.dependencies.iter().filter(|found| found.kind != DependencyKind::Dev)
        {
            let to = dependency.package.as_str();
            let at_the_edge = to == "rand_core" && dependency.optional;
            if crate_layer(to).is_none() && !at_the_edge {
                let text = format!("{} is a core crate and must not depend on {to}", core.name);
                findings.push(Finding::for_file(&core.manifest_path(), text));
            }
        }
    }
    findings
}

/// Returns `true` for the core crates: the node contract, the model of the kernel, and the
/// protocols on layer 2.
pub(super) fn is_core(name: &str) -> bool {
    ["squall-node", "squall-kernel"].contains(&name) || crate_layer(name) == Some(2)
}

/// A group of third-party crates that only certain members may depend on.
struct RestrictedCrates {
    names: &'static [&'static str],
    is_allowed: fn(&Member) -> bool,
    reason: &'static str,
}

/// Returns `true` if the member may use sockets. This covers the two crates shared by
/// all systems, the systems themselves, the other crates listed here, and the binary.
fn can_use_sockets(member: &Member) -> bool {
    let name = member.name.strip_prefix("squall-").unwrap_or(&member.name);
    ["tcp", "web", "page", "cluster", "system", "commands", "learn", "benchmarks", "squall"]
        .contains(&name)
        || ["machines", "clients", "servers", "rpc"].contains(&name)
        || is_system(&member.dir)
}

const RESTRICTED_CRATES: &[RestrictedCrates] = &[
    RestrictedCrates {
        names: &["mio", "polling"],
        is_allowed: |member| ["squall-world", "squall-tcp"].contains(&member.name.as_str()),
        reason: "there is a single poller for all process pipes and a single one for sockets",
    },
    RestrictedCrates {
        names: &["tokio", "tokio-util", "async-std", "smol"],
        is_allowed: can_use_sockets,
        reason: "only squall-tcp, squall-web, systems and the binary use sockets",
    },
    RestrictedCrates {
        names: &["tonic", "axum", "hyper", "rustls", "tower"],
        is_allowed: can_use_sockets,
        reason: "servers belong in systems and in the binary",
    },
    RestrictedCrates {
        names: &["rand", "getrandom", "fastrand", "ahash", "chrono", "time", "uuid"],
        is_allowed: |member| member_layer(member) > Some(3),
        reason: "randomness and time come from the World",
    },
    RestrictedCrates {
        names: &["rayon", "crossbeam", "parking_lot"],
        is_allowed: |member| member_layer(member) > Some(3),
        reason: "behavior below layer 4 must not depend on thread scheduling",
    },
    RestrictedCrates {
        names: &["clap"],
        is_allowed: |member| {
            member_layer(member) > Some(10)
                || member.name == "squall-cluster"
                || is_system(&member.dir)
        },
        reason: "only the command crates and the systems parse arguments",
    },
    RestrictedCrates {
        names: &["proptest", "expect-test", "goldenscript"],
        is_allowed: |_| false,
        reason: "testing tools must be dev-dependencies",
    },
];

/// Restricted third-party crates may be used only by the members that [`RESTRICTED_CRATES`] allows.
pub(crate) const RESTRICTED_CRATES_RULE: Rule = Rule {
    name: "outsiders",
    check: check_restricted_crates,
    bad: &[
        member!("squall-world", "[dependencies]", "tokio = '1'"),
        member!("squall-check", "[dependencies]", "proptest = '1'"),
        member!("squall-stdio", "[dependencies]", "mio = '1'"),
        member!("squall-workbench", "[dependencies]", "clap = '4'"),
        member!("squall-workbench", "[dependencies]", "axum = '0.8'"),
        member!("squall-world", "[dependencies]", "rand = { version = '0.9', optional = true }"),
    ],
    good: &[
        member!("squall-tcp", "[dependencies]", "tokio = '1'"),
        member!("squall" => "squall", "[dependencies]", "clap = '4'", "axum = '1'"),
        member!("squall-check", "[dev-dependencies]", "proptest = '1'"),
    ],
};

fn check_restricted_crates(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in members(tree).iter().filter(|member| member.name != "xtask") {
        for dependency in
            member.dependencies.iter().filter(|found| found.kind != DependencyKind::Dev)
        {
            let to = dependency.package.as_str();
            for RestrictedCrates { names, is_allowed, reason } in RESTRICTED_CRATES {
                if names.contains(&to) && !is_allowed(member) {
                    let text = format!("{} must not depend on {to}: {reason}", member.name);
                    findings.push(Finding::for_file(&member.manifest_path(), text));
                }
            }
        }
    }
    findings
}
