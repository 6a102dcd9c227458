// Moves the internal clock readings of `http` to virtual time.
"use strict";

const http = require("node:http");

const { findSymbol, hook } = require("../patches.cjs");
const { clock } = require("../shim/scheduler.cjs");

/** The index of a parser's callback for the first byte of a request. */
const ON_MESSAGE_BEGIN = 0;

/** For each connection of a server, its rank and the start of its latest request in µs.
 * @type {WeakMap<object, {rank: number, start: number}>} */
const connections = new WeakMap();
let connectionCount = 0;
let date = { second: NaN, header: "" };

/** Node.js would take the header from the real clock. Few clients use it, so this does not count
 * as a reading of the wall clock. */
function dateHeader() {
  const second = Math.floor((clock.now + clock.wallOffset) / 1e6);
  if (second !== date.second) {
    date = { second, header: `Date: ${new Date(second * 1000).toUTCString()}\r\n` };
  }
  return date.header;
}

function replaceDateHeader() {
  hook(http.ServerResponse.prototype, "_storeHeader", function (storeHeader, ...args) {
    if (!this.sendDate) return storeHeader(...args);

    this.sendDate = false;
    try {
      storeHeader(...args);
    } finally {
      this.sendDate = true;
    }
    if (!/\ndate:/i.test(this._header)) {
      this._header = `${this._header.slice(0, -2)}${dateHeader()}\r\n`;
    }
  });
}

/** A server's native list of parsers is ordered by their addresses, and uses the real clock.
 * @param {any} list */
function replaceConnectionList(list) {
  /** @param {any} parser */
  const rank = (parser) => connections.get(parser.socket)?.rank ?? 0;
  for (const name of ["all", "idle", "active"]) {
    const getParsers = list[name].bind(list);
    list[name] = () => [...getParsers()].sort((first, second) => rank(first) - rank(second));
  }

  /** @param {number} headersMs @param {number} requestMs either is 0 for no limit */
  list.expired = (headersMs, requestMs) =>
    list.active().filter((/** @type {any} */ parser) => {
      const connection = connections.get(parser.socket);
      if (!connection) return false;

      const elapsedMs = (clock.now - connection.start) / 1000;
      const hasHeaders = parser.incoming && !parser.incoming.complete;
      const limits = hasHeaders ? [requestMs] : [headersMs, requestMs];
      const isExpired = limits.some((limit) => limit > 0 && elapsedMs > limit);

      // A request expires only once.
      if (isExpired) connection.start = Infinity;
      return isExpired;
    });
}

/** @param {any} server @param {any} socket */
function trackRequests(server, socket) {
  if (!socket.parser) return;
  const list = server[findSymbol(server, "http.server.connections")];
  if (!Object.hasOwn(list, "expired")) replaceConnectionList(list);

  const connection = { rank: ++connectionCount, start: clock.now };
  connections.set(socket, connection);
  socket.parser[ON_MESSAGE_BEGIN] = () => {
    connection.start = clock.now;
  };
}

/** An `import` of `http` reads all its exports, and these would load the whole of undici. */
function deferWebSocketExports() {
  for (const name of ["WebSocket", "CloseEvent", "MessageEvent"]) {
    const load = Object.getOwnPropertyDescriptor(http, name)?.get;
    if (!load) continue;

    // A bound function can be called with `new`, but has no `prototype` that a trap must respect.
    const value = new Proxy(Object.bind(null), {
      construct: (_target, args, subclass) => Reflect.construct(load(), args, subclass),
      get: (_target, key) => load()[key],
    });
    Object.defineProperty(http, name, { value });
  }
}

function install() {
  deferWebSocketExports();
  replaceDateHeader();
  hook(http.Server.prototype, "emit", function (emit, event, ...args) {
    const hasListeners = emit(event, ...args);
    // Only a server that listens has a list of connections.
    if (event === "connection" && this.listening) trackRequests(this, args[0]);
    return hasListeners;
  });
}

module.exports = { install };
