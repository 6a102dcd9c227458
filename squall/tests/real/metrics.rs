//! Tests `--metrics` with the parser from Prometheus's official Python client.

use std::process::{Command, Stdio};

use crate::members::{free_port, until};
use crate::queue::{Program, is_there};
use crate::shell::Shell;

const READ: &str = "
import sys, urllib.request
from prometheus_client.parser import text_string_to_metric_families
text = urllib.request.urlopen(sys.argv[1]).read().decode()
for family in text_string_to_metric_families(text):
    for sample in family.samples:
        print(family.type, sample.name, *sample.labels.values(), sample.value)
";

#[test]
fn prometheus_parses_member_and_log_metrics() {
    if !is_there("python3 -c 'import prometheus_client'") {
        return;
    }
    for (system, figure) in [("raft-kv", "gauge squall_commit"), ("store", "gauge squall_groups")] {
        let shell = Shell::new();
        let [peers, clients, metrics] = [free_port(), free_port(), free_port()];
        let line = format!(
            "run {system} --me a --members a=127.0.0.1:{peers} --listen 127.0.0.1:{clients} \
             --metrics 127.0.0.1:{metrics}"
        );
        let _member = Program(shell.command(&line).stderr(Stdio::null()).spawn().unwrap());
        let url = format!("http://127.0.0.1:{metrics}/metrics");
        let read = || {
            let output = Command::new("python3").args(["-c", READ, &url]).output().unwrap();
            String::from_utf8(output.stdout).unwrap()
        };
        until("it leads", || {
            read().contains("gauge squall_member_info") && read().contains(figure)
        });
        assert!(read().contains("counter squall_messages_sent_total a 0"), "{}", read());
    }
}
