#!/usr/bin/env node
// ABOUT

const { Node, RPCError, codes } = require("./squall");

const node = new Node();
const values = new Map();

function valueOf(key) {
  if (!values.has(key)) throw new RPCError(codes.KEY_DOES_NOT_EXIST, "key does not exist");
  return values.get(key);
}

node.on("read", (msg) => {
  node.reply(msg, { type: "read_ok", value: valueOf(msg.get("key")) });
});

node.on("write", (msg) => {
  values.set(msg.get("key"), msg.get("value"));
  node.reply(msg, { type: "write_ok" });
});

node.on("cas", (msg) => {
  if (valueOf(msg.get("key")) !== msg.get("from")) {
    throw new RPCError(codes.PRECONDITION_FAILED, "it has another value");
  }
  values.set(msg.get("key"), msg.get("to"));
  node.reply(msg, { type: "cas_ok" });
});

node.run();
