//! A `unique-ids` node with a thread for each request. `layer.rs` compiles this file by itself.
//!
//! It keeps its counter in a file. With `racy` it holds no lock, and with `in-place` it does not
//! replace the file atomically.

use std::sync::Mutex;
use std::time::Duration;
use std::{fs, io, thread};

static LOCK: Mutex<()> = Mutex::new(());

fn field<'a>(line: &'a str, name: &str) -> &'a str {
    let rest = line.split_once(&format!("\"{name}\":")).unwrap().1;
    rest.split([',', '}']).next().unwrap()
}

fn next_id(mode: &str) -> u64 {
    let _held = (mode != "racy").then(|| LOCK.lock());
    let id = fs::read_to_string("counter").ok().and_then(|it| it.parse().ok()).unwrap_or(0) + 1;
    if mode == "racy" {
        thread::sleep(Duration::from_millis(20));
    }
    let written = if mode == "atomic" { "new" } else { "counter" };
    fs::write(written, id.to_string()).unwrap();
    fs::rename(written, "counter").unwrap();
    id
}

fn main() {
    for line in io::stdin().lines().map(Result::unwrap) {
        thread::spawn(move || {
            let (src, dest, number) =
                (field(&line, "src"), field(&line, "dest"), field(&line, "msg_id"));
            let body = match field(&line, "type") {
                "\"init\"" => "\"init_ok\"".to_owned(),
                _ => {
                    let id = next_id(&std::env::args().nth(1).unwrap());
                    format!("\"generate_ok\",\"id\":[{dest},{id}]")
                }
            };
            println!(
                r#"{{"src":{dest},"dest":{src},"body":{{"in_reply_to":{number},"type":{body}}}}}"#
            );
        });
    }
}
