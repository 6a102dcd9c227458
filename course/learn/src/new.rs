//! The `squall new` command, which generates a starter node in a new directory.
//!
//! A starter is deliberately incomplete. It works as a single node, and the report of a three-node
//! test shows what remains to be done. Only the echo starter is complete.
//!
//! All templates are compiled into the binary. A workload's descriptor supplies its starters, and
//! `LANGUAGES` describes how each language is built and run.

mod clusters;
mod file_set;
mod go_version;
mod interpreter;
mod node_project;
mod other_languages;
mod programs;
mod rust_build;
mod rust_project;
mod web;

use std::path::{Path, PathBuf};

pub(crate) use self::file_set::{FileSet, create_file, is_unchanged};
pub(crate) use self::interpreter::replace_missing_interpreter;
pub(crate) use self::node_project::{
    build, create_files, detect_language, find_main_file, language_name, main_file, support_files,
};
pub(crate) use self::other_languages::{check_language_spelling, missing_language_error, skeleton};
use crate::cli::NewArgs;
use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stdout, shell_quote, write_paragraph};
use squall_terminal::suggestions::unknown_name_message;
use squall_workbench::shim;

/// A workload's starter.
struct Starter {
    workload: &'static str,
    description: &'static str,
    to_do: Option<&'static str>,
    programs: &'static [(&'static str, &'static str)],
}

fn starters() -> impl Iterator<Item = Starter> {
    squall_workbench::workloads::DESCRIPTORS.iter().filter_map(|descriptor| {
        let squall_workbench::workloads::Starter { does: description, to_do, programs } =
            descriptor.starter?;
        Some(Starter { workload: descriptor.workload.name, description, to_do, programs })
    })
}

/// How nodes are written, built and run in a language.
struct Language {
    name: &'static str,
    short_name: &'static str,
    /// Path of the starter's main source file.
    main_file: &'static str,
    is_executable: bool,
    adapt: fn(&str) -> String,
    /// The extension of the starter that is adapted.
    extension: &'static str,
    /// Returns the supporting files, such as the library.
    support_files: fn() -> Vec<(&'static str, String)>,
    /// Example code that sends a request to the other nodes.
    call_example: &'static str,
    /// Where to find the library's documentation.
    docs_location: &'static str,
    /// The build command, or an empty string if none is needed.
    build_command: &'static str,
    program: &'static str,
}

const PYTHON: &str = include_str!("../../../nodes/python/squall.py");
const JAVASCRIPT: &str = include_str!("../../../nodes/javascript/squall.js");
const JAVASCRIPT_TYPES: &str = include_str!("../../../nodes/javascript/squall.d.ts");
const GO: &str = include_str!("../../../nodes/go/squall.go");

const LANGUAGES: &[Language] = &[
    Language {
        name: "python",
        short_name: "py",
        main_file: "node.py",
        is_executable: true,
        adapt: str::to_owned,
        extension: "py",
        support_files: || vec![("squall.py", PYTHON.to_owned())],
        call_example: "```python\n\
               from squall import FOREVER\n\n\
               for peer in node.peers:\n    \
               node.rpc(peer, {\"type\": \"gossip\", \"value\": 7}, tries=FOREVER)\n\
               ```",
        docs_location: "`squall.py`",
        build_command: "",
        program: "./node.py",
    },
    Language {
        name: "javascript",
        short_name: "js",
        main_file: "node.js",
        is_executable: true,
        adapt: str::to_owned,
        extension: "js",
        support_files: || vec![("squall.js", JAVASCRIPT.to_owned())],
        call_example: JAVASCRIPT_RPC_EXAMPLE,
        docs_location: "`squall.js`",
        build_command: "",
        program: "./node.js",
    },
    Language {
        name: "typescript",
        short_name: "ts",
        main_file: "node.ts",
        is_executable: true,
        adapt: to_typescript,
        extension: "js",
        support_files: || {
            vec![
                ("squall.js", to_es_module(JAVASCRIPT)),
                ("squall.d.ts", JAVASCRIPT_TYPES.to_owned()),
                ("package.json", PACKAGE_JSON.to_owned()),
                ("tsconfig.json", TSCONFIG.to_owned()),
            ]
        },
        call_example: JAVASCRIPT_RPC_EXAMPLE,
        docs_location: "`squall.js`",
        build_command: "",
        program: "./node.ts",
    },
    Language {
        name: "go",
        short_name: "golang",
        main_file: "main.go",
        is_executable: false,
        adapt: str::to_owned,
        extension: "go",
        support_files: || vec![("squall/squall.go", GO.to_owned()), ("go.mod", GO_MOD.to_owned())],
        call_example: "```go\n\
               for _, peer := range node.Peers {\n\t\
               node.RPC(peer, squall.Body{\"type\": \"gossip\", \"value\": 7}, 1, \
               func(answer *squall.Message, err error) {})\n\
               }\n\
               ```",
        docs_location: "`squall/squall.go`",
        build_command: "",
        program: ".",
    },
    Language {
        name: "rust",
        short_name: "rs",
        main_file: "src/main.rs",
        is_executable: false,
        adapt: str::to_owned,
        extension: "rs",
        support_files: rust_project::support_files,
        call_example: "```rust\n\
               for peer in &node.peers {\n    \
               let request = json!({ \"type\": \"gossip\", \"value\": 7 });\n    \
               node.rpc(peer, request, |state, node, response: Result<serde_json::Value>| \
               Ok(()));\n\
               }\n\
               ```",
        docs_location: "`src/squall.rs` (`cargo doc --open`)",
        build_command: "cargo build --release",
        program: "target/release/node",
    },
];

const JAVASCRIPT_RPC_EXAMPLE: &str = "```js\n\
    for (const peer of node.peers) {\n  \
    node.rpc(peer, { type: \"gossip\", value: 7 }, { tries: Infinity });\n\
    }\n\
    ```";

const PACKAGE_JSON: &str = r#"{
  "private": true,
  "type": "module",
  "engines": { "node": ">=26" },
  "scripts": { "build": "tsc && chmod +x node.js" },
  "devDependencies": { "@types/node": "^26", "typescript": "^7.1" }
}
"#;

const TSCONFIG: &str = r#"{
  "compilerOptions": {
    "target": "es2025",
    "lib": [
      "es2025", "es2026.array", "es2026.collection", "es2026.error", "es2026.iterator",
      "es2026.json", "es2026.typedarrays", "esnext.date", "esnext.disposable", "esnext.temporal"
    ],
    "module": "nodenext",
    "strict": true,
    "noImplicitAny": false,
    "types": ["node"],
    "erasableSyntaxOnly": true,
    "skipLibCheck": true,
    "rewriteRelativeImportExtensions": true
  },
  "files": ["node.ts"]
}
"#;

const GO_MOD: &str = "module node\n\ngo 1.22\n";

/// Converts a JavaScript starter to TypeScript. Only the import differs.
fn to_typescript(program: &str) -> String {
    program
        .replace("const {", "import {")
        .replace("} = require(\"./squall\")", "} from \"./squall.js\"")
}

/// Converts the JavaScript library to an ECMAScript module, because Node treats TypeScript files
/// with imports as modules.
fn to_es_module(library: &str) -> String {
    library
        .replace("const { Node } = require(\"./squall\")", "import { Node } from \"./squall.js\"")
        .replace("module.exports = {", "export {")
}

/// Returns the names of the languages that have a node library.
pub fn language_names() -> impl Iterator<Item = &'static str> {
    LANGUAGES.iter().map(|language| language.name)
}

/// Writes a starter and prints the next steps.
pub fn run(args: &NewArgs) -> Result<u8, Failure> {
    let is_kind = |word: &str| language_name(word).is_some() || word == "cluster";
    if !is_kind(&args.language) && is_kind(&args.workload) {
        let (language, workload) = (&args.workload, shell_quote(&args.language));
        let text = format!("{language} comes first; try: squall new {language} {workload}");
        return Err(Failure::usage(text));
    }
    if args.har.is_some() && (args.language != "cluster" || args.workload != web::WEB_ARG) {
        return Err(Failure::usage(
            "--har needs the template web: squall new cluster web --har FILE",
        ));
    }
    if let Some(done) =
        clusters::create_if_requested(args).or_else(|| programs::create_if_requested(args))
    {
        return done;
    }
    let language = LANGUAGES
        .iter()
        .find(|it| Some(it.name) == language_name(&args.language))
        .ok_or_else(|| other_languages::missing_library_error(&args.language))?;
    let starter = starters().find(|it| it.workload == args.workload).ok_or_else(|| {
        unknown_name_error(
            "workload",
            &args.workload,
            starters()
                .map(|it| it.workload)
                .chain(programs::template_names())
                .chain([clusters::ADAPTER_ARG]),
        )
    })?;
    if language.extension == "js" {
        shim::check_nodejs(Path::new("node"))?;
    }
    let starter = &starter;
    let dir = args.dir.clone().unwrap_or_else(|| default_dir(starter.workload));
    let mut files = vec![(language.main_file, starter_source(language, starter)?)];
    files.extend((language.support_files)());
    files.push(("README.md", render_readme(language, starter)));
    let names: Vec<_> = files.iter().map(|(name, _)| *name).collect();
    create_files(&dir, &files, language.name)?.0.keep();
    print_stdout(&format_next_steps(language, starter, &dir, &names))?;
    Ok(0)
}

/// Returns a summary of the generated files, and the commands to run next.
fn format_next_steps(language: &Language, starter: &Starter, dir: &Path, names: &[&str]) -> String {
    let dir = dir.to_string_lossy();
    let dir = shell_quote(&dir);
    let mut text = String::new();
    let names = names
        .split_last()
        .map_or_else(String::new, |(last, names)| format!("{} and {last}", names.join(", ")));
    let is_here = dir == ".";
    let place = if is_here { "the current directory" } else { &dir };
    write_paragraph(0, &format!("Created {names} in {place}."), &mut text);
    text.push('\n');
    let expected = match starter.to_do {
        None => "This node is complete. Test it:",
        Some(_) => {
            "This node is incomplete: it works alone, but not yet in a cluster. Test three nodes, \
             and the report will show what goes wrong:"
        }
    };
    write_paragraph(0, expected, &mut text);
    text.push('\n');
    if !is_here {
        text.push_str(&format!("  cd {dir}\n"));
    }
    for line in format_commands(language, starter, 3).lines() {
        text.push_str(&format!("  {line}\n"));
    }
    text
}

fn unknown_name_error(
    what: &str,
    name: &str,
    known: impl Iterator<Item = &'static str>,
) -> Failure {
    Failure::usage(unknown_name_message(what, name, &known.collect::<Vec<_>>()))
}

/// Returns the starter's source, with its description inserted as the opening comment.
fn starter_source(language: &Language, starter: &Starter) -> Result<String, Failure> {
    let found = starter.programs.iter().find(|(extension, _)| *extension == language.extension);
    let missing =
        || Failure::usage(format!("{} has no starter in {}", starter.workload, language.name));
    let text = (language.adapt)(found.ok_or_else(missing)?.1);
    let line = text.lines().find(|line| line.contains("ABOUT")).unwrap_or_default();
    // In Python, the opening comment is a docstring, whose lines need no prefix.
    let start = line.split("ABOUT").next().unwrap_or_default();
    let (start, end) = if start == "\"\"\"" { ("", "\n") } else { (start, "") };
    let Starter { description, to_do, .. } = starter;
    let blank = start.trim_end();
    let about = match to_do {
        None => (*description).to_owned(),
        Some(to_do) => {
            format!(
                "{description}\n{blank}\n{start}{INCOMPLETE_NOTICE}\n{start}To do: {to_do}{end}"
            )
        }
    };
    Ok(text.replacen("ABOUT", &about, 1))
}

/// The notice in every incomplete starter.
const INCOMPLETE_NOTICE: &str = "This starter works only as a single node, without faults.";

fn render_readme(language: &Language, starter: &Starter) -> String {
    let Starter { workload, description, to_do, .. } = starter;
    let Language { main_file, call_example, docs_location, .. } = language;
    let (alone, three) =
        (format_commands(language, starter, 1), format_commands(language, starter, 3));
    let mut text = format!(
        "# {workload}\n\n{description}\n`{main_file}` is the node; {docs_location} is the library \
         that it uses.\n"
    );
    match to_do {
        None => text.push_str(&format!("\n```sh\n{three}\n```\n")),
        Some(to_do) => text.push_str(&format!(
            "\nIt works as a single node:\n\n```sh\n{alone}\n```\n\nWith three nodes, the report \
             shows what goes wrong:\n\n```sh\n{three}\n```\n\nTo do: {to_do}\n"
        )),
    }
    if to_do.is_some() {
        text.push_str(&format!(
            "\nA handler can send a request to all other nodes as shown below. Each of them needs \
             a handler that replies to that message type.\n\n{call_example}\n"
        ));
    }
    text.push_str(
        "\nOnce that test passes, inject network and node faults by adding `--nemesis \
         partition,kill`.\n",
    );
    if language.name == "python" {
        text.push_str(
            "A killed node loses everything in memory, but `node.durable_set(\"values\")` returns \
             a set that survives restarts. The `\"init\"` handler runs at every start, so it can \
             resend anything that the other nodes may have missed.\n",
        );
    }
    text
}

/// Returns the commands that build the node and test a cluster of the given size.
fn format_commands(language: &Language, starter: &Starter, nodes: u8) -> String {
    let Language { build_command, program, .. } = language;
    let build_command =
        if build_command.is_empty() { String::new() } else { format!("{build_command}\n") };
    let workload = starter.workload;
    // The recovery time is long enough for the faults that the user will add next.
    let load = format!("--node-count {nodes} --time-limit 5 --recovery 5");
    format!("{build_command}squall test -w {workload} --bin {program} \\\n  {load}")
}

/// Returns a directory named after the workload, adding `-node` if that name is already a run
/// directory, as `store` usually is.
fn default_dir(workload: &str) -> PathBuf {
    let has_runs = Path::new(workload).join("latest").symlink_metadata().is_ok();
    if has_runs { format!("{workload}-node").into() } else { workload.into() }
}
