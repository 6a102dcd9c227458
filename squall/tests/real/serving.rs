//! Tests `squall serve` with both normal browser requests and malicious ones.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Stdio;

use squall_harness::{ChildGuard, TIMEOUT};

use crate::shell::{CommandOutput, Shell};

/// A server process that is killed on drop.
struct Server {
    _child: ChildGuard,
    address: SocketAddr,
}

impl Server {
    fn start(shell: &Shell, line: &str) -> Self {
        let mut child = ChildGuard::spawn(shell.command(line).stdout(Stdio::piped()));
        let mut said = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut said).unwrap();
        let address = said.split_whitespace().next().and_then(|url| url.strip_prefix("http://"));
        let address = address.unwrap_or_else(|| panic!("no address in {said:?}"));
        Self { address: address.parse().unwrap(), _child: child }
    }

    /// Sends `request` verbatim and returns the entire response.
    fn send_raw(&self, request: &str) -> Vec<u8> {
        let mut stream = TcpStream::connect(self.address).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).unwrap();
        answer
    }

    fn get_with_host(&self, host: &str, path: &str) -> String {
        let request = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
        String::from_utf8_lossy(&self.send_raw(&request)).into_owned()
    }

    fn get(&self, path: &str) -> String {
        self.get_with_host(&self.address.to_string(), path)
    }
}

/// Returns the status code of an HTTP response.
fn status_code(answer: &str) -> &str {
    answer.split(' ').nth(1).unwrap_or(answer)
}

#[test]
fn runs_directories_and_files_are_served() {
    let shell = Shell::new();
    let server = Server::start(&shell, "serve -p 0");
    assert!(server.get("/").contains("There are no runs"), "the store need not exist yet");
    shell.run("test -w echo --time-limit 2 --seed 1").assert_code(0);
    shell.run("test -w unique-ids --time-limit 2 --seed 2 --assert ok-count<1").assert_code(1);
    let page = server.get("/");
    let (broken, held) = (page.find("</span>broken"), page.find("</span>held"));
    assert!(broken.is_some() && broken < held, "the newest is first: {page}");
    assert!(page.contains("built-in, virtual time, seed 0x1"), "{page}");
    let dir = server.get("/files/latest/");
    assert!(dir.contains("unique-ids") && dir.contains("&quot;verdict&quot;"), "{dir}");
    assert_eq!(status_code(&server.get("/files/latest")), "308");
    let plan = server.get("/files/latest/plan.json");
    assert!(plan.ends_with(&shell.read("store/latest/plan.json")), "{plan}");
    assert!(plan.contains("content-type: text/plain"), "{plan}");
    let zip = server.get("/files/latest.zip");
    assert!(zip.contains("application/zip") && zip.contains("latest/plan.json"), "{zip}");
    assert_eq!(status_code(&server.get("/files/none.zip")), "404");
}

#[test]
fn long_run_lists_are_paginated() {
    let shell = Shell::new();
    for at in 0..130 {
        let run = shell.path(&format!("store/echo/run {at}"));
        fs::create_dir_all(&run).unwrap();
        fs::write(run.join("trace.jsonl"), "").unwrap();
    }
    let server = Server::start(&shell, "serve -p 0");
    let first = server.get("/");
    assert!(first.contains("1–128 of 130") && first.contains("not finished"), "{first}");
    let older = first.split_once("href=\"/?after=").expect("a link to the next page").1;
    let older = server.get(&format!("/?after={}", older.split('"').next().unwrap()));
    assert!(older.contains("129–130 of 130") && !older.contains("/?after="), "{older}");
}

#[test]
fn paths_cannot_escape_the_run_directory() {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 2 --seed 1").assert_code(0);
    fs::write(shell.path("secret"), "nobody may read this").unwrap();
    std::os::unix::fs::symlink(shell.path("secret"), shell.path("store/out.txt")).unwrap();
    std::os::unix::fs::symlink(shell.path(""), shell.path("store/up")).unwrap();
    let server = Server::start(&shell, "serve -p 0");
    for path in [
        "/files/../secret",
        "/files/%2e%2e/secret",
        "/files/..%2fsecret",
        "/files/%252e%252e/secret",
        "/files/echo/../../secret",
        "/files/..\\secret",
        "/files//secret",
        "/files/./secret",
        "/files/secret%00",
        "/files/out.txt",
        "/files/up/secret",
        "/files/up.zip",
        "/files/...zip",
        "/files/%ff",
        "/../secret",
        "//secret",
    ] {
        let answer = server.get(path);
        assert!(["404", "400"].contains(&status_code(&answer)), "{path}: {answer}");
        assert!(!answer.contains("nobody may"), "{path}: {answer}");
    }
    let root = server.get("/files/");
    assert!(!root.contains("nobody may") && !root.contains("out.txt"), "{root}");
    assert!(!server.get("/files/.zip").contains("nobody may"));
    let put =
        format!("PUT /files/x HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n", server.address);
    assert!(String::from_utf8_lossy(&server.send_raw(&put)).starts_with("HTTP/1.1 405"));
}

#[test]
fn unknown_host_headers_are_rejected() {
    let shell = Shell::new();
    let server = Server::start(&shell, "serve -p 0");
    for (host, expected) in [
        ("localhost", "200"),
        ("LOCALHOST:1", "200"),
        ("127.0.0.1", "200"),
        ("[::1]:0", "200"),
        ("evil.example", "421"),
        ("evil.example:8080", "421"),
        ("127.0.0.1.evil.example", "421"),
        ("", "421"),
    ] {
        assert_eq!(status_code(&server.get_with_host(host, "/")), expected, "{host:?}");
    }
}

#[test]
fn node_output_is_shown_as_plain_text() {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 2 --seed 1").assert_code(0);
    let hostile = "<script>alert(1)</script><img src=x onerror=alert(1)>";
    fs::write(shell.path("store/latest/<b>&\"'.txt"), hostile).unwrap();
    fs::write(shell.path("store/latest/page.html"), hostile).unwrap();
    let server = Server::start(&shell, "serve -p 0");
    let page = server.get("/files/latest/");
    assert!(page.contains("&lt;script&gt;alert(1)") && page.contains("&lt;b&gt;&amp;"), "{page}");
    assert!(!page.contains("<script") && !page.contains("<img src=x"), "{page}");
    assert!(page.contains("default-src 'none'"), "{page}");
    let own = server.get("/files/latest/page.html");
    assert!(own.contains("content-security-policy: sandbox"), "{own}");
    assert!(server.get("/files/latest/%3Cb%3E%26%22%27.txt").contains("text/plain"));
}

#[test]
fn port_in_use_is_reported() {
    let shell = Shell::new();
    let server = Server::start(&shell, "serve -p 0");
    let line = format!("serve -p {}", server.address.port());
    let ended = CommandOutput::from_output(&line, shell.command(&line).output().unwrap());
    ended.assert_code(69);
    assert!(ended.stderr.contains("is in use; choose another with -p"), "{ended:#?}");
    assert_eq!(ended.stderr.lines().count(), 1);
}
