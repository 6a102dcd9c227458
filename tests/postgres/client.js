/**
 * Runs one scenario of record.py with node-postgres. Usage: node client.js URL < REQUEST
 *
 * The request is JSON, with either the name of a `scenario` below or `steps` from scenarios.py.
 * With `binary`, the steps' parameters are in hexadecimal, and both directions use binary format.
 */
"use strict";

const assert = require("node:assert");
const fs = require("node:fs");
const { Client } = require("pg");
const Cursor = require("pg-cursor");

const INSERT = "INSERT INTO items VALUES ($1, $2)";
const SELECT = "SELECT name FROM items WHERE id = $1";
const UPDATE = "UPDATE items SET name = $1 WHERE id = $2";
const COUNT = "SELECT count(*) FROM items";

// SQLSTATE codes.
const BAD_INPUT = "22P02";
const CANCELED = "57014";
const DUPLICATE = "23505";
const FOREIGN_KEY = "23503";

const SCENARIOS = {
  async prepared(client) {
    for (const id of [1, 2]) {
      await client.query({ name: "select", text: SELECT, values: [id] });
      await client.query({ name: "update", text: UPDATE, values: ["x", id + 1] });
    }
  },

  // A pg-cursor occupies its connection until it is closed, so two cannot be interleaved.
  async cursors(client) {
    await client.query("BEGIN");
    const ids = client.query(new Cursor("SELECT id FROM items WHERE id > $1 ORDER BY id", [0]));
    await ids.read(2);
    await ids.read(2);
    await ids.close();

    await client.query(UPDATE, ["x", 1]);

    const names = client.query(new Cursor("SELECT name FROM items ORDER BY id"));
    await names.read(2);
    await names.read(10);
    await client.query("COMMIT");
  },

  async "bad-parameter"(client) {
    await client.query(SELECT, [1]);
    await expect(BAD_INPUT, client.query(SELECT, ["two"]));
    await client.query(SELECT, [3]);
  },

  // pg sends a Sync after each statement, so an error does not skip the later ones.
  async "pipeline-syncs"(client) {
    await Promise.all([
      client.query(INSERT, [6, "f"]),
      expect(DUPLICATE, client.query(INSERT, [1, "x"])),
      client.query(COUNT),
      client.query(SELECT, [6]),
      expect(FOREIGN_KEY, client.query("INSERT INTO tags VALUES ($1)", [99])),
    ]);
  },

  // Without pg-copy-streams, pg discards the output of COPY and sends CopyFail for its input.
  async copy(client) {
    await client.query("COPY items TO STDOUT");
    await expect(CANCELED, client.query("COPY items FROM STDIN"));
    await client.query(COUNT);
  },

  async empty(client) {
    await client.query("");
    await client.query({ text: "", queryMode: "extended" });
    await client.query(COUNT);
  },
};

function expect(code, result) {
  return code === null ? result : assert.rejects(result, { code });
}

async function runSteps(client, { steps, binary }) {
  for (const [text, parameters, code] of steps) {
    const values = parameters.map((it) => (binary && it !== null ? Buffer.from(it, "hex") : it));
    await expect(code, client.query({ text, values, binary }));
  }
}

async function main() {
  const request = JSON.parse(fs.readFileSync(0, "utf8"));
  const client = new Client({
    connectionString: process.argv[2],
    pipeline: request.scenario === "pipeline-syncs",
    // pg reads every column as UTF-8, so its parsers would receive corrupt binary values.
    types: { getTypeParser: () => (value) => value },
  });

  await client.connect();
  await (request.steps ? runSteps(client, request) : SCENARIOS[request.scenario](client));
  await client.end();
}

main();
