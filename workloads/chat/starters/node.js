#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();
const rooms = new Map(); // room → [[number, user, text], …]
const places = new Map(); // a message that comes again is the same one

node.on("say", (msg) => {
  const messages = rooms.get(msg.get("room")) ?? [];
  rooms.set(msg.get("room"), messages);
  const key = JSON.stringify([msg.get("room"), msg.get("user"), msg.get("id")]);
  if (!places.has(key)) {
    places.set(key, messages.length + 1);
    messages.push([messages.length + 1, msg.get("user"), msg.get("text")]);
  }
  node.reply(msg, { type: "say_ok", sequence: places.get(key) });
});

node.on("history", (msg) => {
  const since = msg.get("since");
  const messages = (rooms.get(msg.get("room")) ?? []).slice(since, since + msg.get("limit"));
  node.reply(msg, { type: "history_ok", messages });
});

node.run();
