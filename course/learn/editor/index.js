// CodeMirror behind the interface of `../ui/codemirror.d.ts`. Its colors are in `../ui/editor.css`.

import { closeBrackets, closeBracketsKeymap } from "@codemirror/autocomplete";
import {
  defaultKeymap,
  history,
  historyKeymap,
  indentWithTab,
  isolateHistory,
} from "@codemirror/commands";
import { go } from "@codemirror/lang-go";
import { javascript } from "@codemirror/lang-javascript";
import { python } from "@codemirror/lang-python";
import { rust } from "@codemirror/lang-rust";
import {
  bracketMatching,
  indentOnInput,
  indentUnit,
  syntaxHighlighting,
} from "@codemirror/language";
import { diff, getChunks, unifiedMergeView } from "@codemirror/merge";
import { searchKeymap } from "@codemirror/search";
import { EditorState, StateEffect, StateField, Transaction } from "@codemirror/state";
import {
  Decoration,
  EditorView,
  highlightActiveLine,
  highlightActiveLineGutter,
  highlightSpecialChars,
  keymap,
  lineNumbers,
  WidgetType,
} from "@codemirror/view";
import { tagHighlighter, tags } from "@lezer/highlight";

/** How long Tab moves the focus after Escape, unless another key comes first. */
const ESCAPE_MS = 60_000;
/** Beyond these limits, a comparison becomes coarser instead of blocking the page. */
const DIFF_LIMITS = { scanLimit: 5_000, timeout: 200 };
/** The space for unchanged lines above a comparison's first difference. */
const DIFF_CONTEXT_PX = 64;

const LANGUAGES = [
  { pattern: /\.py$/, load: python },
  { pattern: /\.m?ts$/, load: () => javascript({ typescript: true }) },
  { pattern: /\.[cm]?js$/, load: javascript },
  { pattern: /\.go$/, load: go },
  { pattern: /\.rs$/, load: rust },
];

/** The classes that also color the code in a lesson's text. */
const HIGHLIGHTER = tagHighlighter([
  { tag: [tags.keyword, tags.bool], class: "token-keyword" },
  { tag: [tags.string, tags.regexp], class: "token-string" },
  { tag: tags.number, class: "token-digit" },
  { tag: tags.comment, class: "token-comment" },
  { tag: [tags.typeName, tags.className], class: "token-type" },
  {
    tag: [tags.function(tags.variableName), tags.function(tags.propertyName), tags.macroName],
    class: "token-function",
  },
]);

/** @type {import("@codemirror/state").StateEffectType<import("@codemirror/view").DecorationSet>} */
const SET_MARKS = StateEffect.define();
const MARKS = StateField.define({
  create: () => Decoration.none,
  update: (marks, { effects, changes }) =>
    effects.find((effect) => effect.is(SET_MARKS))?.value ?? marks.map(changes),
  provide: (field) => EditorView.decorations.from(field),
});

/** Shows an element at the end of a line. */
class NoteWidget extends WidgetType {
  /** @param {HTMLElement} note */
  constructor(note) {
    super();
    this.note = note;
  }

  /** @param {NoteWidget} other */
  eq(other) {
    return other.note === this.note;
  }

  toDOM() {
    return this.note;
  }
}

/** @type {typeof import("../ui/codemirror.js").createEditor} */
export function createEditor({ parent, name, text, indent, isReadOnly, attributes, onChange }) {
  const view = new EditorView({
    parent,
    doc: text,
    extensions: [
      displayExtensions(name, attributes),
      editingExtensions(indent),
      MARKS,
      EditorState.readOnly.of(isReadOnly),
      EditorView.lineWrapping,
      EditorView.updateListener.of(({ transactions, state }) => {
        const isEdit = transactions.some(
          (it) => it.docChanged && !it.annotation(Transaction.remote),
        );
        if (isEdit) onChange(state.doc.toString());
      }),
    ],
  });

  return {
    setText: (text) => replaceText(view, text),
    cursor: () => view.state.selection.main.head,
    focus(position = view.state.selection.main.head) {
      const effects = EditorView.scrollIntoView(position, { y: "center" });
      view.dispatch({ selection: { anchor: position }, effects });
      view.focus();
    },
    setMarks: (marks) => setMarks(view, marks),
    reveal: (line) => reveal(view, line),
    lineAt: (y) => view.state.doc.lineAt(view.lineBlockAtHeight(y - view.documentTop).from).number,
    destroy: () => view.destroy(),
  };
}

/** @type {typeof import("../ui/codemirror.js").createDiff} */
export function createDiff({ parent, name, text, original }) {
  const view = new EditorView({
    parent,
    doc: text,
    extensions: [
      displayExtensions(name, { "aria-label": `Differences in ${name}` }),
      EditorState.readOnly.of(true),
      EditorView.lineWrapping,
      unifiedMergeView({
        original,
        mergeControls: false,
        highlightChanges: false,
        diffConfig: DIFF_LIMITS,
      }),
    ],
  });

  return {
    revealFirstChange() {
      const first = getChunks(view.state)?.chunks[0];
      if (!first) return false;

      // Removed lines are drawn above the first changed one, so the preceding line is the anchor.
      const position = Math.min(Math.max(0, first.fromB - 1), view.state.doc.length);
      const options = /** @type {const} */ ({ y: "start", yMargin: DIFF_CONTEXT_PX });
      view.dispatch({ effects: EditorView.scrollIntoView(position, options) });
      return true;
    },
    destroy: () => view.destroy(),
  };
}

/** @param {string} name @param {Record<string, string>} attributes */
function displayExtensions(name, attributes) {
  return [
    lineNumbers(),
    highlightSpecialChars(),
    syntaxHighlighting(HIGHLIGHTER),
    LANGUAGES.find(({ pattern }) => pattern.test(name))?.load() ?? [],
    EditorView.contentAttributes.of({ tabindex: "0", ...attributes }),
  ];
}

/** @param {string} indent */
function editingExtensions(indent) {
  return [
    history(),
    indentUnit.of(indent),
    indentOnInput(),
    bracketMatching(),
    closeBrackets(),
    highlightActiveLine(),
    highlightActiveLineGutter(),
    keymap.of([
      ...closeBracketsKeymap,
      ...defaultKeymap,
      ...searchKeymap,
      ...historyKeymap,
      indentWithTab,
    ]),
    // By default, Escape releases Tab only briefly, and not if it also clears a selection.
    EditorView.domEventObservers({
      keydown(event, view) {
        if (event.key === "Escape") view.setTabFocusMode(ESCAPE_MS);
      },
    }),
  ];
}

/** @param {EditorView} view @param {import("../ui/debugger.js").LineMark[]} marks */
function setMarks(view, marks) {
  const ranges = [];
  for (const { line, className, note } of marks) {
    const { from, to } = view.state.doc.line(line);
    ranges.push(Decoration.line({ class: className }).range(from));
    if (note) ranges.push(Decoration.widget({ widget: new NoteWidget(note), side: 1 }).range(to));
  }
  view.dispatch({ effects: SET_MARKS.of(Decoration.set(ranges, true)) });
}

/** @param {EditorView} view @param {number} line */
function reveal(view, line) {
  const { to, text } = view.state.doc.line(line);
  const anchor = to - text.trimStart().length;
  const effects = EditorView.scrollIntoView(anchor, { yMargin: view.scrollDOM.clientHeight / 3 });
  view.dispatch({ effects, selection: view.hasFocus ? undefined : { anchor } });
}

/** Changes only what differs, so that the cursor and the scroll position stay.
 * @param {EditorView} view @param {string} text */
function replaceText(view, text) {
  const current = view.state.doc.toString();
  if (current === text) return;

  const changes = diff(current, text, DIFF_LIMITS).map(({ fromA, toA, fromB, toB }) => ({
    from: fromA,
    to: toA,
    insert: text.slice(fromB, toB),
  }));
  view.dispatch({ changes, annotations: [Transaction.remote.of(true), isolateHistory.of("full")] });
}
