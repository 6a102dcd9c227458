#!/usr/bin/env node
// ABOUT

const { Node } = require("./squall");

const node = new Node();
const events = new Array();
let clock = 0;

const writeDown = (what, letter) => {
  clock += 1;
  events.push([what, letter, clock]);
};

node.on("post", (msg) => {
  const letter = msg.get("letter");
  writeDown("sent", letter);
  node.send(msg.get("to"), { type: "letter", letter });
  node.reply(msg, { type: "post_ok" });
});

node.on("letter", (msg) => writeDown("got", msg.get("letter")));

node.on("diary", (msg) => {
  node.reply(msg, { type: "diary_ok", events });
});

node.run();
