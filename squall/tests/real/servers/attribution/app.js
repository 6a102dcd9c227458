// Like app.py, with a pool that hands a free slot to the next caller.

const http = require("node:http");
const net = require("node:net");
const timers = require("node:timers/promises");

const waiters = [];
let freeSlots = 2;

async function call(path) {
  if (freeSlots-- <= 0) await new Promise((resolve) => waiters.push(resolve));
  await new Promise((resolve) => {
    const link = net.connect(8000, process.argv[2], () => {
      link.write(`GET ${path} HTTP/1.1\r\nConnection: close\r\n\r\n`);
    });
    link.once("data", (reply) => resolve(reply.toString()));
  });
  freeSlots++;
  waiters.shift()?.();
}

async function handle(path) {
  await call(path);
  await timers.setTimeout(path.charCodeAt(path.length - 1) % 7);
  await Promise.all([call(path), call(path)]);
}

setInterval(() => call("/background"), 20);
http
  .createServer(async (request, response) => {
    await handle(request.url);
    response.end("{}");
  })
  .listen(8000);
