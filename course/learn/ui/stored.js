// Access to `localStorage`, which may be full or denied.

/** The start of the keys of unsaved text. */
export const DRAFT_PREFIX = "squall-draft:";

/** @param {string} key */
export function readStored(key) {
  try {
    return localStorage.getItem(key);
  } catch {
    return null;
  }
}

/** Returns whether it succeeded. `null` removes the entry.
 * @param {string} key @param {string | null} value */
export function writeStored(key, value) {
  try {
    if (value === null) localStorage.removeItem(key);
    else localStorage.setItem(key, value);
    return true;
  } catch {
    return false;
  }
}

/** Returns one of the keys that start with `prefix`. @param {string} prefix */
export function findStoredKey(prefix) {
  try {
    return Object.keys(localStorage).find((key) => key.startsWith(prefix));
  } catch {
    return undefined;
  }
}
