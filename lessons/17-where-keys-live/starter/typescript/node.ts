#!/usr/bin/env node
// Places keys by the remainder of their hash.

import { createHash } from "node:crypto";
import { Node } from "./squall.js";

const node = new Node();

/** A number below 2 ** 32 that looks random, and is the same on every machine. */
function hashOf(text: string): number {
  return createHash("md5").update(text).digest().readUInt32BE(0);
}

function serverOf(key: string, servers: string[]): string {
  return servers[hashOf(key) % servers.length];
}

node.on("place", (msg) => {
  node.reply(msg, { type: "place_ok", server: serverOf(msg.get("key"), msg.get("servers")) });
});

node.run();
