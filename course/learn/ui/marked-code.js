// Lends the learner's editor to the debugging view. The view refers to the lines as they ran, so
// this translates between those and the edited ones.

/** @import { CodePanel } from "./code.js" */
/** @import { Editor } from "./codemirror.js" */
/** @import { CodeView, Mark, OnPick, Overview, Place } from "./debugger.js" */
/** @import { OpenFile } from "./file.js" */

import { element } from "./dom.js";
import { mapLines } from "./line-map.js";
import { findFile } from "./output.js";

/** @implements {CodeView} */
export class MarkedCode {
  root = element("div", { class: "code-view" });
  /** @type {Mark[]} */
  #marks = [];
  /** The text for which each editor has the current marks. @type {Map<Editor, string>} */
  #markedTexts = new Map();
  #code;
  #sources;
  #onPick;

  /** @param {CodePanel} code @param {Overview["files"]} sources @param {OnPick} onPick */
  constructor(code, sources, onPick) {
    this.#code = code;
    this.#sources = sources;
    this.#onPick = onPick;

    this.root.addEventListener("click", (event) => this.#pick(event));
    // The listener must precede the editor's own.
    this.root.addEventListener("keydown", (event) => this.#handleKey(event), { capture: true });
  }

  borrowEditor() {
    this.root.append(this.#code.root);
    this.#code.editors.onUpdate = () => this.#update();
    this.mark(this.#marks);
  }

  returnEditor() {
    const { editors, root } = this.#code;
    editors.onUpdate = null;
    document.getElementById("workspace")?.prepend(root);

    for (const { file, editor } of editors.all) {
      editor.setMarks([]);
      // Moving an element resets its scroll position.
      editor.reveal(cursorLine(file, editor));
    }
  }

  /** @param {Mark[]} marks */
  mark(marks) {
    this.#marks = marks;
    this.#markedTexts.clear();
    if (this.root.firstChild) this.#update();
  }

  /** @param {Place} place */
  reveal(place) {
    const file = findFile(this.#code, place.file);
    if (!file || !this.root.firstChild) return;

    this.#code.select(file.name);
    const nearest = this.#compare(file).lines.slice(0, place.line).findLast(Boolean);
    this.#code.editors.all.find((it) => it.file === file)?.editor.reveal(nearest?.line ?? 1);
  }

  #update() {
    for (const { file, editor } of this.#code.editors.all) {
      if (this.#markedTexts.get(editor) === file.text) continue;
      this.#markedTexts.set(editor, file.text);

      const { path, lines } = this.#compare(file);
      const marks = this.#marks.flatMap((mark) => {
        const now = mark.file === path && lines[mark.line - 1];
        if (!now) return [];
        // The recorded values do not describe the new code.
        return { ...mark, line: now.line, note: now.isEdited ? null : mark.note };
      });
      editor.setMarks(marks);
    }
  }

  /** @param {OpenFile} file */
  #compare(file) {
    const source = this.#sources.find(({ path }) => findFile(this.#code, path) === file);
    return { path: source?.path, lines: source ? mapLines(source.text, file.text) : [] };
  }

  /** @param {KeyboardEvent} event */
  #handleKey(event) {
    if (event.key !== "Enter" || !event.altKey) return;
    event.preventDefault();
    this.#pick(event);
  }

  /** @param {MouseEvent | KeyboardEvent} event */
  #pick(event) {
    const targets = event.composedPath();
    const open = this.#code.editors.all.find(({ parent }) => targets.includes(parent));
    const isControl = event.target instanceof Element && event.target.closest("button, input");
    if (!open || isControl) return;

    const { file, editor } = open;
    const isClick = event instanceof MouseEvent;
    const picked = isClick ? editor.lineAt(event.clientY) : cursorLine(file, editor);
    const { path, lines } = this.#compare(file);
    const index = lines.findIndex((it) => it?.line === picked);
    if (path && index >= 0) this.#onPick({ file: path, line: index + 1 }, !isClick);
  }
}

/** @param {OpenFile} file @param {Editor} editor */
function cursorLine(file, editor) {
  return file.text.slice(0, editor.cursor()).split("\n").length;
}
