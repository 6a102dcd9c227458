// Detects the operations that reach outside the simulation, before they take effect.
"use strict";

const crypto = require("node:crypto");
const modules = require("node:module");
const workers = require("node:worker_threads");

const { binding, withoutWarnings, wrap } = require("./bindings.cjs");
const { reportEscape } = require("./channel.cjs");

/** @param {any} owner @param {string[]} names @param {string} reason */
function refuse(owner, names, reason) {
  for (const name of names) {
    // A proxy also intercepts `new`, and keeps the prototype for `instanceof` and `extends`.
    if (!owner[name]) continue;
    const trap = () => reportEscape(reason);
    const value = new Proxy(owner[name], { apply: trap, construct: trap });
    Object.defineProperty(owner, name, { value, writable: true, configurable: true });
  }
}

function refuseProcessesAndThreads() {
  const subprocess = "starts a subprocess";
  refuse(binding("process_wrap"), ["Process"], subprocess);
  refuse(binding("spawn_sync"), ["spawn"], subprocess);
  refuse(process, ["execve"], "replaces its process");
  refuse(workers, ["Worker"], "starts a worker thread");
  refuse(modules, ["register"], "registers module hooks, which run in a worker thread");
  for (const owner of [workers, globalThis]) {
    refuse(owner, ["BroadcastChannel"], "opens a BroadcastChannel");
  }
  refuse(Atomics, ["waitAsync"], "calls Atomics.waitAsync");

  // These take effect before the program's first statement.
  const options = [...process.execArgv, process.env.NODE_OPTIONS].join(" ");
  if (/\/tsx(\/dist\/cli\.[cm]?js)?$/.test(process.argv[1] ?? "") || /[ =]tsx\b/.test(options)) {
    reportEscape("runs tsx and its subprocess (use `node FILE.ts` instead)");
  }
  if (/--(experimental-)?loader\b/.test(options)) {
    reportEscape("uses a module loader, which runs in a worker thread");
  }
}

function refuseSockets() {
  refuse(binding("pipe_wrap").Pipe.prototype, ["bind", "connect"], "uses a Unix socket");
  refuse(binding("pipe_wrap").Pipe.prototype, ["open"], "uses a pipe that it has inherited");
  refuse(binding("js_stream"), ["JSStream"], "uses TLS or HTTP/2");
  refuse(binding("inspector"), ["open"], "opens the inspector's port");
}

function refuseNativeFiles() {
  const watching = "watches a file";
  refuse(binding("fs_event_wrap").FSEvent.prototype, ["start"], watching);
  refuse(binding("fs").StatWatcher.prototype, ["start"], watching);
  refuse(require("node:fs"), ["openAsBlob"], "reads a file as a Blob");
  refuse(process, ["dlopen"], "loads a native addon");

  // SQLite makes its own system calls.
  const sqlite = withoutWarnings(() => process.getBuiltinModule("node:sqlite"));
  if (sqlite) refuse(sqlite, ["DatabaseSync", "Database"], "uses SQLite");
}

/** OpenSSL has its own random numbers, which no seed controls. */
function refuseNativeRandomness() {
  const keys = "generates a cryptographic key";
  for (const name of ["generateKey", "generateKeyPair", "generatePrime"]) {
    refuse(crypto, [name, `${name}Sync`], keys);
  }
  for (const { prototype } of [crypto.ECDH, crypto.DiffieHellman, crypto.DiffieHellmanGroup]) {
    refuse(prototype, ["generateKeys"], keys);
  }
  refuse(Object.getPrototypeOf(crypto.webcrypto.subtle), ["generateKey"], keys);
  refuse(crypto, ["publicEncrypt"], "encrypts with random padding");

  const signature = "makes a randomized signature";
  /** @param {any} key a key in any form that `crypto.sign` accepts */
  const checkKey = (key) => {
    const inner = key?.key ?? key;
    const { asymmetricKeyType: type } =
      inner instanceof crypto.KeyObject ? inner : crypto.createPrivateKey(key);
    const isPss = key.padding === crypto.constants.RSA_PKCS1_PSS_PADDING;
    if (isPss || ["ec", "dsa", "rsa-pss"].includes(type ?? "")) reportEscape(signature);
  };
  /** @param {unknown} algorithm */
  const checkAlgorithm = (algorithm) => {
    const name = String(Object(algorithm).name ?? algorithm);
    if (/^(ECDSA|RSA-PSS)$/i.test(name)) reportEscape(signature);
  };
  checkArgument(crypto, "sign", 2, checkKey);
  checkArgument(crypto.Sign.prototype, "sign", 0, checkKey);
  checkArgument(Object.getPrototypeOf(crypto.webcrypto.subtle), "sign", 0, checkAlgorithm);
}

/** @param {object} owner @param {string} name @param {number} index
 * @param {(argument: unknown) => void} check */
function checkArgument(owner, name, index, check) {
  wrap(owner, name, (original) => {
    /** @this {unknown} */
    return function (...args) {
      check(args[index]);
      return original.apply(this, args);
    };
  });
}

function install() {
  refuseProcessesAndThreads();
  refuseSockets();
  refuseNativeFiles();
  refuseNativeRandomness();
}

module.exports = { install };
