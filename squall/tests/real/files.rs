//! `squall run files`, mostly with unmodified boto3.

use std::net::TcpStream;
use std::process::Command;

use squall_harness::wait_until;

use crate::http_requests::send;
use crate::members::{Cluster, round_count};
use crate::queue::create_certificates;
use crate::shell::SQUALL;

const CUSTOM_CREDENTIALS: (&str, &str) = ("backup", "a secret of our own");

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
    wait_until("members listen", || {
        cluster.addresses().iter().all(|it| TcpStream::connect(it).is_ok())
    });
}

#[test]
#[ignore = "needs boto3"]
fn boto3_works_over_http() {
    let mut cluster = Cluster::for_system("files", 3);
    start_all(&mut cluster, "");
    let url = format!("http://{}", cluster.addresses()[1]);
    run_script("s3.py", &[&url], ("squall", "squall-secret"));
}

/// Over TLS, boto3 sends `aws-chunked` bodies with a trailing checksum.
#[test]
#[ignore = "needs boto3 and openssl"]
fn boto3_works_over_tls_with_its_own_credentials() {
    let mut cluster = Cluster::for_system("files", 1);
    create_certificates(&cluster.shell.path("tls"));
    let (key, secret) = CUSTOM_CREDENTIALS;
    std::fs::write(cluster.shell.path("keys"), format!("{key}:{secret}\r\n")).unwrap();
    start_all(&mut cluster, "--tls-cert tls/n1.pem --tls-key tls/n1.key --passwords keys");
    let url = format!("https://{}", cluster.addresses()[0]);
    let authority = cluster.shell.path("tls/ca.pem");
    run_script("s3.py", &[&url, authority.to_str().unwrap()], CUSTOM_CREDENTIALS);
}

#[test]
#[ignore = "needs boto3"]
fn kills_a_wiped_disk_and_corruption_lose_nothing() {
    run_script("s3_faults.py", &[SQUALL, &round_count(5).to_string()], ("", ""));
}

#[test]
#[ignore = "needs boto3"]
fn every_operation_respects_every_kind_of_key() {
    run_script("s3_access.py", &[SQUALL], ("", ""));
}

#[test]
#[ignore = "needs boto3"]
fn forms_store_a_file_only_if_they_match_their_policy() {
    run_script("s3_forms.py", &[SQUALL], ("", ""));
}

#[test]
#[ignore = "needs boto3"]
fn bucket_settings_are_validated_enforced_and_durable() {
    run_script("s3_settings.py", &[SQUALL], ("", ""));
}

#[test]
#[ignore = "needs boto3"]
fn files_around_every_threshold_are_read_back_unchanged() {
    run_script("s3_thresholds.py", &[SQUALL], ("", ""));
}

#[test]
#[ignore = "needs boto3 and libfaketime"]
fn abandoned_multipart_uploads_expire() {
    run_script("s3_expiry.py", &[SQUALL], ("", ""));
}

/// Uses the routes of the cluster page, which need no S3 client.
#[test]
fn a_file_outlives_the_member_that_received_it() {
    let mut cluster = Cluster::for_system("files", 3);
    start_all(&mut cluster, "");
    let addresses = cluster.addresses();
    let post = |at: usize, route: &str, file: u32| {
        let response = send(addresses[at], &format!("POST /_squall/{route}?name={file}"), "");
        response.filter(|(status, _)| *status == 200).map(|(_, body)| body)
    };
    let (mut file, mut download) = (0, None);
    wait_until("the cluster accepts uploads", || {
        file += 1;
        post(0, "upload", file).is_some()
    });
    cluster.kill(0);
    wait_until("the survivors serve the file", || {
        download = post(1, "download", file);
        download.is_some()
    });
    assert_eq!(download.unwrap(), format!("read squall-samples/{file} (its MD5 matches)"));

    // A rescue accepts a directory with only shards, unless they are another cluster's.
    wait_until("the shards have an owner", || cluster.shell.path("files/n1/shards/INDEX").exists());
    (1..3).for_each(|at| cluster.kill(at));
    let shell = &cluster.shell;
    std::fs::create_dir(shell.path("saved")).unwrap();
    std::fs::rename(shell.path("files/n1/shards"), shell.path("saved/shards")).unwrap();
    shell.run("backup whole --data saved --data files/n0 --data files/n2").assert_code(0);
    std::fs::write(shell.path("saved/shards/INDEX"), "1 1\n").unwrap();
    assert!(
        shell.run("backup mixed --data saved --data files/n2").stderr.contains("another cluster")
    );
}

#[test]
fn the_page_damages_only_its_own_sample_files() {
    let mut cluster = Cluster::for_system("files", 1);
    start_all(&mut cluster, "");
    let status = |request: &str| send(cluster.addresses()[0], request, "").unwrap().0;
    let demo = |route: &str, name: &str| status(&format!("POST /_squall/{route}?name={name}"));
    wait_until("the member has a leader", || demo("wipe", "") == 200);
    assert_eq!([demo("upload", "sample"), demo("upload", "photos/sample")], [200, 400]);

    // A presigned URL of version 2, for the default credentials.
    let signature =
        "AWSAccessKeyId=squall&Expires=4102444800&Signature=W%2B6cRFpcwkiAu%2BPRuS6NTp6seRY%3D";
    assert_eq!(status(&format!("PUT /squall-samples/mine?{signature} precious")), 200);
    assert_eq!([demo("flip", "mine"), demo("flip", "sample"), demo("wipe", "")], [400, 200, 200]);
    assert_eq!([demo("download", "mine"), demo("download", "sample")], [200, 500]);
}

#[test]
fn a_remote_page_cannot_post_a_form_under_the_default_credentials() {
    let mut cluster = Cluster::for_system("files", 1);
    start_all(&mut cluster, "");
    let post = |origin: &str| {
        send(cluster.addresses()[0], "POST /photos", &format!("Origin: {origin}\r\n")).unwrap().0
    };
    for origin in ["https://other.example", "http://localhost.other.example", "null"] {
        assert_eq!(post(origin), 403, "{origin}");
    }
    // A local page gets as far as the form, which is missing.
    let own = format!("http://{}", cluster.addresses()[0]);
    for origin in ["http://localhost", &own, "http://[::1]"] {
        assert_eq!(post(origin), 400, "{origin}");
    }
}

#[test]
fn the_default_credentials_are_only_for_this_machine() {
    let cluster = Cluster::for_system("files", 1);
    let line = cluster.command_line(0, "").replace("--listen 127.0.0.1", "--listen 0.0.0.0");
    let ended = cluster.shell.run(&line);
    assert!(ended.code != Some(0) && ended.stderr.contains("--passwords"), "{}", ended.stderr);
}
