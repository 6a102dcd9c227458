#!/usr/bin/env node
// ABOUT

const { Node, RPCError, codes } = require("./squall");

const node = new Node();
let holder = "";

node.on("lock", (msg) => {
  if (holder && holder !== msg.src) {
    throw new RPCError(codes.TEMPORARILY_UNAVAILABLE, `${holder} holds the lock`);
  }
  holder = msg.src;
  node.reply(msg, { type: "lock_ok" });
});

node.on("unlock", (msg) => {
  if (holder === msg.src) holder = "";
  node.reply(msg, { type: "unlock_ok" });
});

node.run();
