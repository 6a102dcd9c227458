// Notices that the browser's stack is about to overflow, which would destroy the interpreter.
//
// Python checks only its own stack, in WebAssembly's memory. A recursion through built-in functions
// takes up to ten times as much of the browser's stack, which is also much smaller.

/** @import { PyodideAPI } from "pyodide" */

/** Ordinary turns use less of Python's stack, so they need no probe. */
const SHALLOW_BYTES = 12 << 10;
/** The room for this many JavaScript calls is enough to format a traceback. */
const RESERVE_CALLS = 2000;
/** While the stack grows, Python polls after this many calls instead of the usual 50. */
const CALLS_PER_POLL = 4;

/** Returns a function to call whenever Python polls for signals. It is true if the stack is full.
 * @param {PyodideAPI} pyodide */
export function createStackCheck(pyodide) {
  const module = Reflect.get(pyodide, "_module");
  const stackPointer = module._emscripten_stack_get_current;
  const countdown = module.__Py_emscripten_signal_clock / Int32Array.BYTES_PER_ELEMENT;
  const base = stackPointer();
  let probedBytes = 0;

  return () => {
    const usedBytes = base - stackPointer();
    if (usedBytes < SHALLOW_BYTES) {
      probedBytes = 0;
      return false;
    }

    module.HEAP32[countdown] = CALLS_PER_POLL;
    if (usedBytes <= probedBytes) return false;
    probedBytes = usedBytes;
    return !hasRoomFor(RESERVE_CALLS);
  };
}

/** @param {number} calls @returns {boolean} */
function hasRoomFor(calls) {
  try {
    return calls === 0 || hasRoomFor(calls - 1);
  } catch {
    return false;
  }
}
