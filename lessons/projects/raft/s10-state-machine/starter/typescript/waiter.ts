// A client's request that is waiting for its log entry to be applied.

import { COMMIT_TIMEOUT, OutcomeUnknown, type Result } from "./commands.ts";

/** The first outcome counts. Later calls to `resolve` and `reject` do nothing. */
export class Waiter {
  /** The term of the request's entry. */
  readonly term: number;
  resolve: (result: Result) => void = () => {};
  reject: (error: Error) => void = () => {};
  #outcome: Promise<Result>;

  constructor(term: number) {
    this.term = term;
    this.#outcome = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }

  /** Returns the result. Throws the rejection, or OutcomeUnknown after COMMIT_TIMEOUT. */
  wait(): Promise<Result> {
    const timer = setTimeout(() => this.reject(new OutcomeUnknown()), COMMIT_TIMEOUT);
    return this.#outcome.finally(() => clearTimeout(timer));
  }
}
