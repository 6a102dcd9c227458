#!/usr/bin/env node
// ABOUT

const { Node, RPCError, codes } = require("./squall");

const node = new Node();
const jobs = new Map(); // by id
let tokens = 0;

const endAttempt = (job) => {
  job.failures += 1;
  job.state = job.failures >= job.attempts ? "dead" : "waiting";
};

const waiting = () => {
  for (const job of jobs.values()) {
    // Its worker was too slow, or is gone.
    if (job.state === "reserved" && job.until <= node.now()) endAttempt(job);
  }
  return [...jobs.values()].filter((job) => job.state === "waiting");
};

const jobOf = (msg) => {
  waiting();
  const job = jobs.get(Number(msg.get("id")));
  if (job.state !== "reserved" || job.token !== Number(msg.get("token"))) {
    throw new RPCError(codes.PRECONDITION_FAILED, "the lease is over");
  }
  return job;
};

node.on("enqueue", (msg) => {
  let job = [...jobs.values()].find((job) => job.key === msg.get("key"));
  if (!job) {
    if (waiting().length >= msg.get("limit")) {
      throw new RPCError(codes.PRECONDITION_FAILED, "the queue is full");
    }
    const ready = node.now() + Number(msg.get("delay_ms")) / 1000;
    job = { ...msg.body, id: jobs.size, state: "waiting", ready, failures: 0 };
    jobs.set(job.id, job);
  }
  node.reply(msg, { type: "enqueue_ok", id: job.id });
});

node.on("dequeue", (msg) => {
  const ready = waiting().filter((job) => job.ready <= node.now());
  if (ready.length === 0) throw new RPCError(codes.NOT_YET, "nothing is ready");
  // Sorting keeps the order of equal jobs.
  const job = ready.sort((a, b) => Number(a.priority) - Number(b.priority))[0];
  tokens += 1;
  const lease = Number(msg.get("lease_ms")) / 1000;
  Object.assign(job, { state: "reserved", token: tokens, lease, until: node.now() + lease });
  node.reply(msg, { type: "dequeue_ok", id: job.id, job: job.job, token: tokens });
});

node.on("complete", (msg) => {
  jobOf(msg).state = "done";
  node.reply(msg, { type: "complete_ok" });
});

node.on("fail", (msg) => {
  endAttempt(jobOf(msg));
  node.reply(msg, { type: "fail_ok" });
});

node.on("heartbeat", (msg) => {
  const job = jobOf(msg);
  job.until = node.now() + job.lease;
  node.reply(msg, { type: "heartbeat_ok" });
});

node.on("dead_letters", (msg) => {
  const dead = [...jobs.values()].filter((job) => job.state === "dead");
  node.reply(msg, { type: "dead_letters_ok", jobs: dead.map((job) => job.job) });
});

node.run();
