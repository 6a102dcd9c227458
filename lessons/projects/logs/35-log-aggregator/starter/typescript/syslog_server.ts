// Receives syslog over UDP and TCP. Syslog has no acknowledgments, so messages can be lost.

import dgram from "node:dgram";
import { once } from "node:events";
import net from "node:net";
import { Unavailable } from "./archive.ts";
import type { Store } from "./store.ts";
import { parseMessage } from "./syslog_message.ts";

const MESSAGE_BYTES_MAX = 64 * 1024; // A longer message closes its connection.
const CONNECTIONS_MAX = 256; // Further ones are closed at once.
const PENDING_BYTES_MAX = 256 * 1024; // This much is stored without waiting for the timer.
const FLUSH_DELAY_MS = 100; // The messages of this period share one sync.
const OCTET_COUNT = /^([1-9]\d{0,8}) (?=<)/;
const OCTET_COUNT_BYTES_MAX = 11;

/**
 * Returns the bounds of the next message, which may not have arrived in full.
 * RFC 6587 has two framings: a length before each message, or a newline after it.
 */
function findFrame(buffer: Buffer): [number, number] | null {
  const match = OCTET_COUNT.exec(buffer.toString("latin1", 0, OCTET_COUNT_BYTES_MAX));
  if (match) return [match[0].length, match[0].length + Number(match[1])];
  const newline = buffer.indexOf("\n");
  return newline < 0 ? null : [0, newline + 1];
}

export class SyslogServer {
  private readonly store: Store;
  private readonly pending = new Map<string, [number, string][]>();
  private pendingBytes = 0;

  constructor(store: Store) {
    this.store = store;
  }

  async listen(host: string, port: number): Promise<void> {
    const udp = dgram.createSocket(net.isIPv6(host) ? "udp6" : "udp4");
    udp.on("message", (data, sender) => this.receive(data, sender.address));
    await once(udp.bind(port, host), "listening");
    const tcp = net.createServer((socket) => this.serve(socket));
    tcp.maxConnections = CONNECTIONS_MAX;
    await once(tcp.listen(port, host), "listening");
  }

  private serve(socket: net.Socket): void {
    const sender = socket.remoteAddress ?? "unknown";
    let buffer = Buffer.alloc(0);
    socket.on("error", () => socket.destroy());
    socket.on("data", (chunk: Buffer) => {
      buffer = Buffer.concat([buffer, chunk]);
      for (let frame = findFrame(buffer); frame; frame = findFrame(buffer)) {
        if (frame[1] > Math.min(buffer.length, MESSAGE_BYTES_MAX)) break;
        this.receive(buffer.subarray(...frame), sender);
        buffer = buffer.subarray(frame[1]);
      }
      if (buffer.length > MESSAGE_BYTES_MAX) {
        console.log(`syslog message from ${sender} exceeds ${MESSAGE_BYTES_MAX} bytes`);
        socket.destroy();
      }
    });
  }

  private receive(data: Buffer, sender: string): void {
    const [host, time, text] = parseMessage(data, sender);
    if (!text) return;
    if (this.pending.size === 0) setTimeout(() => this.flush(), FLUSH_DELAY_MS);
    const lines = this.pending.get(host) ?? [];
    lines.push([time, text]);
    this.pending.set(host, lines);
    this.pendingBytes += data.length;
    if (this.pendingBytes >= PENDING_BYTES_MAX) this.flush();
  }

  private flush(): void {
    try {
      for (const [host, lines] of this.pending) this.store.append(host, lines, null);
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      console.log(`dropped syslog messages: ${error.message}`);
    }
    this.store.sync();
    this.pending.clear();
    this.pendingBytes = 0;
  }
}
