// Derives `Math.random`, the random values of `crypto` and the process id from the seed.
//
// Each real function runs first. It checks the arguments and allocates the result, which then gets
// other bytes.
"use strict";

const crypto = require("node:crypto");

const { hook, replace, replaceResult } = require("../patches.cjs");
const clocks = require("./clocks.cjs");
const { settings } = require("./scheduler.cjs");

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
  const skipped = Math.trunc(offset * unit);
  const start = (target.byteOffset ?? 0) + skipped;
  const length = size === undefined ? target.byteLength - skipped : Math.trunc(size * unit);
  take(length).copy(Buffer.from(target.buffer ?? target, start, length));
  return target;
}

function randomUUID() {
  const bytes = take(16);
  [bytes[6], bytes[8]] = [(bytes[6] & 0x0f) | 0x40, (bytes[8] & 0x3f) | 0x80];
  return bytes.toString("hex").replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** A version 7 UUID is a random one whose first 48 bits are the time (RFC 9562, section 5.7). */
function randomUUIDv7() {
  const time = clocks.now().toString(16).padStart(12, "0");
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
}

/** @param {number} low @param {number} high */
const between = (low, high) => low + Math.floor(random() * (high - low));

/** Calls the synchronous form of a function, and passes its result to any callback.
 * @param {any[]} args @param {number} position that of the callback
 * @param {(...args: any[]) => unknown} compute @param {null} [noError] */
function withCallback(args, position, compute, noError) {
  if (typeof args[position] !== "function") return compute(...args);
  setImmediate(args[position], noError, compute(...args.slice(0, position)));
}

function install() {
  replaceResult(crypto, "randomFillSync", (_real, target, ...range) => fill(target, ...range));
  replaceResult(crypto, "randomUUID", randomUUID);
  replaceResult(crypto, "randomUUIDv7", randomUUIDv7);

  hook(crypto, "randomBytes", (real, ...args) => {
    return withCallback(args, 1, (...rest) => fill(real(...rest)), null);
  });
  for (const alias of ["prng", "pseudoRandomBytes", "rng"]) {
    if (alias in crypto) replace(crypto, alias, crypto.randomBytes);
  }
  hook(crypto, "randomInt", (real, ...args) => {
    const hasMinimum = args[1] !== undefined && typeof args[1] !== "function";
    return withCallback(args, hasMinimum ? 2 : 1, (...rest) => {
      real(...rest);
      return hasMinimum ? between(args[0], args[1]) : between(0, args[0]);
    });
  });

  const { randomFillSync } = crypto;
  hook(crypto, "randomFill", (real, ...args) => {
    const position = [1, 2, 3].find((index) => typeof args[index] === "function");
    // Unlike the synchronous form, this one has no default for the offset.
    if (position === undefined || args[1] === undefined) return real(...args);
    return withCallback(args, position, randomFillSync, null);
  });

  // `crypto.getRandomValues` cannot be replaced, but it calls this class.
  const webCrypto = Object.getPrototypeOf(crypto.webcrypto);
  replaceResult(webCrypto, "getRandomValues", (filled) => fill(filled));
  replaceResult(webCrypto, "randomUUID", randomUUID);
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
  Object.defineProperty(process, "pid", { value: between(2 ** 23, 2 ** 24) });
}

module.exports = { begin, install, mixSeed };
