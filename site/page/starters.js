// Fetches the lessons' starters, and keeps them for the life of the page.

import { fetchCurrent } from "./network.js";

/** @import { LessonCode } from "../../course/learn/ui/protocol.d.ts" */

export class Starters {
  #siteUrl;
  /** @type {Map<string, LessonCode>} */
  #lessons = new Map();

  /** @param {string} siteUrl */
  constructor(siteUrl) {
    this.#siteUrl = siteUrl;
  }

  /** @param {string} lesson @param {string} language */
  cached(lesson, language) {
    return this.#lessons.get(lesson)?.[language]?.starter;
  }

  /** Returns a starter's files. A lesson without a program has none.
   * @param {string} lesson @param {string} language */
  async load(lesson, language) {
    const code = await this.find(lesson);
    if (!code) throw new Error(`This site has no files for ${lesson}. Reload the page.`);

    if (Object.keys(code).length === 0) return [];
    if (!code[language]) throw new Error(`This site cannot run ${lesson} in ${language}.`);
    return code[language].starter;
  }

  /** Returns `undefined` if the site has no workspace for the lesson. @param {string} lesson */
  async find(lesson) {
    if (this.#lessons.has(lesson)) return this.#lessons.get(lesson);

    try {
      const response = await fetchCurrent(new URL(`${lesson}/code.json`, this.#siteUrl));
      if (response) this.#lessons.set(lesson, await response.json());
      return this.#lessons.get(lesson);
    } catch (cause) {
      const message = `Cannot load the files of ${lesson}. Check your connection, and try again.`;
      throw new Error(message, { cause });
    }
  }
}
