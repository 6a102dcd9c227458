//! The hidden command with which a project's server loses its unsynced writes.

use std::path::Path;

use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stderr, print_stdout};
use squall_workbench::sync_log::PowerLoss;

/// `squall __lose-power`: applies a power loss before a server starts. Logs its effects, and prints
/// the reason if it is incomplete.
///
/// # Errors
/// If the reason cannot be printed.
#[doc(hidden)]
pub fn lose_power(data: &Path) -> Result<u8, Failure> {
    let gap = match PowerLoss::apply(data) {
        Ok(loss) => {
            for note in loss.notes() {
                print_stderr(&format!("[squall] {note}"));
            }
            loss.gap()
        }
        Err(error) => Some(format!("squall cannot truncate the server's files: {error}.")),
    };
    if let Some(gap) = gap {
        print_stdout(&gap)?;
    }
    Ok(0)
}
