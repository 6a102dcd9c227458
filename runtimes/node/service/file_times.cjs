// Replaces the timestamps of files, which come from the real clock.
//
// A file that this process has changed has the virtual time of that change. The project's files
// all have one earlier time. The times of data from an earlier process are unknown.
"use strict";

const { Stats, fstatSync, lstatSync, statSync } = require("node:fs");
const { dirname } = require("node:path");

const { binding, hook } = require("../patches.cjs");
const { clock } = require("../shim/scheduler.cjs");
const { reportEscape } = require("./channel.cjs");
const { listInodes } = require("./data_directory.cjs");

// Positions in the native result of `stat`. Each of four times has seconds and nanoseconds.
const INODE_INDEX = 7;
const TIME_INDEXES = [10, 12, 14, 16];

const native = binding("fs");
/** The time of each file's last change in µs, by inode. @type {Map<number, number>} */
const changes = new Map();
let bootTime = 0;
/** The inodes of the data from before the server's start. @type {Set<number>} */
let inherited = new Set();

function begin() {
  changes.clear();
  bootTime = clock.wallOffset;
  inherited = new Set(listInodes());
}

/** Records that a file has changed. @param {number | bigint} inode */
function touch(inode, time = clock.now + clock.wallOffset) {
  changes.set(Number(inode), Math.floor(time));
}

/** Records that a name has been created or removed. @param {string} path */
function touchPath(path) {
  for (const changed of [path, dirname(path)]) {
    const status = lstatSync(changed, { throwIfNoEntry: false });
    if (status) touch(status.ino);
  }
}

/** @param {any} fields a `Float64Array` or a `BigInt64Array` */
function replaceTimes(fields) {
  const time = changes.get(Number(fields[INODE_INDEX])) ?? bootTime;
  const convert = typeof fields[0] === "bigint" ? BigInt : Number;
  for (const index of TIME_INDEXES) {
    fields[index] = convert(Math.floor(time / 1e6));
    fields[index + 1] = convert((time % 1e6) * 1000);
  }
}

/** Escapes when the program reads an unknown time. Most callers of `stat` need only the size. */
function guardUnknownTimes() {
  const guard = {
    get: () => reportEscape("reads the timestamp of a file from before its start"),
    set() {},
    configurable: true,
  };

  // The constructors of `Stats` and `BigIntStats` read no time after they assign this field.
  const lastField = "birthtime" in Stats.prototype ? "birthtimeMs" : "birthtime";
  Object.defineProperty(Object.getPrototypeOf(Stats.prototype), lastField, {
    set(value) {
      const attributes = { writable: true, enumerable: true, configurable: true };
      Object.defineProperty(this, lastField, { value, ...attributes });

      const inode = Number(this.ino);
      if (!inherited.has(inode) || changes.has(inode)) return;
      for (const name of ["atime", "mtime", "ctime", "birthtime"]) {
        for (const unit of ["", "Ms", "Ns"]) Object.defineProperty(this, name + unit, guard);
      }
    },
  });
}

function install() {
  guardUnknownTimes();
  for (const name of ["stat", "lstat", "fstat"]) {
    hook(native, name, (stat, ...args) => {
      const fields = stat(...args);
      if (fields) replaceTimes(fields);
      return fields;
    });
  }

  /** @type {Record<string, Function>} */
  const setters = { utimes: statSync, lutimes: lstatSync, futimes: fstatSync };
  for (const [name, stat] of Object.entries(setters)) {
    hook(native, name, (setTimes, ...args) => {
      setTimes(...args);
      if (args.at(-1)?.errno === undefined) touch(stat(args[0]).ino, args[2] * 1e6);
    });
  }
}

module.exports = { begin, install, touch, touchPath };
