// Disables the controls at moments that an action cannot change.

import { $ } from './dom.js';
import { isPast, page } from './moment.js';
import { isLive } from './follow.js';

/** The controls that act on the cluster. Reset also works on a run that is over. */
const CONTROLS = 'button[data-act]:not([data-act=reset]), [data-ask], #verbs button, #rate';

/** The controls that were disabled here, and not by a panel. @type {Set<HTMLButtonElement>} */
const lockedControls = new Set();

/** Whether the displayed moment is fixed. Only a simulation can be changed in its past. */
export const isLocked = () =>
  page.isOld || isPast() || (page.isOver && (isLive() || page.t >= page.end - 1));

export function showControls() {
  $('#past').hidden = !isPast() || page.isOver;

  if (isLocked()) {
    /** @type {NodeListOf<HTMLButtonElement>} */
    const controls = document.querySelectorAll(CONTROLS);
    for (const control of controls) {
      if (!control.disabled) lockedControls.add(control);
      control.disabled = true;
    }
    // Panels and menus replace their buttons.
    for (const control of lockedControls) if (!control.isConnected) lockedControls.delete(control);
  } else {
    for (const control of lockedControls) control.disabled = false;
    lockedControls.clear();
  }

  $('[data-act=finish]').disabled = isLocked() || page.isOver;
}
