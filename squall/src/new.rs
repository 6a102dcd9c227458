//! `squall new`: a node to begin with, in a folder of its own.
//!
//! A starter is a beginning: it works with one node, and the report of a test with three nodes says
//! what is left to do. Only echo is complete.
//!
//! Everything is embedded. What a starter does and lacks is said once, in [`STARTERS`], for all
//! languages; how one is built and run is said once, in [`LANGUAGES`], for all workloads. The
//! programs themselves are files in `nodes/LANGUAGE/starters`, where `ABOUT` stands for the prose.

mod own;
mod programs;

use std::fs::{self, OpenOptions};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

pub(crate) use self::own::{
    build, create, language_in, language_name, library, main_file, main_in,
};
use crate::cli::{NewArgs, unknown};
use crate::exit::Failure;
use crate::out::{paragraph, say, shell_word};

/// What is written for a workload.
struct Starter {
    workload: &'static str,
    /// The name of its program in every language.
    program: &'static str,
    does: &'static str,
    /// What is left to do before several nodes keep the promise, if anything is.
    to_do: Option<&'static str>,
}

const STARTERS: &[Starter] = &[
    Starter { workload: "echo", program: "echo", does: "Sends back what it is sent.", to_do: None },
    Starter {
        workload: "unique-ids",
        program: "unique-ids",
        does: "Gives out ids, none of them twice.",
        to_do: Some("each node counts 1, 2, 3, …; make ids that no other node can give out."),
    },
    Starter {
        workload: "broadcast",
        program: "broadcast",
        does: "Takes values, and returns all that it has.",
        to_do: Some("send each value to the other nodes, again until they have answered."),
    },
    Starter {
        workload: "g-set",
        program: "g-set",
        does: "Keeps a set that only grows.",
        to_do: Some("send the whole set to the other nodes now and then, and merge."),
    },
    Starter {
        workload: "g-counter",
        program: "counter",
        does: "Adds up numbers.",
        to_do: Some("send each node's own sum to the others; a read adds up all sums."),
    },
    Starter {
        workload: "pn-counter",
        program: "counter",
        does: "Adds up numbers, also negative ones.",
        to_do: Some("send each node's own sum to the others; a read adds up all sums."),
    },
    Starter {
        workload: "lin-kv",
        program: "lin-kv",
        does: "Keeps a value for each key.",
        to_do: Some("keep the values in the service lin-kv, or agree on them by Raft."),
    },
    Starter {
        workload: "txn-list-append",
        program: "txn",
        does: "Runs transactions that read lists and append to them.",
        to_do: Some("keep all lists in the service lin-kv, and change them by cas."),
    },
    Starter {
        workload: "txn-rw-register",
        program: "txn",
        does: "Runs transactions that read and write registers.",
        to_do: Some("keep all values in the service lin-kv, and change them by cas."),
    },
    Starter {
        workload: "kafka",
        program: "kafka",
        does: "Keeps a log of messages for each key, and how far they were read.",
        to_do: Some("choose one node for each key, and pass requests on to it."),
    },
    Starter {
        workload: "lock",
        program: "lock",
        does: "Gives a lock to one client at a time.",
        to_do: Some("keep the holder in the service lin-kv, and change it by cas."),
    },
    Starter {
        workload: "chat",
        program: "chat",
        does: "Keeps the messages of rooms, and numbers them.",
        to_do: Some("keep all messages in the service lin-kv, or agree on their order by Raft."),
    },
    Starter {
        workload: "clocks",
        program: "clocks",
        does: "Sends letters, and keeps a diary with a stamp for each event.",
        to_do: Some("send the clock along with each letter; who gets it counts on from there."),
    },
    Starter {
        workload: "election",
        program: "election",
        does: "Tells who leads the cluster: itself.",
        to_do: Some("let the nodes vote, so that a majority chooses one leader for each term."),
    },
    Starter {
        workload: "presence",
        program: "presence",
        does: "Shows who has been there in the last seconds.",
        to_do: Some("count these signs of life, and tell the other nodes the counts."),
    },
    Starter {
        workload: "store",
        program: "store",
        does: "Keeps a value for each key, until the key is deleted.",
        to_do: Some("give each write a version, send it to a majority, and read from a majority."),
    },
    Starter {
        workload: "placement",
        program: "placement",
        does: "Deals keys out to servers in turn, and remembers where they are.",
        to_do: Some("compute the place from a hash, so that all nodes find the same one."),
    },
    Starter {
        workload: "queue",
        program: "queue",
        does: "Keeps jobs, and gives each to one worker at a time.",
        to_do: Some("keep all jobs in the service lin-kv, or agree on them by Raft."),
    },
];

/// How nodes are written, built and run in a language.
struct Language {
    name: &'static str,
    short: &'static str,
    /// Where the starter goes, and what is done to its text.
    main: &'static str,
    is_program: bool,
    adapt: fn(&str) -> String,
    starters: &'static [(&'static str, &'static str)],
    /// What goes beside it.
    files: fn() -> Vec<(&'static str, String)>,
    /// How a handler asks the other nodes.
    call: &'static str,
    /// What tells more.
    manual: &'static str,
    /// The command that compiles the program, if one must.
    build: &'static str,
    program: &'static str,
    /// Another way to run it, if there is one.
    or: &'static str,
}

/// The programs of a language, by name.
macro_rules! starters {
    ($folder:literal, $end:literal) => {
        starters!($folder, $end, "echo" "unique-ids" "broadcast" "g-set" "counter" "lin-kv" "txn"
            "kafka" "lock" "queue" "chat" "clocks" "election"
            "presence" "store" "placement")
    };
    ($folder:literal, $end:literal, $($name:literal)*) => {
        &[$((
            $name,
            include_str!(concat!("../../nodes/", $folder, "/starters/", $name, $end)),
        )),*]
    };
}

const PYTHON: &str = include_str!("../../nodes/python/squall.py");
const JAVASCRIPT: &str = include_str!("../../nodes/javascript/squall.js");
const JAVASCRIPT_TYPES: &str = include_str!("../../nodes/javascript/squall.d.ts");
const GO: &str = include_str!("../../nodes/go/squall.go");

const LANGUAGES: &[Language] = &[
    Language {
        name: "python",
        short: "py",
        main: "node.py",
        is_program: true,
        adapt: str::to_owned,
        starters: starters!("python", ".py"),
        files: || vec![("squall.py", PYTHON.to_owned())],
        call: "```python\n\
               from squall import FOREVER\n\n\
               for peer in node.peers:\n    \
               node.rpc(peer, {\"type\": \"gossip\", \"value\": 7}, tries=FOREVER)\n\
               ```",
        manual: "`squall.py`",
        build: "",
        program: "./node.py",
        or: "",
    },
    Language {
        name: "javascript",
        short: "js",
        main: "node.js",
        is_program: true,
        adapt: str::to_owned,
        starters: starters!("javascript", ".js"),
        files: || vec![("squall.js", JAVASCRIPT.to_owned())],
        call: ASK_IN_JAVASCRIPT,
        manual: "`squall.js`",
        build: "",
        program: "./node.js",
        or: "",
    },
    Language {
        name: "typescript",
        short: "ts",
        main: "node.ts",
        is_program: true,
        adapt: typed,
        starters: starters!("javascript", ".js"),
        files: || {
            vec![
                ("squall.js", module(JAVASCRIPT)),
                ("squall.d.ts", JAVASCRIPT_TYPES.to_owned()),
                ("package.json", PACKAGE.to_owned()),
                ("tsconfig.json", TSCONFIG.to_owned()),
            ]
        },
        call: ASK_IN_JAVASCRIPT,
        manual: "`squall.js`",
        build: "npm install && npm run build",
        program: "./node.js",
        or: "Node 22.18 and newer run node.ts without compiling it: --bin ./node.ts",
    },
    Language {
        name: "go",
        short: "golang",
        main: "main.go",
        is_program: false,
        adapt: str::to_owned,
        starters: starters!("go", ".go"),
        files: || vec![("squall/squall.go", GO.to_owned()), ("go.mod", GO_MOD.to_owned())],
        call: "```go\n\
               for _, peer := range node.Peers {\n\t\
               node.RPC(peer, squall.Body{\"type\": \"gossip\", \"value\": 7}, 1, \
               func(answer *squall.Message, err error) {})\n\
               }\n\
               ```",
        manual: "`squall/squall.go`",
        build: "go build -o node .",
        program: "./node",
        or: "",
    },
    Language {
        name: "rust",
        short: "rs",
        main: "src/main.rs",
        is_program: false,
        adapt: str::to_owned,
        starters: starters!("rust", ".rs"),
        files: || vec![("Cargo.toml", manifest())],
        call: "",
        manual: "`squall-node` (`cargo doc --open`)",
        build: "cargo build --release",
        program: "target/release/node",
        or: "",
    },
];

const ASK_IN_JAVASCRIPT: &str = "```js\n\
    for (const peer of node.peers) {\n  \
    node.rpc(peer, { type: \"gossip\", value: 7 }, { tries: Infinity });\n\
    }\n\
    ```";

const PACKAGE: &str = r#"{
  "private": true,
  "type": "module",
  "scripts": { "build": "tsc && chmod +x node.js" },
  "devDependencies": { "@types/node": "^22", "typescript": "^5.8" }
}
"#;

const TSCONFIG: &str = r#"{
  "compilerOptions": {
    "target": "es2022",
    "module": "nodenext",
    "strict": true,
    "noImplicitAny": false,
    "types": ["node"],
    "erasableSyntaxOnly": true,
    "rewriteRelativeImportExtensions": true
  },
  "files": ["node.ts"]
}
"#;

const GO_MOD: &str = "module node\n\ngo 1.18\n";

const MANIFEST: &str = r#"[package]
name = "node"
version = "0.1.0"
edition = "2024"

# It belongs to no other workspace.
[workspace]

# squall's crates are on no registry yet: they are taken from where squall was built.
[dependencies]
serde_json = "1"
"#;

/// A starter in JavaScript as TypeScript: only the import differs.
fn typed(program: &str) -> String {
    program
        .replace("const {", "import {")
        .replace("} = require(\"./squall\")", "} from \"./squall.js\"")
}

/// The library in JavaScript as an ECMAScript module: Node runs TypeScript with imports as one.
fn module(library: &str) -> String {
    library
        .replace("const { Node } = require(\"./squall\")", "import { Node } from \"./squall.js\"")
        .replace("module.exports = {", "export {")
}

/// The crates are taken from where this binary was built, or, if that is gone, from the repository.
fn manifest() -> String {
    let here = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates");
    let source = |name: &str| match here.join(name).canonicalize() {
        Ok(folder) => format!("{name} = {{ path = {folder:?} }}\n"),
        Err(_) => format!("{name} = {{ git = {:?} }}\n", env!("CARGO_PKG_REPOSITORY")),
    };
    MANIFEST.to_owned() + &source("squall-node") + &source("squall-stdio")
}

/// Writes a starter and says how to go on.
pub(crate) fn run(args: &NewArgs) -> Result<u8, Failure> {
    if let Some(done) = programs::run(args) {
        return done;
    }
    let language = LANGUAGES
        .iter()
        .find(|it| [it.name, it.short].contains(&&*args.language))
        .ok_or_else(|| not_known("language", &args.language, LANGUAGES.iter().map(|it| it.name)))?;
    let starter = STARTERS.iter().find(|it| it.workload == args.workload).ok_or_else(|| {
        let known = STARTERS.iter().map(|it| it.workload).chain(programs::names());
        not_known("workload", &args.workload, known)
    })?;
    let folder = args.dir.clone().unwrap_or_else(|| default_folder(starter.workload));
    let mut files = vec![(language.main, program(language, starter))];
    files.extend((language.files)());
    files.push(("README.md", readme(language, starter)));
    let names: Vec<_> = files.iter().map(|(name, _)| *name).collect();
    check_free(&folder, &names)?;
    for (name, text) in &files {
        write(&folder.join(name), text, language.is_program && *name == language.main)?;
    }
    say(&next(language, starter, &folder, &names))?;
    Ok(0)
}

/// What was written, what it can do, and the commands that go on.
fn next(language: &Language, starter: &Starter, folder: &Path, names: &[&str]) -> String {
    let folder = folder.to_string_lossy();
    let folder = shell_word(&folder);
    let mut text = String::new();
    let names = names
        .split_last()
        .map_or_else(String::new, |(last, names)| format!("{} and {last}", names.join(", ")));
    let is_here = folder == ".";
    let place = if is_here { "this folder" } else { &folder };
    paragraph(0, &format!("Created {names} in {place}."), &mut text);
    text.push('\n');
    let expected = match starter.to_do {
        None => "This node is complete. Test it:",
        Some(_) => {
            "This node is a beginning: it works alone, but not yet with others. Test three of \
             them, and the report shows what goes wrong:"
        }
    };
    paragraph(0, expected, &mut text);
    text.push('\n');
    if !is_here {
        text.push_str(&format!("  cd {folder}\n"));
    }
    for line in commands(language, starter, 3).lines() {
        text.push_str(&format!("  {line}\n"));
    }
    if !language.or.is_empty() {
        text.push_str(&format!("\n{}\n", language.or));
    }
    text
}

/// Nothing is written if that would replace something.
fn check_free(folder: &Path, names: &[&str]) -> Result<(), Failure> {
    let mut paths = names.iter().map(|name| folder.join(name));
    match paths.find(|path| path.symlink_metadata().is_ok()) {
        None => Ok(()),
        Some(path) => Err(Failure::cannot_create(format!(
            "{} is there already, and nothing was written; name another folder: --dir DIR",
            path.display()
        ))),
    }
}

fn not_known(what: &str, name: &str, known: impl Iterator<Item = &'static str>) -> Failure {
    Failure::usage(unknown(what, name, &known.collect::<Vec<_>>()))
}

/// The program, with the prose where its first comment is.
fn program(language: &Language, starter: &Starter) -> String {
    let found = language.starters.iter().find(|(name, _)| *name == starter.program);
    let text = (language.adapt)(found.expect("every language has every program").1);
    let line = text.lines().find(|line| line.contains("ABOUT")).unwrap_or_default();
    // In Python the first comment is a text with quotes at both ends.
    let start = line.split("ABOUT").next().unwrap_or_default();
    let (start, end) = if start == "\"\"\"" { ("", "\n") } else { (start, "") };
    let Starter { does, to_do, .. } = starter;
    let blank = start.trim_end();
    let about = match to_do {
        None => (*does).to_owned(),
        Some(to_do) => format!("{does}\n{blank}\n{start}{BEGINNING}\n{start}To do: {to_do}{end}"),
    };
    text.replacen("ABOUT", &about, 1)
}

/// What holds for every starter that is not complete.
const BEGINNING: &str = "A beginning: it works as the only node, without faults.";

fn readme(language: &Language, starter: &Starter) -> String {
    let Starter { workload, does, to_do, .. } = starter;
    let Language { main, call, manual, or, .. } = language;
    let (alone, three) = (commands(language, starter, 1), commands(language, starter, 3));
    let mut text = format!(
        "# {workload}\n\n{does}\n`{main}` is the node; {manual} is the library that it uses.\n"
    );
    match to_do {
        None => text.push_str(&format!("\n```sh\n{three}\n```\n")),
        Some(to_do) => text.push_str(&format!(
            "\nIt works as the only node:\n\n```sh\n{alone}\n```\n\n\
             With three nodes the report shows what goes wrong:\n\n```sh\n{three}\n```\n\n\
             To do: {to_do}\n"
        )),
    }
    if to_do.is_some() && !call.is_empty() {
        text.push_str(&format!(
            "\nA handler asks all other nodes like this, and they need a handler for that type \
             that replies:\n\n\
             {call}\n"
        ));
    }
    if !or.is_empty() {
        text.push_str(&format!("\n{or}\n"));
    }
    text.push_str(
        "\nOnce that holds, let the network and the nodes fail: add `--nemesis partition,kill`.\n",
    );
    if language.name == "python" {
        text.push_str(
            "A node that is killed forgets what is in memory. `node.durable_set(\"values\")` is a \
             set that it keeps. A handler of `\"init\"` runs at each start: there it can send \
             again what the others may have missed.\n",
        );
    }
    text
}

/// What builds the node, and tests so many of them.
fn commands(language: &Language, starter: &Starter, nodes: u8) -> String {
    let Language { build, program, .. } = language;
    let build = if build.is_empty() { String::new() } else { format!("{build}\n") };
    let workload = starter.workload;
    // Enough to recover also from faults, which the user adds next.
    let load = format!("--node-count {nodes} --time-limit 5 --recovery 5");
    format!("{build}squall test -w {workload} --bin {program} \\\n  {load}")
}

/// Writes a file that must not exist, with its folder.
fn write(path: &Path, text: &str, is_program: bool) -> Result<(), Failure> {
    let failed = |error: std::io::Error| {
        let what = format!("{} cannot be written: {error}", path.display());
        match error.kind() {
            ErrorKind::StorageFull => Failure::input_output(what),
            _ => Failure::cannot_create(what),
        }
    };
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder).map_err(failed)?;
    }
    let mode = if is_program { 0o777 } else { 0o666 };
    let mut file =
        OpenOptions::new().write(true).create_new(true).mode(mode).open(path).map_err(failed)?;
    file.write_all(text.as_bytes()).map_err(failed)
}

/// The folder named after the workload, unless that is a run directory, as `store` usually is.
fn default_folder(workload: &str) -> PathBuf {
    let has_runs = Path::new(workload).join("latest").symlink_metadata().is_ok();
    if has_runs { format!("{workload}-node").into() } else { workload.into() }
}
