// Replaces the functions that measure the real process. Computing takes no virtual time or memory.
"use strict";

const os = require("node:os");
const perfHooks = require("node:perf_hooks");

const { hook, replaceResult } = require("../patches.cjs");
const { clock } = require("./scheduler.cjs");

const MIB = 1 << 20;
const MEMORY_BYTES = 8192 * MIB;
const RESIDENT_BYTES = 64 * MIB;
const CPU_COUNT = 4;

/** @param {object} measurements */
const zeroed = (measurements) =>
  Object.fromEntries(Object.keys(measurements).map((name) => [name, 0]));

/** The originals can be converted to their results, as in `${os.uptime}`.
 * @param {Record<string, () => unknown>} facts the replacements for functions of `os` */
function replaceFacts(facts) {
  for (const [name, fact] of Object.entries(facts)) {
    Reflect.set(os, name, Object.assign(fact, { [Symbol.toPrimitive]: fact }));
  }
}

function replaceMachine() {
  const times = { user: 0, nice: 0, sys: 0, idle: 0, irq: 0 };
  const describeCpu = () => ({ model: "virtual", speed: 1000, times: { ...times } });
  replaceFacts({
    availableParallelism: () => CPU_COUNT,
    cpus: () => Array.from({ length: CPU_COUNT }, describeCpu),
    freemem: () => MEMORY_BYTES / 2,
    loadavg: () => [0, 0, 0],
    totalmem: () => MEMORY_BYTES,
    uptime: () => Math.floor(clock.now / 1e4) / 100,
  });
}

function replaceUsage() {
  const heap = { heapTotal: RESIDENT_BYTES / 2, heapUsed: RESIDENT_BYTES / 4 };
  const memoryUsage = () => ({ rss: RESIDENT_BYTES, ...heap, external: MIB, arrayBuffers: MIB });
  Object.assign(process, {
    availableMemory: () => MEMORY_BYTES / 2,
    memoryUsage: Object.assign(memoryUsage, { rss: () => RESIDENT_BYTES }),
  });
  for (const name of ["cpuUsage", "threadCpuUsage", "resourceUsage"]) {
    replaceResult(process, name, zeroed);
  }
}

/** The event loop is never busy or late. */
function replaceLoopStatistics() {
  const prototype = Object.getPrototypeOf(performance);
  for (const owner of [prototype, perfHooks]) replaceResult(owner, "eventLoopUtilization", zeroed);

  replaceResult(perfHooks, "monitorEventLoopDelay", () => {
    const histogram = perfHooks.createHistogram();
    histogram.record(1);
    return Object.assign(histogram, { enable: () => true, disable: () => true, reset() {} });
  });
}

/** Marks and measures read the clock if they are not given a time. */
function replaceDefaultTimes() {
  const prototype = Object.getPrototypeOf(performance);
  /** @param {unknown} options */
  const isOptions = (options) => typeof options === "object" && !Array.isArray(options);

  hook(prototype, "mark", (mark, ...args) => {
    const [name, options = {}] = args;
    if (args.length === 0 || !isOptions(options)) return mark(...args);
    return mark(name, { ...options, startTime: options?.startTime ?? performance.now() });
  });

  hook(prototype, "measure", (measure, ...args) => {
    const [name, start, end] = args;
    const hasOptions = start?.start !== undefined || start?.end !== undefined;
    const hasEnd = hasOptions && (start.end !== undefined || start.duration !== undefined);
    if (args.length === 0 || end !== undefined || hasEnd) return measure(...args);
    if (hasOptions) return measure(name, { ...start, end: performance.now() });
    return measure(name, start, performance.now());
  });
}

function install() {
  replaceMachine();
  replaceUsage();
  replaceLoopStatistics();
  replaceDefaultTimes();
}

module.exports = { install, replaceFacts };
