#!/usr/bin/env node
// A node that writes files in many ways. See syncs.lua.
import fs, { fsyncSync } from "node:fs";
import { appendFile, open } from "node:fs/promises";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

async function write() {
  fs.appendFileSync("0-string", "abc");
  fs.appendFileSync("3-flushed-string", "abc", { flush: true });
  // Node.js ignores `flush` for a string with this encoding, and for a handle.
  fs.appendFileSync("0-flushed-utf8", "abc", { encoding: "utf8", flush: true });
  fs.appendFileSync("3-flushed-buffer", Buffer.from("abc"), { flush: true });
  const unsynced = await open("0-flushed-handle", "w");
  await appendFile(unsynced, "abc", { flush: true });
  await unsynced.close();
  fs.copyFileSync("3-flushed-buffer", "0-copy");
  fs.appendFileSync("3-flag", "abc", { flag: "as" });
  const fd = fs.openSync("3-appended", "a");
  fs.writeSync(fd, "abc");
  fsyncSync(fd);
  fs.writeSync(fd, "def");

  await promisify(fs.writeFile)("0-callback", "abc");
  await appendFile("0-promise", "abc");
  await appendFile("3-flush", "abc", { flush: true });
  const handle = await open("3-handle", "w");
  await handle.write("abc");
  await handle.datasync();
  await handle.write("def");
  await handle.close();
  await new Promise((done) => fs.createWriteStream("0-stream").end("abc", done));
}

process.chdir(process.env.SQUALL_DATA);
for await (const line of createInterface({ input: process.stdin })) {
  const { src, dest, body } = JSON.parse(line);
  if (body.type === "write") await write();
  const sizes = Object.fromEntries(fs.readdirSync(".").map((it) => [it, fs.statSync(it).size]));
  const response = { type: `${body.type}_ok`, in_reply_to: body.msg_id, echo: body.echo, sizes };
  console.log(JSON.stringify({ src: dest, dest: src, body: response }));
}
