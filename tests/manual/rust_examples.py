"""Compiles the Rust examples of the manual, as they are printed.

Usage: rust_examples.py DIRECTORY

The examples become a package in DIRECTORY. Cargo's usual variables choose its target directory.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RPC_README = "crates/squall-rpc/README.md"

# The crates that the examples use, with their directories.
CRATES = {
    "squall-check": "crates/squall-check",
    "squall-commands": "crates/squall-commands",
    "squall-history": "crates/squall-history",
    "squall-node": "crates/squall-node",
    "squall-rpc": "crates/squall-rpc",
    "squall-stdio": "crates/squall-stdio",
    "squall-system": "systems/system",
    "squall-workbench": "crates/squall-workbench",
    "squall-workload": "crates/squall-workload",
}

MANIFEST = """
[package]
name = "manual"
edition = "2024"

[workspace]

[profile.dev]
debug = false

[dependencies]
serde = { version = "1", features = ["derive"] }
serde_json = "1"
tokio = { version = "1", features = ["net", "rt"] }
"""

# The code that the text around an excerpt describes.
SEATS = """
use std::collections::BTreeMap;

use squall_node::Random;
use squall_workbench::custom::{Operation, Violation, Workload};

#[derive(Clone, serde::Serialize, serde::Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
enum Message {
    Reserve { seat: u64 },
    ReserveOk { granted: bool },
}

struct Reservations;
"""
RPC = """
use squall_rpc::{Client, Context, Encoding, Error, Server, net, service};
use tokio::net::TcpListener;

#[derive(Default)]
struct Store;

impl Kv for Store {
    async fn get(&self, _: Context, _key: String) -> Result<Option<i64>, Error> {
        Ok(None)
    }

    async fn add(&self, _: Context, _key: String, delta: i64) -> Result<i64, Error> {
        Ok(delta)
    }
}
"""


def read_examples(page: str) -> list[str]:
    """Returns the Rust blocks of a page. Callers unpack them all, so none can be overlooked."""
    return re.findall(
        r"^```rust\S*\n(.*?)^```$", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL
    )


def list_files() -> dict[str, str]:
    """Returns the contents of the package's files, by path."""
    node, test, workload = read_examples("docs/rust.md")
    (cluster_hunt,) = read_examples("docs/server-hunts.md")
    service, calls = read_examples(RPC_README)
    descriptor, client, built_in, module, _ = read_examples("contributing/add-a-workload.md")
    system, _ = read_examples("contributing/add-a-system.md")

    paths = (f'{name} = {{ path = "{ROOT / path}" }}\n' for name, path in CRATES.items())
    main = f"async fn main() -> Result<(), Box<dyn std::error::Error>> {{\n{calls}Ok(())\n}}\n"
    modules = "".join(f"mod {name};\n" for name in ["cluster", "ids", "rpc", "scores", "seats"])
    return {
        "Cargo.toml": MANIFEST + "".join(paths),
        "src/lib.rs": f"#![allow(dead_code, unused_variables)]\n{module}{modules}",
        "src/ids.rs": node + test,
        "src/seats.rs": SEATS + workload,
        "src/cluster.rs": cluster_hunt,
        "src/rpc.rs": RPC + service + main,
        "src/double/mod.rs": descriptor,
        "src/double/client.rs": client,
        "src/double/node.rs": built_in,
        **{f"src/double/starters/node.{extension}": "" for extension in ["py", "js", "go", "rs"]},
        "src/scores.rs": system,
        "panel/panel.js": "",
        "panel/panel.css": "",
    }


def main() -> int:
    package = Path(sys.argv[1])
    for name, text in list_files().items():
        (package / name).parent.mkdir(parents=True, exist_ok=True)
        (package / name).write_text(text)
    shutil.copy(ROOT / "Cargo.lock", package)

    command = ["cargo", "check", "--quiet", "--all-targets"]
    return subprocess.run(command, cwd=package, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
