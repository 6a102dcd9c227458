#!/usr/bin/env node
// A store without a leader, whose quorums overlap.

import { type Body, type Message, Node } from "./squall.js";

/** A number, then what tells writes with the same number apart. The first difference decides. */
type Version = [number, ...(string | number)[]];
/** A copy of a key. */
type Copy = { version: Version; value: number | null };
const NOTHING: Copy = { version: [0, ""], value: null };

const R = 2; // so many copies are read
const W = 2; // so many copies must have a write

const node = new Node();
const copies = new Map<number, Copy>();

function isNewer(a: Copy, b: Copy): boolean {
  const at = a.version.findIndex((part, place) => part !== b.version[place]);
  return at >= 0 && a.version[at] > b.version[at];
}

node.on("query", (msg) => {
  node.reply(msg, { type: "query_ok", copy: copies.get(msg.get("key")) ?? NOTHING });
});

// The greater version wins, in whichever order they come.
node.on("keep", (msg) => {
  if (isNewer(msg.get("copy"), copies.get(msg.get("key")) ?? NOTHING)) {
    copies.set(msg.get("key"), msg.get("copy"));
  }
  node.reply(msg, { type: "keep_ok" });
});

/** Sends `body` to all nodes, this one included. Goes on when `count` have answered. */
function ask(count: number, body: Body): Promise<Message[]> {
  const answers: Message[] = [];
  return new Promise((resolve) => {
    const answered = (answer: Message) => answers.push(answer) === count && resolve([...answers]);
    for (const name of node.ids) {
      node.rpc(name, body).then(answered, () => {});
    }
  });
}

function newest(answers: Message[]): Copy {
  const found = answers.map((answer) => answer.get<Copy>("copy"));
  return found.reduce((best, copy) => (isNewer(copy, best) ? copy : best));
}

node.on("read", async (msg) => {
  const key = msg.get<number>("key");
  const copy = newest(await ask(R, { type: "query", key }));
  // What one client has seen, no later one may miss: so W copies get it first.
  await ask(W, { type: "keep", key, copy });
  node.reply(msg, { type: "read_ok", value: copy.value });
});

/** A delete writes null, and so keeps a version. */
async function change(msg: Message): Promise<void> {
  const key = msg.get<number>("key");
  const [number] = newest(await ask(R, { type: "query", key })).version;
  // Two writes at this node may have found the same number: `fresh` tells them apart.
  const version: Version = [number + 1, node.id, node.fresh()];
  await ask(W, { type: "keep", key, copy: { version, value: msg.body.value ?? null } });
  node.reply(msg, { type: `${msg.type}_ok` });
}

node.on("write", change);
node.on("delete", change);
node.run();
