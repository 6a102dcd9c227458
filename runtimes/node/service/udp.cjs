// Replaces the native handle of `dgram.Socket`.
"use strict";

const { binding } = require("../patches.cjs");
const { reportEscape } = require("./channel.cjs");
const { errorNumber } = require("./errors.cjs");
const { Handle, READABLE, parseAddress } = require("./handle.cjs");

const DATAGRAM_BYTES_MAX = 1 << 16;

const udpBinding = binding("udp_wrap");
const { UV_UDP_IPV6ONLY, UV_UDP_REUSEADDR, UV_UDP_REUSEPORT } = udpBinding.constants;

class UDP extends Handle {
  /** @type {(size: number, handle: UDP, data?: Buffer, sender?: object) => void} */
  onmessage = () => {};
  #isReceiving = false;

  interest() {
    return this.#isReceiving ? READABLE : 0;
  }

  handleEvents() {
    if (!this.isReady(this.interest())) return;
    const { status, values, payload } = this.call("receive", `${DATAGRAM_BYTES_MAX} 0`);
    if (status === "ok") this.onmessage(payload.length, this, payload, parseAddress(values));
    else if (status !== "EAGAIN") this.onmessage(errorNumber(status), this);
  }

  /** @param {string} ip @param {number} port @param {number} flags */
  bind(ip, port, flags) {
    const error = this.create(ip.includes(":") ? 6 : 4, "datagram");
    if (error) return error;

    if (flags & UV_UDP_REUSEADDR) this.setOption("reuseaddr", true);
    if (flags & UV_UDP_REUSEPORT) this.setOption("reuseport", true);
    if (flags & UV_UDP_IPV6ONLY) this.setOption("v6only", true);
    return errorNumber(this.call("bind", `${ip} ${port}`).status);
  }

  /** `dgram` has bound the socket by now. @param {string} ip @param {number} port */
  connect(ip, port) {
    return errorNumber(this.call("connect", `${ip} ${port}`).status);
  }

  disconnect() {
    reportEscape("disconnects a UDP socket");
  }

  /** Returns the size plus one, which tells `dgram` that the request has already completed.
   * @param {unknown} _request @param {Buffer[]} buffers @param {number} _count
   * @param {number | boolean} port absent if the socket is connected @param {string} [ip] */
  send(_request, buffers, _count, port, ip) {
    const data = Buffer.concat(buffers);
    const { status } = this.call("send", ip ? `${ip} ${port}` : "", data);

    // A datagram that does not fit into the send buffer may as well be lost in the network.
    return status === "ok" || status === "EAGAIN" ? data.length + 1 : errorNumber(status);
  }

  recvStart() {
    this.#isReceiving = true;
    this.update();
    return 0;
  }

  recvStop() {
    this.#isReceiving = false;
    this.update();
    return 0;
  }

  /** Sets the size of a buffer, or returns it if `size` is 0.
   * @param {number} size @param {boolean} isReceiveBuffer @param {object} context for an error */
  bufferSize(size, isReceiveBuffer, context) {
    if (this.fd < 0) {
      const syscall = isReceiveBuffer ? "uv_recv_buffer_size" : "uv_send_buffer_size";
      const error = { errno: errorNumber("EBADF"), code: "EBADF", message: "bad file descriptor" };
      return void Object.assign(context, error, { syscall });
    }

    const option = isReceiveBuffer ? "rcvbuf" : "sndbuf";
    if (size === 0) return Number(this.call("get", option).values[0]);
    this.setOption(option, size);
    return size;
  }

  /** @param {number} isEnabled */
  setBroadcast(isEnabled) {
    return this.setOption("broadcast", isEnabled);
  }
}

function install() {
  const { bind, connect, send } = UDP.prototype;
  const ignore = () => 0;
  const refuseMulticast = () => reportEscape("joins a multicast group");
  Object.assign(UDP.prototype, {
    bind6: bind,
    connect6: connect,
    send6: send,
    getSendQueueCount: ignore,
    getSendQueueSize: ignore,
    setMulticastInterface: ignore,
    setMulticastLoopback: ignore,
    setMulticastTTL: ignore,
    setTTL: ignore,
    addMembership: refuseMulticast,
    addSourceSpecificMembership: refuseMulticast,
    dropMembership: refuseMulticast,
    dropSourceSpecificMembership: refuseMulticast,
  });
  udpBinding.UDP = UDP;
}

module.exports = { install };
