// Adds the work in an archive to the work in the browser.

import { discoverWork } from "./discovery.js";
import { formatCount, formatPrograms } from "./summary.js";

/** @import { Program } from "./discovery.js" */
/** @import { Starters } from "./starters.js" */
/** @import { Work } from "./work.js" */

/**
 * Returns a summary. Everything that can fail precedes the first write.
 * @param {File} file @param {Work} work @param {Starters} starters
 * @param {(question: string) => Promise<boolean>} confirm
 */
export async function restoreArchive(file, work, starters, confirm) {
  const { programs, progress, omissions } = await discoverWork(file, starters);
  const kept = await resolveConflicts(programs, work, confirm);

  const restored = programs.filter((it) => !kept.includes(it) && changes(it, work).length > 0);
  for (const { lesson, language, files } of restored) {
    for (const [name, text] of files) work.writeFile(lesson, language, name, text);
  }

  let improvedCount = 0;
  for (const [lesson, result] of Object.entries(progress)) {
    if (work.addStars(lesson, result)) improvedCount++;
  }

  const added = [];
  if (restored.length > 0) added.push(formatCount(restored.length, "program"));
  if (improvedCount > 0) added.push(`the stars of ${formatCount(improvedCount, "lesson")}`);

  const sentences = [];
  if (added.length > 0) sentences.push(`Restored ${added.join(" and ")}.`);
  if (kept.length > 0) sentences.push(`Kept this browser's code for ${formatPrograms(kept)}.`);
  if (sentences.length === 0) sentences.push("The archive has no new code or stars.");
  return [...sentences, ...omissions.describe()].join(" ");
}

/**
 * Returns the programs that must not be restored.
 * @param {Program[]} programs @param {Work} work
 * @param {(question: string) => Promise<boolean>} confirm
 */
async function resolveConflicts(programs, work, confirm) {
  const conflicts = programs.filter((it) => changes(it, work).some((old) => old !== undefined));
  if (conflicts.length === 0) return [];

  const snapshot = (/** @type {Program} */ program) => JSON.stringify(changes(program, work));
  const before = programs.map(snapshot);
  const mayReplace = await confirm(
    `This browser has different code for ${formatPrograms(conflicts)}. ` +
      "Replace it with the code in the archive?",
  );

  // The answer does not cover code that another tab saved while the question was open.
  return programs.filter(
    (it, index) => snapshot(it) !== before[index] || (!mayReplace && conflicts.includes(it)),
  );
}

/** Returns the learner's text, or `undefined`, for each file that restoring would change.
 * @param {Program} program @param {Work} work */
function changes({ lesson, language, files }, work) {
  const own = work.ownFiles(lesson, language);
  const changed = [...files].filter(([name, text]) => own.get(name)?.text !== text);
  return changed.map(([name]) => own.get(name)?.text);
}
