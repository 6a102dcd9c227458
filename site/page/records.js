// Versioned records in localStorage. A record that cannot be stored stays in memory.
//
// localStorage is the only storage that a closing page can write synchronously. Each record has its
// own key and version, so damage or a newer site affects only that record.

/** All copies of the site on one origin share their records, so a site can move to another path. */
const PREFIX = "squall-work/";
const VERSION = 1;

const ADVICE = "Download your work before you leave this page.";
const PROBLEMS = {
  denied: `This browser denies access to its storage, so your work is not saved. ${ADVICE}`,
  full: `This browser's storage is full, so your latest work is not saved. ${ADVICE}`,
  conflict: `Another tab has changed a file that this tab could not save. ${ADVICE}`,
  newer:
    "A newer version of this site has saved work that this page cannot read or change. " +
    "Download any changes that you made here, and reload the page.",
  damaged:
    "Some saved work is damaged, and changes to it are not saved. Download your work, which " +
    "includes the damaged data. Then clear this site's data in the browser, and upload your work.",
};

/** @typedef {{ text: string, savedAt: number }} StoredRecord */

export class Records {
  #storage = openStorage();
  /**
   * The writes that have failed. `base` is the stored value that each was meant to replace.
   * @type {Map<string, { value: string | null, base: string | null, problem?: string }>}
   */
  #pending = new Map();
  /** @type {(() => void)[]} */
  #listeners = [];

  constructor() {
    addEventListener("storage", ({ key }) => {
      const hadPending = this.#pending.size > 0;
      this.#flush();
      if (hadPending || key === null || key.startsWith(PREFIX)) this.notify();
    });

    // A page in the back/forward cache may have missed events.
    addEventListener("pageshow", ({ persisted }) => {
      if (persisted) this.notify();
    });
    addEventListener("pagehide", () => this.#flush());
  }

  /** @param {() => void} listener */
  watch(listener) {
    this.#listeners.push(listener);
  }

  /** Calls the listeners later, so that they can neither interrupt nor fail a write. */
  notify() {
    for (const listener of this.#listeners) queueMicrotask(listener);
  }

  /** Returns the readable records below `prefix`, sorted by the rest of their keys.
   * @param {string} prefix */
  list(prefix) {
    /** @type {Map<string, StoredRecord>} */
    const records = new Map();
    for (const key of [...this.#storedKeys(), ...this.#pending.keys()].sort()) {
      if (!key.startsWith(prefix)) continue;
      const pending = this.#pending.get(key);
      const { record } = parse(pending ? pending.value : this.#stored(key));
      if (record) records.set(key.slice(prefix.length), record);
    }
    return records;
  }

  /**
   * Writes a record, or deletes it if `text` is `null`. Returns why it is only in memory, if it is.
   * @param {string} key @param {string | null} text
   */
  write(key, text) {
    const hadPending = this.#pending.size > 0;
    const record = { version: VERSION, text, savedAt: Date.now() };
    const value = text === null ? null : JSON.stringify(record);
    this.#pending.set(key, { value, base: this.#stored(key) });
    this.#flush();

    // After a failed save, an editor must read the text in memory as the base of its next save.
    if (hadPending || this.#pending.size > 0) this.notify();
    return this.#pending.get(key)?.problem;
  }

  /** Discards a failed write if another tab has since written the record. @param {string} key */
  discardSuperseded(key) {
    const pending = this.#pending.get(key);
    const stored = this.#stored(key);
    if (!pending || pending.base === stored || !parse(stored).record) return;

    this.#pending.delete(key);
    this.notify();
  }

  problem() {
    if (!this.#storage) return PROBLEMS.denied;

    const failures = [...this.#pending.values(), ...Object.values(this.unreadable()).map(parse)];
    return [...new Set(failures.map(({ problem }) => problem))].join(" ") || null;
  }

  /** Returns the stored values that are damaged or too new, by key. */
  unreadable() {
    const keys = this.#storedKeys().filter((key) => parse(this.#stored(key)).problem);
    return Object.fromEntries(keys.map((key) => [PREFIX + key, this.#stored(key)]));
  }

  #flush() {
    for (const [key, write] of this.#pending) {
      write.problem = this.#store(key, write.value, write.base);
      if (!write.problem) this.#pending.delete(key);
    }
  }

  /** Returns the reason for a failure.
   * @param {string} key @param {string | null} value @param {string | null} base */
  #store(key, value, base) {
    if (!this.#storage) return PROBLEMS.denied;

    const stored = this.#stored(key);
    const { record, problem } = parse(stored);
    if (problem) return problem;
    if (record?.text === parse(value).record?.text) return;
    if (record && stored !== base) return PROBLEMS.conflict;

    try {
      if (value === null) this.#storage.removeItem(PREFIX + key);
      else this.#storage.setItem(PREFIX + key, value);
    } catch (error) {
      const isFull = error instanceof Error && error.name === "QuotaExceededError";
      return isFull ? PROBLEMS.full : PROBLEMS.denied;
    }
  }

  /** @param {string} key */
  #stored(key) {
    return this.#storage?.getItem(PREFIX + key) ?? null;
  }

  #storedKeys() {
    const keys = Object.keys(this.#storage ?? {}).filter((key) => key.startsWith(PREFIX));
    return keys.map((key) => key.slice(PREFIX.length));
  }
}

/** Returns `null` if the browser's settings forbid storage. */
function openStorage() {
  try {
    localStorage.getItem(PREFIX);
    return localStorage;
  } catch {
    return null;
  }
}

/** @param {string | null} value @returns {{ record?: StoredRecord, problem?: string }} */
function parse(value) {
  if (value === null) return {};

  try {
    const { version, text, savedAt } = JSON.parse(value);
    if (version > VERSION) return { problem: PROBLEMS.newer };

    const isValid = version === VERSION && typeof text === "string" && Number.isFinite(savedAt);
    return isValid ? { record: { text, savedAt } } : { problem: PROBLEMS.damaged };
  } catch {
    return { problem: PROBLEMS.damaged };
  }
}
