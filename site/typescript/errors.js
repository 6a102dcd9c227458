// The two ways in which a host function fails.

/** Becomes an error that the program can catch. */
export class GuestError extends Error {
  /** @param {string} message @param {Record<string, string>} [properties] */
  constructor(message, properties = {}) {
    super(message);
    this.properties = { message, ...properties };
  }
}

/** Ends the program at once. It unwinds QuickJS itself, so no `catch` or `finally` block runs. */
export class Termination extends Error {
  /** @param {number | "timed out"} status @param {string} [message] for standard error */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}
