#!/usr/bin/env node
// As patience.py.

const { Node, codes } = require("../../nodes/javascript/squall");

const node = new Node();
let ticks = 0;

node.on("never", () => {});

node.on("echo", async (msg) => {
  const [asked, begun] = [node.now(), Date.now()];
  const error = await node
    .rpc(node.id, { type: "never" }, { timeout: 0.1, tries: 2 })
    .catch((error) => error);
  const waited = node.now() - asked;
  // The same clock, or the machine's.
  if (Date.now() - begun < 199) throw new Error("time stands still");
  if (error.code !== codes.TIMEOUT || waited < 0.199 || ticks === 0) throw new Error(`${waited}`);
  node.reply(msg, { type: "echo_ok", echo: msg.get("echo") });
});

node.every(0.05, () => ticks++);
node.run();
