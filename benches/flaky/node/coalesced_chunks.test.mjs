// The client treats each TCP chunk as one message, but two writes can arrive in one chunk.
// With FIXED=1, the client splits the stream at newlines.
//
// Modeled on https://github.com/nodejs/node/issues/19905

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { createInterface } from "node:readline";
import { test } from "node:test";

const FIXED = process.env.FIXED === "1";

function sendProgress(socket) {
  socket.write("started\n");
  // The client usually reads the first message during this delay.
  setTimeout(() => socket.end("finished\n"), 50);
}

async function readMessages(socket) {
  const messages = [];
  if (FIXED) {
    createInterface({ input: socket }).on("line", (line) => messages.push(line));
  } else {
    socket.on("data", (chunk) => messages.push(chunk.toString().trimEnd()));
  }
  await once(socket, "close");
  return messages;
}

test("the client receives both progress messages", async (t) => {
  const server = createServer(sendProgress).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");

  const messages = await readMessages(connect(server.address().port, "127.0.0.1"));
  assert.deepEqual(messages, ["started", "finished"]);
});
