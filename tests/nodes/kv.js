#!/usr/bin/env node
// Registers on one node, without any library for nodes.
"use strict";

const values = new Map();
const errors = { missing: 20, other: 22, unknown: 10 };

function answer(body) {
  const has = values.has(body.key);
  switch (body.type) {
    case "init":
      return {};
    case "read":
      return has ? { value: values.get(body.key) } : errors.missing;
    case "write":
      values.set(body.key, body.value);
      return {};
    case "cas":
      if (!has) return errors.missing;
      if (values.get(body.key) !== body.from) return errors.other;
      values.set(body.key, body.to);
      return {};
    default:
      return errors.unknown;
  }
}

const lines = require("node:readline").createInterface({ input: process.stdin });
lines.on("line", (line) => {
  const { src, dest, body } = JSON.parse(line);
  const result = answer(body);
  const is_error = typeof result === "number";
  const said = is_error ? { type: "error", code: result } : { type: `${body.type}_ok`, ...result };
  said.in_reply_to = body.msg_id;
  console.log(JSON.stringify({ src: dest, dest: src, body: said }));
});
