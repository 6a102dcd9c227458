// Removes the runtime's remaining sources of nondeterminism: the garbage collector and background
// threads.
"use strict";

const { isAnyArrayBuffer } = require("node:util").types;

const { hook } = require("../patches.cjs");
const loop = require("./loop.cjs");

/** A collection is never guaranteed, so a program must also work without any. `fetch`, for one,
 * closes the connection of an unread response when that is collected. */
function disableWeakReferences() {
  // The real function still checks the arguments, for a registry without a callback.
  const { register } = FinalizationRegistry.prototype;
  const silent = new FinalizationRegistry(() => {});
  hook(FinalizationRegistry.prototype, "register", (_real, ...args) => {
    Reflect.apply(register, silent, args);
  });

  /** @type {WeakMap<object, unknown>} */
  const targets = new WeakMap();
  globalThis.WeakRef = new Proxy(WeakRef, {
    construct(original, args, subclass) {
      const reference = Reflect.construct(original, args, subclass);
      targets.set(reference, args[0]);
      return reference;
    },
  });
}

/** `fetch` compiles its HTTP parser on first use, and a background thread would end at any time. */
function compileSynchronously() {
  /** @type {any} */
  const wasm = Reflect.get(globalThis, "WebAssembly");
  if (!wasm) return;

  /** @param {any} source @param {any} imports */
  const instantiate = (source, imports) => {
    if (source instanceof wasm.Module) return new wasm.Instance(source, imports);
    const module = new wasm.Module(source);
    return { module, instance: new wasm.Instance(module, imports) };
  };
  const compile = (/** @type {any} */ bytes) => new wasm.Module(bytes);

  for (const [name, perform] of Object.entries({ compile, instantiate })) {
    hook(wasm, name, async (real, source, imports) => {
      const isCode = ArrayBuffer.isView(source) || isAnyArrayBuffer(source);
      return isCode || source instanceof wasm.Module ? perform(source, imports) : real(source);
    });
  }
}

/** Both ends of a `MessageChannel` are in this thread. A referenced port would keep the real loop
 * busy, and the virtual one would never advance. */
function detachMessagePorts() {
  const { prototype } = require("node:worker_threads").MessagePort;
  hook(prototype, "ref", () => {});
  hook(prototype, "postMessage", (post, ...args) => {
    // The real loop delivers the message before it runs this task.
    loop.complete(() => {});
    return post(...args);
  });
}

function install() {
  disableWeakReferences();
  compileSynchronously();
  detachMessagePorts();
}

module.exports = { install };
