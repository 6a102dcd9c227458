//! Limits on address space, which macOS does not enforce.

use std::process::Command;

use squall_raft_kv::client::RedisReply;

use crate::members::Cluster;
use crate::shell::{CommandOutput, SQUALL, Shell};
use crate::store::try_call;

/// glibc reserves 64 MiB at a time, so one of these limits would leave less than 22 MiB.
#[test]
fn under_a_limit_on_address_space_a_member_refuses_writes_instead_of_aborting() {
    for limit_kib in [400_000, 422_000, 444_000] {
        let mut cluster = Cluster::new(1);
        let line = format!("ulimit -v {limit_kib}; exec \"$0\" $1");
        let mut command = Command::new("sh");
        command.args(["-c", &line, SQUALL, &cluster.command_line(0, "")]);
        command.current_dir(cluster.shell.path("")).env_remove("MALLOC_ARENA_MAX");
        cluster.start_logged(0, command);
        cluster.call(0, &[b"SET", b"ready", b"1"]);
        let value = vec![b'x'; 1 << 20];
        let is_refused = |key: u16| {
            let reply = try_call(&cluster, 0, &[b"SET", &key.to_be_bytes(), &value]);
            matches!(reply, Ok(RedisReply::Error(text)) if text.starts_with("OOM"))
        };
        assert!((0..600).any(is_refused), "{limit_kib}: {}", cluster.read_log(0));
    }
}

#[test]
fn a_cluster_that_cannot_fit_into_memory_is_refused() {
    let shell = Shell::new();
    let line = "ulimit -v 1000000; exec \"$0\" test -w echo --node-count 5000";
    let output = Command::new("sh").args(["-c", line, SQUALL]).current_dir(shell.path("")).output();
    let ended = CommandOutput::from_output(line, output.unwrap());
    assert!(ended.assert_code(64).stderr.contains("use fewer nodes"), "{ended:#?}");
}
