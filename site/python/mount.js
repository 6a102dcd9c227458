// Mounts squall's `/tmp` in Pyodide's file system.
//
// Emscripten's PROXYFS caches names that squall changes, and finds an open file by its path, which
// fails after a rename. Here, each node refers directly to its `target` in squall's file system.

import { ERRNO, systemError } from "./process.js";

/** @import { PyodideAPI } from "pyodide" */
/** @import { FileSystem, FileSystem as FileNode } from "../worker/runtime.d.ts" */
/** @import { Kernel } from "./kernel.js" */
/** @typedef {{ node: FileNode, position: number }} Stream */
/**
 * @typedef {(stream: Stream, heap: Int8Array, offset: number, length: number, position: number)
 *   => number} Transfer
 */

const SHARED_DIR = "/tmp";
/** Each file counts this much besides its contents, which limits the number of empty files. */
const ENTRY_BYTES = 1024;
const WRITE_PERMISSIONS = 0o222;
const MAPPING_ALIGNMENT = 1 << 16;

/** @param {PyodideAPI} pyodide @param {FileSystem} squallFS @param {Kernel} kernel */
export function mountSharedFiles(pyodide, squallFS, kernel) {
  /** @type {FileSystem} */
  const FS = pyodide.FS;
  /** @type {WeakMap<FileNode, FileNode>} */
  const nodes = new WeakMap();
  const operations = {
    node_ops: nodeOperations(squallFS, kernel, nodeFor),
    stream_ops: streamOperations(pyodide, kernel),
  };

  /** @param {FileNode} parent @param {FileNode} target */
  function nodeFor(parent, target) {
    let node = nodes.get(target);
    if (!node) {
      node = new FS.FSNode(parent, target.name, target.mode, 0);
      nodes.set(target, Object.assign(node, operations, { target, id: target.id }));
    }

    // squall may have moved or changed the file since the last lookup.
    node.parent = parent ?? node;
    node.name = target.name;
    node.mode = target.mode;
    return node;
  }

  // These nodes bypass Emscripten's cache of names.
  const { hashAddNode, lookupNode } = FS;
  FS.hashAddNode = (/** @type {FileNode} */ node) => {
    if (!node.target) hashAddNode(node);
  };
  FS.lookupNode = (/** @type {FileNode} */ parent, /** @type {string} */ name) =>
    parent.target ? FS.lookup(parent, name) : lookupNode(parent, name);

  makeReadOnly(FS, FS.root);
  FS.mount({ mount: () => nodeFor(null, squallFS.lookupPath(SHARED_DIR).node) }, {}, SHARED_DIR);
}

/** Protects Pyodide's own files, which outlive a check.
 * @param {FileSystem} FS @param {FileNode} node */
function makeReadOnly(FS, node) {
  if (!FS.isChrdev(node.mode)) node.mode &= ~WRITE_PERMISSIONS;
  if (!FS.isDir(node.mode)) return;
  for (const child of Object.values(node.contents)) makeReadOnly(FS, child);
}

/**
 * @param {FileSystem} squallFS @param {Kernel} kernel
 * @param {(parent: FileNode, target: FileNode) => FileNode} nodeFor
 */
function nodeOperations(squallFS, kernel, nodeFor) {
  /** @type {(parent: FileNode, name: string) => string} */
  const pathOf = (parent, name) => `${squallFS.getPath(parent.target)}/${name}`;

  /** @type {(parent: FileNode, name: string) => number} */
  const bytesOf = ({ target: { contents } }, name) =>
    Object.hasOwn(contents, name) ? ENTRY_BYTES + (contents[name].usedBytes ?? 0) : 0;

  return {
    getattr: (/** @type {FileNode} */ { target }) => target.node_ops.getattr(target),
    readdir: (/** @type {FileNode} */ { target }) => target.node_ops.readdir(target),
    readlink: (/** @type {FileNode} */ { target }) => squallFS.readlink(squallFS.getPath(target)),

    /** @param {FileNode} parent @param {string} name */
    lookup(parent, name) {
      return nodeFor(parent, squallFS.lookupNode(parent.target, name));
    },

    /** @param {FileNode} node @param {{ size?: number }} attributes */
    setattr({ target }, attributes) {
      kernel.current.store(attributes.size === undefined ? 0 : attributes.size - target.usedBytes);
      target.node_ops.setattr(target, attributes);
    },

    /** @param {FileNode} parent @param {string} name @param {number} mode */
    mknod(parent, name, mode) {
      kernel.current.store(ENTRY_BYTES);
      return nodeFor(parent, squallFS.mknod(pathOf(parent, name), mode, 0));
    },

    /** @param {FileNode} parent @param {string} name @param {string} destination */
    symlink(parent, name, destination) {
      kernel.current.store(ENTRY_BYTES);
      squallFS.symlink(destination, pathOf(parent, name));
    },

    /** @param {FileNode} node @param {FileNode} parent @param {string} name */
    rename(node, parent, name) {
      kernel.current.store(-bytesOf(parent, name));
      squallFS.rename(squallFS.getPath(node.target), pathOf(parent, name));
    },

    /** @param {FileNode} parent @param {string} name */
    unlink(parent, name) {
      kernel.current.store(-bytesOf(parent, name));
      squallFS.unlink(pathOf(parent, name));
    },

    /** @param {FileNode} parent @param {string} name */
    rmdir(parent, name) {
      kernel.current.store(-ENTRY_BYTES);
      squallFS.rmdir(pathOf(parent, name));
    },
  };
}

/** A file in memory needs no opening, so these use none of squall's descriptors.
 * @param {PyodideAPI} pyodide @param {Kernel} kernel */
function streamOperations(pyodide, kernel) {
  const module = Reflect.get(pyodide, "_module");

  /** @type {Transfer} */
  const read = ({ node: { target } }, heap, offset, length, position) =>
    target.stream_ops.read({ node: target }, heap, offset, length, position);

  /** @type {Transfer} */
  const write = ({ node: { target } }, heap, offset, length, position) => {
    kernel.current.store(Math.max(0, position + length - target.usedBytes));
    return target.stream_ops.write({ node: target }, heap, offset, length, position);
  };

  return {
    read,
    write,

    /** @param {Stream} stream @param {number} offset @param {number} whence */
    llseek({ node: { target }, position }, offset, whence) {
      return target.stream_ops.llseek({ node: target, position }, offset, whence);
    },

    /** A mapping is a copy. SQLite needs one for its write-ahead log.
     * @param {Stream} stream @param {number} length @param {number} position */
    mmap(stream, length, position) {
      const ptr = module._emscripten_builtin_memalign(MAPPING_ALIGNMENT, length);
      if (!ptr) throw systemError(ERRNO.ENOMEM);

      module.HEAP8.fill(0, ptr, ptr + length);
      read(stream, module.HEAP8, ptr, length, position);
      return { ptr, allocated: true };
    },

    /** @type {(stream: Stream, bytes: Int8Array, position: number, length: number) => number} */
    msync(stream, bytes, position, length) {
      // An error would keep Emscripten from freeing the mapping of a dead process.
      if (kernel.current.status === undefined) write(stream, bytes, 0, length, position);
      return 0;
    },
  };
}
