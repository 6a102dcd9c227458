// Reveals numbered hints one at a time, since each gives away more than the previous one.

import { element } from "./dom.js";

export function addHintForms() {
  for (const first of document.querySelectorAll("main > details")) {
    const hints = [];
    /** @type {Element | null} */
    let next = first;
    while (
      next instanceof HTMLDetailsElement &&
      titleOf(next).startsWith(`${hints.length + 1}. `)
    ) {
      hints.push(next);
      next = next.nextElementSibling;
    }
    if (hints.length > 1) addForm(hints);
  }
}

/** @param {HTMLDetailsElement} hint */
function titleOf(hint) {
  return hint.querySelector("summary")?.textContent ?? "";
}

/** @param {HTMLDetailsElement[]} hints */
function addForm(hints) {
  const submit = element("button");
  const preview = element("span", { class: "meta" });
  const form = element("form", { class: "hints buttons" }, submit, preview);
  let shownCount = 0;

  function offerNext() {
    submit.textContent = `Show hint ${shownCount + 1} of ${hints.length}`;
    preview.textContent = titleOf(hints[shownCount]).replace(/^\d+\. /, "");
  }

  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const hint = hints[shownCount];
    hint.hidden = false;
    hint.open = true;
    hint.querySelector("summary")?.focus();

    shownCount += 1;
    if (shownCount < hints.length) offerNext();
    else form.remove();
  });

  for (const hint of hints) hint.hidden = true;
  hints.at(-1)?.after(form);
  offerNext();
}
