// Chooses the executions that the code shows. A step may run a line many times, and a mixture of
// two calls or iterations would show a path that the program never took.

/** @import { Line } from "./protocol.js" */
/** @import { Position } from "./types.js" */

/** Returns the executions of at most one call of each function, and of one iteration of each loop.
 * Each call was made by one of the returned lines, if its caller is listed at all.
 * @param {Position} position */
export function chooseExecutions({ detail, line: selected, stack }) {
  // A very long step does not list the selected line or its callers.
  const lines = new Map([...detail.lines, ...stack].map((line) => [line.at, line]));
  const calls = groupByCall([...lines.values()].sort((a, b) => a.at - b.at));
  const now = selected?.at ?? detail.lines.at(-1)?.at ?? 0;

  /** @type {Map<number, Line>} */
  const shown = new Map();
  const shownFunctions = new Set();
  /** @param {Line[]} call @param {number} anchor */
  function show(call, anchor) {
    if (shownFunctions.has(functionKey(call[0]))) return;
    shownFunctions.add(functionKey(call[0]));
    for (const line of chooseIterations(call, anchor)) shown.set(line.at, line);
  }

  // The selected line and its callers come first. In a recursion, the innermost call wins.
  const active = stack.slice(stack.findIndex(({ at }) => at === now));
  for (const line of active) show(calls.get(line.call) ?? [line], line.at);

  // The other functions show their call that is nearest to the selected line.
  /** @param {Line[]} call */
  const distance = (call) =>
    call[0].caller === now ? 0 : Math.min(...[0, -1].map((end) => gap(call.at(end), now)));
  /** @param {Line[]} call */
  const isReached = ([{ caller }]) => caller === null || !lines.has(caller) || shown.has(caller);
  let waiting = [...calls.values()].sort((a, b) => distance(a) - distance(b));
  for (;;) {
    waiting = waiting.filter((call) => !shownFunctions.has(functionKey(call[0])));
    const next = waiting.find(isReached);
    if (!next) return [...shown.values()].sort((a, b) => a.at - b.at);
    show(next, now);
  }
}

/** Returns the lines of each call of a line's function within a step.
 * @param {Line} line @param {Line[]} lines */
export function findCalls(line, lines) {
  const own = lines.filter((other) => functionKey(other) === functionKey(line));
  return [...groupByCall(own).values()];
}

/** Returns the execution that is nearest to `at`. @param {Line[]} lines @param {number} at */
export function findNearest(lines, at) {
  return lines.toSorted((a, b) => gap(a, at) - gap(b, at)).at(0) ?? null;
}

/** Keeps one iteration of each loop: the one with the execution `anchor`, or else the nearest.
 * @param {Line[]} lines the executions of one call, in order @param {number} anchor
 * @returns {Line[]} */
function chooseIterations(lines, anchor) {
  const chosen = [];
  for (let index = 0; index < lines.length;) {
    const header = lines[index];
    const { loopEnd } = header;
    if (loopEnd === null) {
      chosen.push(lines[index++]);
      continue;
    }

    // Each execution of the header begins an iteration.
    /** @type {Line[][]} */
    const iterations = [];
    for (; lines[index]?.line >= header.line && lines[index].line <= loopEnd; index++) {
      const line = lines[index];
      if (line.line === header.line && line.loopEnd !== null) iterations.push([]);
      iterations[iterations.length - 1].push(line);
    }

    // The last execution of the header only ends the loop, and is shown only if it is selected.
    const candidates = iterations.filter(
      (iteration, number) =>
        number === 0 ||
        number < iterations.length - 1 ||
        iteration.length > 1 ||
        iteration[0].at === anchor,
    );
    const [first, ...body] = candidates.findLast(([{ at }]) => at <= anchor) ?? candidates[0];
    chosen.push(first, ...chooseIterations(body, anchor));
  }
  return chosen;
}

/** @param {Line[]} lines */
function groupByCall(lines) {
  /** @type {Map<number, Line[]>} */
  const calls = new Map();
  for (const line of lines) {
    const call = calls.get(line.call) ?? [];
    call.push(line);
    calls.set(line.call, call);
  }
  return calls;
}

/** @param {Line} line */
function functionKey({ file, functionId }) {
  return `${functionId} ${file}`;
}

/** @param {Line | undefined} line @param {number} at */
function gap(line, at) {
  return Math.abs((line?.at ?? Infinity) - at);
}
