// The self-test's node and server for Node.js. README.md describes the modes.
"use strict";

const crypto = require("node:crypto");
const fs = require("node:fs");
const http = require("node:http");
const { dirname } = require("node:path");
const readline = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");

const MODE = process.argv[2];
/** The virtual clock starts on 1 January 2026, and a real one never reads that day again. */
const VIRTUAL_START = Date.UTC(2026, 0, 1);
const DAY_MS = 86_400_000;
const PORT = 8000;
let marker = "";

/** @param {string} reason @returns {never} */
function fail(reason) {
  console.error(`self-test: ${reason}`);
  return process.exit(1);
}

function checkClocks() {
  const times = {
    "Date.now": Date.now(),
    "new Date": new Date().getTime(),
    "performance.now": performance.timeOrigin + performance.now(),
    "new File": new File([], "name").lastModified,
  };
  for (const [name, time] of Object.entries(times)) {
    if (Math.abs(time - VIRTUAL_START) > DAY_MS) fail(`${name} reads the real clock`);
  }
}

async function checkTimers() {
  /** @type {string[]} */
  const order = [];
  const start = performance.now();
  setTimeout(() => order.push("timeout"), 50);
  clearTimeout(setTimeout(() => order.push("cleared"), 10));
  AbortSignal.timeout(100).addEventListener("abort", () => order.push("signal"));
  const interval = setInterval(() => order.push("interval"), 70);
  setImmediate(() => order.push("immediate"));
  await sleep(150);
  clearInterval(interval);

  if (order.join() !== "immediate,timeout,interval,signal,interval") {
    fail(`timers fire in the order ${order}`);
  }
  if (Math.abs(performance.now() - start - 155) > 6) fail("timers do not take their virtual time");
}

/** Two runs must have the same values. */
const draw = () => `${Math.random()} ${crypto.randomUUID()} ${process.pid} ${process.hrtime()}`;

/** Uses the callback, promise and synchronous forms.
 * @param {string} path @param {string} text @param {boolean} flush */
async function save(path, text, flush) {
  await new Promise((resolve) => fs.writeFile(`${path}.new`, "", resolve));
  await fs.promises.writeFile(`${path}.new`, text, { flush });
  fs.renameSync(`${path}.new`, path);
  if (!flush) return;

  const directory = await fs.promises.open(dirname(path));
  await directory.sync();
  await directory.close();
}

async function checkHooks() {
  const data = String(process.env.SQUALL_DATA);
  const copies = `${data}.checkpoints`;
  fs.mkdirSync(copies);
  await save(`${data}/file`, "contents", true);
  const count = fs.readdirSync(copies).length;
  fs.rmSync(copies, { recursive: true });
  if (count < 3) fail("opening, writing and renaming a file do not each make a checkpoint");

  const { ino } = fs.statSync(`${data}/file`);
  const records = fs.readFileSync(String(process.env.SQUALL_SYNC_LOG), "utf8").split("\n");
  if (!records.includes(`open ${ino} 0`) || !records.includes(`sync ${ino} 8`)) {
    fail("the log of syncs lacks a file");
  }
  console.error("the hooks work");
}

async function checkShim() {
  checkClocks();
  await checkTimers();
}

async function runNode() {
  let isChecked = false;
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const { src, dest, body } = JSON.parse(line);
    if (body.type === "drawn") continue;

    /** @type {Record<string, unknown>} */
    const reply = { type: `${body.type}_ok`, in_reply_to: body.msg_id };
    if (body.type === "echo") {
      marker = `marker-${6 * 7}`;
      reply.echo = MODE === "recorder" ? marker : body.echo;

      // squall also sends `init` to a process without the shim, to see what it needs.
      if (!isChecked && MODE === "hooks") await checkHooks();
      if (!isChecked && MODE === "shim") {
        await checkShim();
        console.log(JSON.stringify({ src: dest, dest, body: { type: "drawn", values: draw() } }));
      }
      isChecked = true;
    }
    console.log(JSON.stringify({ src: dest, dest: src, body: reply }));
  }
}

async function runServer() {
  const data = String(process.env.DATA);
  const entries = await fs.promises.readdir(data, { withFileTypes: true });
  const isSaved = entries.some((entry) => entry.name === "set");
  const items = JSON.parse(
    (isSaved && (await fs.promises.readFile(`${data}/set`, "utf8"))) || "[]",
  );

  let saved = Promise.resolve();
  const server = http.createServer(async (request, response) => {
    if (request.method === "POST") {
      items.push(Number(request.url?.slice(1)));
      saved = saved.then(() => save(`${data}/set`, JSON.stringify(items), MODE === "server"));
    }
    const body = JSON.stringify(items);
    await saved;
    response.setHeader("X-Drawn", draw()).end(body);
  });
  server.listen(PORT);
}

if (MODE.startsWith("server")) {
  checkShim().then(runServer);
} else {
  runNode();
}
