//! One run on the real kernel, in which a command can change nothing.
//!
//! It shows whether the simulation is why a command always fails. Such a command may stop before
//! its first change only in the simulation, so an ordinary run could do any harm.

use std::path::Path;

use squall_terminal::out::shell_quote;

/// The first line of output, if the confinement has been set up.
pub(super) const MARKER: &str = "squall: confined";

/// It runs in new namespaces for users, mounts, the network and processes. It makes every mount
/// read-only, or else fails, and hides the sockets in `/run`. `$0` becomes `$TMPDIR`.
const SET_UP: &str = r#"while read -r _ _ _ _ dir _; do
    dir=$(printf %b "$dir")
    mount -o remount,bind,ro "$dir" || [ ! -e "$dir" ] || exit
done < /proc/self/mountinfo
mount -t tmpfs tmpfs "$0" && mount -t tmpfs tmpfs /run && ip link set lo up || exit
export TMPDIR="$0" ANTITHESIS_OUTPUT_DIR="$0" ANTITHESIS_SDK_LOCAL_OUTPUT="$0/sdk.jsonl"
echo "$1"
sh -c "$2""#;

/// Returns a script that runs `command` confined, with an empty directory as its `$TMPDIR`.
pub(super) fn confine(command: &str, temp_dir: &Path) -> String {
    let words = [SET_UP, &temp_dir.to_string_lossy(), MARKER, command];
    let words = Vec::from_iter(words.iter().map(|word| shell_quote(word)));
    format!("exec unshare -Urmnp --kill-child sh -c {}", words.join(" "))
}
