#!/usr/bin/env node
// A durable grow-only set without a library. The arguments are the steps that handle an `add`.
"use strict";

const fs = require("node:fs");

const LOG = `${process.env.SQUALL_DATA}/log`;
const log = fs.openSync(LOG, "a");
const lines = fs.readFileSync(LOG, "utf8").split("\n");
fs.ftruncateSync(log, fs.fstatSync(log).size - lines.pop().length);
const elements = lines.map(Number);

const STEPS = {
  append: (element) => fs.writeSync(log, `${element}\n`),
  "start-append": (element) => void fs.promises.appendFile(LOG, `${element}\n`),
  "await-append": (element) => fs.promises.appendFile(LOG, `${element}\n`),
  sync: () => fs.fsyncSync(log),
  reply: (_, response) => console.log(response),
  buffer(_, response) {
    process.stdout.cork();
    process.stdout.write(`${response}\n`);
  },
  flush: () => process.stdout.uncork(),
  "begin-line": (_, response) => process.stdout.write(response.slice(0, 20)),
  "end-line": (_, response) => process.stdout.write(`${response.slice(20)}\n`),
};

async function handle(line) {
  const { src, dest, body: request } = JSON.parse(line);
  const body = { type: `${request.type}_ok`, in_reply_to: request.msg_id };
  if (request.type === "read") body.value = elements;
  const response = JSON.stringify({ src: dest, dest: src, body });
  for (const step of request.type === "add" ? process.argv.slice(2) : ["reply"]) {
    const result = STEPS[step](request.element, response);
    if (result instanceof Promise) await result;
  }
  if (request.type === "add") elements.push(request.element);
}

let previous = Promise.resolve();
require("node:readline")
  .createInterface({ input: process.stdin })
  .on("line", (line) => {
    previous = previous.then(() => handle(line));
  });
