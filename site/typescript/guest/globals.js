// The global variables and built-in functions in which QuickJS differs from Node.js.

import { console } from "./console.js";
import { addUnsupported, callHost, internals } from "./internals.js";
import { clearImmediate, getActiveResourcesInfo, nextTick, setImmediate } from "./loop.js";
import { process } from "./process.js";
import { installSort } from "./sort.js";
import { stderr, stdin, stdout } from "./streams.js";
import { timers } from "./timers.js";

/** The module and the export behind each global that is loaded on first use. */
const LAZY_GLOBALS = {
  Buffer: ["buffer", "Buffer"],
  crypto: ["crypto", "webcrypto"],
  structuredClone: ["internal/clone", "structuredClone"],
  TextDecoder: ["internal/encoding", "TextDecoder"],
  TextEncoder: ["internal/encoding", "TextEncoder"],
};

const UNSUPPORTED_GLOBALS = `AbortController Blob BroadcastChannel CompressionStream CustomEvent
  DecompressionStream Event EventTarget fetch File FormData Headers MessageChannel ReadableStream
  Request Response TransformStream URL URLSearchParams WebSocket WritableStream`;

const UNSUPPORTED_NAMESPACES = {
  AbortSignal: "abort any timeout",
  Atomics: "add compareExchange exchange load notify store sub wait waitAsync",
  Intl: "Collator DateTimeFormat ListFormat NumberFormat PluralRules RelativeTimeFormat Segmenter",
  WebAssembly: "compile Instance instantiate Memory Module",
};

/** QuickJS has these, but a program that uses one would fail in Node.js 26.
 * @type {[object, string][]} */
const NEWER_BUILTINS = [
  [ArrayBuffer.prototype, "immutable sliceToImmutable transferToImmutable"],
  [Iterator, "zip zipKeyed"],
  [Iterator.prototype, "chunks includes join windows"],
  [Math, "sumPrecise"],
];

export function installGlobals() {
  Object.assign(process, { stdin, stdout, stderr, nextTick, getActiveResourcesInfo });
  Object.assign(globalThis, timers, { console, process, setImmediate, clearImmediate });
  defineGlobal("global", globalThis);
  // The library replaces `now`, which is read-only in the original.
  defineGlobal("performance", addUnsupported({ ...performance }, "performance.", "mark measure"));

  for (const [name, [id, exported]] of Object.entries(LAZY_GLOBALS)) {
    Object.defineProperty(globalThis, name, {
      configurable: true,
      get: () => defineGlobal(name, internals.require(id)[exported]),
      set: (value) => defineGlobal(name, value),
    });
  }

  addUnsupported(globalThis, "", UNSUPPORTED_GLOBALS);
  addUnsupported(console, "console.", "clear Console groupCollapsed");
  for (const [name, members] of Object.entries(UNSUPPORTED_NAMESPACES)) {
    defineGlobal(name, addUnsupported({}, `${name}.`, members));
  }

  // The state of QuickJS's generator is in the snapshot, so all nodes would draw the same numbers.
  Math.random = () => callHost("random");
  installLocales();
  installSort();
  removeNewerBuiltins();
}

function removeNewerBuiltins() {
  const { toBase64, toHex } = /** @type {import("./types.d.ts").Dynamic} */ (Uint8Array.prototype);
  internals.byteEncoders = { toBase64, toHex };

  for (const [owner, names] of NEWER_BUILTINS) {
    for (const name of names.split(" ")) Reflect.deleteProperty(owner, name);
  }
}

/** @param {string} name @param {unknown} value */
function defineGlobal(name, value) {
  Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
  return value;
}

/** QuickJS ignores locales, and would sort "B" before "a". */
function installLocales() {
  /** @param {string} other @param {unknown[]} settings */
  String.prototype.localeCompare = function (other, ...settings) {
    return callHost("compareText", String(this), String(other), JSON.stringify(settings));
  };

  /** @param {unknown[]} settings */
  Number.prototype.toLocaleString = function (...settings) {
    return callHost("formatNumber", Number(this), JSON.stringify(settings));
  };
}
