// Tells the learner whether the site works offline, and when the browser may delete the work.

/** @import { Engine } from "./protocol.js" */
/** @typedef {NonNullable<Engine["storage"]>} Storage */

import { Banner, button, element, setText } from "./dom.js";
import { languageMenu } from "./start.js";
import { readStored, writeStored } from "./stored.js";

const POSTPONED_KEY = "squall-eviction-postponed";
/** A class that meets weekly is reminded at every meeting. */
const POSTPONED_MS = 5 * 24 * 60 * 60 * 1000;

/** Starts the download for offline use, and returns its status. @param {Storage} storage */
export function createOfflineStatus(storage) {
  const status = element("p", { class: "offline" });

  async function update() {
    const language = languageMenu.value;
    status.textContent = "Downloading the lessons for offline use…";
    const text = await storage.prepareOffline(language);
    if (language === languageMenu.value) status.textContent = text;
  }

  // The page's own files come first.
  if (document.readyState === "complete") update();
  else addEventListener("load", update);
  addEventListener("online", update);
  languageMenu.addEventListener("change", update);
  return status;
}

/** A permanent note for the menu, and a banner that appears once there is work to lose. */
export class EvictionWarning {
  note = element("p");
  banner = new Banner("status");
  #storage;
  #download;

  /** @param {Storage} storage @param {() => unknown} download */
  constructor(storage, download) {
    this.#storage = storage;
    this.#download = download;
    this.banner.root.classList.add("eviction");
  }

  async refresh() {
    const text = (await this.#storage.evictionRisk()) ?? "";
    setText(this.note, text);
    this.note.hidden = !text;

    const isPostponed = Date.now() - Number(readStored(POSTPONED_KEY)) < POSTPONED_MS;
    // A failure to save has a more urgent notice.
    const isDue = !isPostponed && this.#storage.hasWork() && !this.#storage.problem();
    const later = button("Later", () => this.postpone(), "quiet");
    this.banner.show(isDue ? text : "", button("Download a copy", this.#download), later);
  }

  postpone() {
    writeStored(POSTPONED_KEY, String(Date.now()));
    this.banner.clear();
  }
}
