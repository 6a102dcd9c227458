#!/usr/bin/env node
// A leader that numbers its changes, and answers when all followers have one.

import { type Message, Node } from "./squall.js";

const node = new Node();
const values = new Map<number, number | null>(); // null: the key is deleted
const numbers = new Map<number, number>(); // how often each key has changed

// Every node answers from its own copy. That is what the followers are for.
node.on("read", (msg) => {
  node.reply(msg, { type: "read_ok", value: values.get(msg.get("key")) ?? null });
});

node.on("write", change);
node.on("delete", change);

/** The first node leads. The others pass changes on to it, and its answer back. */
async function change(msg: Message): Promise<void> {
  const leader = node.ids[0];
  if (node.id === leader) {
    await lead(msg);
  } else {
    const answer = await node.rpc(leader, msg.body);
    node.reply(msg, answer.body);
  }
}

async function lead(msg: Message): Promise<void> {
  const [key, value] = [msg.get<number>("key"), msg.body.value ?? null];
  const number = (numbers.get(key) ?? 0) + 1;
  values.set(key, value);
  numbers.set(key, number);
  const body = { type: "copy", key, value, number };
  const untilAnswered = { timeout: 0.5, tries: Infinity };
  await Promise.all(node.peers.map((peer) => node.rpc(peer, body, untilAnswered)));
  node.reply(msg, { type: `${msg.type}_ok` });
}

// A change may come late, or twice. Only a greater number is news.
node.on("copy", (msg) => {
  const [key, number] = [msg.get<number>("key"), msg.get<number>("number")];
  if (number > (numbers.get(key) ?? 0)) {
    values.set(key, msg.get("value"));
    numbers.set(key, number);
  }
  node.reply(msg, { type: "copy_ok" });
});

node.run();
