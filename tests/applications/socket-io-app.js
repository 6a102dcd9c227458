// Checks that two Socket.IO servers on different members act as one through a failover.

const assert = require("node:assert");
const { once } = require("node:events");
const http = require("node:http");
const { setTimeout: sleep } = require("node:timers/promises");
const { createAdapter } = require("@socket.io/redis-adapter");
const { Server } = require("socket.io");
const { io } = require("socket.io-client");
const { connect, duringFailover, fail, ports, report } = require("./failover");

const TIMEOUT_MS = 30_000;

async function until(description, condition) {
  const deadline = Date.now() + TIMEOUT_MS;
  while (!condition()) {
    assert(Date.now() < deadline, `timed out waiting for ${description}`);
    await sleep(1);
  }
}

// Starts a server with one client, which records the numbers that it receives from each server.
async function startSite(port) {
  const [publisher, subscriber] = [connect(port), connect(port)];
  const listener = http.createServer();
  const server = new Server(listener, { adapter: createAdapter(publisher, subscriber) });
  server.on("connection", (socket) => socket.join("room"));
  // The reply to PING follows the replies to the adapter's subscriptions.
  await subscriber.ping();
  await once(listener.listen(0, "127.0.0.1"), "listening");

  const client = io(`http://127.0.0.1:${listener.address().port}`, { reconnection: false });
  const received = ports.map(() => []);
  client.on("number", (origin, number) => received[origin].push(number));
  client.on("identify", (acknowledge) => acknowledge(client.id));
  await once(client, "connect");
  return { server, client, received, sent: 0 };
}

async function broadcast(sites, origin) {
  const number = sites[origin].sent++;
  sites[origin].server.to("room").emit("number", origin, number);
  const isDelivered = () => sites.every(({ received }) => received[origin].includes(number));
  await until(`broadcast ${number}`, isDelivered);
}

async function main() {
  const sites = await Promise.all(ports.map(startSite));
  const steps = sites.map((_, origin) => () => broadcast(sites, origin));

  await duringFailover(steps);

  for (const step of steps) await step();
  let lost = 0;
  for (const { received } of sites) {
    for (const [origin, numbers] of received.entries()) {
      const isOrdered = numbers.every((number, at) => at === 0 || numbers[at - 1] < number);
      assert(isOrdered, "a broadcast was duplicated or reordered");
      lost += sites[origin].sent - numbers.length;
    }
  }
  assert.equal(lost, 0, "broadcasts were lost");
  report(`${sites[0].sent + sites[1].sent} broadcasts, ${lost} lost`);

  const ids = sites.map(({ client }) => client.id).sort();
  for (const { server } of sites) {
    const sockets = await server.in("room").fetchSockets();
    assert.deepEqual(sockets.map(({ id }) => id).sort(), ids, "fetchSockets missed a socket");
    const replies = await server.timeout(TIMEOUT_MS).emitWithAck("identify");
    assert.deepEqual(replies.sort(), ids, "emitWithAck missed a socket");
  }
  process.exit(0);
}

main().catch(fail);
