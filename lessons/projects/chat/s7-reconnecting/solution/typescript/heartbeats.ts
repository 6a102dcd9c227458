// A failure detector: closes the connections of clients that have gone silent.

import type { Connection } from "./connection.ts";

// Clients ping every 1.5 s, so a few late heartbeats do not disconnect them.
export const TIMEOUT_MS = 6000;
const CHECK_INTERVAL_MS = 500;

class Monitor {
  readonly lastFrame = new Map<Connection, number>();

  /** Notes that the client has just connected or sent a frame. */
  record(connection: Connection): void {
    // Unlike the wall clock, the monotonic clock never jumps.
    this.lastFrame.set(connection, performance.now());
  }

  /** Stops tracking a closed connection. */
  forget(connection: Connection): void {
    this.lastFrame.delete(connection);
  }

  /** Closes every connection that has been silent for longer than TIMEOUT_MS. */
  expire(): void {
    const now = performance.now();
    for (const [connection, last] of this.lastFrame) {
      if (now - last > TIMEOUT_MS) {
        console.log(`${connection.user} timed out`);
        connection.close();
      }
    }
  }

  /** Calls `expire` periodically for as long as the server runs. */
  start(): void {
    setInterval(() => this.expire(), CHECK_INTERVAL_MS);
  }
}

export const monitor = new Monitor();
