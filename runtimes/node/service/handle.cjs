// The part of a libuv handle that TCP and UDP share. Methods return libuv's error numbers.
"use strict";

const { AsyncResource } = require("node:async_hooks");

const channel = require("./channel.cjs");
const { errorNumber } = require("./errors.cjs");
const loop = require("./loop.cjs");

const READABLE = 1;
const WRITABLE = 2;

/** The last reported events of each socket. @type {Map<number, number>} */
const readiness = new Map();
/** @type {Map<number, Handle>} */
const handles = new Map();

channel.onReadiness((socket, events) => {
  readiness.set(socket, events);
  handles.get(socket)?.update();
});

/** Returns an address in the form of `socket.address()`. @param {string[]} values */
function parseAddress([address, port]) {
  return { address, family: address.includes(":") ? "IPv6" : "IPv4", port: Number(port) };
}

/** @param {Set<any>} set @param {unknown} member @param {boolean} isMember */
function setMembership(set, member, isMember) {
  if (isMember) set.add(member);
  else set.delete(member);
}

class Handle {
  /** The socket's number. As in libuv, it is -1 until the address family is known. */
  fd = -1;
  isClosed = false;
  resource = new AsyncResource("Socket");
  #hasRef = true;
  /** The options that have been set, or will be once the socket exists.
   * @type {Map<string, number>} */
  #options = new Map();

  /** Returns the events that the handle waits for. */
  interest() {
    return 0;
  }

  /** Performs the operations that have become possible. */
  handleEvents() {}

  poll = () => {
    if (!this.isClosed) this.resource.runInAsyncScope(this.handleEvents, this);
  };

  /** @param {number} events */
  isReady(events) {
    return ((readiness.get(this.fd) ?? 0) & events) !== 0;
  }

  /** Must follow each change of the readiness or the interest. */
  update() {
    const interest = this.isClosed ? 0 : this.interest();
    setMembership(loop.ready, this, this.isReady(interest));

    // A pending request keeps the process alive even after `unref`.
    const isActive = (this.#hasRef ? interest : interest & WRITABLE) !== 0;
    setMembership(loop.referenced, this, isActive);
  }

  /** @param {number} socket */
  adopt(socket) {
    this.fd = socket;
    handles.set(socket, this);
    for (const [name, value] of this.#options) this.call("set", `${name} ${value}`);
  }

  /** Creates the socket, unless it exists. @param {4 | 6} family @param {string} type */
  create(family, type) {
    if (this.isClosed) return errorNumber("EINVAL");
    if (this.fd >= 0) return 0;
    const { status, values } = channel.call(`socket ${family} ${type}`);
    if (status === "ok") this.adopt(Number(values[0]));
    return errorNumber(status);
  }

  /** @param {string} name @param {string} [args] @param {Buffer} [payload] */
  call(name, args, payload) {
    return channel.call(args ? `${name} ${this.fd} ${args}` : `${name} ${this.fd}`, payload);
  }

  /** @param {string} name @param {number | boolean} setting */
  setOption(name, setting) {
    const value = Number(setting);
    if (this.#options.get(name) === value) return 0;
    this.#options.set(name, value);
    return this.fd < 0 ? 0 : errorNumber(this.call("set", `${name} ${value}`).status);
  }

  /** @param {string} name @param {object} result */
  #getAddress(name, result) {
    if (this.fd < 0) return errorNumber("EBADF");
    const { status, values } = this.call(name);
    if (status === "ok") Object.assign(result, parseAddress(values));
    return errorNumber(status);
  }

  /** @param {object} result */
  getsockname(result) {
    return this.#getAddress("name", result);
  }

  /** @param {object} result */
  getpeername(result) {
    return this.#getAddress("peer", result);
  }

  open() {
    channel.reportEscape("uses a socket that it has inherited");
  }

  /** @param {() => void} [callback] */
  close(callback) {
    if (this.isClosed) return;
    this.isClosed = true;
    this.update();

    if (this.fd >= 0) this.call("close");
    handles.delete(this.fd);
    readiness.delete(this.fd);
    this.fd = -1;
    if (callback) loop.afterClose(() => callback.call(this));
  }

  ref() {
    this.#hasRef = true;
    this.update();
  }

  unref() {
    this.#hasRef = false;
    this.update();
  }

  hasRef() {
    return this.#hasRef;
  }

  getAsyncId() {
    return this.resource.asyncId();
  }

  getProviderType() {
    return 0;
  }

  /** An HTTP agent calls this when it reuses a connection in another context. */
  asyncReset() {
    this.resource = new AsyncResource("Socket");
  }
}

/** Forgets the sockets of an earlier server. */
function begin() {
  readiness.clear();
  handles.clear();
}

module.exports = { Handle, READABLE, WRITABLE, begin, parseAddress };
