#!/usr/bin/env node
// Keeps keys only in memory, so a crash loses them.
// Before each reply, append the change to LOG and call fsyncSync. Replay LOG at startup.

import { Node } from "./squall.js";

const LOG = `${process.env.SQUALL_DATA ?? "."}/log`; // this folder survives a kill

const node = new Node();
const values = new Map<number, number>();

/** Changes the memory. `null` deletes the key. */
function apply(key: number, value: number | null): void {
  if (value === null) {
    values.delete(key);
  } else {
    values.set(key, value);
  }
}

node.on("read", (msg) => {
  node.reply(msg, { type: "read_ok", value: values.get(msg.get("key")) ?? null });
});

node.on("write", (msg) => {
  apply(msg.get("key"), msg.get("value"));
  node.reply(msg, { type: "write_ok" });
});

node.on("delete", (msg) => {
  apply(msg.get("key"), null);
  node.reply(msg, { type: "delete_ok" });
});

node.run();
