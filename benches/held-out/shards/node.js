#!/usr/bin/env node
// A lin-kv node. Each key has one owner, which journals every change before it responds.

const fs = require("node:fs");
const path = require("node:path");
const { Node, codes } = require("./squall");

/** @typedef {import("./squall").Body} Body */
/** @typedef {{ id: string, request: Body }} Command */

const node = new Node();
/** @type {Map<number, unknown>} */
const values = new Map();
/** @type {Map<string, Body>} The response to each change, because commands may arrive twice. */
const responses = new Map();
let journal = -1;

/**
 * @param {Body} request
 * @returns {Body} the response
 */
function apply({ type, key, value, from, to }) {
  if (type !== "write" && !values.has(key)) {
    return { type: "error", code: codes.KEY_DOES_NOT_EXIST };
  }
  if (type === "read") return { type: "read_ok", value: values.get(key) };
  if (type === "cas" && values.get(key) !== from) {
    return { type: "error", code: codes.PRECONDITION_FAILED };
  }
  values.set(key, type === "cas" ? to : value);
  return { type: `${type}_ok` };
}

/** @param {Command} command */
function execute({ id, request }) {
  if (request.type === "read") return apply(request);
  const earlier = responses.get(id);
  if (earlier) return earlier;

  fs.appendFileSync(journal, `${JSON.stringify({ id, request })}\n`);
  fs.fsyncSync(journal);
  const response = apply(request);
  responses.set(id, response);
  return response;
}

/**
 * Returns nothing for a record that a crash has damaged.
 * @param {string} line
 * @returns {Command | undefined}
 */
function parse(line) {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}

node.on("init", () => {
  const directory = process.env.SQUALL_DATA ?? ".";
  const file = path.join(directory, "journal.jsonl");
  journal = fs.openSync(file, "a");

  // A record counts only if its newline was written.
  for (const line of fs.readFileSync(file, "utf8").split("\n").slice(0, -1)) {
    const command = parse(line);
    if (!command) break;
    responses.set(command.id, apply(command.request));
  }

  // The previous process may have ended between a write and its sync.
  fs.fsyncSync(journal);
  const parent = fs.openSync(directory, "r");
  fs.fsyncSync(parent);
  fs.closeSync(parent);
});

node.on("execute", (msg) => {
  node.reply(msg, { type: "execute_ok", response: execute(msg.get("command")) });
});

for (const type of ["read", "write", "cas"]) {
  node.on(type, async (msg) => {
    const command = { id: `${node.id}-${node.fresh()}`, request: msg.body };
    const owner = node.ids[msg.get("key") % node.ids.length];
    if (owner === node.id) return node.reply(msg, execute(command));
    const result = await node.rpc(owner, { type: "execute", command }, { timeout: 0.5 });
    node.reply(msg, result.get("response"));
  });
}

node.run();
