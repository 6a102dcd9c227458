// The entry point of every page that has an engine. It loads only the parts that the page needs.

/** @import { Engine } from "./protocol.js" */

import { addBackupMenu } from "./backup.js";
import { describeError, element, find } from "./dom.js";
import { Progress } from "./progress.js";

/** @returns {Promise<Engine>} */
async function loadEngine() {
  const engineModule = document.body.dataset.engine === "site" ? "./site.js" : "./local.js";
  const { createEngine } = await import(engineModule);
  return createEngine();
}

async function start() {
  // `figures.js` comes earlier in the page, so it is already listening.
  const loading = loadEngine();
  dispatchEvent(new CustomEvent("squall-engine", { detail: loading }));

  const { dataset } = document.body;
  const [engine, lessonModule] = await Promise.all([
    loading,
    dataset.lesson ? import("./lesson.js") : null,
  ]);

  const progress = new Progress(engine);
  lessonModule?.buildLesson(JSON.parse(dataset.lesson ?? ""), engine, progress);
  addBackupMenu(engine);
  await progress.refresh();
}

start().catch((error) => {
  const text = `This page cannot run code. Try reloading it. (${describeError(error)})`;
  find("main").prepend(element("p", { class: "notice", role: "alert" }, text));
  reportError(error);
});
