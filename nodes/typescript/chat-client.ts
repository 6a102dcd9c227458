#!/usr/bin/env node
// A client of squall's chat, for the terminal: ./chat.js ada
//
// What you type is said in the room. `/join ROOM` goes to another one, `/to NAME` speaks to one
// person alone, until you say `/to` or `/join`, and `/quit` ends. If the server dies, the client
// goes on at another one, where it stopped. CHAT_URL has the servers, with commas. What proves that
// the name is yours is kept in NAME.token, and behind it the number of the last message to you alone.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";

interface Message {
  room: string;
  sequence: number;
  timestamp: number;
  user: string;
  content: string;
}

const { CHAT_URL, USER } = process.env;
const servers = (
  CHAT_URL ?? "ws://127.0.0.1:8081/ws,ws://127.0.0.1:8082/ws,ws://127.0.0.1:8083/ws"
).split(",");
const user = process.argv[2] ?? USER ?? "somebody";
const CONTENT_CHARS_MAX = 4_000;
// What proves that the name is ours: the first one who says it with the name.
const file = `${encodeURIComponent(user)}.token`;
const kept = existsSync(file) ? readFileSync(file, "utf8").split("\n") : [];
const token = kept[0] || crypto.randomUUID();
// The last private message that we have.
let lastPrivate = Number(kept[1] ?? 0);
// The timestamps of the last messages, by room, which show whether a restore has replaced them. The
// key of the last private message is empty.
const timestamps = new Map<string, number>([["", Number(kept[2] ?? 0)]]);
const keep = () => writeFileSync(file, `${token}\n${lastPrivate}\n${timestamps.get("")}\n`);
keep();
let room = "lobby";
// Who alone hears what is typed; empty: everybody in the room.
let receiver = "";
// The last message that we have, by room: from there on we go on.
const last = new Map<string, number>();
// What nobody has acknowledged, by id. With the same id it can be said again.
const waiting = new Map<string, object>();
let socket: WebSocket | undefined;
let isOver = false;

function send(frame: object) {
  if (socket?.readyState === WebSocket.OPEN) socket.send(JSON.stringify(frame));
}

function enter(name: string) {
  const known = last.get(name);
  if (known === undefined) send({ type: "join", room: name });
  else send({ type: "resume", room: name, last_seq: known, last_timestamp: timestamps.get(name) });
}

// Says the oldest message that is not acknowledged. One after the other, they keep their order even
// if one has to be said again.
function sayNext() {
  const [frame] = waiting.values();
  if (frame) send(frame);
}

// Ends the program once everything is said.
function endIfDone() {
  if (isOver && waiting.size === 0) process.exit();
}

function connect() {
  const current = new WebSocket(servers[0]);
  socket = current;
  const patience = setTimeout(() => current.close(), 2_000);
  current.onopen = () => {
    clearTimeout(patience);
    send({ type: "hello", user, token, last_seq: lastPrivate, last_timestamp: timestamps.get("") });
    new Set([room, ...last.keys()]).forEach(enter);
    sayNext();
  };
  current.onmessage = ({ data }) => hear(JSON.parse(data));
  current.onclose = () => {
    clearTimeout(patience);
    console.error(`… ${servers[0]} is gone, trying the next one`);
    servers.push(servers.shift()!);
    setTimeout(connect, 200);
  };
}

function hear({ type, data }: { type: string; data: any }) {
  if (type === "resumed") {
    if (data.to >= (last.get(data.room) ?? 0)) return;
    // The servers have lost their data: these are other messages.
    last.set(data.room, 0);
    send({ type: "history", room: data.room, since: 0 });
  } else if (type === "message") show(data);
  else if (type === "private") {
    lastPrivate = data.sequence;
    timestamps.set("", data.timestamp);
    keep();
    console.log(`${visible(data.from)}, to you alone: ${visible(data.content)}`);
  } else if (type === "history") {
    data.messages.forEach(show);
    if (!last.has(data.room)) last.set(data.room, 0);
  } else if (type === "ack") {
    waiting.delete(data.clientMsgId);
    sayNext();
    endIfDone();
  } else if (type === "error") {
    if (data.code === "history_replaced" && last.has(data.room)) last.set(data.room, data.from - 1);
    if (data.code === "auth") {
      console.error(`${data.message}: choose another one`);
      process.exit(1);
    }
    const again = waiting.get(data.clientMsgId);
    if (again && ["unknown", "unavailable"].includes(data.code)) {
      setTimeout(sayNext, 500);
    } else if (!again && data.code === "unavailable") {
      // The server does not reach the others.
      socket?.close();
    } else {
      waiting.delete(data.clientMsgId);
      console.error(`… ${data.message}`);
      sayNext();
      endIfDone();
    }
  }
}

// A text that cannot move the cursor, or begin a line as if somebody else had said it.
function visible(text: string) {
  return text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (c) => `\\u{${c.codePointAt(0)!.toString(16)}}`);
}

// Prints a message, unless it was there before.
function show({ room, sequence, user, content, timestamp }: Message) {
  if (sequence <= (last.get(room) ?? 0)) return;
  last.set(room, sequence);
  timestamps.set(room, timestamp);
  console.log(`#${room} ${visible(user)}: ${visible(content)}`);
}

function say(line: string) {
  const [word, ...rest] = line.trim().split(" ");
  const clientMsgId = crypto.randomUUID();
  if (!word) return;
  if (word === "/quit") {
    isOver = true;
    endIfDone();
  } else if (word === "/join") {
    [room, receiver] = [rest.join(" "), ""];
    enter(room);
  } else if (word === "/to") {
    // Names may have spaces, so nothing else is in this line.
    receiver = rest.join(" ");
    console.error(`… ${receiver ? `${receiver} alone hears` : "all hear"} what you say now`);
  } else if (word.startsWith("/")) {
    console.error(`… ${word} is no command: there are /join ROOM, /to NAME and /quit`);
  } else if ([...line.trim()].length > CONTENT_CHARS_MAX) {
    console.error(`… at most ${CONTENT_CHARS_MAX} characters`);
  } else {
    const content = line.trim();
    const frame = receiver
      ? { type: "private", to: receiver, content, clientMsgId }
      : { type: "message", data: { room, content, clientMsgId } };
    waiting.set(clientMsgId, frame);
    if (waiting.size === 1) send(frame);
  }
}

connect();
createInterface({ input: process.stdin }).on("line", say).on("close", () => say("/quit"));
