// Runs an ordinary Node.js program in virtual time.
//
// Timers and standard input are virtual, so the real event loop runs out of work exactly when the
// program is idle. Node.js then emits `beforeExit`, and the scheduler takes its next step.
"use strict";

if (require("node:worker_threads").isMainThread) {
  const { onTurnEnd, readLine, send } = require("./channel.cjs");
  const scheduler = require("./scheduler.cjs");
  const parts = [
    scheduler,
    require("./timers.cjs"),
    require("./clocks.cjs"),
    require("./randomness.cjs"),
    require("./streams.cjs"),
  ];
  /** Reads the time and the seed. A launcher calls this again for each copy of the program.
   * @param {typeof globalThis} realm the program's global object */
  const begin = (realm) => {
    for (const part of parts) part.begin(realm);
  };
  for (const part of parts) part.install();
  require("./measurements.cjs").install();
  require("./escapes.cjs").installForNode();
  begin(globalThis);
  const value = { begin, onStop: scheduler.onStop, onTurnEnd, readLine, send };
  Object.defineProperty(globalThis, Symbol.for("squall.shim"), { value });
}
