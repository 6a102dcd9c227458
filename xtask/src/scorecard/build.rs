//! The time to install squall from source.

use super::benchmark::absolute;
use super::topics::{Topic, row};
use super::{Effort, Figure, Target};
use crate::measure::{Program, ScratchDir};
use crate::{Error, root};

pub(super) const TOPIC: Topic = Topic {
    name: "build",
    title: "Installation",
    method: "`cargo install --locked --git` compiles the last commit from scratch, with the crates \
             already downloaded. The installed binary must then find a bug in a Python node.",
    rows: &[row("time to install from source", Target::less_than(4.0, "min"), install_time)],
};

fn install_time(_: Effort) -> Result<Figure, Error> {
    let scratch = ScratchDir::new("install")?;
    let dir = scratch.path();
    Program::new("cargo").args(["fetch", "--locked"]).run_checked()?;
    let install = Program::new("cargo").args(["install", "squall", "--locked", "--root", "."]);
    let install = install.args(["--git", &format!("file://{}", root().display())]);
    let wall =
        install.current_dir(dir).env("CARGO_TARGET_DIR", dir.join("target")).run_checked()?.wall;

    let squall = dir.join("bin/squall");
    Program::new(root().join(".ci/first-bug.sh")).args([squall]).current_dir(dir).run_checked()?;
    Ok(absolute(wall.as_secs_f64() / 60.0))
}
