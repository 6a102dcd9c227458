// Consistent hashing: assigns each key to one server.

import { createHash } from "node:crypto";

const POINTS_PER_SERVER = 128;

/** Returns a position on the ring. Every process must compute the same one. */
export function position(text: string): number {
  return createHash("sha256").update(text).digest().readUInt32BE(0);
}

export class Ring {
  private readonly points: { position: number; server: string }[] = [];

  constructor(servers: string[]) {
    for (const server of servers) {
      for (let number = 0; number < POINTS_PER_SERVER; number++) {
        this.points.push({ position: position(`${server}#${number}`), server });
      }
    }
    this.points.sort((a, b) => a.position - b.position);
  }

  owner(key: string): string {
    const start = position(key);
    const next = this.points.find((point) => point.position >= start);
    // A key past the last point wraps around to the first.
    return (next ?? this.points[0]).server;
  }
}
