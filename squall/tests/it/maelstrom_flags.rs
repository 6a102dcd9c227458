//! Maelstrom flags that have no effect in squall, and the flags that log messages.

use crate::shell::Shell;

#[test]
fn ignored_flags_are_accepted_with_a_warning_where_needed() {
    let shell = Shell::new();
    let line = "test -w echo --time-limit 1 --seed 1 --username root --password root \
                --ssh-private-key key --strict-host-key-checking --no-ssh";
    let ended = shell.run(line);
    assert_eq!(ended.assert_code(0).stderr, "");
    let ended = shell.run(&format!("{line} --logging-json --leave-db-running"));
    let lines: Vec<_> = ended.assert_code(0).stderr.lines().collect();
    assert!(lines[0].contains("--logging-json is ignored: the run is always saved"), "{lines:?}");
    assert!(lines[1].contains("--leave-db-running is ignored"), "{lines:?}");
}

#[test]
fn messages_are_logged_when_sent_and_received() {
    let shell = Shell::new();
    let line = "test -w broadcast --node-count 2 --time-limit 5 --seed 1";
    let count = |flags: &str, arrow: &str| {
        let ended = shell.run(&format!("{line} {flags}"));
        ended.assert_code(0).stderr.lines().filter(|line| line.contains(arrow)).count()
    };
    let (sent, received) = ("--log-net-send", "--log-net-recv");
    assert!(count(sent, " n0 → n1 {\"") > 0);
    assert_eq!(count(sent, " ← "), 0);
    assert_eq!(count(received, " → "), 0);
    // No messages are lost in this run, so both flags log the same messages.
    assert_eq!(count(sent, " → "), count(received, " ← "));
    assert_eq!(count("", "="), 0);
}
