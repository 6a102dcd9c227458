// Ordinary calls of the functions that the shims and the hooks replace, or whose bindings they do.
"use strict";

const buffer = require("node:buffer");
const crypto = require("node:crypto");
const dns = require("node:dns");
const fs = require("node:fs");
const net = require("node:net");
const os = require("node:os");
const perfHooks = require("node:perf_hooks");
const timers = require("node:timers");
const promises = require("node:timers/promises");
const util = require("node:util");

/** These arguments stand for a descriptor of `file`, and for a callback that the test awaits. */
const FD = Symbol("descriptor");
const CALLBACK = Symbol("callback");

const bytes = () => Buffer.from("abcdef");
const signal = () => new AbortController().signal;
const [uid, gid] = [process.getuid(), process.getgid()];
const writeOptions = () => ({ encoding: "utf8", mode: 0o600, flag: "a", flush: true });

/** The functions of `fs`, by their names with a callback. `file`, `link` and `dir` exist. */
const FILE_CALLS = {
  access: () => [["file", 4], ["missing"]],
  appendFile: () => [
    ["file", "more", writeOptions()],
    [FD, bytes()],
  ],
  chmod: () => [["file", 0o600]],
  chown: () => [["file", uid, gid]],
  close: () => [[FD]],
  copyFile: () => [
    ["file", "new", 1],
    ["file", "link", 1],
  ],
  cp: () => [
    ["dir", "new", { recursive: true, force: false }],
    ["file", "new"],
    ["dir", "new"],
  ],
  exists: () => [["file"]],
  fchmod: () => [[FD, 0o600]],
  fchown: () => [[FD, uid, gid]],
  fdatasync: () => [[FD]],
  fstat: () => [[FD, { bigint: true }], [FD]],
  fsync: () => [[FD]],
  ftruncate: () => [[FD, 2]],
  futimes: () => [[FD, 5, 6]],
  glob: () => [["dir/**/*.txt", { withFileTypes: true }], ["f*"]],
  lchown: () => [["link", uid, gid]],
  link: () => [
    ["file", "new"],
    ["file", "link"],
  ],
  lstat: () => [["link", { bigint: false, throwIfNoEntry: false }], ["missing"]],
  lutimes: () => [["link", 5, 6]],
  mkdir: () => [
    ["a/b/c", { recursive: true, mode: 0o700 }],
    ["dir"],
    ["file/a", { recursive: true }],
  ],
  mkdtemp: () => [["temporary-", { encoding: "buffer" }], ["temporary-", "hex"], ["missing/a"]],
  mkdtempDisposable: () => [["temporary-"]],
  mkstemp: () => [["temporary-", { encoding: "utf8" }], [Buffer.from("temporary-")], ["file/a"]],
  open: () => [
    ["new", "wx", 0o600],
    ["file", "wx"],
    ["dir", "w"],
    ["file", "rs+"],
  ],
  opendir: () => [["dir", { encoding: "utf8", bufferSize: 1, recursive: true }], ["file"]],
  read: () => [
    [FD, bytes(), 1, 3, 2],
    [FD, bytes(), { offset: 1, length: 2, position: 1 }],
  ],
  readFile: () => [["file", { encoding: "hex", flag: "r", signal: signal() }], [FD], ["dir"]],
  readdir: () => [
    ["dir", { encoding: "utf8", withFileTypes: true, recursive: false }],
    ["dir", { withFileTypes: true, recursive: true }],
    ["dir", "buffer"],
    ["file"],
  ],
  readlink: () => [["link", "buffer"], ["file"]],
  readv: () => [[FD, [Buffer.alloc(2), Buffer.alloc(2)], 1]],
  realpath: () => [["link", "utf8"], ["missing"]],
  rename: () => [
    ["file", "new"],
    ["file", "dir"],
    ["missing", "new"],
  ],
  rm: () => [["dir", { recursive: true, force: true }], ["dir"], ["link"], ["missing"]],
  rmdir: () => [["dir/empty"], ["dir"]],
  stat: () => [["file", { bigint: true, throwIfNoEntry: false }], ["missing"], ["link"]],
  statfs: () => [["dir", { bigint: true }]],
  symlink: () => [
    ["file", "new", "file"],
    ["file", "link"],
  ],
  truncate: () => [["file", 2], ["missing"]],
  unlink: () => [["file"], ["dir"]],
  utimes: () => [
    ["file", 5, 6],
    ["missing", 5, 6],
  ],
  write: () => [
    [FD, bytes(), 1, 3, 2],
    [FD, "6162", 1, "hex"],
    [FD, bytes(), { offset: 2 }],
  ],
  writeFile: () => [
    ["new", "text", writeOptions()],
    ["file", "6162", "hex"],
    ["file", bytes(), { flag: "wx", signal: signal() }],
    [FD, "text"],
    ["missing/new", "text"],
  ],
  writev: () => [[FD, [bytes(), bytes()], 1]],
};
/** The results of these differ between runs, so only their shapes are compared. */
const VARYING_FILE_CALLS = ["statfs"];

const HANDLE_CALLS = {
  appendFile: () => ["more", writeOptions()],
  datasync: () => [],
  read: () => [bytes(), 1, 3, 2],
  readFile: () => ["utf8"],
  stat: () => [{ bigint: true }],
  sync: () => [],
  truncate: () => [2],
  write: () => [bytes(), 1, 3, 2],
  writeFile: () => ["text", writeOptions()],
  writev: () => [[bytes()], 1],
};

/** A call has a `label`, the `owner` or a function that creates it, a `name`, and `args`. With
 * `varies`, only the shape of the result counts. `fixed` lists the arguments that stay ordinary. */
function listFileCalls() {
  const calls = [];
  for (const [name, list] of Object.entries(FILE_CALLS)) {
    const common = { hasFiles: true, varies: VARYING_FILE_CALLS.includes(name) };
    for (const index of list().keys()) {
      const args = () => list()[index];
      const withCallback = () => [...args(), CALLBACK];
      calls.push({ ...common, label: `fs#${index}`, owner: fs, name: `${name}Sync`, args });
      calls.push({ ...common, label: `fs#${index}`, owner: fs, name, args: withCallback });
      calls.push({ ...common, label: `fs.promises#${index}`, owner: fs.promises, name, args });
    }
  }
  for (const [name, args] of Object.entries(HANDLE_CALLS)) {
    const create = () => fs.promises.open("file", "r+");
    calls.push({ hasFiles: true, label: "FileHandle", create, name, args });
  }
  for (const [name, args] of [
    ["createReadStream", () => ["file", { start: 1 }]],
    ["createWriteStream", () => ["new", { flags: "a", flush: true }]],
  ]) {
    calls.push({ hasFiles: true, label: "fs", owner: fs, name, args });
  }
  return calls.filter(({ owner, name }) => !owner || owner[name]);
}

/** Returns the calls of several functions of one object. An arrow function creates that object. */
function on(label, owner, table, settings = {}) {
  const isFactory = typeof owner === "function" && String(owner).startsWith("() =>");
  const source = isFactory ? { create: owner } : { owner };
  return Object.entries(table)
    .filter(([name]) => source.create || owner[name])
    .map(([name, args]) => ({ label, ...source, name, args, ...settings }));
}

const none = () => [];
const each = (names) => Object.fromEntries(names.split(" ").map((name) => [name, none]));
const varies = { varies: true };
const timeout = () => setTimeout(() => {}, 1);

function listTimerCalls() {
  const options = () => ({ ref: true, signal: signal() });
  const functions = {
    setTimeout: () => [CALLBACK, 2, "argument"],
    setInterval: () => [CALLBACK, 2, "argument"],
    setImmediate: () => [CALLBACK, "argument"],
    clearTimeout: () => [timeout()],
    clearInterval: () => [+timeout()],
    clearImmediate: () => [setImmediate(() => {})],
  };
  return [
    ...on("global", globalThis, functions),
    ...on("timers", timers, functions),
    ...on("Timeout", timeout, each("close hasRef ref refresh unref")),
    ...on("timers/promises", promises, {
      setTimeout: () => [2, "value", options()],
      setInterval: () => [2, "value", options()],
      setImmediate: () => ["value", options()],
    }),
    ...on(
      "aborted",
      promises,
      {
        setTimeout: () => [70, "value", { signal: AbortSignal.timeout(0) }],
        setImmediate: () => ["value", { signal: AbortSignal.abort("reason") }],
      },
      { fixed: [0, 1, 2] },
    ),
    ...on("scheduler", promises.scheduler, { wait: () => [2, options()], yield: none }),
    ...on("AbortSignal", AbortSignal, { timeout: () => [2] }),
    ...on(
      "Atomics",
      Atomics,
      {
        wait: () => [new Int32Array(new SharedArrayBuffer(8)), 0, 1, 2],
      },
      { fixed: [2] },
    ),
    ...on("util", util, {
      debounce: () => [() => {}, 2, { leading: true }],
      throttle: () => [() => {}, 1, 2, { strict: true }],
    }),
    ...on("Socket", () => new net.Socket(), { setTimeout: () => [2, () => {}] }),
  ];
}

function listClockCalls() {
  const zone = () => ["Asia/Tokyo"];
  const marked = () => {
    performance.mark("first", { startTime: 1 });
    return performance;
  };
  return [
    ...on("Date", Date, each("now")),
    ...on("global", globalThis, { Date: none, Event: none, File: none }),
    ...on(
      "new",
      globalThis,
      {
        Date: () => [2020, 1],
        Event: () => ["type", { bubbles: true }],
        CustomEvent: () => ["type", { detail: 1 }],
        File: () => [["text"], "name", { type: "text/plain" }],
        WeakRef: () => [{}],
      },
      { constructs: true },
    ),
    ...on(
      "new buffer",
      buffer,
      { File: () => [[], "name", { lastModified: 5 }] },
      { constructs: true },
    ),
    ...on("Temporal.Now", globalThis.Temporal?.Now ?? {}, {
      instant: none,
      plainDateISO: zone,
      plainDateTimeISO: zone,
      plainTimeISO: zone,
      zonedDateTimeISO: zone,
    }),
    ...on("DateTimeFormat", () => new Intl.DateTimeFormat("en", { timeZone: "UTC" }), {
      format: () => [0],
      formatToParts: () => [0],
    }),
    ...on("process", process, { hrtime: () => [[1, 2]], uptime: none }),
    ...on("process.hrtime", process.hrtime, each("bigint")),
    ...on("performance", performance, {
      now: none,
      eventLoopUtilization: none,
      mark: () => ["name", { detail: 1, startTime: 2 }],
    }),
    ...on("marked", marked, { measure: () => ["name", "first", "first"] }),
    ...on("options", marked, { measure: () => ["name", { start: "first", detail: 1 }] }),
  ].map((call) => ({ ...call, ...varies }));
}

function listRandomCalls() {
  const size = () => [4];
  return [
    ...on("Math", Math, each("random")),
    ...on("crypto", crypto, {
      getRandomValues: () => [new Uint16Array(2)],
      pseudoRandomBytes: size,
      randomBytes: size,
      randomFillSync: () => [new Uint16Array(4), 1, 2],
      randomInt: () => [1, 5],
      randomUUID: () => [{ disableEntropyCache: true }],
      randomUUIDv7: () => [{ disableEntropyCache: true }],
    }),
    ...on("callback", crypto, {
      randomBytes: () => [4, CALLBACK],
      randomFill: () => [new Uint16Array(4), 1, 2, CALLBACK],
      randomInt: () => [1, 5, CALLBACK],
    }),
    ...on("webcrypto", crypto.webcrypto, {
      getRandomValues: () => [new Uint8Array(2)],
      randomUUID: none,
    }),
    ...on("floats", crypto.webcrypto, { getRandomValues: () => [new Float32Array(2)] }),
    ...on("too large", crypto.webcrypto, { getRandomValues: () => [new Uint8Array(70_000)] }),
  ].map((call) => ({ ...call, ...varies }));
}

function listOtherCalls() {
  const key = crypto.createPrivateKey({
    key: Buffer.from(`302e020100300506032b657004220420${"11".repeat(32)}`, "hex"),
    format: "der",
    type: "pkcs8",
  });
  const hmac = { name: "HMAC", hash: "SHA-256" };
  const emptyModule = () => [new Uint8Array([0, 97, 115, 109, 1, 0, 0, 0])];
  return [
    ...on("os", os, each("availableParallelism freemem hostname loadavg totalmem uptime"), varies),
    ...on(
      "process",
      process,
      {
        ...each("availableMemory memoryUsage resourceUsage"),
        cpuUsage: () => [{ user: 0, system: 0 }],
        threadCpuUsage: () => [{ user: 0, system: 0 }],
      },
      varies,
    ),
    ...on("process.memoryUsage", { rss: process.memoryUsage.rss }, each("rss"), varies),
    ...on("perf_hooks", perfHooks, each("eventLoopUtilization"), varies),
    ...on("crypto", crypto, { sign: () => [null, bytes(), key] }),
    ...on("Sign", () => crypto.createSign("sha256"), { sign: () => [key, "hex"] }),
    ...on("subtle", crypto.subtle, {
      encrypt: () => ["AES-GCM", key, bytes()],
      sign: () => [hmac, key, bytes()],
      wrapKey: () => ["raw", key, key, "AES-KW"],
    }),
    ...on("FinalizationRegistry", () => new FinalizationRegistry(() => {}), {
      register: () => [{}, "held", {}],
    }),
    ...on("WebAssembly", WebAssembly, { compile: emptyModule, instantiate: emptyModule }),
    // Any other name would be looked up for real.
    ...on(
      "dns",
      dns,
      {
        lookup: () => ["127.0.0.1", { family: 4, all: true }, CALLBACK],
      },
      { fixed: [0] },
    ),
  ];
}

const CALLS = [
  ...listTimerCalls(),
  ...listClockCalls(),
  ...listRandomCalls(),
  ...listOtherCalls(),
  ...listFileCalls(),
];

module.exports = { CALLBACK, CALLS, FD };
