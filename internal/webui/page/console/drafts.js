// Scripts that were edited but not deployed, and arguments that were typed but not sent. The browser stores them, so they
// outlast syncsh web. Scripts also outlast the tab. Arguments don't, since they may be secrets.
//
// One address may serve other clusters and logins later, so each of those has drafts of its own.

import {cluster} from "./status.js";

const storedMax = 1 << 20; // the characters of all drafts. None is evicted, since that would lose it
const prefix = "draft ";

/** @type {Map<string, string>} */
const unstored = new Map(); // the drafts that only this tab has, by name

// The login ends with the address of a node, which is left out: syncsh web may use another one next time.
/** @param {string} name */
const keyOf = name => prefix + JSON.stringify([cluster.cluster, cluster.login.replace(/[^@ ]*$/, ""), cluster.acting, name]);

/**
 * @param {string} name
 * @returns {string | null}
 */
export function draftOf(name) {
  try {
    return unstored.get(name) ?? localStorage.getItem(keyOf(name));
  } catch { // the browser blocks storage
    return null;
  }
}

/**
 * keepDraft reports whether the browser has stored the draft. Otherwise it lasts as long as the tab.
 * @param {string} name
 * @param {string} text
 */
export function keepDraft(name, text) {
  const key = keyOf(name);
  unstored.set(name, text);
  try {
    const others = Object.keys(localStorage).filter(k => k.startsWith(prefix) && k !== key);
    const size = others.reduce((sum, k) => sum + k.length + localStorage.getItem(k).length, key.length + text.length);
    if (size > storedMax || !cluster.cluster) return false;
    localStorage.setItem(key, text);
  } catch { // storage is blocked or full
    return false;
  }
  unstored.delete(name);
  return true;
}

/** @param {string} name */
export function dropDraft(name) {
  unstored.delete(name);
  try {
    localStorage.removeItem(keyOf(name));
  } catch { // as in draftOf
  }
}

/**
 * @param {string} call the object and its method
 * @returns {Map<string, string>} the texts of the method's form, by field
 */
export function argumentsDraft(call) {
  try {
    return new Map(JSON.parse(sessionStorage.getItem(keyOf(call))));
  } catch { // as in draftOf
    return new Map();
  }
}

/**
 * @param {string} call
 * @param {Map<string, string>} texts
 */
export function keepArguments(call, texts) {
  try {
    sessionStorage.removeItem(keyOf(call)); // if the new texts don't fit, the old ones must not return
    if (texts.size) sessionStorage.setItem(keyOf(call), JSON.stringify([...texts]));
  } catch { // storage is blocked or full, so they last as long as the form
  }
}

addEventListener("beforeunload", event => {
  if (unstored.size) event.preventDefault();
});
