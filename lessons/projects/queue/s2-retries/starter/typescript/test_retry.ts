// A unit test of `retry`. It records the delays instead of sleeping, so it finishes at once.

import { Unavailable } from "./client.ts";
import { retry } from "./retry.ts";

const CLIENTS = 1000; // Enough to average out the jitter.
const ATTEMPTS_MIN = 5;
const ATTEMPTS_MAX = 100;
const DELAY_MAX_MS = 30_000;

interface Outcome {
  attempts: number;
  delays: number[];
  result: unknown; // The return value or the exception.
}

/** Retries an operation that throws `error` this many times, and then returns "ok". */
async function simulate(failures: number, error: Error): Promise<Outcome> {
  const outcome: Outcome = { attempts: 0, delays: [], result: null };

  async function operation(): Promise<string> {
    outcome.attempts += 1;
    if (outcome.attempts <= failures) throw error;
    return "ok";
  }

  async function sleep(ms: number): Promise<void> {
    outcome.delays.push(ms);
  }

  outcome.result = await retry(operation, sleep).catch((thrown) => thrown);
  return outcome;
}

function expect(condition: boolean, requirement: string): void {
  if (condition) return;
  console.error(`test_retry failed: retry must ${requirement}`);
  process.exit(1);
}

function mean(values: number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

async function main(): Promise<void> {
  const brief = await simulate(ATTEMPTS_MIN - 1, new Unavailable());
  expect(brief.result === "ok", `make ${ATTEMPTS_MIN} or more attempts, and return the result`);
  expect(brief.attempts === ATTEMPTS_MIN, "stop after the first success");
  expect(brief.delays.length === ATTEMPTS_MIN - 1, "call its `sleep` argument between attempts");

  const bug = await simulate(1, new RangeError());
  expect(bug.result instanceof RangeError, "pass on errors other than Unavailable at once");

  const clients = Array.from({ length: CLIENTS }, () => simulate(ATTEMPTS_MAX, new Unavailable()));
  const outages = await Promise.all(clients);
  expect(outages[0].result instanceof Unavailable, "give up eventually, with the last error");
  const first = outages.map((outage) => outage.delays[0]);
  const fourth = outages.map((outage) => outage.delays[3]);
  const longest = Math.max(...outages.map((outage) => Math.max(...outage.delays)));
  const spread = Math.max(...fourth) - Math.min(...fourth);
  expect(mean(first) >= 5, "pass milliseconds to `sleep`, and wait before the first retry");
  expect(mean(fourth) > 4.5 * mean(first), "double the delay after each failure (backoff)");
  expect(spread > mean(fourth) / 10, "randomize each delay (jitter)");
  expect(longest <= DELAY_MAX_MS, `cap the delay, at ${DELAY_MAX_MS} ms or less`);
  console.log("test_retry passed");
}

await main();
