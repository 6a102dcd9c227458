#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();
const values = new Map();

node.on("read", (msg) => {
  node.reply(msg, { type: "read_ok", value: values.get(msg.get("key")) ?? null });
});

node.on("write", (msg) => {
  values.set(msg.get("key"), msg.get("value"));
  node.reply(msg, { type: "write_ok" });
});

node.on("delete", (msg) => {
  values.delete(msg.get("key"));
  node.reply(msg, { type: "delete_ok" });
});

node.run();
