"""Runs a program in this process, with fewer resources. Linux only."""

import argparse
import ctypes
import errno
import os
import platform
import resource
import struct

FALLOCATE_NUMBERS = {"x86_64": 285, "aarch64": 47}
PRCTL_NUMBERS = {"x86_64": 157, "aarch64": 167}
# From linux/prctl.h, linux/seccomp.h and linux/bpf_common.h.
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, MODE_FILTER = 22, 38, 2
PR_SET_SYSCALL_USER_DISPATCH = 59
FIRST_ARGUMENT_OFFSET = 16
RETURN_ERRNO, RETURN_ALLOW = 0x0005_0000, 0x7FFF_0000
LOAD_WORD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06


def disable_fallocate() -> None:
    """Makes `fallocate` fail as it does on a file system without preallocation, such as NFS 3."""
    instructions = [
        (LOAD_WORD, 0, 0, 0),
        (JUMP_IF_EQUAL, 0, 1, FALLOCATE_NUMBERS[platform.machine()]),
        (RETURN, 0, 0, RETURN_ERRNO | errno.EOPNOTSUPP),
        (RETURN, 0, 0, RETURN_ALLOW),
    ]
    install_filter(instructions)


def disable_prctl_option(option: int) -> None:
    """Makes `prctl` fail as it does on a kernel without this option."""
    instructions = [
        (LOAD_WORD, 0, 0, 0),
        (JUMP_IF_EQUAL, 0, 3, PRCTL_NUMBERS[platform.machine()]),
        (LOAD_WORD, 0, 0, FIRST_ARGUMENT_OFFSET),
        (JUMP_IF_EQUAL, 0, 1, option),
        (RETURN, 0, 0, RETURN_ERRNO | errno.EINVAL),
        (RETURN, 0, 0, RETURN_ALLOW),
    ]
    install_filter(instructions)


def install_filter(instructions: list[tuple[int, int, int, int]]) -> None:
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *it) for it in instructions))
    program = struct.pack("HP", len(instructions), ctypes.addressof(code))
    prctl, word = ctypes.CDLL(None, use_errno=True).prctl, ctypes.c_ulong
    if prctl(PR_SET_NO_NEW_PRIVS, word(1), word(0), word(0), word(0)) or prctl(
        PR_SET_SECCOMP, word(MODE_FILTER), program, word(0), word(0)
    ):
        raise OSError(ctypes.get_errno(), "cannot install a seccomp filter")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--open-files", type=int, help="the hard limit on descriptors")
    parser.add_argument("--no-fallocate", action="store_true", help="make preallocation fail")
    parser.add_argument("--no-dispatch", action="store_true", help="refuse Syscall User Dispatch")
    parser.add_argument("--no-seccomp", action="store_true", help="refuse further seccomp filters")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    if options.open_files:
        resource.setrlimit(resource.RLIMIT_NOFILE, (options.open_files, options.open_files))
    if options.no_fallocate:
        disable_fallocate()
    if options.no_dispatch:
        disable_prctl_option(PR_SET_SYSCALL_USER_DISPATCH)
    if options.no_seccomp:
        disable_prctl_option(PR_SET_SECCOMP)
    os.execv(options.command[0], options.command)


if __name__ == "__main__":
    main()
