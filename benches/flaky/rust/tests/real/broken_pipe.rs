//! A child that rejects its arguments can exit before the test writes to its standard input.
//! With `FIXED=1`, the test ignores the resulting `BrokenPipe` error.
//!
//! Modeled on <https://github.com/Mic92/nixfmt-rs/pull/143>

use std::env;
use std::io::{self, ErrorKind, Write};
use std::process::{Command, Output, Stdio};

/// A filter that validates its argument before it reads any input.
const FILTER: &str = r#"
format=$(echo "$1" | tr A-Z a-z)
if [ "$format" != text ]; then
    echo "unknown format $format" >&2
    exit 2
fi
cat
"#;

fn run_filter(format: &str, input: &[u8]) -> io::Result<Output> {
    let fixed = env::var("FIXED").as_deref() == Ok("1");
    let mut child = Command::new("sh")
        .args(["-c", FILTER, "filter", format])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;

    // The write usually completes while the shell is still starting.
    let written = child.stdin.take().unwrap().write_all(input);
    let output = child.wait_with_output()?;
    match written {
        Ok(()) => Ok(output),
        Err(error) if fixed && error.kind() == ErrorKind::BrokenPipe => Ok(output),
        Err(error) => Err(error),
    }
}

#[test]
fn unknown_format_is_rejected() {
    let output = run_filter("YAML", b"hello\n").unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert!(output.stderr.ends_with(b"unknown format yaml\n"));
}
