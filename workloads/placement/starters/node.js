#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();
const places = new Map();

node.on("place", (msg) => {
  const [key, servers] = [msg.get("key"), msg.get("servers")];
  if (!servers.includes(places.get(key))) {
    places.set(key, servers[places.size % servers.length]);
  }
  node.reply(msg, { type: "place_ok", server: places.get(key) });
});

node.run();
