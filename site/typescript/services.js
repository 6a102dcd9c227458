// Stateless host functions, for work that QuickJS cannot do or would do slowly.

import { hmac } from "@noble/hashes/hmac.js";
import { md5, sha1 } from "@noble/hashes/legacy.js";
import { sha224, sha256, sha384, sha512 } from "@noble/hashes/sha2.js";
import { GuestError } from "./errors.js";

/** @type {Record<string, import("@noble/hashes/utils.js").CHash>} */
const HASHES = { md5, sha1, sha224, sha256, sha384, sha512 };
/** The most that `getRandomValues` fills in one call. */
const RANDOM_BYTES_MAX = 65536;
/** Results must not depend on the browser's language. */
const DEFAULT_LOCALE = "en-US";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export const SERVICES = {
  /** @param {string} text */
  encode: (text) => encoder.encode(text),
  /** @param {Uint8Array} bytes */
  decode: (bytes) => decoder.decode(bytes),
  random: () => Math.random(),
  listHashes: () => Object.keys(HASHES),
  /** @param {string} name */
  hasHash: (name) => Object.hasOwn(HASHES, name),

  /** @param {string} name @param {Uint8Array} bytes @param {Uint8Array} [key] */
  hash: (name, bytes, key) => (key ? hmac(HASHES[name], key, bytes) : HASHES[name](bytes)),

  /** @param {number} size */
  randomBytes(size) {
    const bytes = new Uint8Array(size);
    for (let start = 0; start < size; start += RANDOM_BYTES_MAX) {
      crypto.getRandomValues(bytes.subarray(start, start + RANDOM_BYTES_MAX));
    }
    return bytes;
  },

  /** @param {string} left @param {string} right @param {string} settings */
  compareText: (left, right, settings) =>
    withLocale(settings, (locale, options) => left.localeCompare(right, locale, options)),

  /** @param {number} number @param {string} settings */
  formatNumber: (number, settings) =>
    withLocale(settings, (locale, options) => number.toLocaleString(locale, options)),
};

/**
 * @template T
 * @param {string} settings the locale and the options, as a JSON array
 * @param {(locale: string, options?: object) => T} action
 */
function withLocale(settings, action) {
  const [locale, options] = JSON.parse(settings);
  try {
    return action(locale ?? DEFAULT_LOCALE, options ?? undefined);
  } catch (error) {
    const { name, message } = /** @type {Error} */ (error);
    throw new GuestError(message, { name });
  }
}
