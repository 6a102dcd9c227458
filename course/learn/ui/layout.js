// Moves between the text, the code and the cluster. A narrow window shows only one at a time.

import { button, element, find } from "./dom.js";

const VIEW_BUTTONS = {
  lesson: button("Lesson", () => showView("lesson"), "to-lesson"),
  code: button("Code", () => showView("code"), "to-code"),
  cluster: button("Cluster", () => showView("cluster"), "to-cluster"),
};

/** @param {"lesson" | "code" | "cluster"} view */
export function showView(view) {
  document.body.dataset.view = view;
  for (const [name, control] of Object.entries(VIEW_BUTTONS)) {
    control.setAttribute("aria-pressed", String(name === view));
  }
}

/** Names the button that leads to the viewer. @param {string} label */
export function labelViewer(label) {
  VIEW_BUTTONS.cluster.textContent = label;
}

/** @param {(() => void) | null} focusEditor `null` if the lesson has no editor */
export function addNavigation(focusEditor) {
  const views = Object.values(VIEW_BUTTONS);
  find("header").after(element("nav", { class: "views", "aria-label": "View" }, ...views));
  showView("lesson");
  if (!focusEditor) return;

  find("header").prepend(button("Skip to the editor", focusEditor, "skip"));

  // The editor needs the space of the lesson list, which becomes a drawer.
  const map = find("#map");
  map.popover = "auto";
  map.addEventListener("toggle", () => {
    const current = map.querySelector("[aria-current]");
    if (current instanceof HTMLElement && map.matches(":popover-open")) current.focus();
  });
  const attributes = { class: "to-map quiet", popovertarget: map.id };
  find(".to-map").replaceWith(element("button", attributes, "All lessons"));
}
