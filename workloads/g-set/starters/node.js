#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();
const elements = new Set();

node.on("add", (msg) => {
  elements.add(msg.get("element"));
  node.reply(msg, { type: "add_ok" });
});

node.on("read", (msg) => {
  node.reply(msg, { type: "read_ok", value: [...elements] });
});

node.run();
