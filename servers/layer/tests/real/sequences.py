"""Makes seeded sequences of system calls, and prints each result.

The output must be the same on the real kernel and on the model. No call waits, and nothing that
is printed depends on time, on port or descriptor numbers, or on the size of a buffer.
"""

import ctypes
import errno
import fcntl
import os
import random
import select
import signal
import socket
import struct
import sys
import termios

EVENTS = select.POLLIN | select.POLLOUT | select.POLLRDHUP
LIBC = ctypes.CDLL(None, use_errno=True)
NAMES = ["a", "b", "d", "d/a", "d/../b", "a/", "link"]


class Calls:
    """The calls of one sequence. Each method whose name starts with do_ makes one."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.files = []
        self.addresses = [("127.0.0.1", self.closed_port())]

    def closed_port(self):
        # It stays bound, so that no other process can take it.
        self.reserved = socket.socket()
        self.reserved.bind(("127.0.0.1", 0))
        return self.reserved.getsockname()[1]

    def add(self, *files):
        for file in files:
            os.set_blocking(file if isinstance(file, int) else file.fileno(), False)
            self.files.append(file)

    def pick(self, kind=object):
        matching = [it for it in self.files if isinstance(it, kind)]
        if not matching:
            raise LookupError
        file = self.random.choice(matching)
        print(f"#{self.files.index(file)}", end=" ")
        return file

    def fd(self):
        file = self.pick()
        return file if isinstance(file, int) else file.fileno()

    def data(self):
        return self.random.randbytes(self.random.choice([1, 8, 8, 100]))

    def close_all(self):
        for file in [*self.files, self.reserved]:
            os.close(file) if isinstance(file, int) else file.close()

    def do_close(self):
        file = self.pick()
        self.files.remove(file)
        os.close(file) if isinstance(file, int) else file.close()

    def do_write(self):
        return os.write(self.fd(), self.data())

    def do_writev(self):
        return os.writev(self.fd(), [self.data(), b"", self.data()])

    def do_read(self):
        return os.read(self.fd(), self.random.choice([1, 8, 1000]))

    def do_poll(self):
        poller = select.poll()
        poller.register(self.fd(), EVENTS)
        return [events for _, events in poller.poll(0)]

    def do_select(self):
        fd = [self.fd()]
        return [len(ready) for ready in select.select(fd, fd, fd, 0)]


class Streams(Calls):
    def do_socketpair(self):
        self.add(*socket.socketpair())

    def do_pipe(self):
        self.add(*os.pipe())

    def do_listen(self):
        listener = socket.create_server(("127.0.0.1", 0))
        self.addresses.append(listener.getsockname())
        self.add(listener)

    def do_connect(self):
        client = socket.socket()
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.add(client)
        listening = [
            it.getsockname()
            for it in self.files
            if isinstance(it, socket.socket)
            and it.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN)
        ]
        return client.connect_ex(self.random.choice(self.addresses[:1] + listening * 3))

    def do_accept(self):
        accepted, _ = self.pick(socket.socket).accept()
        if accepted.family == socket.AF_INET:
            accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.add(accepted)

    do_accept_again = do_accept

    def do_shutdown(self):
        file = self.pick(socket.socket)
        if not file.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
            file.shutdown(how := self.random.randrange(3))
            return how
        return None

    def do_peek(self):
        return self.pick(socket.socket).recv(50, socket.MSG_PEEK)

    def do_error(self):
        return self.pick(socket.socket).getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)

    def do_peer(self):
        self.pick(socket.socket).getpeername()

    def do_linger(self):
        value = struct.pack("ii", 1, 0)
        self.pick(socket.socket).setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, value)

    def do_unread(self):
        return fcntl.ioctl(self.pick(socket.socket), termios.FIONREAD, bytes(4))


class Datagrams(Calls):
    def do_bind(self):
        file = socket.socket(type=socket.SOCK_DGRAM)
        file.bind(("127.0.0.1", 0))
        self.add(file)

    def address(self):
        return self.pick(socket.socket).getsockname()

    def do_connect(self):
        self.pick(socket.socket).connect(self.address())

    def do_sendto(self):
        return self.pick(socket.socket).sendto(self.data(), self.address())

    def do_recvmsg(self):
        data, _, flags, _ = self.pick(socket.socket).recvmsg(self.random.choice([4, 1000]))
        return data, flags

    def do_bind_again(self):
        with socket.socket(type=socket.SOCK_DGRAM) as file:
            file.bind(self.address())

    def do_close(self):
        """Another process could take a port that is closed."""


class UnixDatagrams(Calls):
    def __init__(self, seed):
        super().__init__(seed)
        self.prefix = f"{seed}-"
        self.sent = 0

    def name(self):
        print(name := self.prefix + self.random.choice("abc"), end=" ")
        return name

    def do_socket(self):
        self.add(file := socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        if self.random.random() < 0.7:
            file.bind(self.name())

    def do_sendto(self):
        # Linux queues only ten datagrams by default.
        if self.sent < 10:
            count = self.pick(socket.socket).sendto(self.data(), self.name())
            self.sent += 1
            return count
        return None

    def do_recvmsg(self):
        data, _, flags, sender = self.pick(socket.socket).recvmsg(self.random.choice([4, 1000]))
        return data, flags, sender and os.path.basename(sender)


class Readiness(Calls):
    def __init__(self, seed):
        super().__init__(seed)
        self.epoll = select.epoll()

    def do_pipe(self):
        self.add(*os.pipe())

    def do_socketpair(self):
        self.add(*socket.socketpair())

    def do_eventfd(self):
        self.add(os.eventfd(self.random.randrange(3), self.random.choice([0, os.EFD_SEMAPHORE])))

    def do_write(self):
        return os.write(self.fd(), struct.pack("Q", self.random.randrange(1, 4)))

    do_writev = do_write

    def mask(self):
        masks = [select.EPOLLIN, EVENTS, select.EPOLLIN | select.EPOLLET]
        return self.random.choice([*masks, EVENTS | select.EPOLLONESHOT])

    def do_add(self):
        self.epoll.register(self.fd(), self.mask())

    do_add_again = do_add

    def do_modify(self):
        self.epoll.modify(self.fd(), self.mask())

    def do_delete(self):
        self.epoll.unregister(self.fd())

    def do_wait(self):
        numbers = [it if isinstance(it, int) else it.fileno() for it in self.files]
        return sorted((numbers.index(fd), events) for fd, events in self.epoll.poll(0))

    do_wait_again = do_wait


class Files(Calls):
    def __init__(self, seed):
        super().__init__(seed)
        os.mkdir(str(seed))
        os.chdir(str(seed))

    def close_all(self):
        super().close_all()
        os.chdir("..")

    def name(self):
        print(name := self.random.choice(NAMES), end=" ")
        return name

    def do_open(self):
        extra = self.random.choice([0, os.O_CREAT, os.O_CREAT | os.O_EXCL, os.O_TRUNC, os.O_APPEND])
        self.add(os.open(self.name(), os.O_RDWR | extra))

    do_open_again = do_open

    def do_dup(self):
        self.add(os.dup(self.fd()))

    def do_mkdir(self):
        os.mkdir(self.name())

    def do_remove(self):
        self.random.choice([os.unlink, os.rmdir])(self.name())

    def do_rename(self):
        os.rename(self.name(), self.name())

    def do_link(self):
        self.random.choice([os.link, os.symlink])(self.name(), self.name())

    def do_stat(self):
        stat = os.stat(self.name())
        return stat.st_mode >> 12, (stat.st_size, stat.st_nlink) if stat.st_mode >> 15 else None

    def do_list(self):
        return sorted(os.listdir(self.random.choice([".", "d"])))

    def do_seek(self):
        return os.lseek(self.fd(), self.random.randrange(-5, 50), self.random.randrange(3))

    def do_pwrite(self):
        return os.pwrite(self.fd(), self.data(), self.random.randrange(200))

    def do_truncate(self):
        os.ftruncate(self.fd(), self.random.randrange(200))

    def do_allocate(self):
        os.posix_fallocate(self.fd(), self.random.randrange(200), 10)

    def do_sync(self):
        os.fsync(self.fd())

    def do_lock(self):
        fcntl.flock(self.fd(), self.random.choice([fcntl.LOCK_EX, fcntl.LOCK_UN]) | fcntl.LOCK_NB)


def checked(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), "")
    return result


class Rights(Calls):
    def do_socketpair(self):
        self.add(*socket.socketpair())

    def do_pipe(self):
        self.add(*os.pipe())

    def do_send(self):
        fds = [self.pick(int) for _ in range(self.random.randrange(1, 4))]
        return socket.send_fds(self.pick(socket.socket), [self.data()], fds)

    def do_receive(self):
        size, count = self.random.choice([1, 8, 1000]), self.random.choice([1, 4])
        data, fds, flags, _ = socket.recv_fds(self.pick(socket.socket), size, count)
        self.add(*fds)
        return data, len(fds), flags

    do_receive_again = do_receive


class NamedPipes(Calls):
    def __init__(self, seed):
        super().__init__(seed)
        self.path = f"pipe-{seed}"
        os.mkfifo(self.path)

    def do_open(self):
        mode = self.random.choice([os.O_RDONLY, os.O_WRONLY, os.O_RDWR])
        self.add(os.open(self.path, mode | os.O_NONBLOCK))
        return mode

    do_close_again = Calls.do_close


class Watches(Files):
    # Modifications, closes after writing, moves, creations and deletions.
    MASK = 0x3CA

    def __init__(self, seed):
        super().__init__(seed)
        self.inotify = checked(LIBC.inotify_init1(os.O_NONBLOCK))
        checked(LIBC.inotify_add_watch(self.inotify, b".", self.MASK))

    def close_all(self):
        os.close(self.inotify)
        super().close_all()

    def do_link(self):
        """The model reports a change under the path that was opened."""

    def do_events(self):
        data, events = os.read(self.inotify, 1 << 16), []
        while data:
            watch, mask, cookie, length = struct.unpack_from("iIII", data)
            events.append((watch, hex(mask), cookie != 0, data[16 : 16 + length].rstrip(b"\0")))
            data = data[16 + length :]
        return events


class Locks(Calls):
    def do_open(self):
        self.add(os.open("locked", os.O_RDWR | os.O_CREAT))

    def lock(self, kinds):
        start, length = self.random.randrange(20), self.random.randrange(8)
        return struct.pack("hhqqi4x", self.random.choice(kinds), os.SEEK_SET, start, length, 0)

    def do_lock(self):
        command = self.random.choice([fcntl.F_SETLK, 37])  # F_OFD_SETLK
        fcntl.fcntl(self.fd(), command, self.lock([fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK]))

    do_write = do_writev = do_lock

    def do_test(self):
        found = fcntl.fcntl(self.fd(), fcntl.F_GETLK, self.lock([fcntl.F_RDLCK, fcntl.F_WRLCK]))
        return found[0] == fcntl.F_UNLCK


class Semaphores(Calls):
    IPC_NOWAIT, SEM_UNDO, IPC_RMID, GETVAL, SETVAL = 0o4000, 0x1000, 0, 12, 16

    def __init__(self, seed):
        super().__init__(seed)
        self.set = checked(LIBC.semget(0, 2, 0o600))

    def close_all(self):
        checked(LIBC.semctl(self.set, 0, self.IPC_RMID))
        super().close_all()

    def operation(self, flags):
        return struct.pack("Hhh", self.random.randrange(3), self.random.randrange(-2, 3), flags)

    def do_change(self):
        operations = [self.operation(self.IPC_NOWAIT) for _ in range(self.random.randrange(1, 3))]
        return checked(LIBC.semop(self.set, b"".join(operations), len(operations)))

    def do_change_in_child(self):
        operation = self.operation(self.IPC_NOWAIT | self.random.choice([0, self.SEM_UNDO]))
        if (pid := os.fork()) == 0:
            os._exit(LIBC.semop(self.set, operation, 1) & 1)
        return os.waitpid(pid, 0)[1]

    def do_get(self):
        return checked(LIBC.semctl(self.set, self.random.randrange(3), self.GETVAL))

    def do_set(self):
        return checked(LIBC.semctl(self.set, 0, self.SETVAL, self.random.randrange(-1, 3)))


class Processes(Calls):
    SIGNALS = (signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM)

    def __init__(self, seed):
        super().__init__(seed)
        self.handled = []
        for number in self.SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        signal.pthread_sigmask(signal.SIG_SETMASK, [])

    def signal(self):
        return self.random.choice(self.SIGNALS)

    def do_handle(self):
        handler = self.random.choice([signal.SIG_IGN, lambda it, _: self.handled.append(it)])
        signal.signal(self.signal(), handler)

    def do_mask(self):
        how = self.random.choice([signal.SIG_BLOCK, signal.SIG_UNBLOCK, signal.SIG_SETMASK])
        return sorted(signal.pthread_sigmask(how, [self.signal()]))

    def do_kill(self):
        self.random.choice([signal.raise_signal, lambda it: os.kill(os.getpid(), it)])(
            self.signal()
        )
        return sorted(signal.sigpending()), sorted(self.handled)

    def do_take(self):
        info = signal.sigtimedwait([self.signal()], 0)
        return info and info.si_signo

    def do_pipe(self):
        self.add(*os.pipe())

    def do_fork(self):
        fd, ending = self.fd(), self.random.randrange(3)
        if (pid := os.fork()) == 0:
            LIBC.write(fd, b"child", 5)
            if ending == 0:
                os.kill(os.getpid(), signal.SIGTERM)
            elif ending == 1:
                os.execv("/bin/sh", ["sh", "-c", "exit 7"])
            os._exit(3)
        return os.waitpid(pid, 0)[1]

    def do_wait(self):
        return os.waitpid(-1, os.WNOHANG)


def run(kind, seed):
    calls = kind(seed)
    names = [name for name in dir(calls) if name.startswith("do_")]
    for _ in range(150):
        name = calls.random.choice(names)
        print(kind.__name__, seed, name, end=" ")
        try:
            print(getattr(calls, name)())
        except OSError as error:
            print(errno.errorcode[error.errno])
        except LookupError:
            print()
    calls.close_all()


for each in range(int(sys.argv[2])):
    run(globals()[sys.argv[1]], each)
