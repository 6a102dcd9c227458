#!/usr/bin/env node
// Shows who has talked to any node in the last seconds.

import { Node } from "./squall.js";

const PATIENCE_SECONDS = 6; // who is silent for so long is gone
const REPEAT_SECONDS = 1;

const node = new Node();
const counts = new Map<string, number>(); // how often somebody has said to be there, as known here
const seen = new Map<string, number>(); // when the last heartbeat happened, by this node's clock

/** Only a greater number is news. After a partition, even news can be `age` seconds old. */
function note(user: string, count: number, age = 0): void {
  if (count > (counts.get(user) ?? 0)) {
    counts.set(user, count);
    seen.set(user, node.now() - age);
  }
}

// A client says that this user is there. It does so again and again.
node.on("alive", (msg) => {
  const user = msg.get<string>("user");
  note(user, (counts.get(user) ?? 0) + 1);
  node.reply(msg, { type: "alive_ok" });
});

node.on("online", (msg) => {
  const isThere = ([, at]: [string, number]) => node.now() - at < PATIENCE_SECONDS;
  const users = [...seen].filter(isThere).map(([user]) => user);
  node.reply(msg, { type: "online_ok", users });
});

function tell(): void {
  const ages = Object.fromEntries([...seen].map(([user, at]) => [user, node.now() - at]));
  for (const peer of node.peers) {
    node.send(peer, { type: "counts", counts: Object.fromEntries(counts), ages });
  }
}

node.on("counts", (msg) => {
  const ages = msg.get<Record<string, number>>("ages");
  for (const [user, count] of Object.entries(msg.get<Record<string, number>>("counts"))) {
    note(user, count, ages[user]);
  }
});

node.every(REPEAT_SECONDS, tell);
node.run();
