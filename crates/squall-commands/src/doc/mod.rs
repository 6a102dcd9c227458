//! The `squall doc` command, which explains squall's terms, and generates the node reference from
//! the registries that squall itself uses.

mod verdicts;

use std::fmt::Write as _;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use squall_check::{ANOMALIES, Class};
use squall_node::Refusal;
use squall_terminal::files;
use squall_workbench::nodes;
use squall_workbench::services::SERVICES;
use squall_workbench::workloads::{self, WORKLOADS, Workload};
use squall_workbench::{ERRORS, POWER};
use squall_world::faults::{self, FAULTS, Family};

use crate::cli::DocArgs;
use crate::test::workload_of_node;
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_paged_prose, print_stderr, print_stdout, write_paragraph};
use squall_terminal::suggestions::{is_typo, nearest, unknown_name_message};

/// A topic's name, and the function that renders it.
type Topic = (&'static str, fn() -> String);

/// Topics that can be printed by name, in addition to the individual workloads.
const TOPICS: &[Topic] = &[
    ("workloads", render_workloads),
    ("protocol", render_protocol),
    ("errors", render_errors),
    ("services", render_services),
    ("faults", render_faults),
];

/// Prints the requested topic, or writes the full reference to a directory.
pub fn run(args: &DocArgs) -> Result<u8, Failure> {
    run_with_manual(args, &|_| None)
}

/// Like [`run`]. `find_page` returns the command that prints the manual's page with a given name.
pub fn run_with_manual(
    args: &DocArgs,
    find_page: &dyn Fn(&str) -> Option<String>,
) -> Result<u8, Failure> {
    let dir = &args.folder;
    let name = dir.to_string_lossy();
    if let Some(second) = &args.second_word {
        let unexpected = || Failure::usage(format!("unexpected argument {second:?}"));
        let text = verdicts::explain(&format!("{name}-{second}")).ok_or_else(unexpected)?;
        return print_paged_prose(&text).map(|()| 0);
    }
    if let Some(text) = explain(&name) {
        return print_paged_prose(text.trim()).map(|()| 0);
    }
    let known = TOPICS.iter().map(|(name, _)| *name).chain(WORKLOADS.iter().map(|it| it.name));
    let known: Vec<_> = known.collect();
    if !dir.exists() && is_typo(&name, &known) {
        let topic = unknown_name_message("topic", &name, &known);
        return Err(Failure::usage(format!(
            "{topic}; to write to a new directory, run: squall doc ./{name}"
        )));
    }
    let is_word = !name.contains(['/', '.']) && name != "doc";
    write_reference(dir)?;
    if is_word && let Some(command) = find_page(&name) {
        print_stderr(&format!(
            "squall: the node reference was written to the directory {name:?}; to read the \
             manual's page instead, run: {command}"
        ));
    } else if is_word {
        print_stderr(&format!(
            "squall: {name:?} is not a topic, so the node reference was written to that \
             directory; the nearest topic is: squall doc {}",
            nearest_topic(&name)
        ));
    }
    Ok(0)
}

/// Returns every word that `squall doc` explains.
#[must_use]
pub fn topic_names() -> Vec<String> {
    let names = TOPICS.iter().map(|(name, _)| *name).chain([verdicts::TOPIC]);
    let names = names.chain(WORKLOADS.iter().map(|it| it.name));
    let names = names.chain(simulated_faults().chain(server_faults()).map(|(name, _)| name));
    let names = names.chain(ANOMALIES.iter().map(|it| it.name));
    names.map(str::to_owned).chain(verdicts::names()).collect()
}

fn explain(word: &str) -> Option<String> {
    let topic = || TOPICS.iter().find(|(known, _)| *known == word).map(|(_, render)| render());
    let fault = || explain_fault(word);
    let workload = workloads::find(word).map(render_workload_section);
    let anomaly = || ANOMALIES.iter().find(|it| it.name == word).map(|it| render_anomaly(it));
    workload.or_else(topic).or_else(fault).or_else(|| verdicts::explain(word)).or_else(anomaly)
}

/// Returns the workload of a built-in node such as `raft`, or else the most similar topic.
fn nearest_topic(word: &str) -> String {
    let names = topic_names();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    let negated = names.iter().copied().find(|name| name.strip_prefix("not-") == Some(word));
    let related = if word == "nemesis" { Some("faults") } else { negated };
    let topic = workload_of_node(word).or(related).or_else(|| nearest(word, &names));
    topic.unwrap_or_default().to_owned()
}

/// Writes both pages. Existing files are never overwritten.
fn write_reference(dir: &Path) -> Result<u8, Failure> {
    let failed = |path: &Path, error: io::Error| {
        Failure::cannot_create(format!("cannot create {}: {error}", path.display()))
    };
    let pages = [("workloads.md", render_workloads()), ("protocol.md", render_protocol())];
    let pages = pages.map(|(name, text)| (dir.join(name), text));
    for (path, text) in &pages {
        let is_other = match fs::read(path) {
            Ok(old) => old != text.as_bytes(),
            Err(error) if error.kind() == ErrorKind::NotFound => false,
            Err(error) => return Err(failed(path, error)),
        };
        if is_other {
            let mut names = (1..).map(|number| format!("./squall-doc-{number}"));
            let free = names.find(|name| !Path::new(name).exists()).unwrap_or_default();
            return Err(Failure::cannot_create(format!(
                "{} already exists with different contents, so nothing was written; to write the \
                 pages to a new directory, run: squall doc {free}",
                path.display()
            )));
        }
    }
    fs::create_dir_all(dir).map_err(|error| failed(dir, error))?;
    for (path, text) in &pages {
        match files::create_new(path, text.as_bytes(), false) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => {
                return Err(failed(path, error));
            }
            _ => print_stdout(&path.display().to_string())?,
        }
    }
    Ok(0)
}

fn render_workloads() -> String {
    let mut out =
        "# Workloads\n\nThis page lists the requests, responses and guarantees of each `squall \
         test -w NAME` workload.\n[protocol.md](protocol.md) describes the message format.\n\n| \
         workload | description |\n|---|---|\n"
            .to_owned();
    for Workload { name, help, .. } in WORKLOADS {
        writeln!(out, "| [{name}](#{name}) | {help} |").ok();
    }
    for workload in WORKLOADS {
        out.push_str(&render_workload_section(workload));
    }
    out
}

fn render_workload_section(workload: &Workload) -> String {
    let Workload { name, promise, rpcs, options, .. } = workload;
    let mut out =
        format!("\n## {name}\n\nGuarantee: {promise}.\n\n| request | response |\n|---|---|\n");
    for call in rpcs.split("; ") {
        let (request, answer) = call.split_once(" -> ").unwrap_or((call, ""));
        writeln!(out, "| `{request}` | `{answer}` |").ok();
    }
    for (at, node) in nodes::for_workload(name).enumerate() {
        if at == 0 {
            out.push_str("\nBuilt-in nodes (`--impl`):\n\n");
        }
        writeln!(out, "- `{}`: {}", node.name, node.help).ok();
    }
    if !options.is_empty() {
        let flags = options.iter().map(|option| format!("`--{}`", option.replace('_', "-")));
        writeln!(out, "\nFlags for this workload: {}.", flags.collect::<Vec<_>>().join(", ")).ok();
    }
    out
}

fn render_protocol() -> String {
    [include_str!("protocol.md"), &render_errors(), &render_services(), &render_faults()].join("\n")
}

fn render_errors() -> String {
    let mut out = "## Errors\n\n| code | name | the request |\n|---:|---|---|\n".to_owned();
    for (code, name) in ERRORS {
        let is_definite = Refusal { code: *code, text: String::new() }.is_definite();
        let effect = if is_definite { "had no effect" } else { "may have taken effect" };
        writeln!(out, "| {code} | {name} | {effect} |").ok();
    }
    out.push_str(
        "\nAny other code also means that the request may have taken effect. Codes from 1000 up \
         are available for your own errors.\n",
    );
    out
}

fn render_services() -> String {
    let mut out = "## Services\n\nEvery node can send requests to these services. They are never \
         partitioned from the nodes.\n\n"
        .to_owned();
    for service in SERVICES {
        writeln!(out, "- `{}`: {}", service.name, service.help).ok();
    }
    out
}

/// A fault's name and description.
type FaultHelp = (&'static str, &'static str);

fn simulated_faults() -> impl Iterator<Item = FaultHelp> {
    FAULTS.iter().map(|fault| (fault.name, fault.help))
}

/// Returns the faults that only real servers have.
fn server_faults() -> impl Iterator<Item = FaultHelp> {
    let others = faults::all().skip(FAULTS.len()).filter(|it| it.family != Family::Command);
    let power = (POWER, "kills nodes, and discards their unsynced writes");
    [power].into_iter().chain(others.map(|fault| (fault.name, fault.help)))
}

fn explain_fault(word: &str) -> Option<String> {
    let is_named = |(name, _): &FaultHelp| *name == word;
    let (kind, (name, help)) = match simulated_faults().find(is_named) {
        Some(fault) => ("A fault", fault),
        None => ("A fault of real servers (`--cluster`)", server_faults().find(is_named)?),
    };
    let mut out = format!("## {name}\n\n");
    write_paragraph(0, &format!("{kind}: {help}."), &mut out);
    out += &format!("\nTo inject it, add `--nemesis {name}` to `squall test` or `squall hunt`.");
    Some(out)
}

fn render_anomaly(Class { name, meaning, suggestion, .. }: &Class) -> String {
    format!("## {name}\n\n{meaning}\n\nhelp: {suggestion}")
}

fn render_faults() -> String {
    let mut out =
        "## Faults\n\n`--nemesis` can inject these faults into the nodes and their network.\n\n"
            .to_owned();
    let item = |(name, help): FaultHelp| format!("- `{name}`: {help}\n");
    out.extend(simulated_faults().map(item));
    out.push_str("\nReal servers (`--cluster`) also have these:\n\n");
    out.extend(server_faults().map(item));
    out
}
