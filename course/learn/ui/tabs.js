// The choice of a file. The first few in the exercise's language get tabs, and the rest a menu.

/** @import { OpenFile } from "./file.js" */

import { button, element, fill } from "./dom.js";

const TABS_MAX = 3;

export class FileTabs {
  root = element("div", { class: "tabs", role: "group", "aria-label": "Files" });
  #menu = element("select", { "aria-label": "Other files" });
  /** The names of the listed files. Rebuilding an unchanged list would lose the focus. */
  #listed = "";
  #onSelect;

  /** @param {(name: string) => void} onSelect */
  constructor(onSelect) {
    this.#onSelect = onSelect;
    this.#menu.addEventListener("change", () => onSelect(this.#menu.value));
  }

  /** @param {OpenFile[]} files @param {OpenFile | undefined} shown */
  show(files, shown) {
    const extension = files[0]?.name.split(".").at(-1) ?? "";
    const sources = files.filter((file) => !file.isLibrary && file.name.endsWith(extension));
    const own = sources.slice(0, TABS_MAX);
    const others = files.filter((file) => !own.includes(file));

    const listed = files.map((file) => file.name).join("\n");
    if (listed !== this.#listed) {
      this.#listed = listed;
      const options = others.map(({ name }) => new Option(name, name));
      fill(this.#menu, new Option("Other files", ""), ...options);
      const tabs = own.map(({ name }) => button(name, () => this.#onSelect(name)));
      fill(this.root, ...tabs, others.length > 0 && this.#menu);
    }

    for (const tab of this.root.querySelectorAll("button")) {
      tab.setAttribute("aria-current", String(tab.textContent === shown?.name));
    }
    const chosen = shown && others.includes(shown) ? shown.name : "";
    if (this.#menu.value !== chosen) this.#menu.value = chosen;
    this.#menu.setAttribute("aria-current", String(chosen !== ""));
  }
}
