// Reads the time and the random numbers in every way that Node.js offers.
"use strict";

const crypto = require("node:crypto");
const os = require("node:os");
const { scheduler, setInterval: ticks } = require("node:timers/promises");
const util = require("node:util");

const HOUR_MS = 3_600_000;

/** Each returns a time in ms. */
const CLOCKS = {
  "Date.now": () => Date.now(),
  "new Date": () => new Date().getTime(),
  "Date()": () => Date.parse(Date()),
  // Some builds of Node.js 26, such as conda-forge's, have no Temporal.
  ...(globalThis.Temporal && { "Temporal.Now": () => Temporal.Now.instant().epochMilliseconds }),
  "performance.now": () => performance.now(),
  "performance.mark": () => performance.mark("now").startTime,
  "performance.measure": () => performance.measure("so far").duration,
  "process.hrtime": () => process.hrtime()[0] * 1000,
  "process.uptime": () => process.uptime() * 1000,
  "os.uptime": () => os.uptime() * 1000,
  Event: () => new Event("now").timeStamp,
  MessageEvent: () => new MessageEvent("now").timeStamp,
  File: () => new File([], "now").lastModified,
  randomUUIDv7: () => Number.parseInt(crypto.randomUUIDv7().slice(0, 13).replace("-", ""), 16),
};

/** Each takes ten seconds. */
const WAITS = {
  setTimeout: () => new Promise((resolve) => setTimeout(resolve, 10_000)),
  "scheduler.wait": () => scheduler.wait(10_000),
  "timers/promises.setInterval": async () => {
    for await (const _ of ticks(10_000)) break;
  },
  "AbortSignal.timeout": () =>
    new Promise((resolve) => AbortSignal.timeout(10_000).addEventListener("abort", resolve)),
  "Atomics.wait": () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10_000),
  "util.debounce": () => util.debounce(() => {}, 10_000)(),
  "util.throttle": () => {
    const throttled = util.throttle(() => {}, 1, 10_000);
    return Promise.all([throttled(), throttled()]);
  },
};

/** Returns the clocks and waits that do not follow virtual time. */
async function findRealTime() {
  const failures = [];
  const alive = setTimeout(() => {}, HOUR_MS);

  const before = Object.values(CLOCKS).map((read) => read());
  await scheduler.wait(60_000);
  for (const [index, [name, read]] of Object.entries(CLOCKS).entries()) {
    const elapsed = read() - before[index];
    if (Math.abs(elapsed - 60_000) > 1_100)
      failures.push(`${name} advanced by ${elapsed} ms in 60 s`);
  }

  for (const [name, wait] of Object.entries(WAITS)) {
    const start = Date.now();
    await wait();
    const elapsed = Date.now() - start;
    if (Math.abs(elapsed - 10_000) > 100) failures.push(`${name} took ${elapsed} ms, not 10 s`);
  }
  alive.close();
  return failures;
}

/** Returns values that must be equal in two runs with one seed. */
function drawRandomValues() {
  return [
    Math.random(),
    crypto.randomBytes(8).toString("hex"),
    crypto.pseudoRandomBytes(8).toString("hex"),
    crypto.randomFillSync(Buffer.alloc(8)).toString("hex"),
    crypto.randomInt(1e9),
    crypto.randomUUID(),
    crypto.randomUUIDv7(),
    crypto.getRandomValues(new Uint32Array(2)).join(),
    globalThis.crypto.randomUUID(),
  ];
}

module.exports = { drawRandomValues, findRealTime };
