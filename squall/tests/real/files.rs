//! `squall run files` with unmodified boto3.

use std::net::TcpStream;
use std::process::Command;

use crate::members::{Cluster, rounds, until};
use crate::queue::{is_there, sign};
use crate::shell::SQUALL;

const OWN_CREDENTIALS: (&str, &str) = ("backup", "a secret of our own");

fn has_boto3() -> bool {
    is_there("python3 -c 'import boto3'")
}

/// Runs a script in `tests/clients`.
#[track_caller]
fn run_script(name: &str, args: &[&str], (key, secret): (&str, &str)) {
    let mut python = Command::new("python3");
    python.arg(format!("{}/../tests/clients/{name}", env!("CARGO_MANIFEST_DIR"))).args(args);
    python.env("AWS_ACCESS_KEY_ID", key).env("AWS_SECRET_ACCESS_KEY", secret);
    let output = python.env("AWS_EC2_METADATA_DISABLED", "true").output().unwrap();
    print!("{}", String::from_utf8_lossy(&output.stdout));
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

fn start_all(cluster: &mut Cluster, flags: &str) {
    (0..cluster.members.len()).for_each(|at| cluster.start(at, flags));
    until("members listen", || cluster.addresses().iter().all(|it| TcpStream::connect(it).is_ok()));
}

#[test]
fn boto3_works_over_http() {
    if has_boto3() {
        let mut cluster = Cluster::of("files", 3);
        start_all(&mut cluster, "");
        let url = format!("http://{}", cluster.addresses()[1]);
        run_script("s3.py", &[&url], ("squall", "squall-secret"));
    }
}

/// Over TLS, boto3 sends `aws-chunked` bodies with a trailing checksum.
#[test]
fn boto3_works_over_tls_with_its_own_credentials() {
    if has_boto3() && is_there("openssl version") {
        let mut cluster = Cluster::of("files", 1);
        sign(&cluster.shell.path("tls"));
        let (key, secret) = OWN_CREDENTIALS;
        std::fs::write(cluster.shell.path("keys"), format!("{key}:{secret}\r\n")).unwrap();
        start_all(&mut cluster, "--tls-cert tls/n1.pem --tls-key tls/n1.key --passwords keys");
        let url = format!("https://{}", cluster.addresses()[0]);
        let authority = cluster.shell.path("tls/ca.pem");
        run_script("s3.py", &[&url, authority.to_str().unwrap()], OWN_CREDENTIALS);
    }
}

#[test]
fn kills_a_wiped_disk_and_corruption_lose_nothing() {
    if has_boto3() {
        run_script("s3_faults.py", &[SQUALL, &rounds(5).to_string()], ("", ""));
    }
}

#[test]
fn the_default_credentials_are_only_for_this_machine() {
    let cluster = Cluster::of("files", 1);
    let line = cluster.line(0, "").replace("--listen 127.0.0.1", "--listen 0.0.0.0");
    let ended = cluster.shell.run(&line);
    assert!(ended.code != Some(0) && ended.err.contains("--passwords"), "{}", ended.err);
}
