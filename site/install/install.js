// The script of the installation page: it shows the commands for the visitor's system and work.

import { describeError, download, find } from "../../course/learn/ui/dom.js";
import { readStored } from "../../course/learn/ui/stored.js";
import { createArchive } from "../page/download.js";
import { Records } from "../page/records.js";
import { Starters } from "../page/starters.js";
import { Work } from "../page/work.js";
import { guessSystem, SITE_PLACEHOLDER, SYSTEMS, unpackCommands } from "./systems.js";

const COURSE_DIR = "squall-course";
/** `learn.js` stores the chosen learning path under this key. */
const PATH_KEY = "squall-path";

const records = new Records();
const work = new Work(records);
let system = guessSystem(navigator.userAgent);
/** The name of the latest download, without `.zip`. @type {string | undefined} */
let archiveName;

/** Returns nothing for zero. @param {number} count @param {string} noun */
function formatCount(count, noun) {
  return count === 0 ? "" : `${count} ${noun}${count === 1 ? "" : "s"}`;
}

function showSystem() {
  for (const section of document.querySelectorAll("[data-system]")) {
    section.toggleAttribute("hidden", section.getAttribute("data-system") !== system.id);
  }
  Object.assign(find(`#systems [value="${system.id}"]`), { checked: true });
  showWork();
}

function showWork() {
  const programCount = work.programs().length;
  const starCount = Object.values(work.progress()).reduce((sum, { stars }) => sum + stars, 0);
  const parts = [formatCount(programCount, "program"), formatCount(starCount, "star")];
  const contents = parts.filter(Boolean).join(" and ");
  const hasWork = contents !== "";
  find("#work-summary").textContent = hasWork
    ? `Your work in this browser is ${contents}. Download it, and unpack it on your computer.`
    : "This browser has no work of yours yet, so create an empty directory for the course:";
  find("#download-work").toggleAttribute("hidden", !hasWork);

  // The commands for the work need the name of its archive.
  let commands = [`mkdir -p ~/${COURSE_DIR}`, `cd ~/${COURSE_DIR}`];
  if (hasWork) commands = archiveName ? unpackCommands(system, archiveName) : [];
  find("#unpack code").textContent = commands.join("\n");
  find("#unpack").hidden = commands.length === 0;
}

/** The name has the time. Given a name that exists, a browser would choose another one, and the
 * commands would unpack an older copy. */
function createArchiveName() {
  const now = new Date();
  const local = new Date(now.getTime() - now.getTimezoneOffset() * 60_000);
  const [date, time] = local.toISOString().replace(/[-:]/g, "").split(/[T.]/);
  return `${COURSE_DIR}-${date}-${time}`;
}

async function downloadWork() {
  const status = find("#work-status");
  const name = createArchiveName();
  const language = Reflect.get(find("header select"), "value");
  try {
    const starters = new Starters(import.meta.url);
    const archive = await createArchive(work, starters, records.unreadable(), language, name);
    download(`${name}.zip`, archive);

    archiveName = name;
    status.textContent = `Once ${name}.zip is in your Downloads folder, run:`;
  } catch (error) {
    status.textContent = `Your work could not be downloaded. (${describeError(error)})`;
  }
  showWork();
}

/** Continues on the visitor's path, with the lesson that was opened last. The names come from the
 * browser's storage, so only those that the page lists become part of a command. */
function showContinuation() {
  const { lastOpened } = document.body.dataset;
  const templates = [...document.querySelectorAll("template")];
  const lists = [document, ...templates.map(({ content }) => content)];
  const entries = lists.flatMap((list) => [...list.querySelectorAll(".entry[data-name]")]);
  const isListed = entries.some((entry) => entry.getAttribute("data-name") === lastOpened);

  const paths = templates.map(({ dataset }) => dataset.path);
  const path = paths.find((name) => name === readStored(PATH_KEY));
  find("#continue pre code").textContent = [
    path ? `squall learn --path ${path}` : "squall learn",
    isListed ? `squall learn ${lastOpened} --web` : "squall learn --web",
  ].join("\n");
}

// The commands have the address in single quotes.
const siteUrl = new URL(".", location.href).href.replaceAll("'", "%27");
for (const code of document.querySelectorAll("[data-system] pre code")) {
  code.textContent = code.textContent?.replace(SITE_PLACEHOLDER, () => siteUrl) ?? "";
}

// Chromium needs a moment to report the processor, and may refuse.
const hints = Reflect.get(navigator, "userAgentData")?.getHighEntropyValues(["architecture"]);
system = guessSystem(navigator.userAgent, (await hints?.catch(() => null))?.architecture);

find("#systems").addEventListener("change", ({ target }) => {
  system = SYSTEMS.find(({ id }) => id === Reflect.get(target ?? {}, "value")) ?? system;
  showSystem();
});
find("#download-work").addEventListener("click", downloadWork);
records.watch(showWork);
showSystem();
showContinuation();
for (const selector of ["#systems", "#work", "#continue"]) find(selector).hidden = false;
