//! Generates a Docker Compose file that runs a program's members as containers.

use std::env;
use std::ffi::OsStr;
use std::path::Path;

use serde_json::Value;
use squall_terminal::exit::Failure;

use crate::hosted::{PEER_PORT, PORT, Program};

/// The image and the interpreter for each type of script.
const SCRIPT_RUNTIMES: &[(&[&str], &str, &str)] = &[
    (&["py"], "python:3.15-slim", "python3"),
    (&["js", "cjs", "mjs", "ts", "mts"], "node:26-slim", "node"),
];
/// The image for any other program, which must be a Linux executable.
const BASE_IMAGE: &str = "debian:stable-slim";

/// Formats a string for YAML. `$` is doubled to prevent variable interpolation by Compose.
fn quote_yaml(text: &str) -> String {
    Value::from(text.replace('$', "$$")).to_string()
}

fn format_list<'w>(words: impl IntoIterator<Item = &'w str>) -> String {
    format!("[{}]", words.into_iter().map(quote_yaml).collect::<Vec<_>>().join(", "))
}

fn format_mount(source: &Path, target: &str) -> String {
    let source = quote_yaml(&source.to_string_lossy());
    format!("{{ type: bind, source: {source}, target: {target}, read_only: true }}")
}

/// Returns the text of the Compose file.
pub(crate) fn render_compose_file(
    program: &Program,
    count: u16,
    port: u16,
) -> Result<String, Failure> {
    let script = |path: &Path| {
        let is_script =
            |ends: &[&str]| ends.iter().any(|it| path.extension() == Some(OsStr::new(it)));
        SCRIPT_RUNTIMES.iter().find(|(ends, ..)| is_script(ends) && path.is_file())
    };
    // In `--bin python3 -- node.py`, the script is an argument.
    let (main, args) = match program.args.split_first() {
        Some((first, rest)) if script(Path::new(first)).is_some() => (Path::new(first), rest),
        _ => (program.path.as_path(), &program.args[..]),
    };
    let inside = format!("/app/{}", main.file_name().unwrap_or_default().to_string_lossy());
    let (image, start) = match script(main) {
        Some((_, image, interpreter)) => (image, vec!["--bin", interpreter, "--", &inside]),
        None => (&BASE_IMAGE, vec!["--bin", &inside, "--"]),
    };
    let start = format_list(start.into_iter().chain(args.iter().map(String::as_str)));
    let squall = format_mount(&env::current_exe()?, "/squall");
    let app = format_mount(main.parent().unwrap_or(main), "/app");
    let members: Vec<_> = (1..=count).map(|n| format!("n{n}=n{n}:{PEER_PORT}")).collect();
    let (members, workload) = (members.join(","), program.workload.name);
    let mut text = format!(
        "# A cluster of your {workload} node. The containers mount your program and squall, \
         which\n# must be a build for Linux.\n\nx-squall:\n  workload: {workload}\n  client: \
             node\n  \
         ignore: [services]\n\nx-common: &common\n  image: {image}\n  init: true\n  restart: \
         unless-stopped\n\nservices:\n"
    );
    for n in 1..=count {
        let published = if port == 0 { 0 } else { port + n - 1 };
        text.push_str(&format!(
            "  n{n}:\n    <<: *common\n    entrypoint:\n      [\"/squall\", \"run\", \"-w\", \
             \"{workload}\", \"--me\", \"n{n}\", \"--data\", \"/data\", \"--insecure\",\n       \
             \"--members\", \"{members}\",\n       \"--listen\", \
             \"0.0.0.0:{PORT},0.0.0.0:{PEER_PORT}\", \"--services\", \"services:{PEER_PORT}\"]\n\
             \x20   command: {start}\n    ports: [\"127.0.0.1:{published}:{PORT}\"]\n    \
             volumes:\n      - {squall}\n      - {app}\n      - n{n}:/data\n"
        ));
    }
    text.push_str(&format!(
        "  # lin-kv, seq-kv, lww-kv and lin-tso. They keep their data in memory.\n  services:\n    \
         <<: *common\n    entrypoint: [\"/squall\", \"run\", \"--serve-services\", \
         \"0.0.0.0:{PEER_PORT}\", \"--insecure\"]\n    volumes:\n      - {squall}\n\nvolumes:\n"
    ));
    text.extend((1..=count).map(|n| format!("  n{n}:\n")));
    Ok(text)
}
