// `node:crypto`: hashes and random values. As in Node.js, the latter ignore the run's seed.

import {
  addUnsupported,
  asBuffer,
  callHost,
  invalidArgument,
  toData,
  unsupported,
} from "../internals.js";

const UNSUPPORTED = `createCipheriv createDecipheriv createDiffieHellman createECDH createPrivateKey
  createPublicKey createSecretKey createSign createVerify generateKey generateKeyPair
  generateKeyPairSync generateKeySync hkdf hkdfSync pbkdf2 pbkdf2Sync privateDecrypt publicEncrypt
  randomFill randomUUIDv7 scrypt scryptSync sign verify`;
const UNSUPPORTED_SUBTLE = "decrypt digest encrypt exportKey generateKey importKey sign verify";

/** @param {unknown} value @param {string} [encoding] */
function toBytes(value, encoding) {
  const data = toData(value, encoding);
  return typeof data === "string" ? callHost("encode", data) : data.slice();
}

class Hash {
  #name;
  #key;
  /** @type {Uint8Array[] | undefined} */
  #chunks = [];

  /** @param {string} algorithm @param {Uint8Array} [key] makes it an HMAC */
  constructor(algorithm, key) {
    this.#name = algorithm.toLowerCase().replace("sha-", "sha");
    this.#key = key;
    if (!callHost("hasHash", this.#name)) unsupported(`The hash function ${algorithm}`);
  }

  /** @param {unknown} data @param {string} [encoding] */
  update(data, encoding) {
    this.#input().push(toBytes(data, encoding));
    return this;
  }

  copy() {
    return new Hash(this.#name, this.#key).update(Buffer.concat(this.#input()));
  }

  /** @param {BufferEncoding | "buffer"} encoding */
  digest(encoding = "buffer") {
    const chunks = this.#input();
    this.#chunks = undefined;

    const bytes = chunks.length === 1 ? chunks[0] : Buffer.concat(chunks);
    const digest = asBuffer(callHost("hash", this.#name, bytes, this.#key));
    return encoding === "buffer" ? digest : digest.toString(encoding);
  }

  #input() {
    if (!this.#chunks) throw new Error("Digest already called");
    return this.#chunks;
  }
}

/** @template {ArrayBufferView} T @param {T} array */
function getRandomValues(array) {
  new Uint8Array(array.buffer).set(callHost("randomBytes", array.byteLength), array.byteOffset);
  return array;
}

/** @param {Uint8Array} array */
function randomFillSync(array, offset = 0, size = array.length - offset) {
  getRandomValues(array.subarray(offset, offset + size));
  return array;
}

/** @param {number} size @param {(error: null, bytes: Buffer) => void} [callback] */
function randomBytes(size, callback) {
  const bytes = getRandomValues(Buffer.alloc(size));
  return callback ? process.nextTick(callback, null, bytes) : bytes;
}

/** @param {number[]} args */
function randomInt(...args) {
  if (typeof args.at(-1) === "function") unsupported("crypto.randomInt with a callback");

  const [min, max] = args.length === 1 ? [0, args[0]] : args;
  if (!Number.isSafeInteger(min)) throw invalidArgument("min", "a safe integer", min);
  if (!Number.isSafeInteger(max)) throw invalidArgument("max", "a safe integer", max);
  if (max <= min) throw new RangeError(`The value of "max" must be greater than ${min}`);
  return min + Math.floor(callHost("random") * (max - min));
}

function randomUUID() {
  // The version and variant bits are from RFC 9562, section 5.4.
  const bytes = asBuffer(callHost("randomBytes", 16));
  bytes[6] = (bytes[6] & 0x0f) | 0x40;
  bytes[8] = (bytes[8] & 0x3f) | 0x80;
  return bytes.toString("hex").replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/** @param {Uint8Array} left @param {Uint8Array} right */
function timingSafeEqual(left, right) {
  if (left.length !== right.length) throw new RangeError("Input buffers must have the same length");
  return Buffer.compare(left, right) === 0;
}

const subtle = addUnsupported({}, "crypto.subtle.", UNSUPPORTED_SUBTLE);
const webcrypto = { getRandomValues, randomUUID, subtle };

const crypto = {
  ...webcrypto,
  webcrypto,
  randomBytes,
  randomFillSync,
  randomInt,
  timingSafeEqual,
  getHashes: () => callHost("listHashes"),
  /** @param {string} algorithm */
  createHash: (algorithm) => new Hash(algorithm),
  /** @param {string} algorithm @param {unknown} key */
  createHmac: (algorithm, key) => new Hash(algorithm, toBytes(key)),
  /** @param {string} algorithm @param {unknown} data @param {BufferEncoding} encoding */
  hash: (algorithm, data, encoding = "hex") => new Hash(algorithm).update(data).digest(encoding),
};

export default addUnsupported(crypto, "crypto.", UNSUPPORTED);
