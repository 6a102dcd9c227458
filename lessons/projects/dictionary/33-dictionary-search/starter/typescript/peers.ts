// Searches one shard on one server, which may be this one.

import { Agent, get, type IncomingMessage } from "node:http";
import { json } from "node:stream/consumers";
import type { Index } from "./index.ts";
import type { Match, Query } from "./query.ts";

// Further calls wait for a connection. The limit is per server, so a slow one cannot use them all.
const CONNECTIONS_PER_SERVER_MAX = 256;

/** A shard could not be searched. If this is not caught, the client receives status 503. */
export class Unavailable extends Error {}

export class Peers {
  me: string;
  servers: string[]; // All names, in the same order on every server.
  private addresses: Map<string, string>;
  private index: Index;
  private agent = new Agent({ keepAlive: true, maxSockets: CONNECTIONS_PER_SERVER_MAX });

  constructor(me: string, addresses: Map<string, string>, index: Index) {
    this.me = me;
    this.servers = [...addresses.keys()].sort();
    this.addresses = addresses;
    this.index = index;
  }

  /** Throws Unavailable if the server is unreachable, too slow, or lacks the shard. */
  async search(server: string, shard: number, query: Query, timeoutMs: number): Promise<Match[]> {
    if (server === this.me) {
      if (!this.index.holds(shard)) throw new Unavailable(`${server} does not hold shard ${shard}`);
      return this.index.search(shard, query);
    }
    const { text, mode, limit } = query;
    const parameters = new URLSearchParams({ q: text, mode, limit: String(limit) });
    const url = `http://${this.addresses.get(server)}/shards/${shard}/search?${parameters}`;
    const signal = AbortSignal.timeout(timeoutMs);
    try {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        get(url, { agent: this.agent, signal }, resolve).on("error", reject);
      });
      const body = (await json(response)) as { results: Match[]; error?: string };
      if (response.statusCode !== 200) throw new Error(body.error);
      return body.results;
    } catch (error) {
      const cause = signal.aborted ? "timed out" : (error as Error).message;
      throw new Unavailable(`shard ${shard} on ${server}: ${cause}`);
    }
  }
}
