// Detects the operations that reach outside the simulation, before they take effect.
//
// Where it can, this file refuses a native function, so Node.js has checked the arguments by then.
"use strict";

const crypto = require("node:crypto");
const modules = require("node:module");
const perfHooks = require("node:perf_hooks");
const workers = require("node:worker_threads");

const { binding, hook, replace, withoutWarnings } = require("../patches.cjs");
const { reportEscape } = require("./scheduler.cjs");

const SOCKET = "opens a socket";

/** @param {any} owner @param {string[]} names @param {string} reason */
function refuse(owner, names, reason) {
  for (const name of names) {
    // A proxy also intercepts `new`, and keeps the prototype for `instanceof` and `extends`.
    if (!owner?.[name]) continue;
    const trap = () => reportEscape(reason);
    replace(owner, name, new Proxy(owner[name], { apply: trap, construct: trap }));
  }
}

/** Returns a module that needs a flag, or is experimental, if it is available.
 * @param {string} name */
const optionalModule = (name) => withoutWarnings(() => process.getBuiltinModule(name));

function refuseProcessesAndThreads() {
  const subprocess = "starts a subprocess";
  refuse(binding("process_wrap").Process.prototype, ["spawn"], subprocess);
  refuse(binding("spawn_sync"), ["spawn"], subprocess);
  refuse(process, ["execve"], "replaces its process");
  for (const owner of [workers, globalThis]) {
    refuse(owner, ["Worker"], "starts a worker thread");
    refuse(owner, ["BroadcastChannel"], "opens a BroadcastChannel");
  }
  refuse(modules, ["register"], "registers module hooks, which run in a worker thread");
  refuse(Atomics, ["waitAsync"], "calls Atomics.waitAsync");
}

function refuseNativeCode() {
  refuse(process, ["dlopen"], "loads a native addon");
  refuse(optionalModule("node:ffi"), ["DynamicLibrary", "dlopen"], "loads a native library");
  for (const owner of [Object.getPrototypeOf(performance), perfHooks]) {
    refuse(owner, ["timerify"], "times a function with the real clock");
  }
}

function refuseNativeFiles() {
  const watching = "watches a file";
  refuse(binding("fs_event_wrap").FSEvent.prototype, ["start"], watching);
  refuse(binding("fs").StatWatcher.prototype, ["start"], watching);

  // Without this option, `localStorage` is undefined.
  if (!`${process.execArgv} ${process.env.NODE_OPTIONS}`.includes("--localstorage-file")) return;
  Object.defineProperty(globalThis, "localStorage", {
    get: () => reportEscape("uses localStorage, which SQLite writes"),
    enumerable: false,
  });
}

/** OpenSSL has its own random numbers, which no seed controls. */
function refuseNativeRandomness() {
  const subtle = Object.getPrototypeOf(crypto.webcrypto.subtle);
  const keys = "generates a cryptographic key";
  for (const name of ["generateKey", "generateKeyPair", "generatePrime"]) {
    refuse(crypto, [name, `${name}Sync`], keys);
  }
  for (const { prototype } of [crypto.ECDH, crypto.DiffieHellman, crypto.DiffieHellmanGroup]) {
    refuse(prototype, ["generateKeys"], keys);
  }
  refuse(crypto, ["encapsulate"], keys);
  refuse(subtle, ["generateKey", "encapsulateBits", "encapsulateKey"], keys);

  const padding = "encrypts with random padding";
  refuse(crypto, ["publicEncrypt"], padding);
  refuseAlgorithms(subtle, "encrypt", 0, /^RSA-OAEP$/i, padding);
  refuseAlgorithms(subtle, "wrapKey", 3, /^RSA-OAEP$/i, padding);

  const signature = "makes a randomized signature";
  refuseAlgorithms(subtle, "sign", 0, /^(ECDSA|RSA-PSS|ML-DSA-\d+)$/i, signature);
  hook(crypto, "sign", (sign, ...args) => {
    if (signsRandomly(args[2])) reportEscape(signature);
    return sign(...args);
  });
  hook(crypto.Sign.prototype, "sign", (sign, ...args) => {
    if (signsRandomly(args[0])) reportEscape(signature);
    return sign(...args);
  });
}

/** @param {object} subtle @param {string} name @param {number} index that of the algorithm
 * @param {RegExp} algorithms @param {string} reason */
function refuseAlgorithms(subtle, name, index, algorithms, reason) {
  hook(subtle, name, (real, ...args) => {
    const algorithm = args[index]?.name ?? args[index];
    if (typeof algorithm === "string" && algorithms.test(algorithm)) reportEscape(reason);
    return real(...args);
  });
}

/** @param {any} key a key in any form that `crypto.sign` accepts */
function signsRandomly(key) {
  let type;
  try {
    const inner = key?.key ?? key;
    type = (inner instanceof crypto.KeyObject ? inner : crypto.createPrivateKey(key))
      .asymmetricKeyType;
  } catch {
    // The real function reports an invalid key.
    return false;
  }
  const isPss = key.padding === crypto.constants.RSA_PKCS1_PSS_PADDING;
  return isPss || /^(ec|dsa|rsa-pss|ml-dsa.*|slh-dsa.*)$/.test(type ?? "");
}

/** Installs the refusals that nodes and servers share. */
function install() {
  refuseProcessesAndThreads();
  refuseNativeCode();
  refuseNativeFiles();
  refuseNativeRandomness();
  refuse(binding("pipe_wrap").Pipe.prototype, ["bind", "connect"], "uses a Unix socket");
  refuse(optionalModule("node:quic"), ["connect", "listen"], "uses QUIC");
  refuse(optionalModule("node:dtls"), ["connect", "listen"], "uses DTLS");
}

function installForNode() {
  install();
  const socketCalls = ["bind", "bind6", "connect", "connect6", "open"];
  refuse(binding("tcp_wrap").TCP.prototype, socketCalls, SOCKET);
  refuse(binding("udp_wrap").UDP.prototype, socketCalls, SOCKET);
  refuse(globalThis, ["fetch"], SOCKET);

  const cares = binding("cares_wrap");
  const resolver = cares.ChannelWrap.prototype;
  const queries = Object.getOwnPropertyNames(resolver).filter((name) => name.startsWith("query"));
  refuse(cares, ["getaddrinfo", "getnameinfo"], SOCKET);
  refuse(resolver, [...queries, "getHostByAddr"], SOCKET);
}

module.exports = { install, installForNode, optionalModule, refuse };
