// Tracks each connection's name and subscriptions, and reports who is in a room.

import type { Connection } from "./connection.ts";
import { type Frame, FrameError } from "./frame.ts";
import { getRoom, type Room, rooms } from "./room.ts";

// When many clients reconnect at once, one `presence` frame covers all of them.
const ANNOUNCE_DELAY_MS = 200;

const pending = new Set<Room>();

export function subscribe(connection: Connection, room: Room): void {
  room.subscribers.add(connection);
  announce(room);
}

export function unsubscribe(connection: Connection, room: Room): void {
  if (room.subscribers.delete(connection)) announce(room);
}

export function connected(connection: Connection): void {
  connection.send("connected", { clientId: connection.id, user: connection.user });
}

export function disconnected(connection: Connection): void {
  for (const room of rooms.values()) unsubscribe(connection, room);
  console.log(`${connection.user} disconnected`);
}

export function hello(connection: Connection, frame: Frame): void {
  const user = frame.text("user", 32);
  if (/\p{C}/u.test(user)) throw new FrameError("Invalid user name");
  connection.user = user;
  // The page expects a token and a position in its private messages. This server has neither
  // authentication nor private messages, so both are placeholders.
  connection.send("connected", { user, token: "unchecked", last_seq: 0 });
  for (const room of rooms.values()) {
    if (room.subscribers.has(connection)) announce(room);
  }
  console.log(`${user} connected`);
}

export function ping(connection: Connection): void {
  connection.send("heartbeat", {});
}

export function presence(connection: Connection, frame: Frame): void {
  connection.send("presence", roster(getRoom(frame.room)));
}

export function leave(connection: Connection, frame: Frame): void {
  unsubscribe(connection, getRoom(frame.room));
}

export function ignore(): void {}

function announce(room: Room): void {
  if (pending.has(room)) return;
  pending.add(room);
  setTimeout(() => {
    pending.delete(room);
    room.broadcast("presence", roster(room));
  }, ANNOUNCE_DELAY_MS);
}

function roster(room: Room): object {
  // A user with several connections is listed once.
  const seen = new Map<string, number>();
  for (const { user, lastSeen } of room.subscribers) {
    seen.set(user, Math.max(lastSeen, seen.get(user) ?? 0));
  }
  const names = [...seen.keys()].sort();
  const users = names.map((user) => ({ user, status: "online", lastSeen: seen.get(user) }));
  return { room: room.name, users, count: users.length };
}
