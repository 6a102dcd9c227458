// The editor for a page without CodeMirror: a text area with line numbers and indentation.

import { element, fill, setText } from "./dom.js";

/** @type {typeof import("./codemirror.js").createEditor} */
export function createTextArea({ parent, text, indent, isReadOnly, attributes, onChange }) {
  const plain = { wrap: "off", spellcheck: "false", autocapitalize: "off", autocorrect: "off" };
  const area = element("textarea", { ...plain, ...attributes }, text);
  const numbers = element("div", { class: "line-numbers", "aria-hidden": "true" });
  const overlay = element("div", { class: "line-marks" });
  const root = element("div", { class: "basic-editor" }, numbers, area, overlay);
  const lineHeight = () => Number.parseFloat(getComputedStyle(area).lineHeight);
  area.readOnly = isReadOnly;
  parent.append(root);

  function showNumbers() {
    const lines = area.value.split("\n");
    setText(numbers, lines.map((_, index) => index + 1).join("\n"));
  }

  showNumbers();
  area.addEventListener("scroll", () => {
    numbers.scrollTo(0, area.scrollTop);
    overlay.style.translate = `0 ${-area.scrollTop}px`;
  });
  area.addEventListener("input", () => {
    showNumbers();
    onChange(area.value);
  });
  if (!isReadOnly) handleIndentation(area, indent);

  return {
    setText(text) {
      if (text === area.value) return;
      const { selectionStart, selectionEnd } = area;
      area.value = text;
      area.setSelectionRange(selectionStart, selectionEnd);
      showNumbers();
    },
    cursor: () => area.selectionEnd,
    focus(position = area.selectionEnd) {
      area.setSelectionRange(position, position);
      area.focus();
      const line = area.value.slice(0, position).split("\n").length;
      area.scrollTop = line * lineHeight() - area.clientHeight / 2;
    },
    setMarks(marks) {
      const lines = area.value.split("\n");
      fill(overlay, ...marks.map((mark) => renderMark(mark, lines[mark.line - 1])));
    },
    reveal(line) {
      const position = offsetOfLine(area.value, line);
      if (document.activeElement !== area) area.setSelectionRange(position, position);
      area.scrollTop = line * lineHeight() - area.clientHeight / 2;
    },
    lineAt: (y) => Math.ceil((y - overlay.getBoundingClientRect().top) / lineHeight()),
    destroy: () => root.remove(),
  };
}

/** Returns the offset at which a line's code begins. @param {string} text @param {number} line */
export function offsetOfLine(text, line) {
  const lines = text.split("\n").slice(0, line);
  return lines.join("\n").length - lines[lines.length - 1].trimStart().length;
}

/** An invisible copy of the line's text keeps the note from covering the code.
 * @param {import("./debugger.js").LineMark} mark @param {string} text */
function renderMark({ line, className, note }, text) {
  const row = element("div", { class: className }, element("span", {}, text), note);
  row.style.setProperty("--row", String(line - 1));
  return row;
}

/** @param {HTMLTextAreaElement} area @param {string} indent */
function handleIndentation(area, indent) {
  let isAfterEscape = false;
  area.addEventListener("keydown", (event) => {
    const { key, ctrlKey, metaKey, altKey, isComposing } = event;
    if (key === "Shift" || ctrlKey || metaKey || altKey || isComposing) return;

    if (key === "Tab" && !isAfterEscape) {
      event.preventDefault();
      shiftLines(area, indent, event.shiftKey);
    } else if (key === "Enter") {
      event.preventDefault();
      const line = area.value.slice(lineStart(area), area.selectionStart);
      const opensBlock = /[:{[(]\s*$/.test(line);
      insert(area, `\n${line.replace(/\S.*/, "")}${opensBlock ? indent : ""}`);
    }
    isAfterEscape = key === "Escape";
  });
}

/** Indents or outdents the selected lines.
 * @param {HTMLTextAreaElement} area @param {string} indent @param {boolean} isOutdent */
function shiftLines(area, indent, isOutdent) {
  const { value, selectionStart, selectionEnd } = area;
  const isRange = selectionStart < selectionEnd;
  const start = lineStart(area);
  // A selection that ends at the start of a line does not include that line.
  const end = `${value}\n`.indexOf("\n", isRange ? selectionEnd - 1 : selectionEnd);

  const lines = value.slice(start, end);
  const level = new RegExp(`^(\t| {1,${indent.length}})`, "gm");
  const shifted = isOutdent ? lines.replace(level, "") : lines.replace(/^/gm, indent);
  if (shifted === lines) return;

  area.setSelectionRange(start, end);
  insert(area, shifted);
  const cursor = Math.max(start, selectionEnd + shifted.length - lines.length);
  area.setSelectionRange(isRange ? start : cursor, cursor);
}

/** @param {HTMLTextAreaElement} area */
function lineStart(area) {
  return area.value.slice(0, area.selectionStart).lastIndexOf("\n") + 1;
}

/** Replaces the selection. @param {HTMLTextAreaElement} area @param {string} text */
function insert(area, text) {
  // Only this deprecated command keeps the undo history.
  if (document.execCommand(text ? "insertText" : "delete", false, text)) return;
  area.setRangeText(text, area.selectionStart, area.selectionEnd, "end");
  area.dispatchEvent(new Event("input"));
}
