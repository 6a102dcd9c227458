//! With `--passwords`, no port of a member serves data without one.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;

use squall_harness::{ChildGuard, TIMEOUT, free_address, wait_until};
use squall_raft_kv::client::{Client, RedisReply};

use crate::members::Cluster;
use crate::queue::create_certificates;
use crate::robustness::assert_refused;
use crate::shell::CommandOutput;

const OLD: &str = "the-old-password-of-the-tests";
const NEW: &str = "the-new-password-of-the-tests";

/// Returns a cluster whose shell has the files `old`, `new` and `both`.
fn cluster_with_passwords(system: &'static str, count: usize) -> Cluster {
    let cluster = Cluster::for_system(system, count);
    for (file, text) in [("old", OLD), ("new", NEW), ("both", &format!("{NEW}\n{OLD}"))] {
        fs::write(cluster.shell.path(file), text).unwrap();
    }
    cluster
}

/// Waits until a member accepts a write, for which it needs a majority.
fn write(cluster: &Cluster, at: usize, password: &str) {
    wait_until("a write", || {
        Client::connect(cluster.members[at].clients, TIMEOUT).is_ok_and(|mut client| {
            client.call(&[b"AUTH", password.as_bytes()]).ok();
            let reply = client.call(&[b"SET", b"key", b"precious"]);
            reply.is_ok_and(|reply| reply == RedisReply::Text("OK".to_owned()))
        })
    });
}

fn operate(cluster: &Cluster, command: &str) -> CommandOutput {
    cluster.shell.run(&format!("{command} --at {}", cluster.members[0].peers))
}

fn is_protected(cluster: &Cluster, at: usize) -> bool {
    cluster.data_dir(at).join("PROTECTED").exists()
}

#[test]
fn a_backup_and_a_membership_change_need_a_password() {
    let mut cluster = cluster_with_passwords("raft-kv", 1);
    cluster.start(0, "--passwords old");
    write(&cluster, 0, OLD);

    let add = format!("member add n1={}", free_address());
    for command in ["backup copy", "member list", &add] {
        assert_refused(&operate(&cluster, command), 78, "pass --passwords FILE");
        assert_refused(
            &operate(&cluster, &format!("{command} --passwords new")),
            78,
            "wrong password",
        );
        assert!(!cluster.shell.path("copy").exists());
    }
    operate(&cluster, "backup copy --passwords both").assert_stdout_contains("a snapshot");
    operate(&cluster, &format!("{add} --passwords old")).assert_code(0);

    let (at, clients) = (cluster.members[0].peers, free_address());
    let join = format!("run raft-kv --me n1 --join {at} --listen {clients}");
    assert_refused(&cluster.run_expecting_failure(&join), 78, "requires a password");
    let _joined =
        ChildGuard::spawn_quietly(&mut cluster.shell.command(&format!("{join} --passwords both")));
    wait_until("n1 votes", || {
        operate(&cluster, "member list --passwords old").stdout.contains("voter")
    });
    wait_until("its port is protected", || is_protected(&cluster, 1));

    // The Redis port still provides an export.
    let export = format!("backup keys --passwords old --at {}", cluster.members[0].clients);
    cluster.shell.run(&export).assert_stdout_contains("1 key");

    cluster.kill(0);
    assert_refused(&cluster.start_expecting_failure(0, ""), 78, "is protected by passwords");
}

#[test]
fn passwords_are_added_and_rotated_one_member_at_a_time() {
    let mut cluster = cluster_with_passwords("raft-kv", 3);
    (0..3).for_each(|at| cluster.start(at, ""));
    cluster.wait_until_all_serve();

    for (file, password) in [("old", OLD), ("both", NEW), ("new", NEW)] {
        for at in 0..3 {
            cluster.kill(at);
            cluster.start(at, &format!("--passwords {file}"));
            write(&cluster, at, password);
        }
        wait_until("all ports are protected", || (0..3).all(|at| is_protected(&cluster, at)));
    }
}

#[test]
#[ignore = "needs openssl"]
fn members_with_certificates_also_need_a_password() {
    let mut cluster = cluster_with_passwords("raft-kv", 2);
    create_certificates(&cluster.shell.path("tls"));
    let tls = "--members-ca tls/ca.pem --member-cert tls/n1.pem --member-key tls/n1.key";
    (0..2).for_each(|at| cluster.start(at, &format!("{tls} --passwords old")));
    write(&cluster, 1, OLD);

    assert_refused(&operate(&cluster, &format!("backup copy {tls}")), 78, "requires a password");
    operate(&cluster, &format!("backup copy {tls} --passwords old")).assert_code(0);
}

#[test]
fn a_member_without_the_password_gets_no_data() {
    let mut cluster = cluster_with_passwords("raft-kv", 3);
    (0..3).for_each(|at| cluster.start(at, "--passwords old"));
    (0..3).for_each(|at| write(&cluster, at, OLD));
    (0..3).for_each(|at| cluster.kill(at));
    fs::remove_dir_all(cluster.data_dir(2)).unwrap();

    // The requirement outlasts a restart during which a member is absent.
    cluster.start_logged(0, cluster.shell.command(&cluster.command_line(0, "--passwords old")));
    cluster.start(1, "--passwords old");
    for (flags, reason) in [("", "n0 requires a password"), ("--passwords new", "wrong password")] {
        cluster.start(2, &format!("--recover n2 {flags}"));
        wait_until(reason, || cluster.read_log(0).contains(reason));
        write(&cluster, 0, OLD);
        cluster.kill(2);
        let mut files = fs::read_dir(cluster.data_dir(2)).unwrap().flatten();
        assert!(!files.any(|file| file.file_name().to_string_lossy().starts_with("raft.")));
    }

    cluster.start(2, "--recover n2 --passwords both");
    write(&cluster, 2, NEW);
    wait_until("its port is protected", || is_protected(&cluster, 2));
}

#[test]
fn a_restricted_key_opens_neither_the_member_port_nor_the_metrics() {
    let mut cluster = Cluster::for_system("files", 1);
    let keys = ["admin", "shop", "reader"].map(|name| format!("{name}:the-secret-of-the-{name}"));
    let rules = "restrict shop buckets=photos\nrestrict reader read-only";
    fs::write(cluster.shell.path("keys"), format!("{}\n{rules}", keys.join("\n"))).unwrap();
    let metrics = free_address();
    cluster.start(0, &format!("--passwords keys --metrics {metrics}"));

    let list = |key: &str| {
        fs::write(cluster.shell.path("key"), key).unwrap();
        operate(&cluster, "member list --passwords key")
    };
    wait_until("the member responds", || list(&keys[0]).code == Some(0));
    assert_refused(&list(&keys[1]), 78, "wrong password");
    assert_refused(&list(&keys[2]), 78, "wrong password");

    let scrape = |key: &String| {
        let (mut stream, mut status) = (TcpStream::connect(metrics).unwrap(), [0; 12]);
        let headers = format!("Host: {metrics}\r\nAuthorization: Bearer {key}");
        write!(stream, "GET /metrics HTTP/1.1\r\n{headers}\r\n\r\n").unwrap();
        stream.read_exact(&mut status).unwrap();
        String::from_utf8_lossy(&status[9..]).into_owned()
    };
    assert_eq!(scrape(&keys[1]), "401");
    for key in [&keys[0], &keys[2]] {
        wait_until("the metrics", || scrape(key) == "200");
    }
}

#[test]
fn members_that_have_only_restricted_keys_do_not_start() {
    let cluster = Cluster::for_system("files", 2);
    let keys = "shop:the-secret-of-the-shop\nrestrict shop buckets=photos";
    fs::write(cluster.shell.path("keys"), keys).unwrap();
    let refused = cluster.start_expecting_failure(0, "--passwords keys");
    assert_refused(&refused, 78, "only restricted keys");
}

#[test]
fn an_open_port_behind_a_proxy_or_for_beanstalkd_needs_insecure() {
    let cluster = cluster_with_passwords("queue", 1);
    for address in ["queue.example.com:443", "192.0.2.1:80", "[2001:db8::1]:80", "intranet:80"] {
        let refused = cluster.start_expecting_failure(0, &format!("--announce {address}"));
        assert_refused(&refused, 78, "pass --passwords");
    }
    let flags = format!("--listen {} --passwords old", free_address());
    assert_refused(&cluster.start_expecting_failure(0, &flags), 78, "without a password");
}
