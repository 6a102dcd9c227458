// Runs further servers in this process. `servers.rs` describes the protocol.
//
// A killed server must remember nothing. So all its modules are evaluated again, including its
// libraries, and the process exits instead if anything else that it could reach has changed.
"use strict";

const http = require("node:http");
const Module = require("node:module");
const { resolve } = require("node:path");

const sharedState = require("../launcher/shared_state.cjs");
const { binding, hook, replaceResult } = require("../patches.cjs");
const channel = require("./channel.cjs");
const loop = require("./loop.cjs");
const reloading = require("./reloading.cjs");

/** The built-in modules that keep no data of a program out of sight, except through `SETTERS`. */
const TRANSPARENT_MODULES = new Set([
  ...["assert", "assert/strict", "async_hooks", "buffer", "crypto", "dgram", "diagnostics_channel"],
  ...["dns", "dns/promises", "events", "fs", "fs/promises", "http", "https", "module", "net", "os"],
  ...["path", "path/posix", "process", "querystring", "readline", "readline/promises", "stream"],
  ...["stream/consumers", "stream/promises", "string_decoder", "timers", "timers/promises", "tls"],
  ...["tty", "url", "util", "util/types", "v8", "zlib"],
]);
/** The functions that change the hidden state of a module. */
const SETTERS = {
  async_hooks: ["createHook"],
  diagnostics_channel: ["subscribe"],
  dns: ["setDefaultResultOrder", "setServers"],
  "dns/promises": ["setDefaultResultOrder", "setServers"],
  module: ["registerHooks"],
  net: ["setDefaultAutoSelectFamily", "setDefaultAutoSelectFamilyAttemptTimeout"],
  stream: ["setDefaultHighWaterMark"],
};
/** The properties of `process` that each server gets anew. */
const REPLACED = ["_events", "_eventsCount", "argv", "mainModule", "pid"];
const STREAMS = ["stdin", "stdout", "stderr"];

const native = binding("fs");
/** @type {any} */
const loader = Module;
const { getBuiltinModule } = process;
const agentOptions = Reflect.get(http.globalAgent, "options");
/** @type {Set<number>} */
const openFiles = new Set();
let isReusable = true;
let hasHookedV8 = false;

/** Notes that the program is about to get a built-in module. @param {string} specifier */
function noteBuiltin(specifier) {
  const name = specifier.replace("node:", "");
  if (!TRANSPARENT_MODULES.has(name)) isReusable = false;
  if (!isReusable) return;

  /** @type {any} */
  const module = getBuiltinModule(name);
  if (name === "https") sharedState.ignore(module.globalAgent);
  if (name === "v8" && !hasHookedV8) hookV8(module);
  sharedState.watchDeeply(module);
}

/** Of this module, only serialization leaves no state behind. @param {any} v8 */
function hookV8(v8) {
  hasHookedV8 = true;
  const isSetter = (/** @type {string} */ name) =>
    typeof v8[name] === "function" && !/^[A-Z]|serialize$/.test(name);
  hookSetters(v8, Object.keys(v8).filter(isSetter));
  hookSetters(v8.promiseHooks, Object.keys(v8.promiseHooks));
  hookSetters(v8.GCProfiler.prototype, ["start"]);
}

/** @param {object | undefined} owner @param {string[]} names */
function hookSetters(owner, names) {
  for (const name of names) {
    hook(owner, name, (set, ...args) => {
      isReusable = false;
      return set(...args);
    });
  }
}

function hookHiddenState() {
  hook(process, "getBuiltinModule", (get, name) => {
    if (Module.isBuiltin(name)) noteBuiltin(name);
    return get(name);
  });
  for (const [module, names] of Object.entries(SETTERS)) {
    hookSetters(getBuiltinModule(module), names);
  }

  // A later program would get the same channel for the same name.
  for (const name of ["channel", "tracingChannel"]) {
    replaceResult(getBuiltinModule("diagnostics_channel"), name, (result) => {
      sharedState.watchDeeply(result, false);
      return result;
    });
  }
}

function trackOpenFiles() {
  hook(native, "open", (open, ...args) => {
    const fd = open(...args);
    if (typeof fd === "number") openFiles.add(fd);
    return fd;
  });
  hook(native, "close", (close, ...args) => {
    const result = close(...args);
    if (args.length === 1) openFiles.delete(args[0]);
    return result;
  });
}

/** Returns a function that removes the listeners that `process` gets from now on. */
function saveListeners() {
  /** @type {NodeJS.EventEmitter} */
  const emitter = process;
  const initial = new Set(emitter.eventNames().flatMap((name) => emitter.rawListeners(name)));
  return () => {
    for (const name of emitter.eventNames()) {
      const added = emitter.rawListeners(name).filter((listener) => !initial.has(listener));
      for (const listener of added) emitter.off(name, /** @type {any} */ (listener));
    }
  };
}

/** @param {{args: string[], cwd: string, env: Record<string, string>}} request */
function applyRequest({ args: [script, ...args], cwd, env }) {
  for (const name of Object.keys(process.env)) if (!(name in env)) delete process.env[name];
  Object.assign(process.env, env);
  process.chdir(cwd);
  process.argv = [process.execPath, resolve(script), ...args];
}

/** Must follow the installation of all other parts.
 * @param {() => void} begin connects those parts to the next server's machine */
function install(begin) {
  const removeListeners = saveListeners();
  reloading.install(noteBuiltin);
  hookHiddenState();
  trackOpenFiles();

  const replaced = [loader._cache, loader._pathCache, process.env, http.globalAgent];
  for (const object of [...replaced, Reflect.get(process, "moduleLoadList")]) {
    sharedState.ignore(object);
  }
  sharedState.ignoreKeys(process, [...REPLACED, ...STREAMS]);
  sharedState.ignoreKeys(console, Object.getOwnPropertySymbols(console));
  sharedState.ignoreKeys(console, ["_stdout", "_stderr"]);
  sharedState.ignoreKeys(http, ["globalAgent"]);
  for (const root of [globalThis, process, Module]) sharedState.watchDeeply(root);

  loop.onStop(() => {
    const hasEntries = performance.getEntries().length > 0;
    if (!isReusable || hasEntries || sharedState.hasChanged()) channel.exit(0);

    for (const fd of openFiles) native.close(fd);
    removeListeners();
    http.globalAgent = new http.Agent(agentOptions);

    applyRequest(channel.acceptStart());
    begin();
    reloading.runMain(process.argv[1]);
  });
}

module.exports = { install };
