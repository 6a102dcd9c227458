#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();
let last = 0;

node.on("generate", (msg) => {
  last += 1;
  node.reply(msg, { type: "generate_ok", id: last });
});

node.run();
