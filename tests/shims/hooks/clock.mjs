// A server with every kind of clock and timer.
import { once } from "node:events";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const PERIOD = 1_000_000;
const timers = { interval: 0, refresh: 0, promise: 0, signal: 0 };

async function count(name, wait) {
  for (;;) {
    await wait();
    timers[name]++;
  }
}

setInterval(() => timers.interval++, PERIOD);
const timer = setTimeout(() => {
  timers.refresh++;
  timer.refresh();
}, PERIOD);
count("promise", () => sleep(PERIOD));
count("signal", () => once(AbortSignal.timeout(PERIOD), "abort"));

createServer((_, response) => {
  const clocks = {
    wall: Date.now() / 1000,
    date: Date.parse(new Date().toISOString()) / 1000,
    performance: performance.now() / 1000,
    hrtime: Number(process.hrtime.bigint()) / 1e9,
  };
  response.end(JSON.stringify({ clocks, timers }));
}).listen(process.env.PORT, process.env.HOST);
