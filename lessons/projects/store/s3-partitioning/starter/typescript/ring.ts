// Consistent hashing: assigns each key to one server.

/** Returns a position on the ring. Every process must compute the same one. */
export function position(text: string): number {
  // Exercise (step 1): hash the text.
  return text.length;
}

export class Ring {
  private readonly points: { position: number; server: string }[] = [];

  constructor(servers: string[]) {
    // Exercise (step 2): give each server many points, and sort them by position.
    for (const server of servers) this.points.push({ position: 0, server });
  }

  owner(key: string): string {
    // Exercise (step 3): find the first point at or after the key's position.
    return this.points[0].server;
  }
}
