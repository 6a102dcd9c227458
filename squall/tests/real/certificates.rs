//! TLS: the certificates from the manual, server-only certificates and backups.

use std::fs;
use std::process::Stdio;

use squall_harness::{ChildGuard, free_port, wait_until};

use crate::queue::create_certificates;
use crate::shell::Shell;
use crate::starters::run_shell_command;

/// A client that sets a key with strict certificate verification, the default in Python 3.13.
const STRICT_CLIENT: &str = r#"
import socket, ssl, sys
context = ssl.create_default_context(cafile="public/ca.pem")
context.verify_flags |= ssl.VERIFY_X509_STRICT
plain = socket.create_connection(("127.0.0.1", int(sys.argv[1])), 20)
member = context.wrap_socket(plain, server_hostname="127.0.0.1")
member.sendall(b"SET k v\r\n")
sys.exit(member.recv(99) != b"+OK\r\n")
"#;

#[test]
#[ignore = "needs openssl"]
fn members_with_server_only_certificates_use_a_second_one_for_peers() {
    let shell = Shell::new();
    create_certificates(&shell.path("own"));
    create_certificates(&shell.path("public"));
    let for_servers = "set -e; for n in n1 n2; do echo extendedKeyUsage=serverAuth >> $n.txt; \
        openssl x509 -req -in $n.csr -CA ca.pem -CAkey ca.key -extfile $n.txt -out $n.pem; done";
    assert!(run_shell_command(for_servers, &shell.path("public")));
    let members = [1, 2].map(|n| format!("n{n}=127.0.0.{n}:{}", free_port())).join(",");
    let port = free_port();
    let _members = [1, 2].map(|n| {
        let line = format!(
            "run raft-kv --me n{n} --members {members} --listen 127.0.0.{n}:{port} \
             --tls-cert public/n{n}.pem --tls-key public/n{n}.key --members-ca own/ca.pem \
             --member-cert own/n{n}.pem --member-key own/n{n}.key"
        );
        ChildGuard::spawn(shell.command(&line).stderr(Stdio::null()))
    });
    fs::write(shell.path("strict.py"), STRICT_CLIENT).unwrap();
    wait_until("a write", || {
        run_shell_command(&format!("python3 strict.py {port}"), &shell.path(""))
    });

    let at = format!("keys.resp --at 127.0.0.1:{port} --tls-ca");
    shell.run(&format!("backup {at} public/ca.pem")).assert_code(0).assert_stdout_contains("1 key");
    shell.run(&format!("restore {at} public/ca.pem --merge")).assert_code(0);
    let untrusted = shell.run(&format!("backup other-{at} own/ca.pem"));
    assert!(
        untrusted.code != Some(0) && untrusted.stderr.contains("certificate"),
        "{untrusted:#?}"
    );
}

/// Follows "Rotate certificates" in docs/operations.md. A write needs both members, so it shows
/// that they accept each other.
#[test]
#[ignore = "needs openssl"]
fn members_change_their_certificate_authority_one_at_a_time() {
    let shell = Shell::new();
    create_certificates(&shell.path("old"));
    create_certificates(&shell.path("new"));
    let both = "mkdir public && cat old/ca.pem new/ca.pem > public/ca.pem";
    assert!(run_shell_command(both, &shell.path("")));
    fs::write(shell.path("strict.py"), STRICT_CLIENT).unwrap();
    let members = [1, 2].map(|n| format!("n{n}=127.0.0.{n}:{}", free_port())).join(",");
    let port = free_port();
    let start = |n: usize, issuer: &str, trusted: &str| {
        let line = format!(
            "run raft-kv --me n{n} --members {members} --listen 127.0.0.{n}:{port} \
             --tls-cert {issuer}/n{n}.pem --tls-key {issuer}/n{n}.key --members-ca {trusted}/ca.pem"
        );
        ChildGuard::spawn(shell.command(&line).stderr(Stdio::null()))
    };
    let write = || run_shell_command(&format!("python3 strict.py {port}"), &shell.path(""));
    let mut running = [1, 2].map(|n| start(n, "old", "old"));
    wait_until("the first write", write);

    for (issuer, trusted) in [("old", "public"), ("new", "public"), ("new", "new")] {
        for n in [1, 2] {
            running[n - 1].stop();
            running[n - 1] = start(n, issuer, trusted);
            wait_until(&format!("a write after n{n} got {issuer} and {trusted}"), write);
        }
    }
}
