// Replaces the standard streams, the names of the real machine, and signals.
"use strict";

const os = require("node:os");
const { Readable } = require("node:stream");

const { hook } = require("../patches.cjs");
const { writeAll } = require("../shim/channel.cjs");
const { replaceFacts } = require("../shim/measurements.cjs");
const { writable } = require("../shim/streams.cjs");
const { realPid } = require("./channel.cjs");
const { resolve } = require("./dns.cjs");

let hostName = "";

/** Writes are synchronous, so that they add no event to the real loop. */
function replaceStreams() {
  const input = new Readable({ read: () => void input.push(null) });
  const streams = {
    stdin: Object.assign(input, { fd: 0, ref: () => input, unref: () => input }),
    stdout: writable(1, (bytes) => writeAll(1, bytes)),
    stderr: writable(2, (bytes) => writeAll(2, bytes)),
  };
  for (const [name, value] of Object.entries(streams)) {
    Object.defineProperty(process, name, { value });
  }
  Object.assign(console, { _stdout: streams.stdout, _stderr: streams.stderr });
}

/** @param {string} address @param {string} netmask @param {number} prefixLength */
function describeAddress(address, netmask, prefixLength) {
  const family = address.includes(":") ? "IPv6" : "IPv4";
  const internal = address === "127.0.0.1" || address === "::1";
  const cidr = `${address}/${prefixLength}`;
  return { address, netmask, family, mac: "00:00:00:00:00:00", internal, cidr };
}

function replaceHost() {
  replaceFacts({
    hostname: () => hostName,
    networkInterfaces: () => ({
      lo: [
        describeAddress("127.0.0.1", "255.0.0.0", 8),
        { ...describeAddress("::1", "ffff:".repeat(8).slice(0, -1), 128), scopeid: 0 },
      ],
      eth0: [describeAddress(resolve(hostName) ?? "0.0.0.0", "255.255.0.0", 16)],
    }),
  });
}

/** The program knows only its virtual process id, and can reach no other process. */
function replaceSignals() {
  Object.defineProperty(process, "ppid", { get: () => 1 });
  hook(process, "_kill", (kill, pid, signal) => {
    if (Number(pid) !== process.pid) return -os.constants.errno.ESRCH;

    const signals = Object.entries(os.constants.signals);
    const name = signals.find(([, number]) => number === signal)?.[0] ?? "";
    if (process.listenerCount(name) === 0) return kill(realPid, signal);
    setImmediate(() => Reflect.apply(process.emit, process, [name, name, signal]));
    return 0;
  });
}

function install() {
  replaceHost();
  replaceSignals();
}

/** @param {string} name that of the host */
function begin(name) {
  hostName = name;
  replaceStreams();
}

module.exports = { begin, install };
