// The exports of `codemirror.js`, which is built from `../editor`. If that was not possible, the
// module is empty. All texts have "\n" as their line ending.

import type { LineMark } from "./debugger.js";

export interface EditorOptions {
  parent: HTMLElement;
  /** The file's name, which determines the language. */
  name: string;
  text: string;
  /** One level of indentation. */
  indent: string;
  isReadOnly: boolean;
  /** The attributes of the element that gets the focus. */
  attributes: Record<string, string>;
  onChange(text: string): void;
}

export interface Editor {
  /** Replaces the text without calling `onChange`. */
  setText(text: string): void;
  /** Returns the cursor's offset in the text. */
  cursor(): number;
  /** Takes the focus, and optionally moves the cursor to an offset. */
  focus(position?: number): void;
  /** Replaces the marks of the debugging view. Lines count from 1, and must exist. */
  setMarks(marks: LineMark[]): void;
  /** Scrolls to a line, and moves the cursor there unless the editor has the focus. */
  reveal(line: number): void;
  /** Returns the line at a vertical position in the window. */
  lineAt(y: number): number;
  destroy(): void;
}

export function createEditor(options: EditorOptions): Editor;

/** Shows the changes from `original` to `text`. */
export function createDiff(options: {
  parent: HTMLElement;
  name: string;
  text: string;
  original: string;
}): {
  /** Scrolls to the first difference, and returns whether there is one. */
  revealFirstChange(): boolean;
  destroy(): void;
};
