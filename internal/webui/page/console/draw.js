// Updates of the page that leave its unchanged parts alone.
//
// An update comes when the cluster changes, so the user may be typing just then. It therefore keeps what was typed,
// and never gives the focus to a button that could act: the next space would press it.

import {$} from "./shared.js";

export function setText(id, text) {
  if ($(id).textContent !== text) $(id).textContent = text;
}

// patch gives parent one child per item. A child is rebuilt only if its item has changed, so that polling disturbs
// neither the selection nor a click. A new field takes the text and the focus of the old one with the same name.
// Among buttons, only one with the attribute data-navigates gets the focus. patch returns the new children.
export function patch(parent, items, build) {
  const texts = items.map(item => JSON.stringify(item));
  const isCurrent = (child, i) => child?.json === texts[i];
  const outdated = [...parent.children].filter((child, i) => i >= items.length || !isCurrent(child, i));
  const focused = document.activeElement;
  const focusedAt = [...parent.children].findIndex(child => outdated.includes(child) && child.contains(focused));

  const built = [];
  items.forEach((item, i) => {
    const old = parent.children[i];
    if (isCurrent(old, i)) return;
    const child = Object.assign(build(item, old), {json: texts[i]});
    if (old) old.replaceWith(child);
    else parent.append(child);
    built.push(child);
  });
  while (parent.children.length > items.length) parent.lastChild.remove();

  const fields = fieldsIn(built);
  for (const [name, old] of fieldsIn(outdated)) {
    if (fields.has(name)) copyTyping(old, fields.get(name));
  }
  if (focusedAt >= 0) (fields.get(focused.name) ?? successorOf(focused, parent, focusedAt)).focus({preventScroll: true});
  return built;
}

/**
 * @param {Element[]} elements
 * @param {string} selector
 * @returns {Element[]} the matches among the elements and their descendants
 */
const findIn = (elements, selector) => elements.flatMap(e => e.matches(selector) ? [e] : [...e.querySelectorAll(selector)]);

/** @param {Element[]} elements */
const fieldsIn = elements => new Map(findIn(elements, ":is(input, textarea, select)[name]").map(field => [field.name, field]));

/**
 * @param {HTMLTextAreaElement} from or any other field
 * @param {HTMLTextAreaElement} to
 */
function copyTyping(from, to) {
  to.value = from.value;
  if (from.setSelectionRange) to.setSelectionRange?.(from.selectionStart, from.selectionEnd, from.selectionDirection);
}

/**
 * successorOf returns what takes the focus from an element that was removed, if no field does.
 * @param {Element} focused
 * @param {HTMLElement} parent
 * @param {number} position of the child that had the focus
 * @returns {HTMLElement}
 */
function successorOf(focused, parent, position) {
  const child = parent.children[position];
  const [link] = child && focused.matches("[data-navigates]") ? findIn([child], "[data-navigates]") : [];
  if (link) return link;
  const inert = child && !child.matches("button") ? child : parent;
  inert.tabIndex = -1;
  return inert;
}
