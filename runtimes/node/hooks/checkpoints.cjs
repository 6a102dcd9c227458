// Copies the data directory before each file operation, whenever squall asks for that.
// `checkpoints.rs` describes the protocol, and the marks that order the copies among the messages.
"use strict";

const fs = require("node:fs");

const { binding, hook } = require("../patches.cjs");

// In one step.
const COPIES_MAX = 32;
const OPERATIONS = [
  ...["open", "write", "writev", "writeFile", "appendFile", "truncate", "ftruncate"],
  ...["rename", "link", "symlink", "unlink", "rm", "copyFile", "cp", "mkdir", "rmdir"],
  ...["mkdtemp", "mkdtempDisposable", "mkstemp"],
];
const HANDLE_OPERATIONS = ["write", "writev", "writeFile", "appendFile", "truncate"];
const STDOUT = 1;
const STDERR = 2;
const MARK = '{"src":"","dest":"timer","body":{"type":"checkpoint"}}\n';

const { copyFileSync, existsSync, mkdirSync, readdirSync, renameSync, writeFileSync } = fs;
const { writeSync } = fs;
const hasMarks = Boolean(process.env.SQUALL_CHECKPOINT_MARKS);
const syncs = Reflect.get(process, Symbol.for("squall.syncs"));
/** The copy whose mark has not been written yet. @type {string | null} */
let unmarked = null;

/** @param {string} source @param {string} target */
function copyTree(source, target) {
  mkdirSync(target);
  for (const entry of readdirSync(source, { withFileTypes: true })) {
    const copy = entry.isDirectory() ? copyTree : copyFileSync;
    copy(`${source}/${entry.name}`, `${target}/${entry.name}`);
  }
}

function writePendingMark() {
  // A program that blocks in a read has ended its step before it gets here.
  const isDue = unmarked !== null && existsSync(unmarked);
  unmarked = null;
  if (!isDue) return;

  // A shim or a launcher holds the program's output, and a mark must not overtake it.
  const shim = Reflect.get(globalThis, Symbol.for("squall.shim"));
  if (shim) return shim.send(MARK);
  Reflect.get(process, Symbol.for("squall.flush"))?.();
  for (;;) {
    try {
      return writeSync(STDOUT, MARK);
    } catch (error) {
      if (/** @type {NodeJS.ErrnoException} */ (error).code !== "EAGAIN") return;
    }
  }
}

/** Returns whether squall wants copies in this step. */
const isWanted = () => existsSync(`${process.env.SQUALL_DATA}.checkpoints`);

/** @param {boolean} isAsynchronous */
function checkpoint(isAsynchronous, copiesMax = COPIES_MAX) {
  writePendingMark();
  const data = String(process.env.SQUALL_DATA);
  const copies = `${data}.checkpoints`;
  if (!isWanted()) return;

  const count = readdirSync(copies).length;
  if (count >= copiesMax) return;
  try {
    copyTree(data, `${copies}/partial`);
    renameSync(`${copies}/partial`, `${copies}/${count}`);
    if (!hasMarks) return;
    syncs?.recordCheckpoint(data);
  } catch {
    // squall ignores the incomplete copy, and the later ones.
    return;
  }

  // A message that the caller sends without awaiting the operation can overtake it.
  unmarked = `${copies}/${count}`;
  if (isAsynchronous) Promise.resolve().then(writePendingMark);
  else writePendingMark();
}

/** @param {any} owner @param {string} name */
function watch(owner, name) {
  const isAsynchronous = !name.endsWith("Sync");
  hook(owner, name, (real, ...args) => {
    if (args[0] !== STDOUT && args[0] !== STDERR) checkpoint(isAsynchronous);
    return real(...args);
  });
}

/** Node.js truncates a file and writes a string to it in one native call. */
function splitTextWrites() {
  hook(binding("fs"), "writeFileUtf8", (real, file, text, flag, mode) => {
    if (typeof file === "number" || !isWanted()) return real(file, text, flag, mode);
    return writeFileSync(file, Buffer.from(text), { flag, mode });
  });
}

/** Adds syncs and the operations of file handles. Only a power loss can interrupt a sync. */
function watchHandlesAndSyncs() {
  syncs?.onSync(checkpoint);

  /** @param {unknown} handle */
  const watchHandle = (handle) => {
    for (const name of HANDLE_OPERATIONS) watch(handle, name);
    return handle;
  };
  hook(fs.promises, "open", async (real, ...args) => watchHandle(await real(...args)));
  hook(fs.promises, "mkstemp", async (real, ...args) => {
    const file = await real(...args);
    watchHandle(file.handle);
    return file;
  });
}

function install() {
  for (const name of OPERATIONS) {
    watch(fs, name);
    watch(fs, `${name}Sync`);
    watch(fs.promises, name);
  }
  splitTextWrites();
  if (hasMarks) watchHandlesAndSyncs();
}

module.exports = { COPIES_MAX, checkpoint, install };
