#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();
let total = 0;

node.on("add", (msg) => {
  total += msg.get("delta");
  node.reply(msg, { type: "add_ok" });
});

node.on("read", (msg) => {
  node.reply(msg, { type: "read_ok", value: total });
});

node.run();
