#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();
const values = new Set();

node.on("topology", (msg) => {
  node.reply(msg, { type: "topology_ok" });
});

node.on("broadcast", (msg) => {
  values.add(msg.get("message"));
  node.reply(msg, { type: "broadcast_ok" });
});

node.on("read", (msg) => {
  node.reply(msg, { type: "read_ok", messages: [...values] });
});

node.run();
