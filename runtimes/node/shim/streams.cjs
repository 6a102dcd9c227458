// Replaces the standard streams, including access to them through `fs`.
"use strict";

const fs = require("node:fs");
const { Readable, Writable } = require("node:stream");

const { binding, hook } = require("../patches.cjs");
const channel = require("./channel.cjs");
const scheduler = require("./scheduler.cjs");

const { stdin } = scheduler;
/** Input that a synchronous read has taken from the scheduler, but not returned yet. */
let leftover = Buffer.alloc(0);

/** @param {number} fd @param {(bytes: Buffer) => void} output */
function writable(fd, output) {
  const stream = new Writable({
    write(bytes, _encoding, done) {
      output(bytes);
      done();
    },
  });
  return Object.assign(stream, { fd });
}

/** @param {ArrayBufferView} view @param {number} [offset] @param {number} [length] */
function bytesOf(view, offset, length) {
  const bytes = Buffer.from(view.buffer, view.byteOffset, view.byteLength).subarray(offset ?? 0);
  return bytes.subarray(0, length ?? undefined);
}

/** @param {Buffer} target */
function readStdin(target) {
  while (leftover.length === 0) {
    if (!stdin.unread) scheduler.endTurn(Infinity);
    [leftover, stdin.unread] = [Buffer.from(stdin.unread), ""];
  }
  const count = leftover.copy(target);
  leftover = leftover.subarray(count);
  return count;
}

/** @param {Buffer} bytes */
function writeStdout(bytes) {
  channel.write(Buffer.from(bytes));
  return bytes.length;
}

/** Diverts the synchronous calls of a native function on a standard stream. Node.js has checked
 * their arguments by then.
 * @param {string} name @param {number} descriptor @param {(...args: any[]) => number} transfer */
function divert(name, descriptor, transfer) {
  const native = binding("fs");
  /** @param {unknown} argument */
  const isRequest = (argument) =>
    argument === native.kUsePromises || argument instanceof native.FSReqCallback;

  hook(native, name, (real, fd, ...args) => {
    const isDiverted = fd === descriptor && !channel.isTransferring() && !args.some(isRequest);
    return isDiverted ? transfer(...args) : real(fd, ...args);
  });
}

function begin() {
  const input = new Readable({ read: () => void (stdin.reader = (text) => input.push(text)) });
  const value = Object.assign(input, { fd: 0, ref: () => input, unref: () => input });
  Object.defineProperty(process, "stdin", { value });
  leftover = Buffer.alloc(0);
  for (const stream of [process.stdout, process.stderr]) stream.removeAllListeners();
}

function install() {
  const streams = {
    stdout: writable(1, channel.write),
    stderr: writable(2, (bytes) => channel.writeAll(2, bytes)),
  };
  for (const [name, value] of Object.entries(streams)) {
    Object.defineProperty(process, name, { value });
  }

  divert("read", 0, (view, offset, length) => readStdin(bytesOf(view, offset, length)));
  divert("writeBuffer", 1, (view, offset, length) => writeStdout(bytesOf(view, offset, length)));
  divert("writeBuffers", 1, (/** @type {ArrayBufferView[]} */ views) => {
    return writeStdout(Buffer.concat(views.map((view) => bytesOf(view))));
  });
  divert("writeString", 1, (text, _position, encoding) => {
    return writeStdout(Buffer.from(text, Buffer.isEncoding(encoding) ? encoding : "utf8"));
  });
  divert("writeFileUtf8", 1, (text) => writeStdout(Buffer.from(text)));
  hook(fs, "createReadStream", (real, ...args) => {
    const [path, options] = args;
    return path === "/dev/stdin" || options?.fd === 0 ? process.stdin : real(...args);
  });
}

module.exports = { begin, install, writable };
