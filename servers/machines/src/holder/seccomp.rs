//! The seccomp filters for the processes that a holder starts.

#![expect(unsafe_code, reason = "nix has no wrappers for seccomp notifications")]

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::thread;

use nix::errno::Errno;
use nix::libc::{self, c_long, seccomp_notif, seccomp_notif_resp, sock_filter, sock_fprog};

/// The `AUDIT_ARCH_*` value of this processor, or one that matches no system call.
const ARCHITECTURE: u32 = match (cfg!(target_arch = "x86_64"), cfg!(target_arch = "aarch64")) {
    (true, _) => 0xc000_003e,
    (_, true) => 0xc000_00b7,
    _ => 0,
};

/// The offset of the call's number in `seccomp_data`.
const NUMBER_OFFSET: u32 = 0;
/// The offset of the architecture in `seccomp_data`.
const ARCHITECTURE_OFFSET: u32 = 4;
/// The offset of the first argument's lower half in `seccomp_data`, on both architectures.
const ARGUMENT_OFFSET: u32 = 16;
/// The calls of the x32 ABI have numbers from this one on.
const X32_FIRST_NUMBER: u32 = 0x4000_0000;

nix::ioctl_readwrite!(receive, b'!', 0, seccomp_notif);
nix::ioctl_readwrite!(respond, b'!', 1, seccomp_notif_resp);

/// Calls `sync` whenever a process that this thread later starts syncs the file system at `mount`.
/// If the kernel cannot do that, the calls fail instead, so that no server relies on them.
///
/// The kernel does not pass `sync(2)` and `syncfs(2)` to an unprivileged FUSE file system, so a
/// filter hands them to the holder instead (see `seccomp_unotify(2)`).
pub(super) fn intercept_syncs(mount: PathBuf, sync: impl Fn() + Send + 'static) -> io::Result<()> {
    let (sender, listener) = channel();
    // A thread that already exists is exempt from the filter.
    thread::spawn(move || {
        listener.recv().map(|listener| serve_notifications(&listener, &mount, &sync))
    });
    match install_sync_filter(libc::SECCOMP_RET_USER_NOTIF, libc::SECCOMP_FILTER_FLAG_NEW_LISTENER)
    {
        // SAFETY: with this flag, the result is a new descriptor that nothing else owns.
        Ok(descriptor) => drop(sender.send(unsafe { OwnedFd::from_raw_fd(descriptor) })),
        Err(_) => {
            install_sync_filter(libc::SECCOMP_RET_ERRNO | libc::ENOSYS.cast_unsigned(), 0)?;
        }
    }
    Ok(())
}

/// Limits this thread's later processes to the sockets that a network namespace isolates.
pub(super) fn refuse_host_sockets() -> nix::Result<()> {
    const FAMILIES: [i32; 4] = [libc::AF_UNIX, libc::AF_INET, libc::AF_INET6, libc::AF_NETLINK];

    let allow = finish(libc::SECCOMP_RET_ALLOW);
    let fail = |error: i32| finish(libc::SECCOMP_RET_ERRNO | error.cast_unsigned());

    // Other ABIs and `io_uring` can create a socket without the call that is checked below.
    let mut steps = vec![
        load(ARCHITECTURE_OFFSET),
        skip(ARCHITECTURE, 0, 3),
        load(NUMBER_OFFSET),
        step(libc::BPF_JMP | libc::BPF_JGE | libc::BPF_K, X32_FIRST_NUMBER, 1, 0),
        skip(number(libc::SYS_io_uring_setup), 0, 1),
        fail(libc::ENOSYS),
    ];

    steps.extend([skip(number(libc::SYS_socket), 1, 0), allow, load(ARGUMENT_OFFSET)]);
    for family in FAMILIES {
        steps.extend([skip(family.cast_unsigned(), 0, 1), allow]);
    }
    steps.push(fail(libc::EAFNOSUPPORT));
    install(&mut steps, 0).map(drop)
}

/// Installs a filter that applies `action` to `sync` and `syncfs`.
fn install_sync_filter(action: u32, flags: libc::c_ulong) -> nix::Result<RawFd> {
    let mut steps = [
        load(ARCHITECTURE_OFFSET),
        skip(ARCHITECTURE, 0, 3),
        load(NUMBER_OFFSET),
        skip(number(libc::SYS_sync), 2, 0),
        skip(number(libc::SYS_syncfs), 1, 0),
        finish(libc::SECCOMP_RET_ALLOW),
        finish(action),
    ];
    install(&mut steps, flags)
}

fn step(code: u32, k: u32, jt: u8, jf: u8) -> sock_filter {
    sock_filter { code: u16::try_from(code).unwrap_or_default(), jt, jf, k }
}

fn load(offset: u32) -> sock_filter {
    step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset, 0, 0)
}

/// Skips a number of steps, which depends on whether `value` was loaded.
fn skip(value: u32, if_equal: u8, otherwise: u8) -> sock_filter {
    step(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, value, if_equal, otherwise)
}

fn finish(action: u32) -> sock_filter {
    step(libc::BPF_RET | libc::BPF_K, action, 0, 0)
}

fn number(call: c_long) -> u32 {
    u32::try_from(call).unwrap_or_default()
}

fn install(steps: &mut [sock_filter], flags: libc::c_ulong) -> nix::Result<RawFd> {
    let len = u16::try_from(steps.len()).unwrap_or_default();
    let program = sock_fprog { len, filter: steps.as_mut_ptr() };
    // SAFETY: `program` describes `steps`, and both outlive the call, which copies them.
    let result = unsafe {
        libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &raw const program)
    };
    RawFd::try_from(Errno::result(result)?).map_err(|_| Errno::EBADF)
}

fn serve_notifications(listener: &OwnedFd, mount: &Path, sync: &dyn Fn()) {
    loop {
        let data = libc::seccomp_data { nr: 0, arch: 0, instruction_pointer: 0, args: [0; 6] };
        let mut call = seccomp_notif { id: 0, pid: 0, flags: 0, data };
        // SAFETY: the pointer refers to a zeroed value of the type that this request writes.
        match unsafe { receive(listener.as_raw_fd(), &raw mut call) } {
            Ok(_) => {}
            // The caller was killed while it waited.
            Err(Errno::ENOENT | Errno::EINTR) => continue,
            Err(_) => return,
        }
        let file = fs::read_link(format!("/proc/{}/fd/{}", call.pid, call.data.args[0]));
        let is_elsewhere = file.is_ok_and(|file| !file.starts_with(mount));
        if c_long::from(call.data.nr) == libc::SYS_sync || !is_elsewhere {
            // The real call writes back memory-mapped pages, and the next request follows them.
            File::open(mount).map(nix::unistd::syncfs).ok();
            fs::metadata(mount).ok();
            sync();
        }
        let mut response = seccomp_notif_resp { id: call.id, val: 0, error: 0, flags: 0 };
        // SAFETY: the pointer refers to a value of the type that this request reads.
        unsafe { respond(listener.as_raw_fd(), &raw mut response) }.ok();
    }
}
