#!/usr/bin/env node
// A grow-only set in SQLite. The arguments are the steps that handle an `add`.
"use strict";

const { DatabaseSync } = require("node:sqlite");

const database = new DatabaseSync(`${process.env.SQUALL_DATA}/set.db`);
database.exec("PRAGMA synchronous = EXTRA");
database.exec("CREATE TABLE IF NOT EXISTS elements (element)");
const rows = database.prepare("SELECT element FROM elements").all();
const elements = new Set(rows.map((row) => row.element));
const insert = database.prepare("INSERT INTO elements SELECT value FROM json_each(?)");

const STEPS = {
  reply: (_, response) => console.log(response),
  insert: (element) => insert.run(JSON.stringify([element])),
  clear: () => database.exec("DELETE FROM elements"),
  refill: () => insert.run(JSON.stringify([...elements])),
  begin: () => database.exec("BEGIN"),
  commit: () => database.exec("COMMIT"),
};

require("node:readline")
  .createInterface({ input: process.stdin })
  .on("line", (line) => {
    const { src, dest, body: request } = JSON.parse(line);
    const body = { type: `${request.type}_ok`, in_reply_to: request.msg_id };
    if (request.type === "read") body.value = [...elements];
    const response = JSON.stringify({ src: dest, dest: src, body });
    if (request.type === "add") elements.add(request.element);
    for (const step of request.type === "add" ? process.argv.slice(2) : ["reply"]) {
      STEPS[step](request.element, response);
    }
  });
