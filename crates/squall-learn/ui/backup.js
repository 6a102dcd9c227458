// Download and Upload, for an engine that keeps the work in the browser.

/** @import { Engine } from "./protocol.js" */

import { askToConfirm, Banner, button, describeError, download, element, find } from "./dom.js";
import { languageMenu } from "./start.js";
import { DRAFT_PREFIX, findStoredKey } from "./stored.js";

const ARCHIVE_NAME = "squall-course.zip";
const DRAFT_NOTE = " It lacks any text that a lesson's editor does not show as saved.";
const EXPLANATION =
  "Your code and stars are stored only in this browser. Download them to keep a copy, to hand " +
  "them in, or to continue on another computer.";

/** @param {Engine} engine */
export function addBackupMenu(engine) {
  const { storage } = engine;
  if (!storage) return;

  const status = element("p", { role: "status" });
  const picker = element("input", { type: "file", accept: ".zip", hidden: "" });
  const menu = element("div", { id: "backup", popover: "" }, element("p", {}, EXPLANATION));

  /** @param {() => Promise<string>} action */
  async function report(action) {
    status.textContent = "";
    const text = await action().catch(describeError);
    menu.togglePopover(true);
    status.textContent = text;
  }

  const downloadWork = () =>
    report(async () => {
      download(ARCHIVE_NAME, await storage.download(languageMenu.value));
      const note = findStoredKey(DRAFT_PREFIX) ? DRAFT_NOTE : "";
      return `Your work is in ${ARCHIVE_NAME}.${note}`;
    });
  picker.addEventListener("change", async () => {
    const file = picker.files?.[0];
    if (!file) return;
    await report(() => storage.upload(file, (question) => askToConfirm(question, "Replace")));
    // Otherwise, choosing the same file again would not count as a change.
    picker.value = "";
  });

  const buttons = [button("Download", downloadWork), button("Upload", () => picker.click())];
  menu.append(element("div", { class: "buttons" }, ...buttons), picker, status);
  const opener = element("button", { class: "quiet", popovertarget: menu.id }, "Your work");
  find("header").append(opener, menu);

  // In either place, the notice stays in view however far the text is scrolled.
  const notice = new Banner("alert");
  (document.querySelector("#workspace") ?? find("main")).prepend(notice.root);
  const showProblem = () =>
    notice.show(storage.problem() ?? "", button("Download your work", downloadWork));
  engine.watch(showProblem);
  showProblem();
}
