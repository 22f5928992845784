// Scripts that were edited but not deployed, and arguments and values that were typed but not sent. The browser stores
// them, so they outlast syncsh web. Scripts also outlast the tab. The others don't, since they may be secrets.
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
 * @param {string} name
 * @returns {any} what keepInTab has stored, or null
 */
function keptInTab(name) {
  try {
    return JSON.parse(sessionStorage.getItem(keyOf(name)));
  } catch { // as in draftOf
    return null;
  }
}

/**
 * keepInTab stores a value, or removes it if it is null. It reports whether that has succeeded.
 * @param {string} name
 * @param {any} value
 */
function keepInTab(name, value) {
  try {
    sessionStorage.removeItem(keyOf(name)); // if the new value doesn't fit, the old one must not return
    if (value !== null) sessionStorage.setItem(keyOf(name), JSON.stringify(value));
  } catch { // storage is blocked or full, so the value lasts as long as the page
    return false;
  }
  return true;
}

/**
 * @param {string} call the object and its method
 * @returns {Map<string, string>} the texts of the method's form, by field
 */
export const argumentsDraft = call => new Map(keptInTab(call));

/**
 * @param {string} call
 * @param {Map<string, string>} texts
 */
export const keepArguments = (call, texts) => keepInTab(call, texts.size ? [...texts] : null);

/** @typedef {{origin: object, text: string, syntax: string}} TypedValue the text in the dialog, and its change's origin */

const valueName = "value"; // the name of a call has a colon

/** @returns {TypedValue | null} */
export const valueDraft = () => keptInTab(valueName);

/** @param {TypedValue | null} typed */
export const keepValue = typed => keepInTab(valueName, typed);

addEventListener("beforeunload", event => {
  if (unstored.size) event.preventDefault();
});
