// Stores the versions of the learner's files in IndexedDB.
//
// The current text is in localStorage, which has a small quota of its own. Versions use none of
// it, and can still be kept when it is full.

/** @import { VersionStore } from "../../course/learn/ui/protocol.d.ts" */

const DATABASE = "squall-versions";
const SCHEMA_VERSION = 1;
/** Its keys are `[lesson, language, id]`. */
const STORE = "versions";

/** @param {string} lesson @param {string} language @returns {VersionStore} */
export function openVersionStore(lesson, language) {
  return {
    async read() {
      // An array sorts after every string, and so after every id.
      const range = IDBKeyRange.bound([lesson, language], [lesson, language, []]);
      const request = await transact("readonly", (store) => store.getAll(range));
      return request.result;
    },

    change: ({ added, removed }) =>
      transact("readwrite", (store) => {
        for (const version of added) store.put(version, [lesson, language, version.id]);
        for (const id of removed) store.delete([lesson, language, id]);
      }),
  };
}

/** Resolves once the transaction is on disk.
 * @template T @param {IDBTransactionMode} mode @param {(store: IDBObjectStore) => T} work */
async function transact(mode, work) {
  let database;
  try {
    database = await openDatabase();
    const transaction = database.transaction(STORE, mode, { durability: "strict" });
    const result = work(transaction.objectStore(STORE));
    await new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = () => reject(transaction.error);
    });
    return result;
  } catch (cause) {
    const isFull = cause instanceof Error && cause.name === "QuotaExceededError";
    const state = isFull ? "full" : "unavailable";
    throw new Error(`This browser's storage for versions is ${state}.`, { cause });
  } finally {
    // An open connection would block a newer site's upgrade in another tab.
    database?.close();
  }
}

/** @returns {Promise<IDBDatabase>} */
function openDatabase() {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(DATABASE, SCHEMA_VERSION);
    request.onupgradeneeded = () => request.result.createObjectStore(STORE);
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}
