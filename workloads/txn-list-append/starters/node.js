#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();
const values = new Map();

node.on("txn", (msg) => {
  const done = msg.get("txn").map(([f, key, value]) => {
    if (f === "append") values.set(key, [...(values.get(key) ?? []), value]);
    if (f === "w") values.set(key, value);
    return [f, key, f === "r" ? (values.get(key) ?? null) : value];
  });
  node.reply(msg, { type: "txn_ok", txn: done });
});

node.run();
