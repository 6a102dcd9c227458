//! Compiles the loader, which is a freestanding executable, with the compiler that Cargo uses.
//!
//! Stable Cargo cannot make one crate depend on the executable of another. On other platforms, and
//! if the loader cannot be linked, the library gets an empty image and the reason instead.

#![allow(clippy::print_stdout, reason = "a build script talks to Cargo on stdout")]

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

const KERNEL: &str = "../kernel/src";
/// The linker arguments for a static executable without the C library.
const LINKER_ARGS: [&str; 5] = [
    "-nostdlib",
    "-static",
    "-Wl,--build-id=none",
    "-Wl,-z,max-page-size=4096",
    "-Tloader/layout.ld",
];
const BUNDLED_LINKER_ARGS: [&str; 3] = ["-static", "-zmax-page-size=4096", "-Tloader/layout.ld"];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=loader\ncargo::rerun-if-changed={KERNEL}");
    let variable = |name| env::var(name).unwrap_or_default();
    let (out, target) = (PathBuf::from(variable("OUT_DIR")), variable("TARGET"));
    let is_linux = variable("CARGO_CFG_TARGET_OS") == "linux";
    let is_supported = ["aarch64-", "x86_64-"].iter().any(|start| target.starts_with(start));
    // Clippy checks the loader as a module of the library, and needs no executable.
    let is_linting = variable("RUSTC_WORKSPACE_WRAPPER").contains("clippy");
    let problem = if !is_linux {
        "needs Linux".to_owned()
    } else if !is_supported || is_linting {
        "needs an x86-64 or ARM64 processor".to_owned()
    } else if let Err(error) = build(&out, &target) {
        println!("cargo::warning=the system-call layer was left out: {error}");
        "is not in this build of squall, because its loader could not be linked".to_owned()
    } else {
        String::new()
    };
    println!("cargo::rustc-env=LOADER_PROBLEM={problem}");
    if problem.is_empty() { Ok(()) } else { fs::write(out.join("loader"), "") }
}

fn build(out: &Path, target: &str) -> io::Result<()> {
    // The loader handles every system call, so even a development build optimizes it. These options
    // halve the time that this takes.
    let optimization: &[&str] = match env::var("PROFILE").as_deref() {
        Ok("debug") => &["-Copt-level=s", "-Ccodegen-units=1"],
        _ => &["-Copt-level=2"],
    };
    let rustc = || {
        let mut command = Command::new(env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
        command.args(["--edition=2024", "--cap-lints=allow", "--target", target]);
        command.args(optimization).args(["-Cpanic=abort", "-Crelocation-model=static"]);
        command
    };
    let kernel = out.join("libsquall_kernel.rlib");
    let mut library = rustc();
    library.args(["--crate-type=rlib", "--crate-name=squall_kernel", "-o"]).arg(&kernel);
    run(library.arg(Path::new(KERNEL).join("lib.rs")))?;
    let loader = || {
        let mut command = rustc();
        command.args(["loader/main.rs", "-Cstrip=symbols", "-o"]).arg(out.join("loader"));
        command.arg(format!("--extern=squall_kernel={}", kernel.display()));
        command
    };
    let mut usual = loader();
    usual.args(LINKER_ARGS.map(|arg| format!("-Clink-arg={arg}")));
    if let Some(linker) =
        env::var_os("RUSTC_LINKER").filter(|_| env::var("HOST") != env::var("TARGET"))
    {
        usual.arg(format!("-Clinker={}", linker.display()));
    }

    // A cross compiler may be unable to link it. Toolchains from rustup come with their own linker.
    let bundled = ["-Clinker=rust-lld", "-Clinker-flavor=ld.lld", "-Clink-self-contained=no"];
    run(&mut usual).or_else(|error| {
        run(loader().args(bundled).args(BUNDLED_LINKER_ARGS.map(|arg| format!("-Clink-arg={arg}"))))
            .map_err(|_| error)
    })
}

fn run(command: &mut Command) -> io::Result<()> {
    let output = command.output()?;
    let errors = String::from_utf8_lossy(&output.stderr).replace('\n', " ");
    if output.status.success() { Ok(()) } else { Err(io::Error::other(errors)) }
}
