// A terminal client for the lobby. Usage: node build/client.js NAME [URL]

import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import { WebSocket } from "ws";
import { reconnectDelay } from "./backoff.ts";
import type { Message } from "./message.ts";

const ROOM = "lobby";
const PING_INTERVAL_MS = 1500;
// The server answers every ping, so this much silence means that the connection is dead.
const TIMEOUT_MS = 4000;

type ServerFrame =
  | { type: "resumed"; data: { to: number } }
  | { type: "message"; data: Message }
  | { type: "ack"; data: { clientMsgId: string } }
  | { type: "error"; data: { clientMsgId: string; message: string } };

class Client {
  readonly user: string;
  readonly url: string;
  socket: WebSocket | undefined;
  lastSeq = 0;
  readonly unacknowledged = new Map<string, string>(); // Content by ID, oldest first.
  failures = 0;

  constructor(user: string, url: string) {
    this.user = user;
    this.url = url;
  }

  run(): void {
    createInterface({ input: process.stdin, terminal: false }).on("line", (line) => {
      if (line.trim()) this.say(line.trim());
    });
    setInterval(() => this.send({ type: "ping" }), PING_INTERVAL_MS);
    this.connect();
  }

  say(content: string): void {
    const clientMsgId = randomUUID();
    this.unacknowledged.set(clientMsgId, content);
    this.post(clientMsgId, content);
  }

  connect(): void {
    const socket = new WebSocket(this.url);
    this.socket = socket;
    const timeout = setTimeout(() => socket.terminate(), TIMEOUT_MS);
    socket.on("open", () => {
      this.send({ type: "hello", user: this.user });
      this.send({ type: "resume", room: ROOM, last_seq: this.lastSeq });
      for (const [clientMsgId, content] of this.unacknowledged) this.post(clientMsgId, content);
    });
    socket.on("message", (text) => {
      timeout.refresh();
      this.handle(JSON.parse(text.toString()));
    });
    socket.on("error", () => {}); // A `close` event follows every error.
    socket.on("close", () => {
      clearTimeout(timeout);
      this.failures += 1;
      const delay = reconnectDelay(this.failures);
      console.log(`not connected; retrying in ${(delay / 1000).toFixed(2)} s`);
      setTimeout(() => this.connect(), delay);
    });
  }

  handle({ type, data }: ServerFrame): void {
    if (type === "resumed") {
      // An open socket alone does not show that the server works, so reset the backoff here.
      this.failures = 0;
      this.lastSeq = Math.min(this.lastSeq, data.to); // The server's data may have been reset.
      console.log(`connected to ${this.url}`);
    } else if (type === "message") {
      this.lastSeq = data.sequence;
      console.log(`${data.sequence} ${data.user}: ${data.content}`);
    } else if (type === "ack" || type === "error") {
      this.unacknowledged.delete(data.clientMsgId);
      if (type === "error") console.log(`error: ${data.message}`);
    }
  }

  post(clientMsgId: string, content: string): void {
    this.send({ type: "message", data: { room: ROOM, content, clientMsgId } });
  }

  send(frame: object): void {
    // Losing a frame is safe: `connect` resends everything that matters on the next connection.
    if (this.socket?.readyState === WebSocket.OPEN) this.socket.send(JSON.stringify(frame));
  }
}

const [user, url = "ws://127.0.0.1:8080/ws"] = process.argv.slice(2);
if (!user) {
  console.error("usage: node build/client.js NAME [URL]");
  process.exit(1);
}
new Client(user, url).run();
