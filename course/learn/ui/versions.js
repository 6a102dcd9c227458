// Decides which versions of a learner's files are kept. The engines only store them.
//
// Each reason has its own limits, so that no number of checks evicts the text that a reset has
// replaced. A version never changes, so tabs can add and remove versions without a lock.

/** @import { Version, VersionStore } from "./protocol.js" */
/** @typedef {{ name: string, text: string }} NamedText */

/** The number of versions for each file and reason. One more evicts the oldest. */
const COUNT_MAX = 20;
/** The total size for each program and reason, in characters. More evicts the large versions. */
const SIZE_MAX = 2_000_000;
/** Added to the size of each version, so that `SIZE_MAX` also limits the number of empty files. */
const SIZE_OVERHEAD = 1_000;

/** The versions of one program: a lesson in one language. */
export class Versions {
  #store;
  /** A change must see the previous one to detect duplicates. @type {Promise<unknown>} */
  #queue = Promise.resolve();

  /** @param {VersionStore} store */
  constructor(store) {
    this.#store = store;
  }

  /** Returns the versions, newest first. */
  list() {
    return this.#queue.then(() => this.#read());
  }

  /** Rejects unless all of these texts are stored.
   * @param {Version["reason"]} reason @param {NamedText[]} files */
  keep(reason, files) {
    // The learner may continue to type while this change waits for its turn.
    const texts = files.map(({ name, text }) => ({ name, text }));
    const result = this.#queue.then(() => this.#add(reason, texts));
    this.#queue = result.catch(() => {});
    return result;
  }

  async #read() {
    const stored = await this.#store.read();
    return stored.filter(isVersion).sort((a, b) => b.sequence - a.sequence);
  }

  /** @param {Version["reason"]} reason @param {NamedText[]} files */
  async #add(reason, files) {
    const stored = await this.#read();
    const sequence = (stored[0]?.sequence ?? 0) + 1;

    /** @type {Version[]} */
    const wanted = [];
    const tooLarge = new Set();
    for (const file of files) {
      const latest = stored.find((it) => it.reason === reason && it.name === file.name);
      if (totalSize([...wanted, file]) > SIZE_MAX) tooLarge.add(file.name);
      else if (latest?.text === file.text) wanted.push(latest);
      else wanted.push({ ...file, id: createId(), reason, sequence, savedAt: Date.now() });
    }

    const added = wanted.filter((it) => !stored.includes(it));
    if (added.length > 0) {
      const removed = selectEvictions(reason, wanted, stored).map((it) => it.id);
      await this.#store.change({ added, removed });
    }
    if (tooLarge.size > 0) throw new Error(`The text of ${[...tooLarge].join(", ")} is too large.`);
  }
}

/** Returns the stored versions that must make room for `wanted`.
 * @param {Version["reason"]} reason @param {Version[]} wanted @param {Version[]} stored */
function selectEvictions(reason, wanted, stored) {
  const candidates = stored.filter((it) => it.reason === reason && !wanted.includes(it));
  const ranked = candidates.filter((it) => !hasCopy(it, wanted));

  // Restoring one version after another copies each. Those copies must not evict an only copy.
  if (reason === "restore") {
    ranked.sort((a, b) => Number(hasCopy(a, stored)) - Number(hasCopy(b, stored)));
  }

  /** @type {Version[]} */
  const kept = [];
  for (const version of ranked) {
    const sameFile = [...wanted, ...kept].filter((it) => it.name === version.name);
    if (sameFile.length < COUNT_MAX) kept.push(version);
  }

  // A few huge texts, such as a pasted log, must not evict all the ordinary ones.
  while (kept.length > 0 && totalSize([...wanted, ...kept]) > SIZE_MAX) {
    const average = totalSize(kept) / kept.length;
    const oldestLarge = kept.findLastIndex((it) => totalSize([it]) >= average);
    kept.splice(oldestLarge, 1);
  }
  return candidates.filter((it) => !kept.includes(it));
}

/** @param {Version} version @param {Version[]} others */
function hasCopy(version, others) {
  const { name, text } = version;
  return others.some((it) => it !== version && it.name === name && it.text === text);
}

/** @param {NamedText[]} files */
function totalSize(files) {
  return files.reduce((sum, { text }) => sum + text.length + SIZE_OVERHEAD, 0);
}

/** `crypto.randomUUID` is missing on a site that is served without TLS. */
function createId() {
  return crypto.getRandomValues(new BigUint64Array(1))[0].toString(16);
}

/** A record that is damaged or has a newer form is neither listed nor removed.
 * @param {unknown} record @returns {record is Version} */
function isVersion(record) {
  const { id, name, text, reason, sequence, savedAt } = Object(record);
  const hasStrings = [id, name, text, reason].every((it) => typeof it === "string");
  return hasStrings && [sequence, savedAt].every(Number.isSafeInteger);
}
