// Handlers for the frames that enter a room, post to it and read its history.

import type { Connection } from "./connection.ts";
import { type Frame, FrameError } from "./frame.ts";
import * as members from "./members.ts";
import { getRoom } from "./room.ts";

export const JOIN_LIMIT = 50;
export const HISTORY_LIMIT = 100;

export function join(connection: Connection, frame: Frame): void {
  const room = getRoom(frame.room);
  // No message can be published between these two steps, so none is missed or repeated.
  connection.send("history", { room: room.name, messages: room.messages.slice(-JOIN_LIMIT) });
  members.subscribe(connection, room);
}

export function post(connection: Connection, frame: Frame): void {
  const room = getRoom(frame.room);
  if (!room.subscribers.has(connection)) {
    throw new FrameError("Not subscribed to room", "not_joined");
  }
  const { clientMsgId, sequence } = room.publish(connection.user, frame.content, frame.clientMsgId);
  connection.send("ack", { room: room.name, clientMsgId, sequence });
}

export function history(connection: Connection, frame: Frame): void {
  const room = getRoom(frame.room);
  const messages =
    frame.since === undefined
      ? room.messages.slice(-HISTORY_LIMIT)
      : room.after(frame.since).slice(0, HISTORY_LIMIT);
  connection.send("history", { room: room.name, messages });
}
