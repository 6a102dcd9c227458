// Shows one file or a comparison. Each file has its own editor, and so its own undo history.

/** @import { Editor } from "./codemirror.js" */
/** @import { OpenFile } from "./file.js" */

import { button, element } from "./dom.js";
import { renderText } from "./output.js";
import { createTextArea, offsetOfLine } from "./textarea.js";

const KEYS_HELP = "Esc, then Tab leaves the editor";

export class Editors {
  #help = element("p", { id: "editor-keys" }, KEYS_HELP);
  root = element("div", { class: "editors" }, this.#help);
  /** Called when the shown editor or its text may have changed. @type {(() => void) | null} */
  onUpdate = null;
  /** @type {Map<OpenFile, { parent: HTMLElement, editor: Editor }>} */
  #open = new Map();
  /** @type {Partial<typeof import("./codemirror.js")>} */
  #codeMirror = {};
  /** @type {{ root: HTMLElement, diffs: { destroy(): void }[] } | null} */
  #comparison = null;
  #onEdit;

  /** @param {(file: OpenFile, text: string) => void} onEdit */
  constructor(onEdit) {
    this.#onEdit = onEdit;
    // The server may have to install CodeMirror first. Text areas serve until it arrives.
    import("./codemirror.js").then(
      (module) => this.#upgrade(module),
      (error) => console.warn("CodeMirror is not available:", error),
    );
  }

  /** @param {OpenFile[]} files @param {OpenFile | undefined} shown */
  show(files, shown) {
    if (shown && !this.#open.has(shown)) {
      this.#create(shown, this.root.appendChild(element("div", { class: "editor" })));
    }

    for (const [file, { parent, editor }] of this.#open) {
      if (files.includes(file)) {
        parent.hidden = file !== shown || Boolean(file.problem && !file.isDirty);
        editor.setText(file.text);
      } else {
        editor.destroy();
        parent.remove();
        this.#open.delete(file);
      }
    }
    this.onUpdate?.();
  }

  /** The files that have an editor. */
  get all() {
    return [...this.#open].map(([file, { parent, editor }]) => ({ file, parent, editor }));
  }

  /** @param {OpenFile} file @param {number} [line] counts from 1 */
  focus(file, line) {
    this.closeComparison();
    this.#open.get(file)?.editor.focus(line ? offsetOfLine(file.text, line) : undefined);
  }

  /** Covers the editor with other versions of the learner's files.
   * @param {string} title @param {{ name: string, text: string, original: string }[]} versions
   * @param {() => void} onClose @param {HTMLElement} [action] */
  compare(title, versions, onClose, action) {
    this.closeComparison();
    const { createDiff } = this.#codeMirror;
    const legend = createDiff
      ? [element("del", {}, "− only yours"), element("ins", {}, "+ only here")]
      : [];
    const close = button("Back to your code", onClose);
    const buttons = element("div", { class: "buttons" }, close, action);
    const bar = element("div", { class: "bar" }, element("h2", {}, title), ...legend, buttons);
    const parent = element("div", { class: "versions" });
    const root = this.root.appendChild(element("div", { class: "comparison" }, bar, parent));

    const diffs = [];
    for (const version of versions) {
      if (versions.length > 1) parent.append(element("h3", {}, version.name));
      if (createDiff) diffs.push(createDiff({ parent, ...version }));
      else parent.append(renderText(version.name, version.text));
    }
    this.#comparison = { root, diffs };
    close.focus();
    for (const diff of diffs) {
      if (diff.revealFirstChange()) break;
    }
  }

  closeComparison() {
    for (const diff of this.#comparison?.diffs ?? []) diff.destroy();
    this.#comparison?.root.remove();
    this.#comparison = null;
  }

  /** @param {OpenFile} file @param {HTMLElement} parent */
  #create(file, parent) {
    const create = this.#codeMirror.createEditor ?? createTextArea;
    const editor = create({
      parent,
      name: file.name,
      text: file.text,
      indent: detectIndent(file),
      isReadOnly: file.isLibrary,
      attributes: { "aria-label": file.name, "aria-describedby": this.#help.id },
      onChange: (text) => this.#onEdit(file, text),
    });
    this.#open.set(file, { parent, editor });
    this.#revealFirstTodo(file, parent, editor);
    return editor;
  }

  /** Waits until the editor is on the screen, since a hidden one cannot scroll.
   * @param {OpenFile} file @param {HTMLElement} parent @param {Editor} editor */
  #revealFirstTodo(file, parent, editor) {
    const initialCursor = editor.cursor();
    const observer = new IntersectionObserver((entries) => {
      if (!entries.some((entry) => entry.isIntersecting)) return;
      observer.disconnect();

      // The learner or the debugger may have chosen a line in the meantime.
      const isCurrent = this.#open.get(file)?.editor === editor;
      const line = firstTodoLine(file);
      if (!line || !isCurrent || editor.cursor() !== initialCursor) return;

      if (parent.contains(document.activeElement)) this.focus(file, line);
      else editor.reveal(line);
    });
    observer.observe(parent);
  }

  /** @param {Partial<typeof import("./codemirror.js")>} codeMirror */
  #upgrade(codeMirror) {
    if (!codeMirror.createEditor) return;
    this.#codeMirror = codeMirror;

    for (const [file, { parent, editor }] of this.#open) {
      const hasFocus = parent.contains(document.activeElement);
      const cursor = editor.cursor();
      editor.destroy();
      const replacement = this.#create(file, parent);
      if (hasFocus) replacement.focus(cursor);
    }
    this.onUpdate?.();
  }
}

/** Returns the line of the first `TODO` comment, from 1, or else 0. @param {OpenFile} file */
export function firstTodoLine({ text }) {
  const marker = /(#|\/\/|\*|""") ?TODO\b/; // `TODO` at the start of a comment
  return text.split("\n").findIndex((line) => marker.test(line)) + 1;
}

/** Returns the indentation of the first top-level block. @param {OpenFile} file */
function detectIndent({ text }) {
  return /^(?:def .*:|\w.*\{)\n(\t| +)\S/m.exec(text)?.[1] ?? "    ";
}
