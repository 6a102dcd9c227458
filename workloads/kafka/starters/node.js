#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();
const logs = new Map(); // key → [[offset, message], …]
const committed = new Map();

node.on("send", (msg) => {
  const log = logs.get(msg.get("key")) ?? [];
  logs.set(msg.get("key"), log);
  log.push([log.length, msg.get("msg")]);
  node.reply(msg, { type: "send_ok", offset: log.length - 1 });
});

node.on("poll", (msg) => {
  const news = Object.entries(msg.get("offsets")).map(([key, first]) => {
    return [key, (logs.get(key) ?? []).slice(Number(first))];
  });
  node.reply(msg, { type: "poll_ok", msgs: Object.fromEntries(news) });
});

node.on("commit_offsets", (msg) => {
  for (const [key, offset] of Object.entries(msg.get("offsets"))) committed.set(key, offset);
  node.reply(msg, { type: "commit_offsets_ok" });
});

node.on("list_committed_offsets", (msg) => {
  const known = [...committed].filter(([key]) => msg.get("keys").includes(key));
  node.reply(msg, { type: "list_committed_offsets_ok", offsets: Object.fromEntries(known) });
});

node.run();
