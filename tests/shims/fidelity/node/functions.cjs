// Lists the functions that a program can reach, so that two runs can tell which have been replaced.
"use strict";

const { types } = require("node:util");

const MODULES = `buffer child_process crypto dgram dns dns/promises fs fs/promises http module net
  os perf_hooks timers timers/promises util worker_threads node:ffi node:sqlite`;
const BINDINGS = `cares_wrap fs fs_event_wrap inspector js_stream os pipe_wrap process_wrap
  spawn_sync tcp_wrap udp_wrap`;
const DEPTH_MAX = 2;

/** Returns the functions by their paths, such as `fs.readSync` or `global.Date.now`. */
function listFunctions() {
  const functions = new Map();

  function visit(path, owner, depth) {
    for (const name of Object.getOwnPropertyNames(owner)) {
      const { get, value } = Object.getOwnPropertyDescriptor(owner, name);
      const isSkipped = /^(constructor|global|globalThis|process|_cache|Module|promises)$/.test(
        name,
      );
      if (isSkipped || name === "localStorage") continue;

      // Node.js loads some members on first use, but the getters of a prototype need an instance.
      const isPrototype = path.endsWith(".prototype");
      const member = get && (isPrototype || depth > 0) ? get : get ? owner[name] : value;
      if (typeof member === "function") functions.set(`${path}.${name}`, member);
      if (Object(member) === member && depth < DEPTH_MAX && !isPrototype) {
        visit(`${path}.${name}`, member, depth + 1);
      }
    }
  }

  for (const name of MODULES.split(/\s+/)) {
    const loaded = process.getBuiltinModule(name);
    if (loaded) visit(name, loaded, 0);
  }
  for (const name of BINDINGS.split(/\s+/)) visit(`binding:${name}`, process.binding(name), 0);
  visit("global", globalThis, 0);
  visit("process", process, 1);
  visit("Timeout.prototype", Object.getPrototypeOf(setTimeout(() => {}).close()), 1);
  return functions;
}

/** Returns a text that changes if a function is replaced. */
const fingerprint = (it) => (types.isProxy(it) ? "proxy" : Function.prototype.toString.call(it));

module.exports = { fingerprint, listFunctions };
