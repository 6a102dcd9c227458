//! `squall new cluster NAME` and `squall new LANGUAGE adapter`: starting points for testing real
//! servers.

use std::path::{Path, PathBuf};

use super::web::{self, WEB_ARG};
use super::{FileSet, GO_MOD, PACKAGE_JSON, TSCONFIG, missing_language_error, unknown_name_error};
use crate::cli::NewArgs;
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stdout, shell_quote, write_paragraph};

/// The name that `squall new` accepts in place of a workload.
pub(super) const ADAPTER_ARG: &str = "adapter";
/// The word that `squall new` accepts in place of a language.
pub(super) const CLUSTER_ARG: &str = "cluster";

/// The names and contents of files.
type Files = &'static [(&'static str, &'static str)];

/// Embeds the README and other files of a directory in `clusters/`.
macro_rules! example {
    ($name:literal: $($file:literal),*) => {
        ($name, &[
            $(($file, include_str!(concat!("../../clusters/", $name, "/", $file))),)*
            ("README.md", include_str!(concat!("../../clusters/", $name, "/README.md"))),
        ])
    };
}

/// The examples. A file `cluster.*` with alternatives, `<<weak|strong>>`, is written twice: as
/// `weak.*` and as `strong.*`.
const EXAMPLES: &[(&str, Files)] = &[
    example!("etcd": "cluster.toml", "cluster.yaml", "Dockerfile"),
    example!("redis": "cluster.toml"),
    example!("redis-sentinel": "cluster.toml"),
    example!("redis-cluster": "cluster.toml"),
    example!("postgres": "cluster.toml", "cluster.power.toml", "cluster.bank.toml"),
    example!("sqlite": "cluster.toml", "server.py"),
    example!("nats": "cluster.toml", "one-power-loss.toml", "old-leader.toml"),
    example!("beanstalkd": "cluster.toml"),
    example!("pysyncobj": "cluster.toml", "server.py"),
    example!("http": "cluster.toml", "cluster.yaml", "server.py"),
    example!("shop": "cluster.toml", "check.py", "orders.py", "payments.py", "service.py"),
    example!("squall": "queue.toml", "chat.toml", "raft-kv.toml", "store.toml"),
];

macro_rules! template {
    ($file:literal) => {
        ($file, include_str!(concat!("../../../../servers/clients/src/adapter/templates/", $file)))
    };
}

/// The adapter in one language.
struct Adapter {
    names: [&'static str; 2],
    main_file: (&'static str, &'static str),
    /// The supporting files, written for a node.
    files: Files,
    /// The command that builds it, if any.
    build_command: &'static str,
    run_command: &'static str,
}

const ADAPTERS: &[Adapter] = &[
    Adapter {
        names: ["python", "py"],
        main_file: template!("adapter.py"),
        files: &[],
        build_command: "",
        run_command: "python3 adapter.py",
    },
    Adapter {
        names: ["typescript", "ts"],
        main_file: template!("adapter.ts"),
        files: &[("package.json", PACKAGE_JSON), ("tsconfig.json", TSCONFIG)],
        build_command: "npm install && npm run build",
        run_command: "node adapter.js",
    },
    Adapter {
        names: ["go", "golang"],
        main_file: template!("main.go"),
        files: &[("go.mod", GO_MOD)],
        build_command: "go build -o adapter .",
        run_command: "./adapter",
    },
];

/// Writes an example or an adapter. Returns `None` if the arguments ask for neither.
pub(super) fn create_if_requested(args: &NewArgs) -> Option<Result<u8, Failure>> {
    if args.language == CLUSTER_ARG {
        return Some(create_example(args));
    }
    (args.workload == ADAPTER_ARG).then(|| create_adapter(args))
}

fn create_example(args: &NewArgs) -> Result<u8, Failure> {
    if args.workload == WEB_ARG {
        return web::create(args);
    }
    let names = || EXAMPLES.iter().map(|(name, _)| *name).chain([WEB_ARG]);
    let Some((name, sources)) = EXAMPLES.iter().find(|(name, _)| *name == args.workload) else {
        // clap supplies the default workload if no name is given.
        if args.workload == "echo" {
            let names = names().collect::<Vec<_>>().join(", ");
            return Err(Failure::usage(format!(
                "squall new cluster needs one of these names: {names}"
            )));
        }
        return Err(unknown_name_error("example", &args.workload, names()));
    };
    let mut files = Vec::new();
    for (file, text) in *sources {
        match file.strip_prefix("cluster.").filter(|_| text.contains("<<")) {
            Some(extension) => files.extend([
                (format!("weak.{extension}"), expand_alternatives(text, 0)),
                (format!("strong.{extension}"), expand_alternatives(text, 1)),
            ]),
            None => files.push(((*file).to_owned(), (*text).to_owned())),
        }
    }
    let tests = files.iter().filter(|(file, _)| file.ends_with(".toml"));
    let commands: Vec<_> = tests.map(|(file, _)| format!("squall test --cluster {file}")).collect();
    let dir = args.dir.clone().unwrap_or_else(|| PathBuf::from(name));
    create_files(
        &dir,
        &files,
        "README.md says what to install, what to expect, and why.",
        &commands,
    )
}

/// Replaces each `<<first|second>>` with the alternative that has this index. A line that becomes
/// empty is removed.
pub(super) fn expand_alternatives(text: &str, index: usize) -> String {
    let line = |line: &str| {
        let (before, rest) = line.split_once("<<")?;
        let (alternatives, after) = rest.split_once(">>")?;
        let line = [before, alternatives.split('|').nth(index)?, after].concat();
        Some(if line == "\n" { String::new() } else { line })
    };
    text.split_inclusive('\n').map(|it| line(it).unwrap_or_else(|| it.to_owned())).collect()
}

fn create_adapter(args: &NewArgs) -> Result<u8, Failure> {
    let found = ADAPTERS.iter().find(|adapter| adapter.names.contains(&args.language.as_str()));
    let known = ADAPTERS.iter().map(|adapter| adapter.names[0]);
    let Adapter { main_file, files, build_command, run_command, .. } =
        found.ok_or_else(|| missing_language_error("adapter", &args.language, known))?;
    let rename = |text: &str| text.replace("node.ts", main_file.0).replace("node.js", "adapter.js");
    let (cluster, server) =
        (template!("cluster.toml"), include_str!("../../clusters/http/server.py"));
    let own = [
        (main_file.0, main_file.1.to_owned()),
        (cluster.0, cluster.1.replace("ADAPTER", run_command)),
        ("server.py", server.to_owned()),
    ];
    let all = own.into_iter().chain(files.iter().map(|(name, text)| (*name, rename(text))));
    let all: Vec<_> = all.map(|(name, text)| (name.to_owned(), text)).collect();
    let commands = [build_command, "squall test --cluster cluster.toml"].map(str::to_owned);
    let advice = format!(
        "The adapter passes squall's requests to server.py. To test your own server, change the \
         functions at the top of {}, and the nodes in cluster.toml.",
        main_file.0
    );
    create_files(&args.dir.clone().unwrap_or_else(|| ADAPTER_ARG.into()), &all, &advice, &commands)
}

/// Writes the files, and prints the next steps.
fn create_files(
    dir: &Path,
    files: &[(String, String)],
    advice: &str,
    commands: &[String],
) -> Result<u8, Failure> {
    let names: Vec<_> = files.iter().map(|(name, _)| name.as_str()).collect();
    FileSet::create(dir, files, |_, text| text.starts_with("#!"))?.keep();
    let (dir, mut text) = (dir.to_string_lossy(), String::new());
    write_paragraph(
        0,
        &format!("Created {} in {}. {advice}", names.join(", "), shell_quote(&dir)),
        &mut text,
    );
    text.push_str(&format!("\n  cd {}\n", shell_quote(&dir)));
    text.extend(commands.iter().filter(|it| !it.is_empty()).map(|it| format!("  {it}\n")));
    print_stdout(&text).map(|()| 0)
}
