// Checks that redlock preserves mutual exclusion, and a held lock, through a failover.

const assert = require("node:assert");
const Redlock = require("redlock");
const { connect, duringFailover, fail, ports, report, retry, tolerate } = require("./failover");

// A lock whose release fails blocks the contenders for this long.
const TTL_MS = 10_000;
const LONG_TTL_MS = 300_000;

let isHeld = false;
let sections = 0;

function createRedlock(redis, retryCount) {
  const options = { retryCount, retryDelay: 20, retryJitter: 10 };
  return new Redlock([redis], options).on("clientError", tolerate);
}

function contender(port) {
  const redis = connect(port);
  const redlock = createRedlock(redis, -1);
  return async () => {
    const lock = await redlock.lock(["lock:a", "lock:b"], TTL_MS);
    assert(!isHeld, "two clients hold the lock");
    isHeld = true;
    assert.equal(Number(await retry(() => redis.get("counter"))), sections);
    await lock.extend(TTL_MS);
    sections++;
    await retry(() => redis.set("counter", sections));
    isHeld = false;
    // A LockError hides its cause, which the clientError handler has already checked.
    let cause;
    const remember = (error) => (cause = error);
    redlock.on("clientError", remember);
    await lock.unlock().catch((error) => cause ?? fail(error));
    redlock.off("clientError", remember);
  };
}

async function main() {
  const [owner, rival] = ports.map((port) => createRedlock(connect(port), 0));
  const held = await owner.lock("lock:held", LONG_TTL_MS);
  await assert.rejects(rival.lock("lock:held", TTL_MS), Redlock.LockError);

  await duringFailover([...ports, ...ports].map(contender));

  assert.equal(Number(await connect(ports[0]).get("counter")), sections);
  await assert.rejects(rival.lock("lock:held", TTL_MS), Redlock.LockError);
  await held.extend(LONG_TTL_MS);
  await held.unlock();

  // A holder that crashes must not block the others forever.
  const abandoned = await rival.lock("lock:held", 2_000);
  await createRedlock(connect(ports[0]), -1).lock("lock:held", TTL_MS);
  assert(Date.now() >= abandoned.expiration, "the lock expired early");

  report(`${sections} critical sections`);
  process.exit(0);
}

main().catch(fail);
