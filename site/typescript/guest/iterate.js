// Lets `for await` read events.

/**
 * Returns the values of all events from now until the end.
 * @param {NodeJS.EventEmitter} emitter @param {string} event @param {string} endEvent
 * @param {() => void} close is called when the loop is left
 */
export function iterateEvents(emitter, event, endEvent, close) {
  /** @type {unknown[]} */
  const values = [];
  let hasEnded = false;
  let wake = () => {};

  emitter.on(event, (value) => {
    values.push(value);
    wake();
  });
  emitter.on(endEvent, () => {
    hasEnded = true;
    wake();
  });

  async function* generate() {
    try {
      while (values.length > 0 || !hasEnded) {
        if (values.length > 0) yield values.shift();
        else await new Promise((resolve) => (wake = () => resolve(undefined)));
      }
    } finally {
      close();
    }
  }
  return generate();
}
