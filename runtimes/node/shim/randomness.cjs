// Derives `Math.random`, the random values of `crypto` and the facts about the machine from the seed.
"use strict";

const crypto = require("node:crypto");
const os = require("node:os");

const { settings } = require("./scheduler.cjs");

const CPU_COUNT = 4;
const POOL_BYTES = 4096;

/** @type {crypto.Cipheriv} */
let cipher;
let pool = Buffer.alloc(0);

/** @param {number} size */
function take(size) {
  if (pool.length < size) pool = cipher.update(Buffer.alloc(Math.max(size, POOL_BYTES)));
  const bytes = pool.subarray(0, size);
  pool = pool.subarray(size);
  return bytes;
}

const random = () => (take(6).readUIntBE(0, 6) * 32 + (take(1)[0] >>> 3)) / 2 ** 53;

/** @param {any} target a typed array or an `ArrayBuffer` @param {number} [size] */
function fill(target, offset = 0, size) {
  const unit = target.BYTES_PER_ELEMENT ?? 1;
  const start = (target.byteOffset ?? 0) + offset * unit;
  const length = size === undefined ? target.byteLength - offset * unit : size * unit;
  take(length).copy(Buffer.from(target.buffer ?? target, start, length));
  return target;
}

function randomUUID() {
  const bytes = take(16);
  [bytes[6], bytes[8]] = [(bytes[6] & 0x0f) | 0x40, (bytes[8] & 0x3f) | 0x80];
  return bytes.toString("hex").replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** @param {number[]} bounds */
function randomInt(...bounds) {
  const [low, high] = bounds.length === 1 ? [0, bounds[0]] : bounds;
  if (!(low < high)) throw new RangeError("max must be greater than min");
  return low + Math.floor(random() * (high - low));
}

/** Adds the form of a function that takes a callback. @param {Function} compute */
const withCallback =
  (compute) =>
  (/** @type {any[]} */ ...args) => {
    if (typeof args.at(-1) !== "function") return compute(...args);
    const callback = args.pop();
    setImmediate(callback, null, compute(...args));
  };

function install() {
  Object.assign(crypto, {
    randomBytes: withCallback((/** @type {number} */ size) => Buffer.from(take(size))),
    randomFill: withCallback(fill),
    randomFillSync: fill,
    randomInt: withCallback(randomInt),
    randomUUID,
  });
  // `crypto.getRandomValues` cannot be replaced, but it calls this object.
  Object.assign(crypto.webcrypto, {
    getRandomValues: (/** @type {any} */ it) => fill(it),
    randomUUID,
  });
  Object.assign(os, { availableParallelism: () => CPU_COUNT });
}

/** @param {string} material */
function rekey(material) {
  const key = crypto.createHash("sha256").update(material).digest();
  [cipher, pool] = [crypto.createCipheriv("aes-256-ctr", key, Buffer.alloc(16)), Buffer.alloc(0)];
}

/** Makes later values depend on the scheduler's new seed, as well as on the earlier seeds. */
const mixSeed = () => rekey(`${take(16).toString("hex")} ${settings.seed}`);

/** @param {typeof globalThis} realm */
function begin(realm) {
  rekey(String(settings.seed));
  realm.Math.random = random;
  // No real process has this id, so no signal can go astray.
  Object.defineProperty(process, "pid", { value: randomInt(2 ** 23, 2 ** 24) });
}

module.exports = { begin, install, mixSeed };
