// The file system calls of one incarnation, on squall's in-memory files.

import { GuestError, Termination } from "./errors.js";
import { SERVICES } from "./services.js";

/** @import { FileSystem } from "../worker/runtime.d.ts" */
/** @typedef {ReturnType<typeof createCalls>} FileServices */
/** @typedef {FileSystem} Inode */
/** @typedef {{ node: Inode, isWrite: boolean }} Stream */

/** A program whose files take more space exits, since files are in the tab's memory. */
const DISK_BYTES_MAX = 64 << 20;
/** The space that an empty file or a directory counts for. */
const INODE_BYTES = 4096;
/** The space is measured whenever the files may have grown by this much. */
const MEASURE_INTERVAL_BYTES = 4 << 20;
/** Opening more files fails with EMFILE. */
const OPEN_FILES_MAX = 65536;
const FIRST_FD = 3;
const O_CREAT = 0o100;

const EBADF = 8;
const EINVAL = 28;
const EMFILE = 33;
/** Node.js's code and text for Emscripten's error numbers. @type {Record<number, string[]>} */
const ERRORS = {
  2: ["EACCES", "permission denied"],
  [EBADF]: ["EBADF", "bad file descriptor"],
  10: ["EBUSY", "resource busy or locked"],
  20: ["EEXIST", "file already exists"],
  [EINVAL]: ["EINVAL", "invalid argument"],
  31: ["EISDIR", "illegal operation on a directory"],
  [EMFILE]: ["EMFILE", "too many open files"],
  44: ["ENOENT", "no such file or directory"],
  54: ["ENOTDIR", "not a directory"],
  55: ["ENOTEMPTY", "directory not empty"],
  63: ["EPERM", "operation not permitted"],
};

/** @param {FileSystem} FS @param {string} cwd */
export function createFileServices(FS, cwd) {
  /** @type {Record<string, Function>} */
  const services = createCalls(FS, cwd);
  for (const [syscall, call] of Object.entries(services)) {
    services[syscall] = (/** @type {unknown[]} */ ...args) => {
      try {
        return call(...args);
      } catch (error) {
        if (!(error instanceof FS.ErrnoError)) throw error;
        throw toGuestError(/** @type {{ errno: number }} */ (error).errno, syscall, args[0]);
      }
    };
  }
  return services;
}

/** @param {number} errno @param {string} syscall @param {unknown} path */
function toGuestError(errno, syscall, path) {
  const [code, text] = ERRORS[errno] ?? ERRORS[EINVAL];
  const message = `${code}: ${text}, ${syscall}`;
  if (typeof path !== "string") return new GuestError(message, { code, syscall });
  return new GuestError(`${message} '${path}'`, { code, syscall, path });
}

/** @param {FileSystem} FS @param {string} cwd */
function createCalls(FS, cwd) {
  /** @type {Map<number, Stream>} */
  const streams = new Map();
  const quota = new Quota(streams);
  let nextFd = FIRST_FD;

  /** @param {string} path */
  const absolute = (path) => (path === "" || path.startsWith("/") ? path : `${cwd}/${path}`);

  /** @param {number} fd */
  function streamOf(fd) {
    const stream = streams.get(fd);
    if (!stream) throw new FS.ErrnoError(EBADF);
    return stream;
  }

  return {
    /** @param {string} path @param {number} flags */
    open(path, flags) {
      if (streams.size >= OPEN_FILES_MAX) throw new FS.ErrnoError(EMFILE);

      // The stream works without its slot in the small table that squall needs for its own files.
      const stream = FS.open(absolute(path), flags);
      FS.closeStream(stream.fd);

      if (flags & O_CREAT) quota.charge(stream.node, INODE_BYTES);
      streams.set(nextFd, stream);
      return nextFd++;
    },

    /** @param {number} fd */
    close(fd) {
      if (!streams.delete(fd)) throw new FS.ErrnoError(EBADF);
    },

    /** @param {number} fd @param {number} length @param {number} [position] */
    read(fd, length, position) {
      const stream = streamOf(fd);
      const bytes = new Uint8Array(Math.min(length, stream.node.usedBytes ?? 0));
      return bytes.subarray(0, FS.read(stream, bytes, 0, bytes.length, position));
    },

    /** @param {number} fd @param {string | Uint8Array} data @param {number} [position]
     * @returns {number} */
    write(fd, data, position) {
      const stream = streamOf(fd);
      const bytes = typeof data === "string" ? SERVICES.encode(data) : data;
      const gap = Math.max(0, (position ?? 0) - (stream.node.usedBytes ?? 0));
      quota.charge(stream.node, gap + bytes.length);
      return FS.write(stream, bytes, 0, bytes.length, position);
    },

    /** @param {number} fd @param {number} length */
    ftruncate(fd, length) {
      const stream = streamOf(fd);
      if (!stream.isWrite) throw new FS.ErrnoError(EINVAL);
      quota.charge(stream.node, Math.max(0, length - (stream.node.usedBytes ?? 0)));
      FS.truncate(stream.node, length);
    },

    /** Only the course's hooks give a sync an effect. @param {number} fd */
    fsync: (fd) => void streamOf(fd),
    /** @param {number} fd */
    fstat: (fd) => describe(streamOf(fd).node),
    /** @param {string} path */
    stat: (path) => describe(FS.lookupPath(absolute(path), { follow: true }).node),
    /** @param {string} path @returns {string} */
    realpath: (path) => FS.lookupPath(absolute(path), { follow: true }).path,
    /** @param {string} path @returns {boolean} */
    exists: (path) => FS.analyzePath(absolute(path)).exists,
    /** @param {string} path */
    mkdir: (path) => quota.charge(FS.mkdir(absolute(path)), INODE_BYTES),
    /** @param {string} path */
    rmdir: (path) => void FS.rmdir(absolute(path)),
    /** @param {string} path */
    unlink: (path) => void FS.unlink(absolute(path)),
    /** @param {string} source @param {string} target */
    rename: (source, target) => void FS.rename(absolute(source), absolute(target)),

    /** @param {string} path */
    scandir(path) {
      /** @type {string[]} */
      const names = FS.readdir(absolute(path));
      return names.filter((name) => name !== "." && name !== "..").sort();
    },
  };
}

/** @param {Inode} node @returns {Record<string, number>} */
function describe(node) {
  const { ino, mode, size, mtime, ctime } = node.node_ops.getattr(node);
  return { ino, mode, size, mtimeMs: Number(mtime), ctimeMs: Number(ctime) };
}

/** Limits the total size of the files that an incarnation has written and that still exist. */
class Quota {
  /** @type {Set<Inode>} */
  #nodes = new Set();
  #unmeasuredBytes = 0;
  #streams;

  /** @param {Map<number, Stream>} streams */
  constructor(streams) {
    this.#streams = streams;
  }

  /** @param {Inode} node @param {number} bytes the most by which it is about to grow */
  charge(node, bytes) {
    this.#nodes.add(node);
    this.#unmeasuredBytes += bytes;
    if (this.#unmeasuredBytes < MEASURE_INTERVAL_BYTES) return;

    this.#unmeasuredBytes = 0;
    if (this.#measure() + bytes > DISK_BYTES_MAX) {
      const what = `The program's files exceed ${DISK_BYTES_MAX >> 20} MB, the browser's limit.`;
      throw new Termination(1, `${what} Does it write in an endless loop?`);
    }
  }

  #measure() {
    const open = new Set([...this.#streams.values()].map(({ node }) => node));
    let total = 0;
    for (const node of this.#nodes) {
      const exists = open.has(node) || node.parent.contents[node.name] === node;
      if (exists) total += INODE_BYTES + (node.usedBytes ?? 0);
      else this.#nodes.delete(node);
    }
    return total;
  }
}
