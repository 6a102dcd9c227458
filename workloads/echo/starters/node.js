#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();

node.on("echo", (msg) => {
  node.reply(msg, { type: "echo_ok", echo: msg.get("echo") });
});

node.run();
