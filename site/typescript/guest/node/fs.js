// `node:fs`, in its synchronous, callback and promise forms.
//
// squall's hooks replace functions of this module. They count on one function calling another
// exactly where it does in Node.js, or else crash points and the sync log would differ.

import { addUnsupported, BINDING, checkCallback, internals, isUtf8 } from "../internals.js";
import * as files from "./fs-descriptors.js";
import { directoryOperations, exists, fstat } from "./fs-directories.js";

/** @import { Dynamic } from "../types.d.ts" */
/** @typedef {(...args: Dynamic[]) => Dynamic} Operation */
/** @typedef {Record<string, Operation>} Operations */

const UNSUPPORTED = `chmod chown cp fchmod fchown futimes glob link mkdtemp opendir readlink readv
  statfs symlink utimes`;
const UNSUPPORTED_STREAMS = "createReadStream createWriteStream";

const { appendFile, close, constants, copyFile, fsync, ftruncate, open, read } = files;
const { readFile, toOptions, truncate, write, writeFile, writev } = files;

/** @type {Dynamic} */
const fs = { constants, existsSync: exists, promises: { constants }, [BINDING]: files.binding };

/** @type {Operations} */
const OPERATIONS = {
  ...directoryOperations,
  close,
  copyFile,
  fdatasync: fsync,
  fstat,
  fsync,
  ftruncate,
  open,
  read,
  write,
  writev,
  appendFile: (file, data, options) => appendFile(file, data, options, fs),
  readFile: (file, options) => readFile(file, options, fs),
  truncate: (path, length) => truncate(path, length, fs),
  writeFile: (file, data, options) => writeFile(file, data, options, fs),
};

/** Node.js handles UTF-8 text in one native call, which ignores `flush`. @type {Operations} */
const SYNC_VARIANTS = {
  appendFile: (file, data, options) =>
    fs.writeFileSync(file, data, { flag: "a", ...toOptions(options ?? "utf8") }),

  readFile: (file, options) =>
    readFile(file, options, isUtf8(toOptions(options).encoding) ? undefined : fs),

  writeFile(file, data, options) {
    // An object of options has no default encoding.
    const { encoding, flag = "w" } = toOptions(options ?? "utf8");
    const isOneCall = typeof data === "string" && isUtf8(encoding);
    if (isOneCall) files.binding.writeFileUtf8(file, data, files.parseFlags(flag));
    else writeFile(file, data, options, fs);
  },
};

/** @type {Operations} */
const HANDLE_OPERATIONS = {
  appendFile,
  datasync: fsync,
  readFile,
  stat: fstat,
  sync: fsync,
  truncate: ftruncate,
  writeFile,
  read: (fd, buffer, ...args) => ({ bytesRead: read(fd, buffer, ...args), buffer }),
  write: (fd, buffer, ...args) => ({ bytesWritten: write(fd, buffer, ...args), buffer }),
  writev: (fd, buffers, position) => ({ bytesWritten: writev(fd, buffers, position), buffers }),
};

/** @type {Operations} */
const PROMISE_OPERATIONS = {
  ...directoryOperations,
  appendFile: OPERATIONS.appendFile,
  copyFile,
  readFile,
  truncate,
  writeFile: OPERATIONS.writeFile,
  open: (path, flags) => new FileHandle(open(path, flags)),
};

class FileHandle {
  /** @param {number} fd */
  constructor(fd) {
    this.fd = fd;
    for (const [name, operation] of Object.entries(HANDLE_OPERATIONS)) {
      Reflect.set(this, name, withPromise(operation).bind(undefined, this));
    }
  }

  async close() {
    const { fd } = this;
    this.fd = -1;
    if (fd >= 0) await withPromise(close)(fd);
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }
}

/** @param {Operation} operation @returns {Operation} */
function withCallback(operation) {
  return (...args) => {
    const callback = operation === close && args.length === 1 ? () => {} : args.pop();
    checkCallback(callback);

    // When the operation runs, the stack no longer has the program's line.
    const origin = new Error();
    internals.queueFileOperation(() => {
      let result;
      try {
        result = operation(...args);
      } catch (error) {
        Object(error).stack = origin.stack?.replace("Error", () => String(error));
        return callback(error);
      }

      if (operation === read || operation === write) callback(null, result, args[1]);
      else callback(null, result);
    });
  };
}

/** @param {Operation} operation @returns {Operation} */
function withPromise(operation) {
  return (file, ...args) =>
    new Promise((resolve, reject) => {
      /** @type {Operation} */
      const settle = (error, result) => (error ? reject(error) : resolve(result));
      withCallback(operation)(file instanceof FileHandle ? file.fd : file, ...args, settle);
    });
}

for (const [name, operation] of Object.entries(OPERATIONS)) {
  fs[name] = withCallback(operation);
  fs[`${name}Sync`] = SYNC_VARIANTS[name] ?? operation;
}
for (const [name, operation] of Object.entries(PROMISE_OPERATIONS)) {
  fs.promises[name] = withPromise(operation);
}

addUnsupported(fs, "fs.", `${UNSUPPORTED} ${UNSUPPORTED_STREAMS} exists watch watchFile`);
addUnsupported(fs, "fs.", UNSUPPORTED.replace(/\w+/g, "$&Sync"));
addUnsupported(fs.promises, "fs.promises.", `${UNSUPPORTED} watch`);
addUnsupported(FileHandle.prototype, "FileHandle.", `${UNSUPPORTED_STREAMS} chmod readLines readv`);

export default fs;
