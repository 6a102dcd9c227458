// One client's WebSocket.

import { randomUUID } from "node:crypto";
import { WebSocket } from "ws";

export const MAX_FRAME_BYTES = 64 * 1024;
// A client that falls this far behind is disconnected. Skipping frames would leave a gap.
const MAX_BACKLOG_BYTES = 4 * 1024 * 1024;
const TRY_AGAIN_LATER = 1013;

export class Connection {
  readonly id = randomUUID();
  user = `user_${this.id.slice(0, 8)}`; // A guest name, until the client sends `hello`.
  lastSeen = Date.now(); // Wall-clock time, for display only.
  readonly #socket: WebSocket;

  constructor(socket: WebSocket) {
    this.#socket = socket;
    // Without a listener, one client's protocol error would crash the server.
    socket.on("error", () => this.close());
  }

  /** Calls `listener` with the text of each frame. */
  onFrame(listener: (text: string) => void): void {
    this.#socket.on("message", (data, isBinary) => {
      if (isBinary) return;
      this.lastSeen = Date.now();
      listener(data.toString());
    });
  }

  onClose(listener: () => void): void {
    this.#socket.on("close", listener);
  }

  /** Queues a frame without waiting. Frames are sent in the order of the calls. */
  send(type: string, data: object): void {
    if (this.#socket.readyState !== WebSocket.OPEN) return;
    if (this.#socket.bufferedAmount > MAX_BACKLOG_BYTES) this.#socket.close(TRY_AGAIN_LATER);
    else this.#socket.send(JSON.stringify({ type, data }));
  }

  /** Drops the connection without a closing handshake, which a dead client cannot finish. */
  close(): void {
    this.#socket.terminate();
  }
}
