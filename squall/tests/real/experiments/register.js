#!/usr/bin/env node
// A register on one node, whose way of storing a value a test supplies.

let stored = 0;
let pending = 0;

function write(value) {
  [stored, pending] = [pending, value]; // STORE
}

require("node:readline")
  .createInterface({ input: process.stdin })
  .on("line", (line) => {
    const { src, dest, body } = JSON.parse(line);
    if (body.type === "write") write(body.value);
    const reply = { type: `${body.type}_ok`, in_reply_to: body.msg_id };
    if (body.type === "read") reply.value = stored;
    console.log(JSON.stringify({ src: dest, dest: src, body: reply }));
  });
