// Background tasks.

/** Starts a task. If it fails, the process exits: Raft tolerates a crash, but not bad state. */
export function spawn(work: Promise<void>): void {
  work.catch((error) => {
    console.error(error);
    process.exit(1);
  });
}

/** A flag that one task can wait for. */
export class Flag {
  private isSet = false;
  private wake = () => {};

  set(): void {
    this.isSet = true;
    this.wake();
  }

  clear(): void {
    this.isSet = false;
  }

  async wait(): Promise<void> {
    if (this.isSet) return;
    await new Promise<void>((resolve) => {
      this.wake = resolve;
    });
  }
}
