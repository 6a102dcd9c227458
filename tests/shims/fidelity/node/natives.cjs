// Prints the native functions of Node.js that concern time, randomness, files, sockets or threads,
// and the modules that read a native clock. Run it with --expose-internals.
"use strict";

const { internalBinding } = require("internal/test/binding");

const LISTED_BINDINGS = `cares_wrap crypto fs fs_dir fs_event_wrap messaging os performance
  pipe_wrap process_methods process_wrap spawn_sync tcp_wrap timers udp_wrap worker`;
const LISTED_CLASSES = { cares_wrap: "ChannelWrap", tcp_wrap: "TCP", udp_wrap: "UDP" };
/** A built-in module has its own references to these, which no shim can replace. */
const CLOCK_READING = /\b(DateNow|MathRandom|getLibuvNow|now)\(\)|new Date\(\)/;

const functionsOf = (owner) =>
  Object.entries(Object.getOwnPropertyDescriptors(owner))
    .filter(([name, { value }]) => typeof value === "function" && name !== "constructor")
    .map(([name]) => name);

const natives = { bindings: new Set(), modules: [] };
for (const [id, source] of Object.entries(process.binding("natives"))) {
  if (typeof source !== "string" || id.startsWith("internal/deps/")) continue;
  for (const [, name] of source.matchAll(/internalBinding\('(\w+)'\)/g)) natives.bindings.add(name);
  if (CLOCK_READING.test(source.replace(/\/\/.*|\/\*[\s\S]*?\*\//g, ""))) natives.modules.push(id);
}
natives.bindings = [...natives.bindings];

for (const name of LISTED_BINDINGS.split(/\s+/)) natives[name] = functionsOf(internalBinding(name));
for (const [name, className] of Object.entries(LISTED_CLASSES)) {
  natives[`${name}.${className}.prototype`] = functionsOf(
    internalBinding(name)[className].prototype,
  );
}
console.log(JSON.stringify(natives));
