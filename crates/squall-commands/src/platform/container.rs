//! Refers users whose computer lacks the system-call layer to the development container.

use std::env;

use squall_servers::Simulation;
use squall_terminal::out::{escape_for_display, shell_quote};

const BUILD: &str = "docker build -t squall-dev -f .devcontainer/Dockerfile .";
/// The image's working directory.
const MOUNT: &str = "/work";

/// Returns lines to append to a message about real time, which show how to repeat the current
/// command in the container. The result is empty if this computer can simulate programs.
pub(crate) fn container_hint() -> String {
    if Simulation::check().is_ok() {
        return String::new();
    }

    // Only the current directory is mounted.
    let here = env::current_dir().ok().filter(|dir| dir.parent().is_some());
    let mut command = format!(r#"docker run --rm -it -v "$PWD:{MOUNT}" squall-dev squall"#);
    for argument in env::args_os().skip(1) {
        let mut argument = argument.to_string_lossy().into_owned();
        if let Some(here) = &here {
            argument = argument.replace(&format!("{}/", here.display()), &format!("{MOUNT}/"));
        }
        command.extend([" ", &shell_quote(&argument)]);
    }

    format!(
        "\nFor virtual time, build the development container once, in a clone of squall:\n  \
         {BUILD}\nThen run this in the current directory:\n  {}",
        escape_for_display(&command)
    )
}
