// Tests the time limit of a turn, on a mocked clock.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Deadline, TURN_MS } from "../worker/limits.js";

/** Polls a new deadline after each of the gaps, and returns the last result. */
function hasPassedAfter(t, gaps) {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const deadline = new Deadline(TURN_MS);
  const results = gaps.map((gap) => {
    now += gap;
    return deadline.hasPassed();
  });
  return results.at(-1);
}

test("a laptop's sleep does not use up a turn", (t) => {
  assert.equal(hasPassedAfter(t, [10, 3_600_000, 10]), false);
});

test("a busy program times out", (t) => {
  assert.equal(hasPassedAfter(t, Array(TURN_MS / 10 + 2).fill(10)), true);
});

test("a program that is rarely polled times out", (t) => {
  assert.equal(hasPassedAfter(t, [2 * TURN_MS, 2 * TURN_MS]), true);
});
