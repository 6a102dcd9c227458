// Keeps the files of a lesson in one language in sync with the engine.

/** @import { Engine, Workspace } from "./protocol.js" */

import { describeError } from "./dom.js";
import { decode, OpenFile } from "./file.js";
import { DRAFT_PREFIX } from "./stored.js";
import { Versions } from "./versions.js";

/** A pause in typing of this length saves the files. */
const AUTOSAVE_MS = 400;

export class LessonFiles {
  /** @type {OpenFile[]} */
  all = [];
  /** The engine's latest response. @type {Workspace | null} */
  workspace = null;
  /** The reason why the files could not be read. */
  error = "";
  #engine;
  #lesson;
  #onChange;
  #timer = 0;
  #isEdited = false;
  /** The files that had a conflict after the last read or save. @type {OpenFile[]} */
  #conflicting = [];
  /** Reads and saves take turns. Otherwise, a slow read would look like an outside change. */
  #queue = Promise.resolve();
  /** A refresh that is waiting for its turn. @type {Promise<void> | null} */
  #queuedRefresh = null;

  /** @param {Engine} engine @param {string} lesson @param {string} language
   * @param {() => void} onChange */
  constructor(engine, lesson, language, onChange) {
    this.language = language;
    this.versions = new Versions(engine.versions(lesson, language));
    this.#engine = engine;
    this.#lesson = lesson;
    this.#onChange = onChange;

    engine.watch(() => this.refresh());
    document.addEventListener("visibilitychange", () => this.save());
    addEventListener("pagehide", () => {
      for (const file of this.all) file.updateDraft();
      this.#write();
    });
    addEventListener("beforeunload", (event) => {
      if (this.isAtRisk) event.preventDefault();
    });
  }

  /** Whether there are changes that cannot be saved at the moment. */
  get isAtRisk() {
    if (this.#isEdited && this.#engine.storage?.problem()) return true;
    return this.all.some((file) => file.isDirty && (file.conflict || file.error || this.error));
  }

  /** @param {OpenFile} file @param {string} text */
  edit(file, text) {
    file.text = text;
    file.updateDraft();
    this.#isEdited = true;

    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.save(), AUTOSAVE_MS);
    this.#onChange();
  }

  save() {
    clearTimeout(this.#timer);
    this.#timer = 0;
    return this.#enqueue(() => this.#write());
  }

  /** Takes over outside changes, and retries saves that have failed. */
  refresh() {
    this.#queuedRefresh ??= this.#enqueue(async () => {
      this.#queuedRefresh = null;
      try {
        this.#merge(await this.#engine.open(this.#lesson, this.language));
        this.error = "";
        if (!this.#timer) await this.#write();
      } catch (error) {
        this.error = describeError(error);
      }
    });
    return this.#queuedRefresh;
  }

  /** Rejects unless the engine has the code that the editor shows. */
  async prepareToRun() {
    await this.save();
    await this.refresh();

    if (this.error) throw new Error(this.error);
    if (!this.workspace?.isStarted) throw new Error("Start the exercise first.");
    for (const file of this.all) {
      if (file.conflict) throw new Error(`Choose a version of ${file.name} first.`);
      if (file.error) throw new Error(file.error);
    }
  }

  /** @param {() => Promise<void>} task */
  #enqueue(task) {
    this.#queue = this.#queue
      .then(task)
      .then(() => this.#keepNewConflicts())
      .then(this.#onChange)
      .catch(reportError);
    return this.#queue;
  }

  /** Keeps both sides at once, since the learner may leave without choosing one. */
  #keepNewConflicts() {
    const known = this.#conflicting;
    this.#conflicting = this.all.filter((file) => file.conflict);

    for (const { name, text, conflict } of this.#conflicting.filter((it) => !known.includes(it))) {
      const sides = [{ name, text }];
      if (conflict?.current) sides.push({ name, text: decode(conflict.current) });
      // Nothing is replaced yet. The learner's choice tries again, and reports a failure.
      this.versions.keep("conflict", sides).catch(() => {});
    }
  }

  async #write() {
    const write = this.#engine.save.bind(this.#engine, this.#lesson, this.language);
    const changed = this.all.filter((file) => file.isDirty && !file.conflict);
    await Promise.all(changed.map((file) => file.save(write)));
  }

  /** @param {Workspace} workspace */
  #merge(workspace) {
    this.workspace = workspace;
    this.language = workspace.language ?? this.language;
    const place =
      workspace.directory ?? new URL(`${this.#lesson}/${this.language}`, import.meta.url).pathname;

    const listed = (workspace.isStarted ? workspace.files : []).map((source) => {
      const known = this.all.find((file) => file.name === source.name);
      const file = known ?? new OpenFile(source, `${DRAFT_PREFIX}${place}/${source.name}`);
      file.problem = source.problem;
      if (!source.problem) file.receive(source.text);
      return file;
    });

    // A deleted file stays open for as long as it has unsaved text.
    const deleted = this.all.filter((file) => file.isDirty && !listed.includes(file));
    for (const file of deleted) file.receive(null);
    this.all = [...listed, ...deleted];
  }
}
