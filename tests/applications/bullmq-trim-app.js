// Checks that BullMQ can remove a long history of completed jobs. It does so in the script that
// finishes the next job, and marks that job as failed if the script does not succeed.

const assert = require("node:assert");
const { setTimeout: delay } = require("node:timers/promises");
const { Queue, Worker } = require("bullmq");
const { fail, inStages, ports, report, retry } = require("./failover");

const NAME = "notifications";
const JOBS = Number(process.env.JOBS ?? 50_000);
const BATCH_JOBS = 500;
const KEPT_JOBS = 10;
const POLL_MS = 20;
const options = { connection: { host: "127.0.0.1", port: ports[0] } };

async function awaitCompleted(queue, count) {
  for (;;) {
    const counts = await retry(() => queue.getJobCounts());
    if (counts.failed > 0) assert.fail((await queue.getFailed(0, 0))[0].failedReason);
    if (counts.completed === count) return;
    await delay(POLL_MS);
  }
}

async function main() {
  const queue = new Queue(NAME, options).on("error", fail);
  const worker = new Worker(NAME, async () => "sent", { ...options, concurrency: 100 });
  worker.on("error", fail);
  for (let start = 0; start < JOBS; start += BATCH_JOBS) {
    const length = Math.min(BATCH_JOBS, JOBS - start);
    await queue.addBulk(Array.from({ length }, () => ({ name: "send", data: {} })));
  }
  await awaitCompleted(queue, JOBS);

  const begin = Date.now();
  await queue.add("send", {}, { removeOnComplete: KEPT_JOBS });
  await awaitCompleted(queue, KEPT_JOBS);
  const took = Date.now() - begin;
  await worker.close();

  // The next leader must have the same result.
  await inStages(0, async () => {});
  await awaitCompleted(queue, KEPT_JOBS);
  assert.equal(await retry(() => queue.getJob("1")), undefined);
  report(`${JOBS} completed jobs trimmed in ${took} ms`);
  process.exit(0);
}

main().catch(fail);
