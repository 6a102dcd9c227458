//! Explains why the operating system failed to start a file that looked executable, and suggests a
//! fix.

use std::borrow::Cow;
use std::env::consts::ARCH;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use rustix::io::Errno;

use super::language::Language;
use super::start::SpawnError;

/// Maximum number of bytes read to identify a file.
const HEAD_BYTES_MAX: u64 = 4_096;

/// The Perl statement that removes a byte order mark from a UTF-8 file.
const REMOVE_BOM: &str = r"s/^\xEF\xBB\xBF// if $. == 1";

/// Describes the failure to start `program`, which resolves to `file`.
pub(super) fn explain_exec_error(
    (program, file): (&Path, &Path),
    (language, args): (Language, &str),
    error: &io::Error,
) -> SpawnError {
    let name = program.display();
    let reason = error.raw_os_error().map(Errno::from_raw_os_error);
    let (why, help) = match reason {
        Some(Errno::NOEXEC) => {
            describe_file_format(&name.to_string(), &read_file_header(file), language)
        }
        // The file exists, so its loader must be missing.
        Some(Errno::NOENT) => (
            "its loader or interpreter does not exist".to_owned(),
            "build it on this machine, or link it statically".to_owned(),
        ),
        Some(Errno::MFILE | Errno::NFILE) => (
            error.to_string(),
            "raise the limit on open files (ulimit -n 8192), or use fewer nodes".to_owned(),
        ),
        Some(Errno::AGAIN | Errno::NOMEM) => (
            error.to_string(),
            "use fewer nodes, or raise the limit on processes (ulimit -u)".to_owned(),
        ),
        Some(Errno::ACCESS | Errno::PERM) => {
            (error.to_string(), "move it, if its file system is mounted noexec".to_owned())
        }
        Some(Errno::TXTBSY) => {
            (error.to_string(), "wait until the file is no longer being written".to_owned())
        }
        Some(_) | None => (error.to_string(), format!("{name} {args}").trim_end().to_owned()),
    };
    SpawnError { what: format!("{name} cannot be started: {why}"), help }
}

/// Returns a command that edits a file in place. It uses Perl, because the options and commands of
/// `sed` differ between Linux and macOS.
pub(super) fn edit_command(script: &str, file: &str) -> String {
    format!("perl -pi -e '{script}' {}", quote_path(file))
}

/// Quotes a path for the shell, if necessary.
pub(super) fn quote_path(path: &str) -> Cow<'_, str> {
    shlex::try_quote(path).unwrap_or(Cow::Borrowed(path))
}

/// Returns whether a file starts like a macOS executable, for one architecture or for several.
pub(super) fn is_mach_o(file: &Path) -> bool {
    matches!(
        read_file_header(file)[..],
        [0xcf | 0xce, 0xfa, 0xed, 0xfe, ..] | [0xca, 0xfe, 0xba, 0xbe | 0xbf, ..]
    )
}

fn read_file_header(file: &Path) -> Vec<u8> {
    let mut head = Vec::new();
    if let Ok(file) = File::open(file) {
        // An unreadable file is treated as having an unknown format.
        file.take(HEAD_BYTES_MAX).read_to_end(&mut head).ok();
    }
    head
}

/// Identifies a file whose format the system cannot execute. Returns a description and a suggested
/// fix.
fn describe_file_format(name: &str, head: &[u8], language: Language) -> (String, String) {
    let build = format!("build it for {ARCH} and this operating system");
    let (what, help) = match head {
        [0x7f, b'E', b'L', b'F', ..] => {
            return (describe_elf(head), build);
        }
        [b'M', b'Z', ..] => ("it is a Windows executable", build),
        [0xcf | 0xce, 0xfa, 0xed, 0xfe, ..] => ("it is a macOS executable", build),
        [0xca, 0xfe, 0xba, 0xbe, ..] => (
            "it is a Java class file or a macOS executable",
            "--bin java -- -cp DIR CLASS".to_owned(),
        ),
        [b'P', b'K', 3, 4, ..] if language == Language::Java => {
            ("it is a Java archive", format!("--bin java -- -jar {name}"))
        }
        [0xef, 0xbb, 0xbf, b'#', b'!', ..] => (
            "a byte order mark (BOM) precedes its #! line",
            edit_command(&format!(r"{REMOVE_BOM}; s/\r$//"), name),
        ),
        [0xff, 0xfe, b'#', 0, b'!', 0, ..] | [0xfe, 0xff, 0, b'#', 0, b'!', ..] => (
            "it is in UTF-16, and a byte order mark (BOM) precedes its #! line",
            "save it as UTF-8 without BOM".to_owned(),
        ),
        _ if head.contains(&0)
            || std::str::from_utf8(head).is_err_and(|e| e.error_len().is_some()) =>
        {
            (
                "it is neither a script nor an executable that this system recognizes",
                format!("file {name}"),
            )
        }
        _ => match language.shebang() {
            // On the second line, the mark would be a syntax error.
            Some(line) if head.starts_with("\u{feff}".as_bytes()) => (
                "it starts with a byte order mark (BOM) instead of a #! line",
                edit_command(&format!(r#"{REMOVE_BOM}; print "{line}\n" if $. == 1"#), name),
            ),
            Some(line) => (
                "it is a text file whose first line does not name an interpreter",
                edit_command(&format!(r#"print "{line}\n" if $. == 1"#), name),
            ),
            None => (
                "it is source code in a compiled language",
                "compile it, and pass the executable to --bin".to_owned(),
            ),
        },
    };
    (what.to_owned(), help)
}

/// ELF machine numbers and their architecture names.
const ELF_MACHINES: [(u16, &str); 10] = [
    (3, "x86"),
    (8, "mips"),
    (20, "powerpc"),
    (21, "powerpc64"),
    (22, "s390x"),
    (40, "arm"),
    (62, "x86_64"),
    (183, "aarch64"),
    (243, "riscv64"),
    (258, "loongarch64"),
];
/// The ELF file types that are executables: fixed-address and position-independent.
const EXECUTABLE_TYPES: [u16; 2] = [2, 3];

fn describe_elf(head: &[u8]) -> String {
    let number = |at: usize| {
        let bytes: [u8; 2] = head.get(at..at + 2)?.try_into().ok()?;
        let is_big = head.get(5) == Some(&2);
        Some(if is_big { u16::from_be_bytes(bytes) } else { u16::from_le_bytes(bytes) })
    };
    let (Some(kind), Some(machine)) = (number(16), number(18)) else {
        return "it is a truncated executable".to_owned();
    };
    let known = ELF_MACHINES.iter().find(|(code, _)| *code == machine).map(|(_, name)| *name);
    match known {
        Some(name) if name != ARCH => {
            format!("it was built for {name}, but this machine is {ARCH}")
        }
        None => format!("it was built for ELF machine type {machine}, but this machine is {ARCH}"),
        Some(_) if !EXECUTABLE_TYPES.contains(&kind) => {
            "it is an object file, not an executable".to_owned()
        }
        Some(_) => {
            "it is a damaged executable, or was built for another operating system".to_owned()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn format_exec_diagnostic(head: &[u8], language: Language) -> String {
        let (what, help) = describe_file_format("./f", head, language);
        format!("{what}; {help}")
    }

    #[test]
    fn what_is_no_program_here_is_named() {
        let elf = |machine: u8, kind: u8| {
            let mut head = b"\x7fELF\x02\x01\x01".to_vec();
            head.resize(16, 0);
            head.extend([kind, 0, machine, 0]);
            head
        };
        let (own, other) = if ARCH == "aarch64" { (183, 62) } else { (62, 183) };
        for (head, language, what) in [
            (elf(other, 2), Language::Unknown, "it was built for "),
            (elf(own, 1), Language::Unknown, "object file"),
            (elf(own, 3), Language::Unknown, "damaged"),
            (
                b"\x7fELF\x02\x01\x01\0".to_vec(),
                Language::Unknown,
                "truncated executable; build it for",
            ),
            (b"MZ\x90\0".to_vec(), Language::Unknown, "Windows executable; build it for"),
            (b"PK\x03\x04\0".to_vec(), Language::Java, "--bin java -- -jar ./f"),
            (b"\x9a\x03\xff\0\x01".to_vec(), Language::Unknown, "neither a script nor"),
            (b"\x9a\x03\xff\x01".to_vec(), Language::Python, "; file ./f"),
            (b"print()\n".to_vec(), Language::Python, r##"'print "#!/usr/bin/env python3\n" if"##),
            (b"package main\n".to_vec(), Language::Go, "compile it, and pass"),
        ] {
            let message = format_exec_diagnostic(&head, language);
            assert!(message.contains(what), "{what:?} is missing: {message}");
            assert_eq!(
                message.contains("perl"),
                what.contains("#!"),
                "a shebang would corrupt the file: {message}"
            );
        }
    }

    #[test]
    fn limits_are_named_with_what_lifts_them() {
        for (errno, help) in [
            (Errno::MFILE, "ulimit -n 8192"),
            (Errno::NFILE, "ulimit -n 8192"),
            (Errno::AGAIN, "ulimit -u"),
            (Errno::NOENT, "link it statically"),
            (Errno::ACCESS, "noexec"),
        ] {
            let paths = (Path::new("./f"), Path::new("/no/f"));
            let why = explain_exec_error(paths, (Language::Unknown, ""), &errno.into());
            assert!(why.help.contains(help), "{why:?}");
        }
    }
}
