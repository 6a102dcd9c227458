//! A hunt's one run on the real kernel reaches nothing outside it.

use std::fs::{self, File};
use std::io::{ErrorKind, Read};
use std::os::fd::OwnedFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::{SocketAddr, UnixDatagram, UnixListener};
use std::process::Command;

use nix::libc::O_NONBLOCK;

use crate::delivery::natively;
use crate::flaky_tests::run;
use crate::shell::{CommandOutput, SQUALL, Shell};

/// It fails in the simulation, before it does anything.
const COMMAND: &str = "test ! -d /squall-data && python3 -S test.py";
/// The report has this text only if the confined run was made, and has passed.
const PASSED: &str = "Every simulated run failed, but one outside";

/// It passes whether or not it reaches the test's servers.
const CLIENT: &str = r"import contextlib, os, socket
for address in ['stream', '\0' + os.getcwd()]:
    with contextlib.suppress(OSError):
        socket.socket(socket.AF_UNIX).connect(address)
with contextlib.suppress(OSError):
    socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b'flush', 'datagram')
with contextlib.suppress(OSError):
    os.write(os.open('fifo', os.O_RDWR), b'flush')
with contextlib.suppress(OSError):
    os.write(9, b'flush')";

const SELF_CONTAINED: &str = "import errno, os, socket
os.chdir(os.environ['TMPDIR'])
for family, address in [(socket.AF_UNIX, 'own'), (socket.AF_INET, ('127.0.0.1', 0))]:
    server = socket.create_server(address, family=family)
    socket.socket(family).connect(server.getsockname())
os.mkfifo('fifo')
reader = os.open('fifo', os.O_RDWR)
os.write(os.open('fifo', os.O_WRONLY), b'x')
assert os.read(reader, 1) == b'x'
try:
    socket.socket(socket.AF_VSOCK)
    raise SystemExit(1)
except OSError as error:
    assert error.errno == errno.EAFNOSUPPORT";

fn create_fifo(shell: &Shell) -> File {
    natively(shell, "mkfifo fifo");
    File::options().read(true).custom_flags(O_NONBLOCK).open(shell.path("fifo")).unwrap()
}

/// Hunts on [`CLIENT`], and asserts that no server has received anything.
fn hunt_beside_servers() -> CommandOutput {
    let shell = Shell::new();
    let dir = shell.path("").canonicalize().unwrap();
    let name = SocketAddr::from_abstract_name(dir.to_str().unwrap()).unwrap();
    let listeners = [UnixListener::bind(shell.path("stream")), UnixListener::bind_addr(&name)];
    let datagrams = UnixDatagram::bind(shell.path("datagram")).unwrap();
    let (peer, inherited) = UnixDatagram::pair().unwrap();
    let mut fifo = create_fifo(&shell);
    fs::write(shell.path("test.py"), CLIENT).unwrap();

    let mut command = Command::new("sh");
    command.args(["-c", r#"exec "$0" hunt --runs 2 --command "$1" 9<&0"#, SQUALL, COMMAND]);
    command.current_dir(&dir).env("TMPDIR", &dir).stdin(OwnedFd::from(inherited));
    let output = CommandOutput::from_output(COMMAND, command.output().unwrap());

    for listener in listeners.map(Result::unwrap) {
        listener.set_nonblocking(true).unwrap();
        assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
    }
    for socket in [datagrams, peer] {
        socket.set_nonblocking(true).unwrap();
        assert_eq!(socket.recv(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);
    }
    assert_eq!(fifo.read(&mut [0]).unwrap(), 0);
    output
}

#[test]
fn a_hunt_flushes_no_real_server_whether_or_not_it_can_confine_the_command() {
    let output = hunt_beside_servers();
    assert!(matches!(output.code, Some(1 | 2)), "{output:#?}");
}

#[test]
#[ignore = "needs namespaces and overlay mounts"]
fn the_confined_run_is_made_even_beside_real_servers() {
    hunt_beside_servers().assert_code(2).assert_stdout_contains(PASSED);
}

#[test]
#[ignore = "needs namespaces and overlay mounts"]
fn a_confined_command_has_its_own_sockets_and_fifos_but_no_vsock() {
    let shell = Shell::new();
    fs::write(shell.path("test.py"), SELF_CONTAINED).unwrap();
    run(&shell, "hunt --runs 2", COMMAND).assert_code(2).assert_stdout_contains(PASSED);
}

#[test]
fn a_simulated_run_writes_to_no_real_fifo() {
    let shell = Shell::new();
    let mut fifo = create_fifo(&shell);
    run(&shell, "test --clock virtual", "echo flush 1<> fifo").assert_code(0);
    assert_eq!(fifo.read(&mut [0]).unwrap(), 0);
}
