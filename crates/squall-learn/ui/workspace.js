// The entry point of every page that has an engine. It loads only the parts that the page needs.

/** @import { Engine } from "./protocol.js" */

import { addBackupMenu } from "./backup.js";
import { describeError, element, find } from "./dom.js";
import { Progress } from "./progress.js";

async function start() {
  const { dataset } = document.body;
  const engineModule = dataset.engine === "site" ? "./site.js" : "./local.js";
  const [{ createEngine }, lessonModule] = await Promise.all([
    import(engineModule),
    dataset.lesson ? import("./lesson.js") : null,
  ]);

  /** @type {Engine} */
  const engine = await createEngine();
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
