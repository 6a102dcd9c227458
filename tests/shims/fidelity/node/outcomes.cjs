// Performs one call, and describes everything that it has done.
"use strict";

const fs = require("node:fs");
const stream = require("node:stream");
const { setTimeout: sleep } = require("node:timers/promises");

const { CALLBACK, FD } = require("./calls.cjs");

const DEPTH_MAX = 4;
const SETTLING_MS = 10;
const CALLBACK_TIMEOUT_MS = 2_000;
/** The fields that depend on the machine or on the time. */
const UNSTABLE_FIELD = /^(dev|ino|blocks|blksize|fd|nlink|\w*time(Ms|Ns|Instant)?)$/;
const OPAQUE_CLASS = /^(Timeout|Immediate|Socket|AbortSignal|Instance|Module|WeakRef|Temporal.*)$/;
const ERROR_FIELDS = ["errno", "syscall", "path", "dest", "message"];

/** Whether the current call creates a name with a random part. */
let isTemporary = false;

/** Hides the test's directory, the numbers of descriptors, and the random part of a name. */
function clean(text) {
  const stable = text
    .replaceAll(process.cwd(), "")
    .replaceAll("/squall-data/scratch", "")
    .replace(/type number \([12]\d\)/, "a descriptor");
  if (!isTemporary) return stable;
  if (/^([\da-f]{2}){6,}$/.test(stable)) return `${stable.slice(0, -12)} and six more bytes`;
  return stable.replace(/^(|text|temporary-|.*\/a)\w{6}('?)$/, "$1XXXXXX$2");
}

async function describe(value, varies, depth = 0) {
  if (typeof value === "function") return "function";
  if (Object(value) !== value)
    return varies ? typeof value : `${typeof value} ${clean(String(value))}`;

  const kind = value[Symbol.toStringTag]?.startsWith("Temporal")
    ? value[Symbol.toStringTag]
    : value.constructor?.name;
  if (value instanceof Error || value instanceof DOMException) {
    const details = ERROR_FIELDS.filter((field) => value[field] !== undefined);
    return [value.name, value.code, ...details.map((field) => clean(String(value[field])))].join(
      " ",
    );
  }
  if (kind === "Timeout") return `Timeout ${value._idleTimeout} ${value._repeat} ${value.hasRef()}`;
  if (OPAQUE_CLASS.test(kind) || depth > DEPTH_MAX) return kind;
  if (ArrayBuffer.isView(value)) {
    return `${kind} ${value.length} ${varies ? "" : clean(Buffer.from(value).toString("latin1"))}`;
  }
  if (value instanceof stream.Writable) {
    await stream.promises.finished(value.end("text"));
    return kind;
  }
  if (value[Symbol.asyncIterator]) return describeItems(value, varies, depth);

  const fields = {};
  for (const name of Object.keys(value).filter((name) => !name.startsWith("_"))) {
    fields[name] = await describe(value[name], varies || UNSTABLE_FIELD.test(name), depth + 1);
  }
  if (value instanceof fs.Dirent) fields.isFile = value.isFile();
  await release(value);

  // Directories have no order.
  return Array.isArray(value) ? Object.values(fields).sort() : JSON.stringify({ kind, fields });
}

async function describeItems(iterable, varies, depth) {
  const items = [];
  for await (const item of iterable) {
    items.push(String(await describe(item, varies, depth + 1)));
    if (typeof item !== "object" && items.length === 2) break;
    if (items.length === 10) break;
  }
  return items.sort();
}

/** Closes a file that a call has opened. */
async function release(value) {
  if (value.constructor?.name === "FileHandle") await value.close();
  else if (typeof value.fd === "number") fs.closeSync(value.fd);
}

function listFiles(directory = ".") {
  return fs.readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = `${directory}/${entry.name}`;
    const { mode } = fs.lstatSync(path);
    const name = `${directory}/${clean(entry.name)} ${mode.toString(8)}`;
    if (entry.isDirectory()) return [name, ...listFiles(path).map((it) => it.replace(path, name))];
    if (entry.isSymbolicLink()) return `${name} ${clean(fs.readlinkSync(path))}`;
    return `${name} ${mode & 0o400 ? fs.readFileSync(path, "latin1") : ""}`;
  });
}

let pristine;

/** Returns the files that differ from the initial ones, and restores those. */
function takeChanges() {
  const files = listFiles().sort();
  if (String(files) === String(pristine)) return [];

  for (const name of fs.readdirSync(".")) fs.rmSync(name, { recursive: true });
  fs.mkdirSync("dir/empty", { recursive: true });
  fs.writeFileSync("dir/inner.txt", "inner");
  fs.writeFileSync("file", "contents");
  fs.symlinkSync("file", "link");
  pristine ??= listFiles().sort();
  return files;
}

/** Returns how a call has ended, with its result. */
async function invoke(call, owner, args) {
  const called = Promise.withResolvers();
  const catchLate = (error) => called.resolve(["uncaught", error]);
  process.on("uncaughtException", catchLate);
  const waits = args.includes(CALLBACK);
  const actual = args.map((it) => (it === CALLBACK ? (...results) => called.resolve(results) : it));

  let result;
  try {
    result = call.constructs ? new owner[call.name](...actual) : owner[call.name](...actual);
  } catch (error) {
    process.off("uncaughtException", catchLate);
    return ["threw", await describe(error)];
  }

  // `open` returns a descriptor, whose number depends on the files that the runtime has open.
  const varies = call.varies || /^open(Sync)?$/.test(call.name);
  try {
    const ending = result instanceof Promise ? "resolved" : "returned";
    // A promise never settles if its function has thrown an uncaught exception.
    if (ending === "resolved" && !waits) result = Promise.race([result, called.promise]);
    const outcome = [ending, await describe(await result, varies)];
    // Another function among the arguments may have been taken for the callback.
    if (waits && args.indexOf(CALLBACK) === args.findIndex(isCallable)) {
      const timer = setTimeout(called.resolve, CALLBACK_TIMEOUT_MS, ["never called"]);
      const results = await called.promise;
      timer.close();
      for (const each of results) outcome.push(await describe(each, varies));
      if (call.name === "open" && !results[0]) fs.closeSync(results[1]);
    } else if (call.args().includes(CALLBACK)) {
      // A function that has accepted a wrong callback goes on without one.
      do await sleep(SETTLING_MS);
      while (hasRealRequests());
      called.resolve([]);
      for (const each of await called.promise) outcome.push(await describe(each, varies));
    }
    if (call.name === "openSync") fs.closeSync(result);
    return outcome;
  } catch (error) {
    return ["rejected", await describe(error)];
  } finally {
    process.off("uncaughtException", catchLate);
    if (call.name === "setInterval" && result?.close) result.close();
  }
}

/** On the servers' shim, a request completes before any later timer, but stays in this list. */
const hasRealRequests = () =>
  !(Symbol.for("squall.service") in globalThis) &&
  process.getActiveResourcesInfo().some((name) => name.startsWith("FSReq"));

const isCallable = (argument) => argument === CALLBACK || typeof argument === "function";

/** Returns a text that is equal for two calls if a program cannot tell their effects apart. */
async function perform(call, args) {
  isTemporary = /^mk[ds]temp/.test(call.name);
  const fd = args.includes(FD) ? fs.openSync("file", "r+") : undefined;
  const owner = call.owner ?? (await call.create());

  const outcome = await invoke(
    call,
    owner,
    args.map((it) => (it === FD ? fd : it)),
  );

  const isClosed = /^close/.test(call.name) && outcome[0] === "returned" && args[0] === FD;
  if (fd !== undefined && !isClosed) fs.closeSync(fd);
  if (call.create) await release(owner);
  if (call.hasFiles) outcome.push(takeChanges());
  return JSON.stringify(outcome);
}

module.exports = { perform, takeChanges };
