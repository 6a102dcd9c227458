// In later releases of Node.js 26, `readFile` and `writeFile` open, use and close a file in one
// native job, which runs in the thread pool. This file restores the separate operations of 26.1.
"use strict";

const fs = require("node:fs");

const { binding, wrap } = require("./bindings.cjs");
const { reportEscape } = require("./channel.cjs");

/** @typedef {(error: unknown, ...results: unknown[]) => void} Callback */

const { close, open, readFile, writeFile } = fs;
const native = binding("fs");

/** @param {fs.PathLike} path @param {{flag?: fs.OpenMode, mode?: fs.Mode}} options
 * @param {(fd: number, callback: Callback) => void} use @param {Callback} callback */
function withDescriptor(path, { flag, mode }, use, callback) {
  open(path, flag, mode, (openError, fd) => {
    if (openError) return callback(openError);
    use(fd, (error, ...results) => {
      close(fd, (closeError) => callback(error ?? closeError, ...results));
    });
  });
}

/** Gives a function a descriptor instead of a path. `fs` has already copied its job's class.
 * @param {string} name @param {string} defaultFlag @param {number} optionsIndex */
function avoidJob(name, defaultFlag, optionsIndex) {
  wrap(fs, name, (original) => (...args) => {
    const [path, ...rest] = args;
    const callback = rest.pop();
    const options = typeof args[optionsIndex] === "object" ? args[optionsIndex] : undefined;
    if (typeof path === "number" || typeof callback !== "function" || options?.signal?.aborted) {
      return original(...args);
    }

    const settings = { flag: options?.flag || defaultFlag, mode: options?.mode };
    return withDescriptor(path, settings, (fd, done) => original(fd, ...rest, done), callback);
  });
}

/** The base of the jobs that `fs/promises` creates. */
class Job {
  /** @type {Callback} */
  ondone = () => {};

  /** @param {any[]} args */
  constructor(...args) {
    this.args = args;
  }
}

class ReadFileJob extends Job {
  run() {
    const [path, flag] = this.args;
    // The descriptor -1 means that the whole file has been read.
    withDescriptor(path, { flag }, readFile, (error, bytes) => this.ondone(error, bytes, -1));
  }
}

class WriteFileJob extends Job {
  run() {
    const [path, flag, mode, data] = this.args;
    withDescriptor(path, { flag, mode }, (fd, done) => writeFile(fd, data, done), this.ondone);
  }
}

function install() {
  // A job that ran would change files without a report, and complete at any time.
  const jobs = Object.keys(native).filter((name) => name.endsWith("Job"));
  for (const name of jobs) {
    wrap(native[name].prototype, "run", () => () => reportEscape(`runs Node.js's ${name}`));
  }

  if (!native.WriteFileJob) return;
  Object.assign(native, { ReadFileJob, WriteFileJob });
  avoidJob("readFile", "r", 1);
  avoidJob("writeFile", "w", 2);
}

module.exports = { install };
