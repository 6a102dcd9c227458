//! Reports a panic as a bug in squall.

use std::fmt::Write as _;
use std::io::Write as _;
use std::panic::PanicHookInfo;

use squall_terminal::exit::INTERNAL;
use squall_terminal::secrets::mask;

/// Reports a bug in squall: prints a one-line summary, writes the details to a file and exits with
/// code 70. A panic in a node is reported as part of its run instead, and a panic while drawing
/// only loses that diagram. A panic in a Lua script is reported, but fails only that script.
pub(crate) fn report_panic(info: &PanicHookInfo<'_>) {
    if squall_world::is_in_node() || squall_workbench::is_drawing() {
        return;
    }
    let mut report = format!("squall {} panicked: {info}\n", env!("FULL_VERSION"));
    let args: Vec<_> = std::env::args_os().collect();
    writeln!(report, "arguments: {args:?}").ok();
    writeln!(report, "{}", std::backtrace::Backtrace::force_capture()).ok();
    let file = tempfile::Builder::new().prefix("squall-report-").suffix(".txt").tempfile();
    let saved = file.and_then(|file| {
        std::fs::write(&file, &*mask(&report))?;
        Ok(file.keep()?.1)
    });
    let place = match saved {
        Ok(path) => format!("please report it and attach {}", path.display()),
        Err(_) => "please report it and include this line and your command".to_owned(),
    };
    let what = format!("{info}").split_whitespace().collect::<Vec<_>>().join(" ");
    let mut err = std::io::stderr().lock();
    writeln!(err, "squall: this is a bug in squall, not in your node: {what}; {place}").ok();
    drop(err);
    if !squall_raft_kv::script::is_script_thread() {
        std::process::exit(i32::from(INTERNAL));
    }
}
