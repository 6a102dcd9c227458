//! Creates a project's virtual environment, and installs the libraries in `requirements.txt`.

use std::path::Path;
use std::process::Command;
use std::time::SystemTime;
use std::{fs, io};

use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;
use squall_world::LockedSpawn;

use super::installation::{Installation, PackageManager, list_dir};
use super::{Tool, is_in_path, is_modified_since, supports_symlinks};

const PYTHON: Tool = Tool { name: "Python", install_url: "https://www.python.org/downloads" };
const UV: Tool = Tool { name: "uv", install_url: "https://docs.astral.sh/uv" };

/// The interpreter of a project's virtual environment.
pub(crate) const VENV_PYTHON: &str = ".venv/bin/python";
const VENV_DIR: &str = ".venv";
const MANIFEST_FILE: &str = "requirements.txt";
/// Marks an environment that squall created. Only such an environment may be replaced.
const OWNER_FILE: &str = ".squall-created";

const PACKAGE_MANAGER: PackageManager = PackageManager {
    manifest: MANIFEST_FILE,
    libraries: VENV_DIR,
    is_usable,
    undo: forget_incomplete_packages,
    install,
};

/// Installs the libraries in `requirements.txt` into `.venv`, unless they are up to date.
pub(crate) fn install_requirements(dir: &Path) -> Result<(), Failure> {
    PACKAGE_MANAGER.install_if_needed(dir)
}

fn is_usable(dir: &Path) -> bool {
    let listed = fs::read_to_string(dir.join(MANIFEST_FILE)).unwrap_or_default();
    python_succeeds(dir, &["-c", if listed.contains("aiohttp") { "import aiohttp" } else { "" }])
}

fn install(installation: &Installation<'_>) -> Result<bool, Failure> {
    prepare_venv(installation)?;

    let python = installation.dir.join(VENV_PYTHON);
    let python = &*python.to_string_lossy();
    let install = ["install", "-q", "-r", MANIFEST_FILE];

    // An environment from `uv venv` has no pip, and a partial pip can still be imported.
    if !python_succeeds(installation.dir, &["-m", "pip", "install", "--help"]) {
        if is_in_path("uv") {
            let command = [&["uv", "pip"][..], &install, &["--python", python]].concat();
            return installation.run(&UV, &command);
        }
        if !installation.run(&PYTHON, &[python, "-m", "ensurepip", "--default-pip"])? {
            return Err(venv_error());
        }
    }

    let pip = [python, "-m", "pip", "--disable-pip-version-check"];
    installation.run(&PYTHON, &[pip, install].concat())
}

/// Returns whether the Python in `.venv` starts, and succeeds with these arguments.
fn python_succeeds(dir: &Path, args: &[&str]) -> bool {
    let output = Command::new(dir.join(VENV_PYTHON)).args(args).output_locked();
    output.is_ok_and(|output| output.status.success())
}

fn python_starts(dir: &Path) -> bool {
    python_succeeds(dir, &["-c", ""])
}

/// Creates or completes `.venv`, unless it works.
fn prepare_venv(installation: &Installation<'_>) -> Result<(), Failure> {
    let venv = installation.dir.join(VENV_DIR);
    let mut contents = list_dir(&venv)?;
    contents.retain(|path| !is_squall_file(path));
    if contents.is_empty() {
        fs::write(venv.join(OWNER_FILE), "")?;
    }
    let is_own = venv.join(OWNER_FILE).exists();

    // The `venv` module writes the activation scripts last.
    if python_starts(installation.dir) {
        let is_unfinished = is_own && !venv.join("bin/activate").exists();
        return if is_unfinished { create_venv(installation) } else { Ok(()) };
    }
    installation.check_not_interrupted()?;

    // The learner's environment may have other libraries, or still work on another machine.
    if venv.join("pyvenv.cfg").is_file() {
        if !is_own {
            return Err(Failure::environment(
                "the Python in .venv no longer starts; rename or delete .venv, and the next check \
                 will create a new one",
            ));
        }
        print_stderr("The Python in .venv no longer starts. Creating .venv again …");
    }

    // The `venv` module would keep the dangling links, and the libraries of another platform.
    if is_own {
        for path in contents {
            fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path)).map_err(|error| {
                Failure::environment(format!(
                    "cannot replace .venv: {error}; delete .venv yourself"
                ))
            })?;
        }
    }
    create_venv(installation)
}

fn is_squall_file(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b".squall-"))
}

fn create_venv(installation: &Installation<'_>) -> Result<(), Failure> {
    let dir = installation.dir;
    let mut command = vec!["python3", "-m", "venv", VENV_DIR];
    if !supports_symlinks(dir) {
        // Even with --copies, `lib64` becomes a link unless it exists.
        fs::create_dir_all(dir.join(VENV_DIR).join("lib64"))?;
        command.push("--copies");
    }

    // A user of uv may have no other Python, or one without the `venv` module.
    let is_created = match installation.run(&PYTHON, &command) {
        Ok(false) | Err(_) if is_in_path("uv") => {
            python_starts(dir)
                || installation.run(&UV, &["uv", "venv", "-q", "--allow-existing", VENV_DIR])?
        }
        result => result?,
    };
    if is_created { Ok(()) } else { Err(venv_error()) }
}

fn venv_error() -> Failure {
    Failure::environment(
        "cannot create .venv; on Debian and Ubuntu, try: sudo apt install python3-venv",
    )
}

/// Removes the metadata of each package that was left incomplete since `start`, so that pip
/// installs it again. pip and uv write `INSTALLER` after all of a package's own files.
fn forget_incomplete_packages(dir: &Path, start: SystemTime) -> io::Result<()> {
    for version in list_dir(&dir.join(VENV_DIR).join("lib"))? {
        for path in list_dir(&version.join("site-packages"))? {
            if path.extension().is_some_and(|extension| extension == "dist-info")
                && is_modified_since(&path, start)
                && !path.join("INSTALLER").exists()
            {
                fs::remove_dir_all(path)?;
            }
        }
    }
    Ok(())
}
