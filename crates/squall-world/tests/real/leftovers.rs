//! No process outlives its run, however the run ends.

use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process_group};
use squall_harness::{ChildGuard, wait_until};
use squall_world::{Guard, SpawnMode};

use crate::fixture::{ECHO, INIT, Scenario, marked_pids, shell_node_script, wait_for_observation};
use crate::process_table::process_state;
use crate::roles::helper_command;

/// Starts several children in the node's process group, and one in a new session. Only on Linux can
/// squall find a child that has left the group.
const SPAWN_CHILDREN: &str = if cfg!(target_os = "linux") {
    "setsid sh -c 'sleep 60 &'; for n in 1 2 3 4 5; do sleep 60 & done"
} else {
    "for n in 1 2 3 4 5 6; do sleep 60 & done"
};

/// Starts a child with an empty environment, on Linux outside the process group. Its pid is written
/// to the log and to the node's data directory.
const SPAWN_BARE_CHILD: &str = if cfg!(target_os = "linux") {
    r#"setsid sh -c 'env -i sleep 60 & echo $! | tee "$SQUALL_DATA/bare" >&2'"#
} else {
    r#"sh -c 'env -i sleep 60 & echo $! | tee "$SQUALL_DATA/bare" >&2'"#
};

/// Waits for the node's second marker, a resource limit. If the parent also spawns other processes,
/// as tests do, that marker is set only after the node has started, and a child that escapes
/// earlier is not found.
#[cfg(target_os = "linux")]
const WAIT_FOR_MARKER: &str =
    "while grep -q '^Max realtime timeout *unlimited' /proc/$$/limits; do sleep 0.01; done";

#[test]
fn children_are_killed_with_their_node() {
    let many = "n=0; while [ $n -lt 50 ]; do sleep 60 & n=$((n+1)); done";
    let outcome = Scenario::from_script(&shell_node_script(many, INIT, ECHO)).run();
    outcome.assert_clean_run();
    assert_eq!(outcome.escaped_processes, 0, "all of them were in the group");
}

#[test]
#[cfg(target_os = "linux")]
fn a_child_that_left_the_group_is_found() {
    let outcome = Scenario::from_script(&shell_node_script(SPAWN_CHILDREN, INIT, ECHO)).run();
    outcome.assert_clean_run();
    assert_eq!(outcome.escaped_processes, 1);
}

#[test]
#[cfg(target_os = "linux")]
fn a_child_that_left_the_group_with_a_cleared_environment_is_found() {
    let outcome = Scenario::from_script(&shell_node_script(
        &format!("{WAIT_FOR_MARKER}; {SPAWN_BARE_CHILD}"),
        INIT,
        ECHO,
    ))
    .run();
    outcome.assert_clean_run();
    assert!(has_exited(&outcome.logs[0]), "{}", outcome.logs[0]);
    assert_eq!(outcome.escaped_processes, 1);
}

#[test]
#[cfg(target_os = "linux")]
fn unrelated_children_are_not_killed() {
    let mut of_a_test = std::process::Command::new("sleep").arg("60").env_clear().spawn().unwrap();
    Scenario::from_script(&shell_node_script(
        &format!("{WAIT_FOR_MARKER}; {SPAWN_BARE_CHILD}"),
        INIT,
        ECHO,
    ))
    .run()
    .assert_clean_run();
    let incarnations = of_a_test.try_wait().unwrap().is_none();
    of_a_test.kill().unwrap();
    of_a_test.wait().unwrap();
    assert!(incarnations, "it was killed, and is no node's");
}

#[test]
fn children_of_an_exited_node_are_killed() {
    let outcome =
        Scenario::from_script(&shell_node_script("", INIT, &format!("{SPAWN_CHILDREN}; exit 1")))
            .run_until_exit();
    assert_eq!(outcome.single_finding().code, "SQ06");
    outcome.assert_no_leftovers();
}

/// Starts a run whose node prints its marker, and then waits, panics or aborts, depending on
/// `role`.
pub(crate) fn run_as_squall(role: &str) {
    let tell = format!("echo \"$SQUALL_RUN\" > \"$MARK\"; {INIT}");
    let stage = Scenario::from_script(&shell_node_script(
        &format!("{SPAWN_BARE_CHILD}; {SPAWN_CHILDREN}"),
        &tell,
        // The response causes the panic, which must not precede the output below.
        &format!("{}; {ECHO}", wait_for_observation("printed")),
    ));
    let panics = role == "panic";
    let guard = (!panics).then(|| Guard::spawn(helper_command("guard")).unwrap());
    let mark = stage.dir.path().join("mark");
    println!("\nfolder {}", stage.dir.path().display());
    let time_limit = std::time::Duration::from_secs(60);
    let program = std::fs::read_to_string(&stage.programs[0]).unwrap();
    let program = program.replace("$MARK", &mark.display().to_string());
    std::fs::write(&stage.programs[0], program).unwrap();
    let bare = stage.dir.path().join("data/n0/bare");
    let seen = mark.clone();
    let observations = stage.dir.observations();
    let role = role.to_owned();
    std::thread::Builder::new()
        .spawn(move || {
            wait_until("the node", || {
                std::fs::read_to_string(&seen).is_ok_and(|m| m.ends_with('\n'))
            });
            println!("\nbare {}", std::fs::read_to_string(&bare).unwrap().trim());
            println!("\nready {}", std::fs::read_to_string(&seen).unwrap().trim());
            std::fs::write(observations, "printed\n").unwrap();
            if role == "abort" {
                std::process::abort();
            }
        })
        .unwrap();
    // This process spawns nothing else, so even a child that escapes immediately is found.
    let births = SpawnMode::Alone;
    Scenario { guard, time_limit, panics, births, expected_responses: 2, ..stage }.run();
}

/// Returns whether the process with this pid has exited.
fn has_exited(pid: &str) -> bool {
    process_state(pid).is_none()
}

/// A separate squall process with running nodes.
struct SquallProcess {
    child: ChildGuard,
    /// The marker that identifies the processes of its run.
    marker: String,
    /// The pid of a node's child that left the process group with an empty environment.
    detached_pid: String,
    /// Its temporary directory, which the test must remove if the process is killed.
    dir: PathBuf,
}

impl SquallProcess {
    fn start(role: &str) -> Self {
        let mut command = helper_command(role);
        command.process_group(0).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = ChildGuard::spawn(&mut command);
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut told = |marker: &str| {
            let mut lines = lines.by_ref().map_while(Result::ok);
            lines.find_map(|line| line.strip_prefix(marker).map(str::to_owned)).expect("it runs")
        };
        let (dir, detached_pid, marker) = (told("folder ").into(), told("bare "), told("ready "));
        Self { child, marker, detached_pid, dir }
    }

    /// Waits for squall to exit, and asserts that all its processes exit within the deadline.
    fn assert_no_leftovers(&mut self) {
        self.child.wait().unwrap();
        wait_until("the guard", || marked_pids(&self.marker).is_empty());
        wait_until("the guard", || has_exited(&self.detached_pid));
    }
}

impl Drop for SquallProcess {
    fn drop(&mut self) {
        self.child.stop();
        std::fs::remove_dir_all(&self.dir).ok();
    }
}

#[test]
fn nothing_is_left_when_squall_is_killed() {
    let mut squall = SquallProcess::start("wait");
    wait_until("all children", || marked_pids(&squall.marker).len() >= 7);
    squall.child.kill().unwrap();
    squall.assert_no_leftovers();
}

#[test]
fn nothing_is_left_after_ctrl_c() {
    let mut squall = SquallProcess::start("wait");
    // A terminal signals the whole foreground process group, which includes neither the nodes nor
    // the guard.
    kill_process_group(Pid::from_child(&squall.child), Signal::INT).unwrap();
    squall.assert_no_leftovers();
}

#[test]
fn nothing_is_left_when_squall_panics() {
    // There is no guard, so the cleanup must happen during unwinding.
    let mut squall = SquallProcess::start("panic");
    assert_eq!(squall.child.wait().unwrap().code(), Some(101));
    assert_eq!(marked_pids(&squall.marker), Vec::<String>::new());
    assert!(has_exited(&squall.detached_pid));
}

#[test]
fn nothing_is_left_when_squall_aborts() {
    SquallProcess::start("abort").assert_no_leftovers();
}

#[test]
fn guard_exits_after_a_normal_run() {
    let stage = Scenario::from_script(&shell_node_script("", INIT, ECHO));
    let guard = Some(Guard::spawn(helper_command("guard")).unwrap());
    Scenario { guard, ..stage }.run().assert_clean_run();
}
