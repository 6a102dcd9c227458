// The learner's code and stars, as two kinds of records:
//
// - `code/LESSON/LANGUAGE/FILE` holds a file that differs from the starter. All other files come
//   from the current version of the site.
// - `stars/LESSON/STARS/FULL` is empty, and records a result. localStorage has no locks, so results
//   form a grow-only set: no tab can overwrite the better result of another.

import { mergeStars } from "./progress.js";

/** @import { Engine, SourceFile } from "../../course/learn/ui/protocol.d.ts" */
/** @import { Progress, Stars } from "./progress.js" */
/** @import { Records } from "./records.js" */

export class Work {
  #records;

  /** @param {Records} records */
  constructor(records) {
    this.#records = records;
  }

  /** Returns the lessons and languages that have code, starting with the latest change. */
  programs() {
    const records = [...this.#records.list("code/")].sort(([, a], [, b]) => b.savedAt - a.savedAt);
    const paths = new Set(records.map(([key]) => key.split("/", 2).join("/")));
    return [...paths].map((path) => {
      const [lesson, language] = path.split("/");
      return { lesson, language };
    });
  }

  /** Returns the files that the learner has changed or added, by name.
   * @param {string} lesson @param {string} language */
  ownFiles(lesson, language) {
    return this.#records.list(codeKey(lesson, language, ""));
  }

  /** Returns the starter with the learner's changes. The libraries come last.
   * @param {string} lesson @param {string} language @param {SourceFile[]} starter */
  files(lesson, language, starter) {
    const files = new Map(starter.map((file) => [file.name, { ...file }]));
    for (const [name, { text }] of this.ownFiles(lesson, language)) {
      files.set(name, { name, text, isLibrary: false });
    }
    return [...files.values()].sort((a, b) => Number(a.isLibrary) - Number(b.isLibrary));
  }

  /**
   * Implements `Engine.save`.
   * @param {string} lesson @param {string} language @param {SourceFile[]} starter
   * @param {{ name: string, text: string, base: string }} change
   * @returns {Awaited<ReturnType<Engine["save"]>>}
   */
  save(lesson, language, starter, { name, text, base }) {
    // The caller holds this tab's text, and can resolve a conflict with the stored one.
    this.#records.discardSuperseded(codeKey(lesson, language, name));

    const current = this.files(lesson, language, starter).find((file) => file.name === name);
    if (current?.isLibrary) throw new Error(`${name} is part of squall, and cannot be changed.`);
    if (current?.text !== base && current?.text !== text) {
      return { isSaved: false, current: current?.text ?? null };
    }

    const isStarter = starter.some((file) => file.name === name && file.text === text);
    const problem = this.writeFile(lesson, language, name, isStarter ? null : text);
    if (problem) throw new Error(problem);
    return { isSaved: true };
  }

  /**
   * Replaces a file; `null` restores the starter. Returns why it is only in memory, if it is.
   * @param {string} lesson @param {string} language @param {string} name
   * @param {string | null} text
   */
  writeFile(lesson, language, name, text) {
    return this.#records.write(codeKey(lesson, language, name), text);
  }

  progress() {
    /** @type {Progress} */
    const progress = {};
    for (const key of this.#records.list("stars/").keys()) {
      const [, lesson, stars, full] = key.match(/^(.+)\/(\d)\/(\d)$/) ?? [];
      if (lesson) mergeStars(progress, lesson, { stars: Number(stars), full: Number(full) });
    }
    return progress;
  }

  /** Records a result, and returns whether it beats the previous best.
   * @param {string} lesson @param {Stars} result */
  addStars(lesson, result) {
    const progress = this.progress();
    const isFirst = Object.keys(progress).length === 0;
    if (!mergeStars(progress, lesson, result)) return false;

    const { stars, full } = progress[lesson];
    const problem = this.#records.write(`stars/${lesson}/${stars}/${full}`, "");
    this.#records.notify();

    // This exempts the site from eviction. Firefox shows a prompt, so it is requested only once,
    // when there is work to lose. A refusal leaves the storage usable.
    if (isFirst && !problem) navigator.storage?.persist?.().catch(() => {});
    return true;
  }
}

/** @param {string} lesson @param {string} language @param {string} name */
function codeKey(lesson, language, name) {
  return `code/${lesson}/${language}/${name}`;
}
