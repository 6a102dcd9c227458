// Builds elements. Strings always become text nodes, so a program's output cannot become markup.

/** @typedef {Node | string | false | null | undefined} Child */

/** A download has started long before its URL is released. */
const DOWNLOAD_URL_MS = 60_000;

/** Creates an element, without the children that are falsy.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag @param {Record<string, string>} attributes @param {Child[]} children */
export function element(tag, attributes = {}, ...children) {
  const created = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) created.setAttribute(name, value);
  fill(created, ...children);
  return created;
}

/** @param {Element} parent @param {Child[]} children */
export function fill(parent, ...children) {
  parent.replaceChildren(...children.flatMap((child) => child || []));
}

/** @param {string} label @param {() => unknown} onClick */
export function button(label, onClick, className = "") {
  const created = element("button", { type: "button", class: className }, label);
  created.addEventListener("click", () => onClick());
  return created;
}

/** Leaves an equal text alone, which a live region would announce again.
 * @param {Element} target @param {string} text */
export function setText(target, text) {
  if (target.textContent !== text) target.textContent = text;
}

/** Returns an element that every page has. @param {string} selector */
export function find(selector) {
  const found = document.querySelector(selector);
  if (!(found instanceof HTMLElement)) throw new Error(`The page has no ${selector}.`);
  return found;
}

/** @param {unknown} error */
export function describeError(error) {
  return error instanceof Error ? error.message : String(error);
}

/** Asks a question in a modal dialog.
 * @param {string} question @param {string} action @param {HTMLElement[]} extraButtons
 * @returns {Promise<boolean>} */
export function askToConfirm(question, action, ...extraButtons) {
  const choices = element("div", { class: "buttons" });
  const dialog = element("dialog", { "aria-label": question }, element("p", {}, question), choices);
  choices.append(
    button("Cancel", () => dialog.close(), "quiet"),
    ...extraButtons,
    button(action, () => dialog.close(action), "primary"),
  );
  document.body.append(dialog);
  dialog.showModal();

  return new Promise((resolve) => {
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve(dialog.returnValue === action);
    });
  });
}

/** @param {string} name @param {Blob} contents */
export function download(name, contents) {
  const href = URL.createObjectURL(contents);
  element("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_URL_MS);
}

/** A message with buttons, which takes no space while it is empty. */
export class Banner {
  #text = "";

  /** @param {"alert" | "status"} role */
  constructor(role) {
    this.root = element("div", { class: "banner", role });
  }

  /** An unchanged message keeps its buttons, and with them the focus.
   * @param {string} text @param {Child[]} buttons */
  show(text, ...buttons) {
    if (text === this.#text) return;
    this.#text = text;
    fill(this.root, ...(text ? [element("p", {}, text), ...buttons] : []));
  }

  clear() {
    this.show("");
  }
}
