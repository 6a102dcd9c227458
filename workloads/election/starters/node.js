#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();

node.on("leader", (msg) => {
  node.reply(msg, { type: "leader_ok", term: 1, leader: node.id });
});

node.run();
