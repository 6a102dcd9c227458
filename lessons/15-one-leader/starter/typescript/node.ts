#!/usr/bin/env node
// A leader that answers first, and tells its followers afterwards.

import { type Message, Node } from "./squall.js";

const node = new Node();
const values = new Map<number, number | null>(); // null: the key is deleted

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
  values.set(key, value);
  node.reply(msg, { type: `${msg.type}_ok` });
  for (const peer of node.peers) {
    node.send(peer, { type: "copy", key, value });
  }
}

node.on("copy", (msg) => {
  values.set(msg.get("key"), msg.get("value"));
});

node.run();
