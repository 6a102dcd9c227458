// The dialog that gives a learner a link to their failure. The site's `help.html` opens it.

/** @import { HelpRequest } from "./help-link.js" */
/** @import { StarEvent } from "./protocol.js" */

import { button, describeError, element, setText } from "./dom.js";
import { encodeHelpRequest } from "./help-link.js";

const TITLE = "Ask for help";
const EXPLANATION =
  "Send this link to a friend or a teacher, or paste it in a forum. Anyone who has it can read " +
  "the code that you checked, and debug the same failure. Nothing is uploaded.";

/** @param {Omit<HelpRequest, "failure">} checked @param {StarEvent} result */
export async function showHelpLink(checked, { star, verdict, rule, why, hash }) {
  const status = element("p", { role: "status" });
  const close = button("Close", () => dialog.close(), "quiet");
  const buttons = element("div", { class: "buttons" }, close);
  const dialog = element("dialog", { "aria-label": TITLE, class: "help-link" }, status, buttons);

  try {
    const failure = { star, verdict, rule, why, hash };
    const link = new URL("help.html", import.meta.url);
    link.hash = await encodeHelpRequest({ ...checked, failure });

    const field = element("input", { readonly: "", "aria-label": "Link", value: link.href });
    field.addEventListener("focus", () => field.select());
    dialog.prepend(element("p", {}, element("b", {}, `${TITLE}. `), EXPLANATION), field);
    buttons.append(button("Copy the link", () => copy(field, status), "primary"));
  } catch (error) {
    setText(status, describeError(error));
  }

  dialog.addEventListener("close", () => dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
}

/** @param {HTMLInputElement} field @param {HTMLElement} status */
async function copy(field, status) {
  try {
    await navigator.clipboard.writeText(field.value);
    setText(status, "Copied. Send it together with your question.");
  } catch {
    // Only pages on HTTPS or localhost have a clipboard.
    field.focus();
    setText(status, "The link is selected. Press Ctrl-C, or ⌘-C on a Mac, to copy it.");
  }
}
