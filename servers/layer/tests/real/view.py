"""Applies seeded file operations to trees that already exist, and prints each result.

`create COUNT` creates the trees in the working directory, and `change COUNT` changes them. The
output must be the same on the real kernel and in a run's view.
"""

import ctypes
import errno
import fcntl
import os
import random
import stat
import sys

LIBC = ctypes.CDLL(None, use_errno=True)
AT_FDCWD, RENAME_NOREPLACE, RENAME_EXCHANGE = -100, 1, 2
DIRECTORIES = ["d", "d/e", "d/e/f", "g", "empty"]
FILES = ["a", "b", "d/a", "d/b", "d/e/a", "d/e/f/b", "g/a"]
LINKS = {"to-a": "a", "to-d": "d", "d/up": "..", "g/to-e": "../d/e", "nowhere": "new", "o": "o"}
PARENTS = ["", "", "", "", "d/", "d/", "d/e/", "g/", "new/", "to-d/", "g/to-e/", "g/to-e/../"]
NAMES = ["a", "a", "b", "d", "e", "g", "new", "new", "empty", "absolute", *LINKS, "d/", "new/"]


def create(top):
    for name in DIRECTORIES:
        os.makedirs(f"{top}/{name}")
    for name in FILES:
        with open(f"{top}/{name}", "w") as file:
            file.write(f"the real {name}")
    for name, target in {**LINKS, "absolute": f"{top}/d/e"}.items():
        os.symlink(target, f"{top}/{name}")
    os.chmod(f"{top}/d/b", 0o444)


def describe(found):
    is_file = not stat.S_ISDIR(found.st_mode)
    return oct(found.st_mode), (found.st_size, found.st_nlink) if is_file else None


def print_tree(directory):
    os.chmod(directory, 0o755)
    for entry in sorted(os.scandir(directory), key=lambda it: it.name):
        found = entry.stat(follow_symlinks=False)
        print(entry.path, describe(found), entry.inode() == found.st_ino)
        if entry.is_symlink():
            print(os.readlink(entry))
        elif entry.is_dir():
            print_tree(entry.path)
        elif entry.is_file():
            with open(entry, "rb") as file:
                print(file.read())


class Operations:
    """Each method whose name starts with do_ makes one operation."""

    def __init__(self, top, seed):
        self.top = top
        self.random = random.Random(seed)
        self.files = []

    def path(self):
        path = self.random.choice(PARENTS) + self.random.choice(NAMES)
        print(path, end=" ")
        return f"{self.top}/{path}" if self.random.random() < 0.3 else path

    def fd(self):
        print(index := self.random.randrange(len(self.files) or 1), end=" ")
        return self.files[index]

    def do_open(self):
        mode = self.random.choice([os.O_RDONLY, os.O_RDONLY, os.O_WRONLY, os.O_RDWR])
        extra = [0, 0, os.O_CREAT, os.O_CREAT | os.O_EXCL, os.O_TRUNC, os.O_APPEND, os.O_NOFOLLOW]
        print(flags := mode | self.random.choice(extra), end=" ")
        self.files.append(os.open(self.path(), flags, 0o644))

    do_open_again = do_open_once_more = do_open

    def do_close(self):
        self.files.remove(fd := self.fd())
        os.close(fd)

    def do_read(self):
        return os.read(self.fd(), 6)

    def do_write(self):
        return os.write(self.fd(), self.random.randbytes(3))

    def do_truncate(self):
        os.truncate(self.path(), self.random.randrange(20))

    def do_mkdir(self):
        os.mkdir(self.path())

    def do_unlink(self):
        os.unlink(self.path())

    def do_rmdir(self):
        os.rmdir(self.path())

    def do_rename(self):
        flags = self.random.choice([0, 0, 0, RENAME_NOREPLACE, RENAME_EXCHANGE])
        old, new = self.path().encode(), self.path().encode()
        print(flags, end=" ")
        if LIBC.renameat2(AT_FDCWD, old, AT_FDCWD, new, flags) < 0:
            raise OSError(ctypes.get_errno(), "")

    do_rename_again = do_rename

    def do_link(self):
        os.link(self.path(), self.path(), follow_symlinks=self.random.random() < 0.5)

    def do_symlink(self):
        os.symlink(self.random.choice(["a", "d", "new", f"{self.top}/g"]), self.path())

    def do_readlink(self):
        return os.readlink(self.path())

    def do_chmod(self):
        target = self.fd() if self.random.random() < 0.3 else self.path()
        os.chmod(target, self.random.choice([0o755, 0o700, 0o555]))

    def do_set_time(self):
        target = self.fd() if self.random.random() < 0.3 else self.path()
        os.utime(target, (1, 2))
        return os.stat(target).st_mtime

    def do_lock(self):
        operation = self.random.choice([fcntl.LOCK_EX, fcntl.LOCK_SH, fcntl.LOCK_UN])
        fcntl.flock(self.fd(), operation | fcntl.LOCK_NB)

    def do_stat(self):
        return describe(self.random.choice([os.stat, os.lstat])(self.path()))

    def do_stat_open_file(self):
        return describe(os.fstat(self.fd()))

    def do_compare(self):
        opened = os.fstat(self.fd())
        return [it for it in DIRECTORIES + FILES if os.path.exists(it) and is_same(it, opened)]

    def do_access(self):
        return os.access(self.path(), os.W_OK)

    def do_list(self):
        return sorted(os.listdir(self.path()))

    def do_list_open_directory(self):
        return sorted(os.listdir(self.fd()))

    def do_create_in_open_directory(self):
        os.close(os.open("inner", os.O_CREAT | os.O_WRONLY, dir_fd=self.fd()))

    def do_remove_tree(self):
        path = self.path()
        for name in sorted(os.listdir(path)):
            os.unlink(f"{path}/{name}")
        os.rmdir(path)

    def do_enter(self):
        os.chdir(self.path())
        found = os.getcwd(), sorted(os.listdir())
        os.chdir(self.top)
        return found


def is_same(path, other):
    return os.path.samestat(os.stat(path), other)


def change(top, seed):
    os.chdir(top)
    operations = Operations(top, seed)
    names = [name for name in dir(operations) if name.startswith("do_")]
    for _ in range(120):
        print(seed, name := operations.random.choice(names), end=" ")
        try:
            print(getattr(operations, name)())
        except OSError as error:
            print(errno.errorcode[error.errno])
        except IndexError:
            print()
    for fd in operations.files:
        os.close(fd)
    print_tree(top)


root = os.getcwd()
for each in range(int(sys.argv[2])):
    # A link to `..` can be moved up, and must still lead to a directory of this tree.
    tree = f"{root}/{each}/1/2/3/4/top"
    if sys.argv[1] == "create":
        create(tree)
    else:
        change(tree, each)
