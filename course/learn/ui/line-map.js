// Finds the lines of a recorded file in its edited text. It compares the texts instead of tracking
// keystrokes, since the edits may come from another editor.

/** @typedef {{ line: number, isEdited: boolean }} MappedLine `line` counts from 1. */

/** If more lines in a row have changed, the rest of the file counts as one change. */
const CHANGED_LINES_MAX = 400;

/** Returns the current place of each recorded line, or `null` for a deleted one.
 * @param {string} recorded @param {string} current @returns {(MappedLine | null)[]} */
export function mapLines(recorded, current) {
  const before = recorded.split("\n").map((line) => line.trim());
  const after = current.split("\n").map((line) => line.trim());

  /** @type {(MappedLine | null)[]} */
  const mapped = [];
  let next = 0;
  while (mapped.length < before.length) {
    if (before[mapped.length] === after[next]) {
      next += 1;
      mapped.push({ line: next, isEdited: false });
      continue;
    }

    const { removed, added } = measureChange(before.slice(mapped.length), after.slice(next));
    const oldLines = before.slice(mapped.length, mapped.length + removed);
    for (const index of pairLines(oldLines, after.slice(next, next + added))) {
      mapped.push(index === null ? null : { line: next + index + 1, isEdited: true });
    }
    next += added;
  }
  return mapped;
}

/** Returns the smallest change at the start after which the lines agree again.
 * @param {string[]} before @param {string[]} after */
function measureChange(before, after) {
  for (let size = 1; size <= CHANGED_LINES_MAX; size++) {
    for (let removed = 0; removed <= size; removed++) {
      const added = size - removed;
      // Blank lines and lone brackets agree by chance.
      const line = before[removed] ?? "";
      if (line === after[added] && /\w/.test(line)) return { removed, added };
    }
  }
  return { removed: before.length, added: after.length };
}

/** Returns the index of each old line's replacement. If lines were also inserted, that is the
 * candidate with the most words in common. @param {string[]} oldLines @param {string[]} newLines */
function pairLines(oldLines, newLines) {
  let next = 0;
  return oldLines.map((line, index) => {
    if (next === newLines.length) return null;

    const spare = Math.max(0, newLines.length - next - (oldLines.length - index));
    const candidates = newLines.slice(next, next + Math.min(spare, CHANGED_LINES_MAX) + 1);
    const words = line.match(/\w+/g) ?? [];
    const scores = candidates.map((it) => words.filter((word) => it.includes(word)).length);

    next += scores.indexOf(Math.max(...scores)) + 1;
    return next - 1;
  });
}
