// Stars, and the file format that `course/learn/src/progress.rs` defines for them.

/** @typedef {{ stars: number, full: number }} Stars */
/** @typedef {Record<string, Stars>} Progress */

export const PROGRESS_FILE = "squall-progress.txt";
const FILE_HEADER = "# Stars awarded by `squall learn check`. You can delete or merge this file.";
const PARTIAL_WORD = "partial";
const STARS_MAX = 3;
/** The name of a lesson or session, including those that the site cannot run. */
const LESSON_NAME = /^s?\d{1,2}-[a-z0-9-]{1,60}$/;

/** Raises a lesson's stars to `result`, and returns whether they changed.
 * @param {Progress} progress @param {string} lesson @param {Stars} result */
export function mergeStars(progress, lesson, result) {
  const best = progress[lesson] ?? { stars: 0, full: 0 };
  const stars = Math.max(best.stars, Math.min(result.stars, STARS_MAX));
  const full = Math.max(best.full, Math.min(result.full, stars));

  const isBetter = stars > best.stars || full > best.full;
  if (isBetter) progress[lesson] = { stars, full };
  return isBetter;
}

/** @param {string} text */
export function parseProgress(text) {
  /** @type {Progress} */
  const progress = {};
  for (const line of text.toLowerCase().split("\n")) {
    const [lesson, count, word] = line.trim().split(/\s+/);
    if (!LESSON_NAME.test(lesson) || !/^\d+$/.test(count)) continue;

    const stars = Number(count);
    mergeStars(progress, lesson, { stars, full: word === PARTIAL_WORD ? 0 : stars });
  }
  return progress;
}

/** @param {Progress} progress */
export function formatProgress(progress) {
  let text = `${FILE_HEADER}\n`;
  for (const [lesson, { stars, full }] of Object.entries(progress)) {
    if (full > 0) text += `${lesson} ${full}\n`;
    if (stars > full) text += `${lesson} ${stars} ${PARTIAL_WORD}\n`;
  }
  return text;
}
