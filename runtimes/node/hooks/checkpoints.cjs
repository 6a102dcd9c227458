// Copies the data directory before each file operation, whenever squall asks for that.
// `checkpoints.rs` describes the protocol, and the marks that order the copies among the messages.
"use strict";

const fs = require("node:fs");

const { hook } = require("./hook.cjs");

// In one step.
const COPIES_MAX = 32;
const OPERATIONS = [
  ...["open", "write", "writev", "writeFile", "appendFile", "truncate", "ftruncate"],
  ...["rename", "link", "unlink", "rm", "copyFile", "mkdir", "rmdir"],
];
const HANDLE_OPERATIONS = ["write", "writev", "writeFile", "appendFile", "truncate"];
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
      return writeSync(1, MARK);
    } catch (error) {
      if (/** @type {NodeJS.ErrnoException} */ (error).code !== "EAGAIN") return;
    }
  }
}

/** Returns whether squall wants copies in this step. @param {boolean} isAsynchronous */
function checkpoint(isAsynchronous, copiesMax = COPIES_MAX) {
  writePendingMark();
  const data = String(process.env.SQUALL_DATA);
  const copies = `${data}.checkpoints`;
  if (!existsSync(copies)) return false;

  const count = readdirSync(copies).length;
  if (count >= copiesMax) return true;
  try {
    copyTree(data, `${copies}/partial`);
    renameSync(`${copies}/partial`, `${copies}/${count}`);
    if (!hasMarks) return true;
    syncs?.recordCheckpoint(data);
  } catch {
    // squall ignores the incomplete copy, and the later ones.
    return true;
  }

  // A message that the caller sends without awaiting the operation can overtake it.
  unmarked = `${copies}/${count}`;
  if (isAsynchronous) Promise.resolve().then(writePendingMark);
  else writePendingMark();
  return true;
}

/** @param {any} owner @param {string} name */
function watch(owner, name) {
  const isAsynchronous = !name.endsWith("Sync");
  hook(owner, name, (real, ...args) => {
    const [file, , options] = args;
    const isWatched = file !== 1 && file !== 2 && checkpoint(isAsynchronous);
    if (isWatched && name === "writeFileSync" && typeof file === "string" && !options?.flag) {
      // Node.js truncates and writes in one native call.
      writeFileSync(file, "", options);
      checkpoint(false);
    }
    return real(...args);
  });
}

/** Adds syncs and the operations of file handles. Only a power loss can interrupt a sync. */
function watchHandlesAndSyncs() {
  for (const name of syncs ? ["fsync", "fdatasync"] : []) {
    watch(fs, name);
    watch(fs, `${name}Sync`);
  }

  hook(fs.promises, "open", async (real, ...args) => {
    const handle = await real(...args);
    for (const name of [...HANDLE_OPERATIONS, ...(syncs ? ["sync", "datasync"] : [])]) {
      watch(handle, name);
    }
    return handle;
  });
}

function install() {
  for (const name of OPERATIONS) {
    watch(fs, name);
    watch(fs, `${name}Sync`);
    watch(fs.promises, name);
  }
  if (hasMarks) watchHandlesAndSyncs();
}

module.exports = { COPIES_MAX, checkpoint, install };
