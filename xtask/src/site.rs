//! Builds the course and the manual as a static site, with squall as WebAssembly; see
//! `site/README.md`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{env, fs};

use crate::dist::io_error;
use crate::measure::{Program, build_debug_binary};
use crate::{Error, print_line, print_progress, root};

const TARGET: &str = "wasm32-unknown-emscripten";
/// The packages of conda-forge. Rust's standard library works only with certain versions of
/// Emscripten, so change them together.
const TOOLCHAIN: [&str; 4] = [
    "rust=1.93.1",
    "rust-std-wasm32-unknown-emscripten=1.93.1",
    "emscripten=4.0.9",
    "mdbook=0.5.2",
];
const EDITOR_BUNDLE: &str = "codemirror.js";

/// The arguments of `cargo xtask site`.
#[derive(Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// Directory for the site. It must be new, empty or an earlier export.
    #[arg(long, value_name = "DIR")]
    pub(crate) out: PathBuf,
    /// Leave out the recorded runs of the lessons that need sockets.
    #[arg(long)]
    pub(crate) quick: bool,
    /// Render the pages with this squall binary instead of building one.
    #[arg(long, value_name = "FILE")]
    pub(crate) bin: Option<PathBuf>,
    /// Offer the packages that `cargo xtask dist` wrote to this directory, besides the source.
    #[arg(long, value_name = "DIR")]
    pub(crate) packages: Option<PathBuf>,
}

/// Builds the site.
///
/// # Errors
/// Fails if micromamba is needed but missing, or if a step fails.
pub fn run(options: &Options) -> Result<bool, Error> {
    build(options)?;
    let out = options.out.display();
    print_line(&format!("Wrote the site. Publish {out} on any static host, or preview it:"))?;
    print_line(&format!("  python3 -m http.server --bind 127.0.0.1 --directory {out}"))?;
    Ok(true)
}

pub(crate) fn build(options: &Options) -> Result<(), Error> {
    let absolute = |path: &PathBuf| std::path::absolute(path).map_err(io_error(path));
    let out = absolute(&options.out)?;
    let packages = options.packages.as_ref().map(absolute).transpose()?;
    let path = toolchain_path()?;

    // This comes first, because it refuses a directory with other files.
    print_progress("rendering the pages");
    let squall = options.bin.as_ref().map_or_else(build_debug_binary, absolute)?;
    let export = Program::new(squall).args(["learn"]).args(options.quick.then_some("0"));
    export.args(["--web", "--with-engine", "--out"]).args([&out]).run_checked()?;

    // A wrong directory of packages is reported before the long compilation.
    print_progress("adding the downloads");
    let sources = root().join("site");
    let tool = |name| Program::new(name).current_dir(&sources).env("PATH", &path);
    install_packages(&sources, &path)?;
    tool("node").args(["install/build.js"]).args([&out]).args(packages).run_checked()?;

    print_progress("compiling squall to WebAssembly");
    let build_dir = target_dir().join("site");
    let cargo = || tool("cargo").env("RUSTC", "rustc").env("CARGO_TARGET_DIR", &build_dir);
    let build = ["build", "--release", "--locked", "--ignore-rust-version", "--target", TARGET];
    cargo().args(build).run_checked()?;
    cargo().args(["build", "--locked", "--manifest-path", "webkit/Cargo.toml"]).run_checked()?;

    print_progress("bundling the editor and the interpreters");
    let editor = bundle_editor(&path)?;
    fs::copy(editor, out.join(EDITOR_BUNDLE)).map_err(io_error(&out))?;
    let module_dir = build_dir.join(TARGET).join("release");
    let pad_calls = build_dir.join("debug/pad-calls");
    tool("node").args(["build.js"]).args([&module_dir, &out, &pad_calls]).run_checked()?;

    print_progress("rendering the manual");
    tool("node").args(["manual/build.js"]).args([&out]).run_checked()?;

    // This comes last, because the version is a hash of the finished files.
    tool("node").args(["publish.js"]).args([&out]).run_checked().map(drop)
}

/// Bundles CodeMirror with the npm in `path`, and returns the file.
pub(crate) fn bundle_editor(path: &OsString) -> Result<PathBuf, Error> {
    let dir = root().join("course/learn/editor");
    install_packages(&dir, path)?;
    Program::new("npm").args(["run", "build"]).current_dir(&dir).env("PATH", path).run_checked()?;
    Ok(dir.join(EDITOR_BUNDLE))
}

fn install_packages(dir: &Path, path: &OsString) -> Result<(), Error> {
    let npm = Program::new("npm").args(["ci", "--include=dev", "--ignore-scripts", "--no-audit"]);
    npm.current_dir(dir).env("PATH", path).run_checked().map(drop)
}

fn target_dir() -> PathBuf {
    root().join(env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}

/// Installs the pinned tools if necessary, and returns a `PATH` that starts with them. They include
/// Node.js.
fn toolchain_path() -> Result<OsString, Error> {
    let prefix = target_dir().join("site-tools/toolchain");
    let records = fs::read_dir(prefix.join("conda-meta")).into_iter().flatten().flatten();
    let records: Vec<_> = records.map(|it| it.file_name().to_string_lossy().into_owned()).collect();
    let is_installed = |package: &&str| {
        let start = package.replace('=', "-") + "-";
        records.iter().any(|name| name.starts_with(&start))
    };

    if !TOOLCHAIN.iter().all(is_installed) {
        let options = ["create", "--yes", "--override-channels", "-c", "conda-forge", "-p"];
        if Program::new("micromamba").args(["--version"]).run().is_err() {
            return Err(Error::Program(format!(
                "the site needs its own toolchain. Install micromamba, or run: conda {} {} {}",
                options.join(" "),
                prefix.display(),
                TOOLCHAIN.join(" ")
            )));
        }
        print_progress(&format!("installing 3 GB of tools in {}", prefix.display()));
        Program::new("micromamba").args(options).args([&prefix]).args(TOOLCHAIN).run_checked()?;
    }

    let mut path = prefix.join("bin:").into_os_string();
    path.push(env::var_os("PATH").unwrap_or_default());
    Ok(path)
}
