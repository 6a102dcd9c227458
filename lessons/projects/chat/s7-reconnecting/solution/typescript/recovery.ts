// Catching up: the server after a restart, and a client after it reconnects.

import type { Connection } from "./connection.ts";
import type { Frame } from "./frame.ts";
import { journal } from "./journal.ts";
import * as members from "./members.ts";
import { getRoom } from "./room.ts";

/** Rebuilds the rooms from the journal, before the server accepts connections. */
export function restore(): void {
  const messages = journal.read();
  for (const message of messages) getRoom(message.room).store(message);
  console.log(`read ${messages.length} messages from the journal`);
}

export function resume(connection: Connection, frame: Frame): void {
  const room = getRoom(frame.room);
  const lastSeq = frame.integer("last_seq");
  const missed = room.after(lastSeq);
  // No message can be published during these steps, so live messages follow without a gap.
  connection.send("resumed", { room: room.name, from: lastSeq + 1, to: room.messages.length });
  for (const message of missed) connection.send("message", message);
  members.subscribe(connection, room);
}
