// Replaces the functions that read a clock, from `Date.now` to the timestamp of an `Event`.
"use strict";

const buffer = require("node:buffer");

const { hook, replace, replaceResult } = require("../patches.cjs");
const loopClock = require("./loop_clock.cjs");
const scheduler = require("./scheduler.cjs");

const { clock } = scheduler;
let startTime = 0;

/** Returns the monotonic clock in µs. Readings take time, as on a real machine, so that timestamps
 * are distinct and a loop that waits for the clock ends. */
function monotonic() {
  if (scheduler.spin(1)) scheduler.block(1000);
  return (clock.now += 0.05 + scheduler.choose() / 10);
}

/** Returns the wall clock in µs. */
function wall() {
  const time = monotonic() + clock.wallOffset;
  clock.hasReadWallClock = true;
  return time;
}

const now = () => Math.floor(wall() / 1000);
const nanoseconds = () => Math.round(monotonic() * 1000);

/** @param {Function} real @param {[number, number]} [since] @returns {[number, number]} */
function hrtime(real, since) {
  if (since !== undefined) real(since);
  const [seconds, rest] = since ?? [0, 0];
  const elapsed = nanoseconds() - seconds * 1e9 - rest;
  const whole = Math.floor(elapsed / 1e9);
  return [whole, elapsed - whole * 1e9];
}

/** Makes now the time at which the process has started. */
function restart() {
  startTime = clock.now;
}

/** @param {typeof globalThis} realm */
function begin(realm) {
  restart();
  realm.Date.now = now;
  realm.Date = realm.Date.prototype.constructor = new Proxy(realm.Date, {
    construct: (date, args, target) =>
      Reflect.construct(date, args.length ? args : [now()], target),
    apply: (date) => new date(now()).toString(),
  });

  const temporal = Reflect.get(realm, "Temporal");
  if (temporal) replaceTemporalNow(temporal);
  if (realm.Intl) replaceDefaultDate(realm.Intl.DateTimeFormat.prototype);
}

/** @param {any} temporal */
function replaceTemporalNow({ Now, Instant }) {
  const instant = () => new Instant(BigInt(Math.floor(wall())) * 1000n);
  replaceResult(Now, "instant", instant);

  // The real result has the time zone, in its canonical form.
  const { zonedDateTimeISO } = Now;
  /** @param {unknown} zone */
  const zoned = (zone) => instant().toZonedDateTimeISO(zonedDateTimeISO(zone));
  replaceResult(Now, "zonedDateTimeISO", (_real, zone) => zoned(zone));
  for (const kind of ["DateTime", "Date", "Time"]) {
    replaceResult(Now, `plain${kind}ISO`, (_real, zone) => zoned(zone)[`toPlain${kind}`]());
  }
}

/** A formatter reads the clock if it is called without a date.
 * @param {Intl.DateTimeFormat} prototype */
function replaceDefaultDate(prototype) {
  hook(prototype, "formatToParts", (real, date = now()) => real(date));

  const getFormat = Object.getOwnPropertyDescriptor(prototype, "format")?.get;
  Object.defineProperty(prototype, "format", {
    get() {
      const format = getFormat?.call(this);
      return (date = now()) => format(date);
    },
  });
}

/** Intercepts `new`, and keeps the class for `instanceof`, `extends` and `constructor`.
 * @param {any} owner @param {string} name @param {ProxyHandler<any>["construct"]} construct */
function replaceConstructor(owner, name, construct) {
  const proxy = new Proxy(owner[name], { construct });
  proxy.prototype.constructor = proxy;
  replace(owner, name, proxy);
}

/** An event that Node.js itself has created gets its time when that is first read. */
function replaceEventTimes() {
  /** @type {WeakMap<object, number>} */
  const times = new WeakMap();
  const elapsed = () => (clock.now - startTime) / 1000;
  const getReal = Object.getOwnPropertyDescriptor(Event.prototype, "timeStamp")?.get;
  Object.defineProperty(Event.prototype, "timeStamp", {
    get() {
      getReal?.call(this);
      if (!times.has(this)) times.set(this, elapsed());
      return times.get(this);
    },
  });

  for (const name of ["Event", "CustomEvent"]) {
    replaceConstructor(globalThis, name, (real, args, subclass) => {
      const event = Reflect.construct(real, args, subclass);
      times.set(event, elapsed());
      return event;
    });
  }
}

function replaceFileTimes() {
  replaceConstructor(buffer, "File", (real, args, subclass) => {
    const file = Reflect.construct(real, args, subclass);
    if (args[2]?.lastModified !== undefined) return file;
    const options = { type: file.type, lastModified: now() };
    return Reflect.construct(real, [[file], file.name, options], subclass);
  });
  replace(globalThis, "File", buffer.File);
}

function install() {
  process.hrtime.bigint = () => BigInt(nanoseconds());
  hook(process, "hrtime", hrtime);
  process.uptime = () => (monotonic() - startTime) / 1e6;
  replaceResult(Object.getPrototypeOf(performance), "now", () => (monotonic() - startTime) / 1000);
  const get = () => (startTime + clock.wallOffset) / 1000;
  Object.defineProperty(performance, "timeOrigin", { get });

  replaceEventTimes();
  replaceFileTimes();
  loopClock.install();
}

module.exports = { begin, install, now, restart };
