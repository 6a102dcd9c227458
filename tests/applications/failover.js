// The JavaScript programs' side of the protocol that run.py describes.

const { once } = require("node:events");
const Redis = require("ioredis");

// Each worker completes this many steps before the kill, and again after the election.
const STEPS = 5;

const ports = process.argv.slice(2).map(Number);
const errors = [];
let isKilling = false;

function connect(port) {
  return new Redis(port, "127.0.0.1").on("error", fail);
}

function fail(error) {
  console.error(error);
  process.exit(1);
}

// Records an error that raft-kv documents for a failover, and exits on any other.
function tolerate(error) {
  if (!isKilling || !/^(CLUSTERDOWN|UNKNOWN)/.test(error.message)) fail(error);
  errors.push(`${error.command?.name}: ${error.message}`);
}

// Repeats all steps concurrently while the leader is killed and replaced.
async function duringFailover(steps) {
  async function repeat(step) {
    for (let count = 0; count < STEPS; count++) await step();
  }
  await Promise.all(steps.map(repeat));
  let isElected = false;
  once(process.stdin, "data").then(() => (isElected = true));
  const workers = steps.map(async (step) => {
    while (!isElected) await step();
    await repeat(step);
  });
  isKilling = true;
  console.log("kill");
  await Promise.all(workers);
  isKilling = false;
}

// Splits `count` steps into equal stages, and passes the bounds of each to `runStage`. Each stage
// but the first starts with a leader kill.
async function inStages(count, runStage) {
  const stages = Number(process.env.KILLS) + 1;
  const bound = (stage) => Math.floor((stage * count) / stages);
  await runStage(0, bound(1));
  isKilling = true;
  for (let stage = 1; stage < stages; stage++) {
    console.log("kill");
    await Promise.all([once(process.stdin, "data"), runStage(bound(stage), bound(stage + 1))]);
  }
}

// Only for idempotent commands, since a failed one may have taken effect.
async function retry(command) {
  for (;;) {
    try {
      return await command();
    } catch (error) {
      tolerate(error);
    }
  }
}

function report(summary) {
  console.log(`${summary}; errors: ${errors.length}`);
  for (const error of new Set(errors)) {
    console.log(`${errors.filter((other) => other === error).length} x ${error}`);
  }
}

module.exports = {
  connect,
  duringFailover,
  errors,
  fail,
  inStages,
  ports,
  report,
  retry,
  tolerate,
};
