// Replaces the native handle of `net.Socket` and `net.Server`. It follows libuv's `stream.c`.
"use strict";

const { binding } = require("../patches.cjs");
const { reportEscape } = require("./channel.cjs");
const { errorNumber } = require("./errors.cjs");
const { Handle, READABLE, WRITABLE } = require("./handle.cjs");
const loop = require("./loop.cjs");

/** The size of libuv's read buffer. */
const READ_BYTES_MAX = 1 << 16;
/** A larger write takes several calls, so that bytes that do not fit are not copied each time. */
const SEND_BYTES_MAX = 1 << 16;
const KEEPALIVE_INTERVAL_SECONDS = 1;
const KEEPALIVE_PROBES = 10;

/** @typedef {{oncomplete: (status: number, ...rest: any[]) => void}} Request */
/** @typedef {{request: Request, unsent: Buffer}} Write */

const tcpBinding = binding("tcp_wrap");
const { UV_TCP_IPV6ONLY, UV_TCP_REUSEPORT = 0 } = tcpBinding.constants;
/** A handle passes some of its results to `net` in `streamBaseState`. */
const streamBinding = binding("stream_wrap");
const { streamBaseState, kReadBytesOrError, kArrayBufferOffset } = streamBinding;
const { kBytesWritten, kLastWriteWasAsync, kLastWriteErr } = streamBinding;

class TCP extends Handle {
  bytesRead = 0;
  bytesWritten = 0;
  /** @type {(data?: ArrayBufferLike) => Uint8Array | void} */
  onread = () => {};
  /** @type {(status: number, client?: TCP) => void} */
  onconnection = () => {};

  #isListening = false;
  #isReading = false;
  #isShutDown = false;
  #typeOfService = 0;
  /** libuv reports an address that is in use only from `listen` or `connect`. */
  #bindError = 0;
  /** @type {Request | null} */
  #connection = null;
  /** @type {Request | null} */
  #shutdown = null;
  /** @type {Write[]} */
  #writes = [];
  /** The buffer of the `onread` option. @type {Uint8Array | null} */
  #userBuffer = null;

  /** Node.js reads this before it passes a socket to native code. Only HTTP/1 has a fallback. */
  get isStreamBase() {
    return Object(this).owner?.parser ? false : reportEscape("uses TLS or HTTP/2");
  }

  interest() {
    const reads = this.#isListening || this.#isReading;
    const writes = this.#connection || this.#shutdown || this.#writes.length > 0;
    return (reads ? READABLE : 0) | (writes ? WRITABLE : 0);
  }

  handleEvents() {
    if (this.#connection) {
      if (this.isReady(WRITABLE)) this.#finishConnecting(this.#connection);
    } else if (this.#isListening) {
      if (this.isReady(READABLE)) this.#accept();
    } else {
      if (this.#isReading && this.isReady(READABLE)) this.#read();
      if (!this.isClosed) this.#drain();
    }
  }

  /** @param {4 | 6} family @param {string} ip @param {number} port @param {number} flags */
  #bind(family, ip, port, flags = 0) {
    const error = this.create(family, "stream");
    if (error) return error;

    this.setOption("reuseaddr", true);
    if (flags & UV_TCP_REUSEPORT) this.setOption("reuseport", true);
    if (family === 6 && flags & UV_TCP_IPV6ONLY) this.setOption("v6only", true);
    const { status } = this.call("bind", `${ip} ${port ?? 0}`);
    if (status !== "EADDRINUSE") return errorNumber(status);
    this.#bindError = errorNumber(status);
    return 0;
  }

  /** @param {string} ip @param {number} port @param {number} [flags] */
  bind(ip, port, flags) {
    return this.#bind(4, ip, port, flags);
  }

  /** @param {string} ip @param {number} port @param {number} [flags] */
  bind6(ip, port, flags) {
    return this.#bind(6, ip, port, flags);
  }

  /** @param {object} result */
  getsockname(result) {
    return this.#bindError || super.getsockname(result);
  }

  /** @param {number} backlog */
  listen(backlog) {
    const error = this.#bindError || errorNumber(this.call("listen", String(backlog)).status);
    this.#isListening = !error;
    this.update();
    return error;
  }

  #accept() {
    const { status, values } = this.call("accept");
    if (status === "EAGAIN" || status === "ECONNABORTED") return;
    if (status !== "ok") return this.onconnection(errorNumber(status));

    const client = new TCP();
    client.adopt(Number(values[0]));
    this.onconnection(0, client);
  }

  /** @param {4 | 6} family @param {Request} request @param {string} ip @param {number} port */
  #connect(family, request, ip, port) {
    if (this.#connection) return errorNumber("EALREADY");
    const error = this.#bindError || this.create(family, "stream");
    if (error) return error;

    const { status } = this.call("connect", `${ip} ${port}`);
    if (status === "ECONNREFUSED") {
      loop.complete(() => request.oncomplete(errorNumber(status), this, request, false, false));
      return 0;
    }
    if (status !== "ok" && status !== "EINPROGRESS") return errorNumber(status);
    this.#connection = request;
    this.update();
    return 0;
  }

  /** @param {Request} request @param {string} ip @param {number} port */
  connect(request, ip, port) {
    return this.#connect(4, request, ip, port);
  }

  /** @param {Request} request @param {string} ip @param {number} port */
  connect6(request, ip, port) {
    return this.#connect(6, request, ip, port);
  }

  /** @param {Request} request */
  #finishConnecting(request) {
    const error = errorNumber(this.call("get", "error").values[0]);
    this.#connection = null;
    this.update();
    request.oncomplete(error, this, request, !error, !error);
  }

  readStart() {
    if (this.fd < 0) return errorNumber("ENOTCONN");
    this.#isReading = true;
    this.update();
    return 0;
  }

  readStop() {
    this.#isReading = false;
    this.update();
    return 0;
  }

  /** @param {Uint8Array} buffer */
  useUserBuffer(buffer) {
    this.#userBuffer = buffer;
  }

  #read() {
    const limit = this.#userBuffer?.length ?? READ_BYTES_MAX;
    const { status, payload } = this.call("receive", `${limit} 0`);
    if (status === "EAGAIN") return;

    if (payload.length === 0) {
      this.readStop();
      streamBaseState[kReadBytesOrError] = errorNumber(status === "ok" ? "EOF" : status);
      this.onread();
      return;
    }

    this.bytesRead += payload.length;
    this.#userBuffer?.set(payload);
    streamBaseState[kReadBytesOrError] = payload.length;
    streamBaseState[kArrayBufferOffset] = 0;
    this.#userBuffer = this.onread(payload.buffer) ?? this.#userBuffer;
  }

  get writeQueueSize() {
    return this.#writes.reduce((sum, write) => sum + write.unsent.length, 0);
  }

  /** Sends as many bytes as fit, and returns an error number. @param {Write} write */
  #send(write) {
    while (write.unsent.length > 0 && this.isReady(WRITABLE)) {
      const { status, values } = this.call("send", "", write.unsent.subarray(0, SEND_BYTES_MAX));
      if (status !== "ok") return status === "EAGAIN" ? 0 : errorNumber(status);
      write.unsent = write.unsent.subarray(Number(values[0]));
    }
    return 0;
  }

  /** Node.js 26.1 passes a request. Later releases expect one back if the write is pending.
   * @param {Request | null} request @param {Uint8Array} bytes */
  writeBuffer(request, bytes) {
    if (this.fd < 0) return errorNumber("EBADF");
    if (this.#isShutDown) return errorNumber("EPIPE");

    const unsent = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const write = { request: request ?? { oncomplete() {}, writeStatus: null }, unsent };
    const isQueued = this.#connection !== null || this.#writes.length > 0;
    const error = isQueued ? 0 : this.#send(write);
    const isPending = !error && (isQueued || write.unsent.length > 0);

    this.bytesWritten += bytes.byteLength;
    streamBaseState[kBytesWritten] = bytes.byteLength;
    streamBaseState[kLastWriteWasAsync] = Number(isPending);
    if (!isPending) return error;

    this.#writes.push(write);
    this.update();
    if (request) return 0;
    streamBaseState[kLastWriteErr] = 0;
    return write.request;
  }

  /** @param {Request | null} request @param {boolean} areBuffers
   * @param {any[]} chunks buffers, or else chunks that alternate with their encodings */
  writev(request, chunks, areBuffers) {
    const buffers = [];
    for (let index = 0; index < chunks.length; index += areBuffers ? 1 : 2) {
      const chunk = chunks[index];
      buffers.push(typeof chunk === "string" ? Buffer.from(chunk, chunks[index + 1]) : chunk);
    }
    return this.writeBuffer(request, Buffer.concat(buffers));
  }

  /** Continues the pending writes. A pending shutdown follows the last one. */
  #drain() {
    while (this.#writes.length > 0) {
      const [write] = this.#writes;
      const error = this.#send(write);
      if (!error && write.unsent.length > 0) return;
      this.#writes.shift();
      loop.complete(() => write.request.oncomplete(error));
    }

    const request = this.#shutdown;
    if (request) {
      const error = errorNumber(this.call("shutdown", "write").status);
      loop.complete(() => request.oncomplete(error));
      this.#shutdown = null;
    }
    this.update();
  }

  /** @param {Request} request */
  shutdown(request) {
    if (this.fd < 0 || this.#isShutDown) return errorNumber("ENOTCONN");
    this.#isShutDown = true;
    this.#shutdown = request;
    loop.complete(() => this.isClosed || this.#connection || this.#drain());
    return 0;
  }

  /** @param {() => void} [callback] */
  close(callback) {
    if (this.isClosed) return;
    const writes = this.#writes.splice(0).map((write) => write.request);
    for (const request of [this.#connection, ...writes, this.#shutdown]) {
      if (!request) continue;
      const error = errorNumber("ECANCELED");
      loop.afterClose(() => request.oncomplete(error, this, request, false, false));
    }
    super.close(callback);
  }

  /** @param {() => void} [callback] */
  reset(callback) {
    if (this.#shutdown) return errorNumber("EINVAL");
    this.setOption("linger", 0);
    this.close(callback);
    return 0;
  }

  /** @param {boolean} isEnabled */
  setNoDelay(isEnabled) {
    return this.setOption("nodelay", isEnabled);
  }

  /** The type of service only tunes performance. @param {number} value */
  setTypeOfService(value) {
    this.#typeOfService = value;
    return 0;
  }

  getTypeOfService() {
    return this.#typeOfService;
  }

  /** @param {boolean} isEnabled @param {number} idleSeconds 0 keeps the system's settings */
  setKeepAlive(isEnabled, idleSeconds, intervalSeconds = 0, probes = 0) {
    if (isEnabled && idleSeconds > 0) {
      this.setOption("keepidle", idleSeconds);
      this.setOption("keepintvl", intervalSeconds || KEEPALIVE_INTERVAL_SECONDS);
      this.setOption("keepcnt", probes || KEEPALIVE_PROBES);
    }
    return this.setOption("keepalive", isEnabled);
  }
}

function install() {
  /** @type {Record<string, BufferEncoding>} */
  const encodings = { Ascii: "ascii", Latin1: "latin1", Ucs2: "ucs2", Utf8: "utf8" };
  for (const [name, encoding] of Object.entries(encodings)) {
    /** @this {TCP} @param {Request | null} request @param {string} text */
    const write = function (request, text) {
      return this.writeBuffer(request, Buffer.from(text, encoding));
    };
    Reflect.set(TCP.prototype, `write${name}String`, write);
  }

  tcpBinding.TCP = TCP;
}

module.exports = { install };
