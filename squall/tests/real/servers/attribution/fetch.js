// Like app.js, with `fetch`. Overlapping calls open connections, and later ones reuse them.

const http = require("node:http");
const timers = require("node:timers/promises");

/**
 * @param {string} path
 * @param {RequestInit} [options]
 */
async function call(path, options) {
  const reply = await fetch(`http://${process.argv[2]}:8000${path}`, options);
  await reply.text();
}

/** @param {string} path */
async function handle(path) {
  const post = { method: "POST", body: "note" };
  await call(path);
  await timers.setTimeout(path.charCodeAt(path.length - 1) % 7);
  await Promise.all([call(path, post), call(path)]);
  await call(path, post);
}

setInterval(() => call("/background"), 20);
http
  .createServer(async (request, response) => {
    await handle(request.url ?? "");
    response.end("{}");
  })
  .listen(8000);
