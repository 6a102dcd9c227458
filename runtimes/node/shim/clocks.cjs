// Replaces `Date`, `Temporal.Now`, `performance.now`, `process.hrtime` and `process.uptime`.
"use strict";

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

/** @param {[number, number]} since @returns {[number, number]} */
function hrtime([seconds, rest] = [0, 0]) {
  const elapsed = nanoseconds() - seconds * 1e9 - rest;
  return [Math.floor(elapsed / 1e9), elapsed % 1e9];
}

/** @param {typeof globalThis} realm */
function begin(realm) {
  startTime = clock.now;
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
  const zoned = (zone = Now.timeZoneId()) => instant().toZonedDateTimeISO(zone);

  Now.instant = instant;
  Now.zonedDateTimeISO = zoned;
  for (const kind of ["DateTime", "Date", "Time"]) {
    Now[`plain${kind}ISO`] = (/** @type {unknown} */ zone) => zoned(zone)[`toPlain${kind}`]();
  }
}

/** A formatter reads the clock if it is called without a date.
 * @param {Intl.DateTimeFormat} prototype */
function replaceDefaultDate(prototype) {
  const { formatToParts } = prototype;
  prototype.formatToParts = function (/** @type {any} */ date = now()) {
    return formatToParts.call(this, date);
  };

  const getFormat = Object.getOwnPropertyDescriptor(prototype, "format")?.get;
  Object.defineProperty(prototype, "format", {
    get() {
      const format = getFormat?.call(this);
      return (date = now()) => format(date);
    },
  });
}

function install() {
  process.hrtime = Object.assign(hrtime, { bigint: () => BigInt(nanoseconds()) });
  process.uptime = () => (monotonic() - startTime) / 1e6;
  performance.now = () => (monotonic() - startTime) / 1000;
  const get = () => (startTime + clock.wallOffset) / 1000;
  Object.defineProperty(performance, "timeOrigin", { get });
}

module.exports = { begin, install };
