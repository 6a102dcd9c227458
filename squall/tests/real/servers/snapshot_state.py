"""Keeps using every kind of state that a snapshot must copy, and logs what it finds."""

import ctypes
import fcntl
import mmap
import os
import socket
import sys
import tempfile
import time

control = socket.socket(socket.AF_UNIX)
if os.path.exists("control.sock"):
    os.unlink("control.sock")
control.bind("control.sock")
os.chdir(tempfile.mkdtemp(dir=sys.argv[1]))
os.umask(0o027)
files = [os.open(name, os.O_RDWR | os.O_CREAT) for name in ("named", "deleted", "relinked")]
files.append(os.memfd_create("memory"))
for fd in files:
    os.ftruncate(fd, 1 << 20)
maps = [mmap.mmap(fd, 8192) for fd in files]
maps += [mmap.mmap(-1, 1 << 24), mmap.mmap(files[0], 8192, mmap.MAP_PRIVATE)]
os.link("named", "hard")
os.link("relinked", "survivor")
os.symlink(os.path.abspath("named"), "soft")
os.unlink("deleted")
os.unlink("relinked")
os.mkfifo("pipe")
pipe = os.open("pipe", os.O_RDWR)
fcntl.flock(files[0], fcntl.LOCK_EX)
fcntl.lockf(files[0], fcntl.LOCK_EX)
# Only a mapping keeps this lock alive, as in the JVM. Python's own would duplicate the descriptor.
with open("mapped", "w"), open("mapped") as closed:
    fcntl.flock(closed, fcntl.LOCK_EX)
    ctypes.CDLL(None).mmap(None, 4096, mmap.PROT_READ, mmap.MAP_SHARED, closed.fileno(), None)


def is_locked(lock, name="hard"):
    with open(name, "r+b") as file:
        try:
            lock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            return True
    return False


def first_byte(name):
    with open(name, "rb") as file:
        return file.read(1)


if os.fork() == 0:
    while True:
        for memory in maps:
            memory[0] = (memory[0] + 1) % 256
        assert is_locked(fcntl.flock) and is_locked(fcntl.lockf)
        assert is_locked(fcntl.flock, "mapped")
        assert first_byte("soft") == first_byte("survivor") == maps[0][:1]
        with open("pipe", "wb") as writer:
            writer.write(b"x")
        time.sleep(0.25)
while os.read(pipe, 1):
    print([memory[0] for memory in maps], [os.lseek(fd, 1, os.SEEK_CUR) for fd in files])
    print([os.pread(fd, 1, 0) for fd in files], [os.fstat(fd) for fd in files], os.umask(0o027))
    print([(entry.name, entry.inode()) for entry in os.scandir()], time.time(), os.urandom(4))
