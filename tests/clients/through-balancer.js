// Puts the balancer between Node's own HTTP and WebSocket clients and servers.
// Usage: node through-balancer.js SQUALL

const assert = require("node:assert");
const { spawn } = require("node:child_process");
const { randomBytes } = require("node:crypto");
const { once } = require("node:events");
const http = require("node:http");
const { Readable } = require("node:stream");
const { WebSocket, WebSocketServer } = require("ws");

async function check(address) {
  const socket = new WebSocket(`ws://${address}/chat`);
  await once(socket, "open");
  socket.send("hello");
  assert.equal(String((await once(socket, "message"))[0]), "hello");
  socket.close();

  for (const size of [1, 65_536, 65_537, 5_000_000]) {
    const sent = randomBytes(size);
    for (const body of [sent, Readable.from([sent])]) {
      const response = await fetch(`http://${address}/`, { method: "POST", body, duplex: "half" });
      assert(sent.equals(Buffer.from(await response.arrayBuffer())), `${size} bytes`);
    }
  }

  // The first event must arrive although the response never ends.
  const events = (await fetch(`http://${address}/events`)).body.getReader();
  assert.equal(Buffer.from((await events.read()).value).toString(), "data: 1\n\n");
  await events.cancel();
  const head = await fetch(`http://${address}/length`, { method: "HEAD" });
  assert.equal(head.headers.get("content-length"), "7");
}

async function main() {
  const server = http.createServer(async (request, response) => {
    if (request.url === "/events") return response.write("data: 1\n\n");
    if (request.url === "/length") response.setHeader("content-length", 7);
    response.end(Buffer.concat(await request.toArray()));
  });
  new WebSocketServer({ server }).on("connection", (socket) => {
    socket.on("message", (data) => socket.send(data));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const to = `127.0.0.1:${server.address().port}`;
  for (const flags of [[], ["--cache"]]) {
    const balancer = spawn(process.argv[2], ["run", "balancer", "--port=0", "--to", to, ...flags]);
    process.on("exit", () => balancer.kill("SIGKILL"));
    const [line] = await once(balancer.stdout, "data");
    await check(String(line).match(/127[\d.:]+/)[0]);
  }
  process.exit(0);
}

setTimeout(() => assert.fail("timed out"), 60_000);
main();
