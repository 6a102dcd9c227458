//! Opens a page in the user's browser.

use std::env;
use std::io::{self, IsTerminal};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::thread;

use crate::exit::Failure;
use crate::out::print_stdout;

/// Describes the page at `url`, which shows `subject`. On a terminal, the URL gets a line of its
/// own. Elsewhere a space follows it, which scripts may rely on.
#[must_use]
pub fn describe_page(url: &str, subject: &str) -> String {
    let separator = if io::stdout().is_terminal() { "\nThis page" } else { "" };
    format!("{url}{separator} shows {subject}")
}

/// Prints a page's URL and its `subject`. Then calls [`open()`], unless `no_open` is set.
pub fn announce(url: &str, subject: &str, no_open: bool) -> Result<(), Failure> {
    print_stdout(&format!("{}; press Ctrl-C to stop", describe_page(url, subject)))?;
    if !no_open {
        open(url);
    }
    Ok(())
}

/// Opens `url` if squall runs in a terminal on a desktop. `$BROWSER` names a program to use instead
/// of the default browser, or is `none`. Failures are ignored, since the URL is also printed.
pub fn open(url: &str) {
    let is_set = |name: &str| env::var_os(name).is_some_and(|value| !value.is_empty());
    if !io::stdin().is_terminal() || !io::stdout().is_terminal() || is_set("CI") {
        return;
    }
    let is_desktop = match cfg!(target_os = "macos") {
        true => !is_set("SSH_CONNECTION"),
        false => ["DISPLAY", "WAYLAND_DISPLAY", "WSL_DISTRO_NAME"].into_iter().any(is_set),
    };
    let launchers = match env::var_os("BROWSER").filter(|name| !name.is_empty()) {
        Some(name) if name == "none" => Vec::new(),
        Some(name) => {
            let mut browser = Command::new(name);
            browser.arg(url);
            vec![browser]
        }
        None if is_desktop => crate::platform::browser_launchers(url),
        None => Vec::new(),
    };
    // In a process group of its own, a new browser survives the Ctrl-C that stops squall.
    let start = |mut launcher: Command| {
        launcher.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        launcher.process_group(0).spawn().ok()
    };
    if let Some(mut child) = launchers.into_iter().find_map(start) {
        thread::spawn(move || child.wait());
    }
}
