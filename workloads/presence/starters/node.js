#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const PATIENCE_SECONDS = 6;

const node = new Node();
const seen = new Map();

node.on("alive", (msg) => {
  seen.set(msg.get("user"), node.now());
  node.reply(msg, { type: "alive_ok" });
});

node.on("online", (msg) => {
  const users = [...seen.keys()].filter((user) => node.now() - seen.get(user) < PATIENCE_SECONDS);
  node.reply(msg, { type: "online_ok", users });
});

node.run();
