// Splits the native jobs of `readFile` and `writeFile` into separate calls.
//
// In later releases of Node.js 26, such a job opens, uses and closes a file in the thread pool,
// where neither the hooks nor the servers' shim would see it.
"use strict";

const fs = require("node:fs");

const { binding, hook } = require("../patches.cjs");

/** @typedef {(error: unknown, ...results: unknown[]) => void} Callback */
/** @typedef {{ondone: Callback}} Job */
/** @typedef {{flag?: fs.OpenMode, mode?: fs.Mode, encoding?: BufferEncoding}} Options */

/** Tells the callback of a job that the whole file has been read. */
const NO_DESCRIPTOR = -1;

const native = binding("fs");
const { fstatSync, readFile, readSync, writeFile } = fs;

/** @param {Job} job @param {fs.PathLike} path @param {Options} options
 * @param {(fd: number, callback: Callback) => void} use */
function runWithDescriptor(job, path, { flag, mode }, use) {
  fs.open(path, flag, mode, (openError, fd) => {
    if (openError) return job.ondone(openError);
    use(fd, (error, ...results) => {
      fs.close(fd, (closeError) => job.ondone(error ?? closeError, ...results));
    });
  });
}

/** @param {Job} job @param {fs.PathLike} path @param {Options} options */
function runRead(job, path, options) {
  runWithDescriptor(job, path, { flag: options.flag }, (fd, done) => {
    // With a descriptor, `readFile` ignores the error for a directory.
    try {
      if (fstatSync(fd).isDirectory()) readSync(fd, Buffer.alloc(1));
    } catch (error) {
      return done(error);
    }
    readFile(fd, (error, bytes) => done(error, bytes, NO_DESCRIPTOR));
  });
}

/** @param {Job} job @param {fs.PathLike} path @param {any} data @param {Options} options */
function runWrite(job, path, data, { flag, mode, encoding }) {
  runWithDescriptor(job, path, { flag: flag || "w", mode }, (fd, done) => {
    writeFile(fd, data, { encoding }, done);
  });
}

/** @param {unknown} options @returns {Options} */
const toOptions = (options) =>
  typeof options === "string" ? { encoding: /** @type {any} */ (options) } : { ...Object(options) };

/** Diverts the job of a function with a callback, which keeps its own reference to the job's class.
 * The function still checks its arguments, and converts the result.
 * @param {string} name @param {any} jobClass @param {(job: Job, ...args: any[]) => void} run */
function divertCallback(name, jobClass, run) {
  /** The arguments of the call that is in progress. @type {unknown[] | undefined} */
  let current;
  hook(fs, name, (real, ...args) => {
    current = args;
    try {
      return real(...args);
    } finally {
      current = undefined;
    }
  });
  hook(jobClass.prototype, "run", function (real) {
    return current ? run(this, ...current) : real();
  });
}

/** Replaces the class that `fs/promises` looks up for each call.
 * @param {string} name @param {(job: Job, ...args: any[]) => void} run */
function divertPromise(name, run) {
  native[name] = class {
    /** @type {Callback} */
    ondone = () => {};

    /** @param {unknown[]} args */
    constructor(...args) {
      this.run = () => run(this, ...args);
    }
  };
}

function splitReads() {
  if (!native.ReadFileJob) return;
  divertCallback("readFile", native.ReadFileJob, (job, path, options) => {
    runRead(job, path, toOptions(options));
  });
  divertPromise("ReadFileJob", (job, path, flag) => runRead(job, path, { flag }));
}

function splitWrites() {
  if (!native.WriteFileJob) return;
  divertCallback("writeFile", native.WriteFileJob, (job, path, data, options) => {
    runWrite(job, path, data, toOptions(options));
  });
  divertPromise("WriteFileJob", (job, path, flag, mode, data) => {
    runWrite(job, path, data, { flag, mode });
  });
}

module.exports = { splitReads, splitWrites };
