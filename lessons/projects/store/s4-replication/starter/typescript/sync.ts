// Anti-entropy: each server regularly fetches the entries that it has missed.

import { PEERS } from "./config.ts";
import { lag, tryCall } from "./messages.ts";
import * as peers from "./peers.ts";
import type { Entry, Replica } from "./replica.ts";

const INTERVAL_MS = 500;

export async function startSync(replica: Replica): Promise<void> {
  async function onSync(message: { digest: string }): Promise<{ entries: Entry[] }> {
    // Sending everything is simple, but practical only for a small store.
    return { entries: message.digest === replica.digest() ? [] : replica.entries() };
  }

  async function pull(peer: string): Promise<void> {
    const response = await tryCall<{ entries: Entry[] }>(peer, "sync", {
      digest: replica.digest(),
    });
    if (response !== null) {
      await lag(peer);
      replica.merge(response.entries);
    }
  }

  peers.handlers.set("sync", onSync);
  // After a restart, try to catch up before serving the first read.
  await Promise.all(PEERS.map(pull));
  setInterval(() => PEERS.forEach(pull), INTERVAL_MS);
}
