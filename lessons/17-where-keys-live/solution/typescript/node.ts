#!/usr/bin/env node
// Places keys on a ring, on which each server has many points.

import { createHash } from "node:crypto";
import { Node } from "./squall.js";

const POINTS = 128; // of each server

const node = new Node();

/** A number below 2 ** 32 that looks random, and is the same on every machine. */
function hashOf(text: string): number {
  return createHash("md5").update(text).digest().readUInt32BE(0);
}

type Point = { at: number; server: string };
const rings = new Map<string, Point[]>(); // each is computed once

/** All points in their order. */
function ringOf(servers: string[]): Point[] {
  const pointsOf = (server: string) =>
    Array.from({ length: POINTS }, (_, n) => ({ at: hashOf(`${server} ${n}`), server }));
  const name = JSON.stringify(servers);
  const ring = rings.get(name) ?? servers.flatMap(pointsOf).sort((a, b) => a.at - b.at);
  rings.set(name, ring);
  return ring;
}

function serverOf(key: string, servers: string[]): string {
  const [ring, hash] = [ringOf(servers), hashOf(key)];
  // Behind the last point comes the first one.
  return (ring.find((point) => point.at >= hash) ?? ring[0]).server;
}

node.on("place", (msg) => {
  node.reply(msg, { type: "place_ok", server: serverOf(msg.get("key"), msg.get("servers")) });
});

node.run();
