// Sends a message to all servers at once.

import { setTimeout as sleep } from "node:timers/promises";
import { NODE_ID, PEERS } from "./config.ts";
import * as peers from "./peers.ts";

export const TIMEOUT_MS = 1000;
// Makes this server a slow replica, for tests and experiments.
const LAG_MS = Number(process.env.LAG_MS ?? 0);
// If set, only the entries from this server are delayed.
const LAG_FROM = process.env.LAG_FROM;

export type Ack = { ok: boolean };

/**
 * Sends a message to every server, including this one, and yields the responses.
 *
 * This server's response comes first, then the others as they arrive. A server that fails or
 * exceeds TIMEOUT_MS is skipped. Leaving the loop early does not cancel the remaining calls.
 */
export async function* broadcast<T>(name: string, fields: object): AsyncGenerator<T> {
  const handler = peers.handlers.get(name);
  if (!handler) throw new Error(`unknown message type ${name}`);
  const message = { ...fields, sender: NODE_ID };
  const ask = async (peer: string) => ({ peer, response: await tryCall<T>(peer, name, message) });
  const calls = new Map(PEERS.map((peer) => [peer, ask(peer)]));
  yield (await handler(message as never)) as T;
  while (calls.size > 0) {
    const { peer, response } = await Promise.race(calls.values());
    calls.delete(peer);
    if (response !== null) yield response;
  }
}

export function tryCall<T>(peer: string, name: string, message: object): Promise<T | null> {
  return peers.call<T>(peer, name, message, TIMEOUT_MS).catch(() => null);
}

/** Waits for LAG_MS before an entry from another server is stored. */
export async function lag(sender: string): Promise<void> {
  if (LAG_MS > 0 && sender !== NODE_ID && sender === (LAG_FROM ?? sender)) await sleep(LAG_MS);
}
