// The receiving side of a quorum read. Every server answers these messages, whatever its role.

import type { EntryMessage } from "./member.ts";
import { type Ack, lag } from "./messages.ts";
import * as peers from "./peers.ts";
import type { Entry, Replica } from "./replica.ts";

export function serveQuorumReads(replica: Replica): void {
  async function onGet({ key }: { key: string }): Promise<Entry> {
    return replica.get(key);
  }

  async function onRepair({ entry, sender }: EntryMessage): Promise<Ack> {
    await lag(sender);
    // A repair only copies an existing version, so it needs no leader and no fencing.
    replica.merge([entry]);
    return { ok: true };
  }

  peers.handlers.set("get", onGet);
  peers.handlers.set("repair", onRepair);
}
