// A room: an ordered list of messages, and the connections that subscribe to it.

import type { Connection } from "./connection.ts";
import { journal } from "./journal.ts";
import { type Message, newMessage } from "./message.ts";

export class Room {
  readonly name: string;
  readonly messages: Message[] = []; // In sequence order, starting at 1.
  readonly subscribers = new Set<Connection>();
  readonly bySenderAndId = new Map<string, Message>();

  constructor(name: string) {
    this.name = name;
  }

  /** Numbers, stores and broadcasts a new message. For a retry, returns the original. */
  publish(user: string, content: string, clientMsgId: string): Message {
    const original = this.bySenderAndId.get(retryKey(user, clientMsgId));
    if (original) return original;
    const sequence = this.messages.length + 1;
    const message = newMessage(this.name, sequence, user, content, clientMsgId);
    // Nobody may see a sequence number that a restart could assign to another message.
    journal.append(message);
    this.store(message);
    this.broadcast("message", message);
    return message;
  }

  /** Records a numbered message in memory. Only this method changes the room's history. */
  store(message: Message): void {
    this.messages.push(message);
    this.bySenderAndId.set(retryKey(message.user, message.clientMsgId), message);
  }

  /** Sends a frame to every subscriber. */
  broadcast(type: string, data: object): void {
    for (const connection of this.subscribers) connection.send(type, data);
  }

  /** Returns all messages with a higher sequence number, oldest first. */
  after(sequence: number): Message[] {
    return this.messages.slice(sequence);
  }
}

// Clients choose their IDs independently, so the key includes the sender.
function retryKey(user: string, clientMsgId: string): string {
  return JSON.stringify([user, clientMsgId]);
}

export const rooms = new Map<string, Room>();

export function getRoom(name: string): Room {
  const room = rooms.get(name) ?? new Room(name);
  rooms.set(name, room);
  return room;
}
