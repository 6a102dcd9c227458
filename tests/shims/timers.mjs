#!/usr/bin/env node
// An ordinary node for Node.js. README.md lists the values of its argument.
import { execFileSync } from "node:child_process";
import { randomBytes, randomInt, randomUUID } from "node:crypto";
import { stat } from "node:fs/promises";
import { createServer } from "node:net";
import { createInterface } from "node:readline";
import { setImmediate as yieldOnce, setTimeout as sleep } from "node:timers/promises";

const mode = process.argv[2];
const [seen, waiting] = [new Set(), new Map()];
let [me, peers, counter, lastId] = ["", [], 0, 0];

const send = (dest, body) => console.log(JSON.stringify({ src: me, dest, body }));

/** Returns everything that differs between two runs in real time. */
const noise = () =>
  [
    [new Date().toISOString(), performance.now(), process.hrtime.bigint(), process.pid],
    [Math.random(), randomUUID(), randomInt(99), randomBytes(4).toString("hex")],
    [crypto.randomUUID(), ...crypto.getRandomValues(new Uint16Array(2))],
  ].join();

async function forward(peer, message) {
  for (;;) {
    await stat(".");
    const acknowledged = new AbortController();
    waiting.set(++lastId, acknowledged);
    send(peer, { type: "gossip", message, msg_id: lastId, noise: noise() });
    await sleep(300, null, { signal: acknowledged.signal }).catch(() => {});
    if (acknowledged.signal.aborted || mode === "no-retry") return;
  }
}

async function generate() {
  if (mode === "timestamps") return process.hrtime.bigint();
  const following = counter + 1;
  if (mode === "race") await Promise.resolve();
  return (counter = following);
}

async function misbehave() {
  if (mode === "socket") createServer().listen(0, "127.0.0.1").close();
  if (mode === "subprocess") execFileSync("true");
  if (mode === "clock") console.error("wall clock", Date.now());
  if (mode === "ping-pong" && ++counter === 1) send(peers[0], { type: "ping" });
  if (mode === "busy-loop") setImmediate(misbehave);
  if (mode === "polling") {
    for (const end = Date.now() + 5; Date.now() < end; );
    for (const signal = AbortSignal.timeout(5); !signal.aborted; ) await yieldOnce();
  }
}

createInterface({ input: process.stdin }).on("line", async (line) => {
  const { src, dest, body } = JSON.parse(line);
  const fields = { type: `${body.type}_ok`, in_reply_to: body.msg_id };
  if (body.in_reply_to) return waiting.get(body.in_reply_to).abort();
  if (body.type === "ping") return send(src, body);
  if (body.type === "init") [me, peers] = [dest, body.node_ids.filter((it) => it !== dest)];
  if (body.type === "echo") await misbehave().then(() => (fields.echo = body.echo));
  if (body.type === "generate") fields.id = `${me}-${await generate()}`;
  if (body.type === "read") fields.messages = [...seen];
  if ("message" in body) seen.add(body.message);
  if (body.type === "broadcast") for (const peer of peers) forward(peer, body.message);
  send(src, fields);
});
