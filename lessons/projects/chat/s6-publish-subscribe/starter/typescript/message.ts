// A chat message, with the field names that clients receive.

import { randomUUID } from "node:crypto";

export interface Message {
  id: string;
  room: string;
  sequence: number;
  user: string;
  content: string;
  clientMsgId: string;
  timestamp: number;
}

export function newMessage(
  room: string,
  sequence: number,
  user: string,
  content: string,
  clientMsgId: string,
): Message {
  return { id: randomUUID(), room, sequence, user, content, clientMsgId, timestamp: Date.now() };
}
